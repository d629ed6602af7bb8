// Commands that connect to a guest: `ssh`, `exec`, `console`, `cp` and `provision`.
import { basename, join, resolve } from 'node:path';
import type { LabPorts } from '../../api/environment.ts';
import { fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import { type CopyRequest, parseCopyRequest } from '../../core/guest/commands.ts';
import { findRelativeSocket, type Forwarding, shellCommand } from '../../core/guest/session.ts';
import type { ProvisionReport } from '../../core/report/reports.ts';
import { provisionText } from '../../ui/status.ts';
import { type Command, type CommandResult, type Invocation, success, usageError, withPorts } from '../command.ts';
import {
  listOption,
  nodeArgument,
  nodesArgument,
  parallelLimit,
  parallelOption,
  resolvePath,
  selectedNodes,
  textOption,
} from '../options.ts';

/** OpenSSH exits with this status for its own errors, and `ssh` and `exec` do the same. */
const sshFailureExit = 255;

/** The time within which ssh verifies a host key, even under software emulation. */
const handshakeWindowMs = 10_000;

/** Keeps the host key check short when the guest has just shut down. */
const hostKeyCheckTimeoutMs = 3_000;

const detachMessages = {
  left: 'detached from the console; the node is still running',
  input_ended: 'the input ended; the node is still running',
  vm_ended: 'the node has stopped',
  aborted: 'interrupted; the node is still running',
} as const;

export const sshCommand: Command = {
  name: 'ssh',
  summary: 'Open a shell or run an interactive command on a node',
  arguments: [
    { ...nodeArgument, required: false, description: 'Node name (default: the control node)' },
    {
      name: 'command',
      required: false,
      variadic: true,
      description: 'Quoted shell command, or a program and its arguments',
    },
  ],
  options: [
    { flags: '-A, --forward-agent', description: 'Forward the SSH agent' },
    { flags: '-L, --local <forward>', description: 'Forward a host port: [ADDRESS:]PORT:HOST:PORT', repeatable: true },
    {
      flags: '-R, --remote <forward>',
      description: 'Forward a guest port: [ADDRESS:]PORT:HOST:PORT',
      repeatable: true,
    },
    { flags: '-D, --dynamic <port>', description: 'Open a SOCKS proxy on the host: [ADDRESS:]PORT', repeatable: true },
    { flags: '-N, --forward-only', description: 'Keep the forwards open without a shell' },
  ],
  examples: [
    'paddock ssh',
    'paddock ssh meta -- top',
    "paddock ssh meta 'uname -a | wc'",
    'paddock ssh -N -L 8080:localhost:80 meta',
  ],
  takesGuestCommand: true,
  failureExit: sshFailureExit,
  run: withPorts(async (ports, invocation) => {
    const forwarding = readForwarding(invocation);
    if (!forwarding.ok) return forwarding;
    if (forwarding.value.agent && (invocation.env['SSH_AUTH_SOCK'] ?? '') === '') {
      ports.events.emit({ kind: 'note', text: '-A has no agent to forward, because SSH_AUTH_SOCK is not set' });
    }
    return runInGuest(ports, invocation, { command: 'ssh', forwarding: forwarding.value });
  }),
};

export const execCommand: Command = {
  name: 'exec',
  summary: 'Run a command on a node and return its exit status',
  details:
    'With a group or --all, gives the command no input, labels the output by node and returns the highest exit status.',
  arguments: [
    { ...nodeArgument, required: false, selects: 'nodes', description: 'Node or group name; required without --all' },
    { name: 'command', required: false, variadic: true, description: 'Command and arguments, passed unchanged' },
  ],
  options: [{ flags: '--all', description: 'Run the command on every node, without input' }, parallelOption],
  examples: [
    'paddock exec meta -- uname -a',
    "paddock exec meta -- sh -c 'echo $HOME'",
    'paddock exec --all -- uptime',
  ],
  takesGuestCommand: true,
  failureExit: sshFailureExit,
  run: withPorts(async (ports, invocation) => {
    const all = invocation.options['all'] === true;
    if (invocation.arguments.length < (all ? 1 : 2)) {
      return usageError('missing required argument. Usage: exec <node> -- <command...>, or exec --all -- <command...>');
    }
    const { group, arguments: args } = invocation;
    if (all) return execOnSeveral(ports, invocation, { scope: null, argv: args });
    if (group !== undefined) return execOnSeveral(ports, invocation, { scope: group.nodes, argv: args.slice(1) });
    if (invocation.options['parallel'] !== undefined) return usageError('--parallel requires a group or --all');
    return runInGuest(ports, invocation, { command: 'exec' });
  }),
};

export const consoleCommand: Command = {
  name: 'console',
  summary: 'Attach to the serial console of a node',
  details: 'Press Ctrl-] to detach.',
  arguments: [nodeArgument],
  options: [],
  examples: ['paddock console meta'],
  run: withPorts(async (ports, invocation) => {
    const { findVm } = await import('../../engine/commands/access.ts');
    const found = await findVm(ports, { node: invocation.arguments[0] ?? '', command: 'console' });
    if (!found.ok) return found;
    if (invocation.global.format !== 'text') return interactiveOnly('console', 'logs NODE');
    const { events, console } = ports;
    const { target } = found.value;
    events.emit({ kind: 'note', text: `console of ${target.name}; press Ctrl-] to detach` });
    const result = await console.attach(target, invocation.signal);
    if (!result.ok) return result;
    events.emit({ kind: 'note', text: detachMessages[result.value] });
    return { kind: 'passed_through', exit: result.value === 'aborted' ? 130 : 0 };
  }),
};

export const cpCommand: Command = {
  name: 'cp',
  summary: 'Copy files between the host and a node',
  arguments: [
    {
      name: 'path',
      required: true,
      variadic: true,
      description: 'Sources, then the destination; use NODE:PATH for one side',
      selects: 'node in path',
    },
  ],
  options: [
    { flags: '-r, --recursive', description: 'Copy directories recursively' },
    { flags: '-p, --preserve', description: 'Preserve modification times and modes' },
  ],
  examples: ['paddock cp app.tar.gz meta:/tmp', 'paddock cp -r meta:/var/log ./logs'],
  async run(invocation) {
    const parsed = parseCopyRequest(invocation.arguments);
    const request = parsed.ok ? resolveHostPaths(parsed.value, invocation.cwd) : parsed;
    if (!request.ok) return request;
    const ports = await invocation.ports();
    if (!ports.ok) return ports;
    const { options, global, signal } = invocation;
    const recursive = options['recursive'] === true;
    const allowed = await checkDestination(ports.value, request.value, { recursive });
    if (!allowed.ok) return allowed;
    const { findGuest } = await import('../../engine/commands/access.ts');
    const target = await findGuest(ports.value, { node: request.value.node, command: 'cp' });
    if (!target.ok) return target;
    const copied = await ports.value.guest.copy(target.value, {
      ...request.value,
      recursive,
      preserve: options['preserve'] === true,
      progress: global.format === 'text' ? 'auto' : 'never',
      signal,
    });
    if (!copied.ok) return copied;
    return success({ document: { copied: request.value }, text: '' });
  },
};

function readForwarding(invocation: Invocation): Result<Forwarding> {
  const forwarding = {
    agent: invocation.options['forwardAgent'] === true,
    local: listOption(invocation, 'local'),
    remote: listOption(invocation, 'remote'),
    dynamic: listOption(invocation, 'dynamic'),
    forwardOnly: invocation.options['forwardOnly'] === true,
  };
  if (forwarding.forwardOnly && invocation.arguments.length > 1)
    return usageError('ssh takes a command or -N, not both');
  const socket = findRelativeSocket(forwarding);
  return socket === undefined ? ok(forwarding) : usageError(`cannot forward socket ${socket}; use an absolute path`);
}

async function execOnSeveral(
  ports: LabPorts,
  invocation: Invocation,
  command: { readonly scope: readonly string[] | null; readonly argv: readonly string[] },
): Promise<CommandResult> {
  const parallel = parallelLimit(invocation);
  if (!parallel.ok) return parallel;
  const { execOnNodes } = await import('../../engine/commands/exec.ts');
  const { nodesOutcome, streamNodeOutput } = await import('../node-output.ts');
  const request = { ...command, parallel: parallel.value, signal: invocation.signal };
  if (invocation.global.format !== 'text') return nodesOutcome(await execOnNodes(ports, request), summarizeExec);
  return streamNodeOutput('always', async (onOutput) =>
    nodesOutcome(await execOnNodes(ports, { ...request, maxOutputCharacters: 0, onOutput }), summarizeExec),
  );
}

function summarizeExec({ status, nodes }: ProvisionReport): { text: string; exit: number } {
  const highest = Math.max(0, ...nodes.map(({ exitStatus }) => exitStatus ?? sshFailureExit));
  return { text: '', exit: status === 'cancelled' ? 130 : highest };
}

/** Runs a guest command on the caller's streams and passes its exit status through. */
async function runInGuest(
  ports: LabPorts,
  invocation: Invocation,
  { command, ...session }: { readonly command: 'ssh' | 'exec'; readonly forwarding?: Forwarding },
): Promise<CommandResult> {
  const { signal } = invocation;
  const [node = null, ...guestArgs] = invocation.arguments;
  const argv = command === 'ssh' ? shellCommand(guestArgs) : guestArgs;
  const { findGuest } = await import('../../engine/commands/access.ts');
  const target = await findGuest(ports, { node, command });
  if (!target.ok) return target;
  if (invocation.global.format !== 'text') {
    if (command === 'ssh') return interactiveOnly(command, 'exec NODE COMMAND');
    const { captureCommand } = await import('../../engine/commands/exec.ts');
    const result = await captureCommand(ports, target.value, { argv, signal });
    return result.ok ? { kind: 'result', exit: result.value.exitStatus, document: result.value, text: '' } : result;
  }

  const startMs = performance.now();
  const exit = await ports.guest.run(target.value, argv, {
    ...session,
    terminal: command === 'ssh' ? 'auto' : 'never',
    signal,
  });
  if (!exit.ok) return exit;
  // An early failure may be a changed host key. ssh suggests deleting the old key, which would hide a replaced guest.
  if (exit.value === sshFailureExit && performance.now() - startMs < handshakeWindowMs && !signal.aborted) {
    const checked = await ports.guest.check(
      target.value,
      AbortSignal.any([signal, AbortSignal.timeout(hostKeyCheckTimeoutMs)]),
    );
    const mismatches = checked.ok ? [] : checked.failures.filter(({ reason }) => reason === 'guest_identity');
    if (mismatches.length > 0) return fail(...mismatches);
  }
  return { kind: 'passed_through', exit: exit.value };
}

function interactiveOnly(command: string, alternative: string): Failed {
  return usageError(`${command} is interactive and does not support --json or --yaml; use ${alternative} with --json`);
}

/** Refuses a download that could overwrite files in the lab directory. */
async function checkDestination(
  ports: LabPorts,
  { direction, sources, destination }: CopyRequest,
  { recursive }: { readonly recursive: boolean },
): Promise<Result<unknown>> {
  if (direction === 'to_node') return ok(null);
  const { requireNotAboveLab, requireOutsideLab } = await import('../../engine/commands/disk-read.ts');
  const targets = sources.map((source) => join(destination, basename(source)));
  const checked = await requireOutsideLab(ports, [destination, ...targets]);
  // A recursive copy merges into existing directories, which may contain the lab directory.
  return checked.ok && recursive ? requireNotAboveLab(ports, targets) : checked;
}

/** Makes host paths absolute, because scp runs in another directory and would read `a:b` as a remote path. */
function resolveHostPaths(request: CopyRequest, cwd: string | null): Result<CopyRequest> {
  const hostPaths = request.direction === 'to_node' ? request.sources : [request.destination];
  const relative = hostPaths.find((path) => !path.startsWith('/'));
  if (cwd === null && relative !== undefined) return fail(failure('working_directory_gone', { wanted: relative }));
  // Keep a trailing slash, which requires a directory.
  const absolute = (path: string): string => `${resolve(cwd ?? '/', path)}${/.\/$/.test(path) ? '/' : ''}`;
  // Keep a trailing dot, which selects the contents of a directory.
  const source = (path: string): string =>
    path === '.' || path.endsWith('/.') ? `${absolute(path)}/.` : absolute(path);
  if (request.direction === 'to_node') return ok({ ...request, sources: request.sources.map(source) });
  return ok({ ...request, destination: absolute(request.destination) });
}

const defaultTimeout = '1h';

const secondsPer = { s: 1, m: 60, h: 3600 } as const;

const maxTimeoutSeconds = 24 * 3600;

export const provisionCommand: Command = {
  name: 'provision',
  summary: 'Run a script on nodes in parallel',
  arguments: [nodesArgument],
  options: [
    { flags: '--script <file>', description: 'Script, or - for stdin; its shebang line selects the interpreter' },
    { flags: '--timeout <time>', description: `Time limit, such as 90s or 10m (default: ${defaultTimeout})` },
    { flags: '--sudo', description: 'Run the script as root' },
    parallelOption,
  ],
  examples: ['paddock provision --script setup.sh', 'paddock provision --script setup.sh --sudo meta node-1'],
  async run(invocation) {
    const options = readProvisionOptions(invocation);
    if (!options.ok) return options;
    const parallel = parallelLimit(invocation);
    if (!parallel.ok) return parallel;
    const ports = await invocation.ports();
    if (!ports.ok) return ports;
    const script = await ports.value.scripts.read(options.value.path, invocation.signal);
    if (!script.ok) return script;
    const { timeoutSeconds, sudo } = options.value;
    const request = {
      scope: selectedNodes(invocation),
      script: script.value,
      timeoutSeconds,
      sudo,
      parallel: parallel.value,
      signal: invocation.signal,
    };
    const { provision } = await import('../../engine/commands/exec.ts');
    const { nodesOutcome, streamNodeOutput } = await import('../node-output.ts');
    if (invocation.global.format !== 'text')
      return nodesOutcome(await provision(ports.value, request), summarizeProvision);
    return streamNodeOutput('if_several', async (onOutput) =>
      nodesOutcome(await provision(ports.value, { ...request, maxOutputCharacters: 0, onOutput }), summarizeProvision),
    );
  },
};

function readProvisionOptions(invocation: Invocation): Result<{ path: string; timeoutSeconds: number; sudo: boolean }> {
  const file = textOption(invocation, 'script');
  if (file === null) return usageError('specify the script with --script FILE');
  const path = file === '-' ? ok(file) : resolvePath(invocation, file);
  if (!path.ok) return path;
  const timeout = textOption(invocation, 'timeout') ?? defaultTimeout;
  const [, digits = '', unit = 's'] = /^(\d{1,6})([smh])?$/.exec(timeout) ?? [];
  const timeoutSeconds = Number(digits) * secondsPer[unit as keyof typeof secondsPer];
  if (timeoutSeconds < 1 || timeoutSeconds > maxTimeoutSeconds) {
    return usageError(`--timeout ${timeout}: expected 1s to 24h, for example 90s, 10m or 2h`);
  }
  return ok({ path: path.value, timeoutSeconds, sudo: invocation.options['sudo'] === true });
}

/** With a single node, the script's exit status is passed through. */
function summarizeProvision(report: ProvisionReport): { text: string; exit: number | null } {
  if (report.nodes.length > 1) return { text: provisionText(report), exit: null };
  return { text: '', exit: report.nodes[0]?.exitStatus ?? null };
}
