import type { HandlerRun } from '../../core/ansible/lost-handlers.ts';
import type { Uuid } from '../../core/base/primitives.ts';
import { ok, type Result, usageError } from '../../core/errors/result.ts';
import type { NodeQuery } from '../../engine/guests/guest-access.ts';
import { findGuest, findVm } from '../../engine/guests/guests.ts';
import { readMarker } from '../../lab/ansible/rehearsal.ts';
import { type OperationContext, withPorts } from '../../lab/context.ts';
import { selectOptionalNode } from '../../lab/node-selection.ts';
import type { GitRequest } from '../git-url.ts';
import { inLab, plain } from '../implement.ts';
import type { CallContext } from '../other-operations.ts';
import type { InputOf } from '../specs.ts';
import type { PlayedNodes, TargetQuery } from './ansible-targets.ts';
import type { AnsibleRequest } from './ansible.ts';
import type { FailedCommand, MissingCommand } from './command-advice.ts';
import type { ConsoleRequest } from './console.ts';
import { resolveExec, resolveSsh } from './guest-command.ts';
import type { ForwardList, PortReport } from './port.ts';
import { copy, exec, execInEach, runSession, withAccess, withGuest } from './sessions.ts';
import { readGuestPort } from './spec.ts';

// `exec` must not wait for the code of the other operations to load.
const loadConnections = () => import('./connections.ts');
const loadHostsFile = () => Promise.all([import('../../lab/host-change.ts'), import('./hosts-file.ts')]);
const loadTargets = () => import('./ansible-targets.ts');
const loadPort = () => import('./port.ts');
const loadAdvice = () => import('./command-advice.ts');

const { port: lookUpPort } = inLab({
  port: async (ports, { node, guestPort, protocol, signal }): Promise<Result<ForwardList | PortReport>> =>
    guestPort === null
      ? (await loadPort()).listForwards(ports, { node, signal })
      : (await loadPort()).findPort(ports, { node, signal }, readGuestPort(guestPort, protocol)),
});

export const work = {
  /** A single operand is the guest port if it looks like one. */
  port(request: InputOf<'port'>, context: CallContext) {
    const isPortAlone = (request.guestPort ?? null) === null && /^\d+(?:\/|$)/u.test(request.node ?? '');
    return lookUpPort(isPortAlone ? { guestPort: request.node } : request, context);
  },
  'refuse missing command': async (request: MissingCommand, context: CallContext) =>
    (await loadAdvice()).refuseMissingCommand(request, context),
  'explain command': async (request: FailedCommand, context: CallContext) =>
    ok(await (await loadAdvice()).explainCommand(request, context)),
  /** Answers `--help` and `--version` on this process's streams, without a lab. Null for any other arguments. */
  async 'describe ansible'(
    { program, args }: AnsibleRequest,
    { env, cwd, signal }: OperationContext,
  ): Promise<Result<number | null>> {
    const question = args.find((word) => ['-h', '--help', '--version'].includes(word));
    if (question === undefined) return ok(null);
    const { describeAnsible } = await import('../../lab/adapters.ts');
    return describeAnsible(program, question, { env, cwd: cwd ?? '/', signal });
  },
  exec,
  session: runSession,
  cp: copy,
  console: async (request: ConsoleRequest, context: OperationContext) =>
    (await import('./console.ts')).attachConsole(request, context),
  git: async (request: GitRequest, context: OperationContext) => (await import('./git.ts')).serveGit(request, context),
  'run ansible': async (request: AnsibleRequest, context: OperationContext) =>
    (await import('./ansible.ts')).runLocally(request, context),
  ...inLab({
    'exec nodes': execInEach,
    /** Probes no VM, because a tunnel asks repeatedly. */
    'open forwards': async (ports, { scope }) => (await loadPort()).listOpenForwards(ports, scope),
  }),
  ...plain({
    'resolve ssh': (request) => Promise.resolve(ok(resolveSsh(request))),
    'resolve exec': resolveExec,
    /** Only a remote lab has a tunnel. */
    tunnel(_request, context): Promise<Result<null>> {
      const problem =
        'the lab is on this machine, so its forwards need no tunnel; to list them, run port NODE in this lab';
      return withPorts(context, () => Promise.resolve(usageError(problem)));
    },
    /** Serves until the signal aborts. */
    async proxy({ node, port }, context) {
      const { signal, onListening = () => Promise.resolve() } = context;
      const { serveProxy } = await import('./proxy.ts');
      const served = await withAccess({ node, command: 'proxy' }, context, (access, selected) =>
        serveProxy(access, { node: selected, port, signal, onListening }),
      );
      return served.ok ? ok(null) : served;
    },
    'ssh-config': async (_request, context) => (await loadConnections()).renderConfig(context, 'print'),
    'ssh-config install': async (request, context) => (await loadConnections()).installSshConfig(request, context),
    'ssh-config remove': async (request, context) => (await loadConnections()).removeSshConfig(request, context),
    inventory: async (request, context) => (await loadConnections()).readInventory(request, context),
    hosts: async (request, context) => (await loadConnections()).listHosts(request, context),
    'hosts install': async (request, context) => {
      const [{ changeHost }, { planHostsInstall: plan }] = await loadHostsFile();
      return changeHost({ command: 'hosts install', plan }, request, context);
    },
    'hosts uninstall': async (request, context) => {
      const [{ changeHost }, { planHostsUninstall: plan }] = await loadHostsFile();
      return changeHost({ command: 'hosts uninstall', plan }, request, context);
    },
    'ssh hosts': async (_request, context) => (await loadConnections()).listSshHosts(context),
    overview: (_request, context) =>
      withAccess({ node: null, command: 'proxy' }, context, async (access) => ok(await access.overview())),
  }),
  /** The error for `ssh` or `console` with `--json` or `--yaml`. A problem with the node takes precedence. */
  async 'refuse structured session'({ node, command }: NodeQuery, context: OperationContext): Promise<Result<null>> {
    const selected = await selectOptionalNode(node, command, context);
    if (!selected.ok) return selected;
    const query = { node: selected.value, command, signal: context.signal };
    const found = await withPorts<unknown>(context, (ports) => (command === 'ssh' ? findGuest : findVm)(ports, query));
    if (!found.ok) return found;
    const alternative = command === 'ssh' ? 'exec NODE COMMAND' : 'logs NODE';
    return usageError(
      `${command} is interactive and does not support --json or --yaml; use ${alternative} with --json`,
    );
  },
  'find guest': (query: NodeQuery, context: OperationContext) =>
    withGuest(query, context, (_access, guest) => Promise.resolve(ok(guest))),
  'rehearsal marker': readMarker,
  'ansible hosts': async (request: InputOf<'inventory'>, context: OperationContext) =>
    (await loadConnections()).listAnsibleHosts(request, context),
  'ansible targets': (query: TargetQuery, context: OperationContext) =>
    withPorts(context, async (ports) => (await loadTargets()).findTargets(ports, query, context.signal)),
  'check guests': (nodes: PlayedNodes, context: OperationContext) =>
    withPorts(context, async (ports) => (await loadTargets()).checkGuests(ports, nodes, context.signal)),
  'track handlers': (run: HandlerRun, context: OperationContext) =>
    withPorts(context, async (ports) =>
      ok(await (await import('../../engine/provision/lost-handlers.ts')).trackHandlers(ports, run)),
    ),
  'await ports': (
    { uuid, knownAtMs }: { readonly uuid: Uuid; readonly knownAtMs: number },
    context: OperationContext,
  ) => withPorts(context, ({ labService }) => labService.listAutoPorts(uuid, { knownAtMs, signal: context.signal })),
};
