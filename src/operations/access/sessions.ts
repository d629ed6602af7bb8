// Runs sessions and copies files in a guest, on the user's machine.
import { basename, join, resolve } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { CopyRequest } from '../../core/guest/copy.ts';
import { type ExecOptions, withExecOptions } from '../../core/guest/exec-options.ts';
import { type Lockout, lockoutOf } from '../../core/guest/lockout.ts';
import { exitHint, type Forwarding, outwardOptions } from '../../core/guest/session.ts';
import { sshErrorStatus } from '../../core/guest/ssh.ts';
import type { ProvisionReport } from '../../core/report/reports.ts';
import { requireProtected } from '../../core/shares/upkeep.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { GuestAccess, NodeQuery } from '../../engine/guests/guest-access.ts';
import { localGuestAccess } from '../../engine/guests/guests.ts';
import { captureCommand, type CapturedOutput, execOnNodes } from '../../engine/guests/scripts.ts';
import { type OperationContext, outputOptions, readingStateOnce, withPorts } from '../../lab/context.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { withNewPorts } from '../../lab/new-ports.ts';
import { selectOptionalNode } from '../../lab/node-selection.ts';
import { withLogin } from '../../lab/session-defaults.ts';
import { forUserSession, withAgent, withAgentOption } from '../../lab/user-session.ts';
import type { GuestTarget } from '../../ports/guest.ts';
import type { InputOf, LabRequest } from '../specs.ts';

/** A login has succeeded or timed out within this time, even under software emulation. */
const loginWindowMs = 40_000;

/** A session that fails sooner has not waited for a silent guest. */
const silenceMs = 10_000;

/** Keeps the check of a failed session short when the guest has just shut down. */
const checkTimeoutMs = 3_000;

export interface GuestCommand extends Pick<ExecOptions, 'env'> {
  /** Null selects the control node. */
  readonly node: string | null;
  readonly argv: readonly string[];
}

interface ExecRequest extends GuestCommand, ExecOptions {
  /** Replaces the stdin of this process. */
  readonly inputBase64?: string;
}

export interface SessionRequest extends GuestCommand {
  /** Only `ssh` allocates a terminal. */
  readonly command: 'ssh' | 'exec';
  readonly forwarding?: Forwarding;
  /** The user watches the command on a terminal. */
  readonly showsHints?: boolean;
}

interface CopyFilesRequest extends CopyRequest, Omit<InputOf<'cp'>, 'paths'> {
  /** Shows progress if the caller has a terminal. */
  readonly progress?: boolean;
}

/** Runs a command on one node and captures its output. */
export function exec(
  { node, argv, inputBase64, ...options }: ExecRequest,
  context: OperationContext,
): Promise<Result<CapturedOutput>> {
  return withGuest({ node, command: 'exec' }, context, async (ports, guest) => {
    const allowed = requireProtected(guest.unprotected, options.cwd === undefined ? [] : [options.cwd]);
    if (!allowed.ok) return allowed;
    const target =
      options.cwd === undefined
        ? await forUserSession(guest, context, ports.events)
        : ok(await withAgent(guest, context));
    if (!target.ok) return target;
    const input = inputBase64 !== undefined && { stdin: Buffer.from(inputBase64, 'base64') };
    const session = withExecOptions(argv, options);
    const prepared = { ...withLogin(target.value, context), ...session.target };
    return withNewPorts(ports, (follow) => {
      follow(guest);
      return captureCommand(ports, prepared, { ...input, argv: session.argv, signal: context.signal });
    });
  });
}

/** Runs a command on the caller's streams and returns its exit status. */
export function runSession(request: SessionRequest, context: OperationContext): Promise<Result<number>> {
  const { node, argv, command, env, ...session } = request;
  const { signal } = context;
  return withGuest({ node, command }, context, async (ports, found) => {
    const isRepair = found.unprotected !== undefined && argv.length === 0 && request.showsHints === true;
    const target =
      isRepair || session.forwarding?.forwardOnly === true
        ? ok(found)
        : await forUserSession(found, context, ports.events);
    if (!target.ok) return target;
    const { guest, ...forwarded } = await withAgentOption(
      { ...withLogin(target.value, context), variables: env },
      request,
      context,
      ports.events,
    );
    for (const option of guest.internet === false ? outwardOptions(forwarded.forwarding, guest) : [])
      ports.events.emit({ kind: 'warning', node: guest.name, warning: warning('way_out_ssh', { option }) });
    const [startMs, startedAt] = [ports.clock.monotonicMs(), ports.clock.now()];
    const terminal = command === 'ssh' ? 'auto' : 'never';
    const login = { isExplained: false };
    const onFailedLogin = (lockout: Lockout | undefined): void => {
      login.isExplained = true;
      if (lockout === undefined)
        ports.events.emit({ kind: 'note', text: 'a new login failed, so the command uses an old connection' });
      else warnAboutLogin(ports, guest, lockout);
    };
    const exit = await withNewPorts(ports, (follow) => {
      if (session.forwarding?.forwardOnly !== true) follow(guest);
      return ports.guest.run(guest, argv, { ...session, ...forwarded, terminal, signal, onFailedLogin });
    });
    const hint = exit.ok && request.showsHints === true && argv.length > 0 ? exitHint(exit.value, guest) : null;
    if (hint !== null) ports.events.emit({ kind: 'note', text: hint });
    if (exit.ok && exit.value !== 0 && !signal.aborted) await ports.explainRefusals?.(guest.name, startedAt);
    if (!exit.ok || login.isExplained || exit.value !== sshErrorStatus) return exit;
    const checked = await checkFailedLogin(ports, guest, { startMs, signal });
    return checked.ok ? exit : checked;
  });
}

/**
 * Explains a session that may have failed at its login. Warns if the guest does not answer. Fails if its host key has
 * changed, because ssh suggests deleting the old key, which would hide a replaced guest.
 */
async function checkFailedLogin(
  { guest, clock, events }: GuestAccess,
  target: GuestTarget,
  { startMs, signal }: { readonly startMs: number; readonly signal: AbortSignal },
): Promise<Result<void>> {
  const elapsedMs = clock.monotonicMs() - startMs;
  if (elapsedMs >= loginWindowMs || signal.aborted) return ok(undefined);
  const timeout = AbortSignal.timeout(checkTimeoutMs);
  const checked = await guest.check(target, AbortSignal.any([signal, timeout]));
  if (checked.ok) return ok(undefined);
  const mismatches = checked.failures.filter(({ reason }) => reason === 'guest_identity');
  if (mismatches.length > 0) return fail(...mismatches);
  // A busy guest can miss the short timeout, so that alone proves nothing.
  const isSilent = timeout.aborted
    ? elapsedMs >= silenceMs
    : checked.failures.some(({ reason }) => reason === 'guest_not_ready');
  if (isSilent) warnAboutLogin({ events }, target, lockoutOf(checked.failures));
  return ok(undefined);
}

function warnAboutLogin(
  { events }: Pick<GuestAccess, 'events'>,
  { name: node }: GuestTarget,
  lockout: Lockout | undefined,
): void {
  const problem =
    lockout === undefined ? warning('guest_silent', { node }) : warning('guest_locked_out', { node, lockout });
  events.emit({ kind: 'warning', node, warning: problem });
}

/** Runs a command on several nodes, on the machine of their lab. */
export function execInEach(
  ports: LabPorts,
  request: LabRequest<'exec nodes'>,
  context: OperationContext,
): Promise<Result<ProvisionReport>> {
  return withNewPorts(localGuestAccess(ports), (follow) => {
    const prepare = async (target: GuestTarget): Promise<Result<GuestTarget>> => {
      const guest = { ...withLogin(target, context), variables: request.env };
      // A server has neither the agent, the directory nor the ports of its client.
      if (ports.client !== undefined) return ok(guest);
      follow(guest);
      return forUserSession(guest, context, ports.events);
    };
    return execOnNodes(ports, { ...request, prepare, ...outputOptions(context) });
  });
}

/** Returns the copy with its node resolved and its host paths absolute. */
export function copy(request: CopyFilesRequest, context: OperationContext): Promise<Result<CopyRequest>> {
  const { recursive = false, preserve = false, progress = false, ...paths } = request;
  const { cwd, signal } = context;
  return withAccess({ node: paths.node, command: 'cp' }, context, async (access, node) => {
    const files = resolveHostPaths(paths, cwd);
    if (!files.ok) return files;
    const allowed = await checkDestination(access, files.value, { recursive });
    if (!allowed.ok) return allowed;
    const guest = await access.findGuest({ node, command: 'cp', signal });
    if (!guest.ok) return guest;
    const { direction, sources, destination } = files.value;
    const touched = direction === 'to_node' ? sources.map((each) => join(destination, basename(each))) : sources;
    const prepared = requireProtected(guest.value.unprotected, touched, recursive);
    if (!prepared.ok) return prepared;
    const options = { recursive, preserve, progress: progress ? 'auto' : 'never', signal } as const;
    const startMs = access.clock.monotonicMs();
    const copied = await access.guest.copy(guest.value, { ...files.value, ...options });
    if (copied.ok) return ok({ ...files.value, node: guest.value.name });
    if (!copied.failures.some(({ reason }) => reason === 'copy_failed')) return copied;
    const checked = await checkFailedLogin(access, guest.value, { startMs, signal });
    return checked.ok ? copied : checked;
  });
}

export function withGuest<T>(
  query: NodeQuery,
  context: OperationContext,
  run: (access: GuestAccess, guest: GuestTarget) => Promise<Result<T>>,
): Promise<Result<T>> {
  return withAccess(query, context, async (access, node) => {
    const guest = await access.findGuest({ ...query, node, signal: context.signal });
    return guest.ok ? run(access, guest.value) : guest;
  });
}

/** `run` gets the name to pass to `findGuest`. A server resolves a group by itself. */
export async function withAccess<T>(
  { node, command }: NodeQuery,
  caller: OperationContext,
  run: (access: GuestAccess, node: string | null) => Promise<Result<T>>,
): Promise<Result<T>> {
  if (caller.guestAccess !== undefined) return run(caller.guestAccess, node);
  const context = readingStateOnce(caller);
  const selected = await selectOptionalNode(node, command, context);
  if (!selected.ok) return selected;
  return withPorts(context, (ports) => run(localGuestAccess(ports), selected.value));
}

/** Refuses a download that could overwrite files in the lab directory. */
async function checkDestination(
  ports: GuestAccess,
  { direction, sources, destination }: CopyRequest,
  { recursive }: { readonly recursive: boolean },
): Promise<Result<unknown>> {
  if (direction === 'to_node') return ok(null);
  const { requireNotAboveLab, requireOutsideLab } = await import('../../engine/preflight/destinations.ts');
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
