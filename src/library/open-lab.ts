// The library's entry point. Each method checks its arguments and runs a command from the CLI's command table.
import { isAbsolute } from 'node:path';
import type { OperationReport, StatusReport, WithWarningText } from '../core/report/reports.ts';
import type { SnapshotListReport } from '../core/report/snapshots.ts';
import type { NetworkFault } from '../core/state/network-faults.ts';
import type { CapturedOutput } from '../engine/commands/exec.ts';
import type { planJson } from '../ui/plan.ts';
import { type ArgumentName, checked, checkOptions } from './arguments.ts';
import { type Call, openSession, type Session } from './session.ts';
import type * as Public from './public-api.ts';

export { PaddockError } from './error.ts';

const commands = {
  plan: { accepts: ['nodes'], readsManifest: true, concurrent: true },
  status: { accepts: ['nodes'], concurrent: true },
  up: { accepts: ['nodes', 'expectPlan'], readsManifest: true },
  resize: { accepts: ['nodes', 'expectPlan', 'restart'], readsManifest: true },
  reload: { accepts: ['nodes', 'expectPlan', 'shares'], readsManifest: true },
  recreate: { accepts: ['nodes', 'expectPlan', 'yes', 'approve'], readsManifest: true },
  start: { accepts: ['nodes'] },
  stop: { accepts: ['nodes', 'force'] },
  restart: { accepts: ['nodes'] },
  suspend: { accepts: ['nodes'] },
  resume: { accepts: ['nodes', 'keepClock', 'setClock'] },
  destroy: { accepts: ['nodes', 'yes', 'approve'] },
  purge: { accepts: ['yes', 'approve'] },
  exec: { accepts: ['input'], concurrent: true },
  cp: { accepts: ['recursive', 'preserve'], concurrent: true },
  'snapshot save': { accepts: ['nodes', 'diskOnly'] },
  'snapshot list': { accepts: [], concurrent: true },
  'snapshot restore': { accepts: ['yes', 'approve', 'keepClock'] },
  'snapshot delete': { accepts: ['yes', 'approve'] },
  'network partition': { accepts: [] },
  'network delay': { accepts: ['lossPercent'] },
  'network heal': { accepts: ['nodes'] },
} satisfies Record<string, Pick<Call, 'readsManifest' | 'concurrent'> & { accepts: ArgumentName[] }>;

type CommandName = keyof typeof commands;

/** The JSON results of commands that return no OperationReport. The compiler checks the public types against them. */
interface Documents
  extends Record<'network partition' | 'network delay' | 'network heal', { readonly faults: readonly NetworkFault[] }> {
  plan: ReturnType<typeof planJson>;
  status: WithWarningText<StatusReport>;
  exec: CapturedOutput;
  cp: unknown;
  'snapshot list': SnapshotListReport;
}

type DocumentOf<Name> = Name extends keyof Documents ? Documents[Name] : WithWarningText<OperationReport>;

type Options = Public.ApplyOptions & Public.ApprovalOptions & Pick<Call, 'input'> & { readonly lossPercent?: number };

export async function openLab(openOptions: Public.OpenOptions = {}): ReturnType<typeof Public.openLab> {
  const session = await openSession(openOptions);
  return {
    home: session.home,
    plan: (options) => run(session, 'plan', options),
    status: (options) => run(session, 'status', options),
    up: (options) => run(session, 'up', options),
    resize: (options) => run(session, 'resize', options),
    reload: (options) => run(session, 'reload', options),
    recreate: (options) => run(session, 'recreate', options),
    start: (options) => run(session, 'start', options),
    stop: (options) => run(session, 'stop', options),
    restart: (options) => run(session, 'restart', options),
    suspend: (options) => run(session, 'suspend', options),
    resume: (options) => run(session, 'resume', options),
    destroy: (options) => run(session, 'destroy', options),
    purge: (options) => run(session, 'purge', options),
    node: (name) => nodeMethods(session, checked('node', name)),
    snapshots: snapshotMethods(session),
    network: networkMethods(session),
    dispose: () => session.dispose(),
    [Symbol.asyncDispose]: () => session.dispose(),
  };
}

function nodeMethods(session: Session, node: string): Public.LabNode {
  const onGuest = (path: string): string => `${node}:${checked('path', path)}`;
  // The prefix keeps `a:b` from naming a node.
  const onHost = (path: string): string => (isAbsolute(checked('path', path)) ? path : `./${path}`);
  return {
    async exec(argv, options) {
      const { exitStatus, stdout, stderr, truncated } = await run(session, 'exec', options, [
        node,
        ...checked('argv', argv),
      ]);
      return { exitCode: exitStatus, stdout, stderr, truncated };
    },
    async upload(hostPath, guestPath, options) {
      await run(session, 'cp', options, [onHost(hostPath), onGuest(guestPath)]);
    },
    async download(guestPath, hostPath, options) {
      await run(session, 'cp', options, [onGuest(guestPath), onHost(hostPath)]);
    },
  };
}

function snapshotMethods(session: Session): Public.Lab['snapshots'] {
  return {
    save: async (name, options) => run(session, 'snapshot save', options, [checked('name', name)]),
    list: async (options) => (await run(session, 'snapshot list', options)).snapshots,
    restore: async (name, options) => run(session, 'snapshot restore', options, [checked('name', name)]),
    delete: async (name, options) => run(session, 'snapshot delete', options, [checked('name', name)]),
  };
}

function networkMethods(session: Session): Public.Lab['network'] {
  return {
    partition: async (nodes, options) =>
      (await run(session, 'network partition', options, checked('nodes', nodes))).faults,
    async delay(node, delayMs, options) {
      const args = [checked('node', node), `${checked('delayMs', delayMs)}ms`];
      return (await run(session, 'network delay', options, args)).faults;
    },
    heal: async (options) => (await run(session, 'network heal', options)).faults,
  };
}

async function run<Name extends CommandName>(
  session: Session,
  command: Name,
  options: Options = {},
  args: readonly string[] = [],
): Promise<DocumentOf<Name>> {
  const { accepts, ...traits } = commands[command];
  checkOptions(command, options, accepts);
  const { nodes = [], signal, onEvent, approve, input, lossPercent, ...flags } = options;
  const document = await session.call({
    ...traits,
    command,
    arguments: [...args, ...nodes],
    options: {
      ...flags,
      ...(command === 'resize' && { all: nodes.length === 0 }),
      ...(lossPercent !== undefined && { loss: `${lossPercent}%` }),
    },
    signal,
    onEvent,
    approve,
    input,
  });
  return document as DocumentOf<Name>;
}
