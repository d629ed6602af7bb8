// Reuses SSH connections across commands. A connection serves one command at a time, so the server's session limit is
// never reached and closing a connection disturbs no other command. A repeatable probe precedes each use, and replaces a
// connection that is dead or out of date. A user's command is therefore never retried. A check or a step ends with
// the probe's listing, which then stands in for the probe of the step or script that follows at once.
// A connection that is out of date stays open as a spare until a new login works, because it may be the only way in.
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Uuid } from '../../core/base/primitives.ts';
import { attempt } from '../../core/base/primitives.ts';
import { startActiveTimeout } from '../../core/base/timeout.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { routineCheckScript } from '../../core/guest/check.ts';
import { readLoginRefusal } from '../../core/guest/lockout.ts';
import { splitListings, splitLoginFiles, withLoginFiles } from '../../core/guest/login-files.ts';
import {
  classifySshFailure,
  type ControlRequest,
  type SshConnection,
  sshControlArgv,
  sshErrorStatus,
} from '../../core/guest/ssh.ts';
import type {
  ConnectionFailure,
  GuestInfo,
  GuestRunOptions,
  GuestTarget,
  ScriptRequest,
  ScriptResult,
} from '../../ports/guest.ts';
import type { ProgramOutput, ProgramRequest } from '../../ports/host.ts';
import { addAbortListener, exitStatusAfterAbort } from '../system/exec.ts';
import {
  checkGuest,
  checkTimeoutMs,
  type GuestDependencies,
  runGuestScript,
  runSsh,
  scriptSession,
  sessionTimeoutMs,
  sshFiles,
  sshRequest,
  toCheckFailure,
  toScriptResult,
  verifyCheckOutput,
} from './exec.ts';
import type { GatedRun } from './gated-session.ts';
import {
  createTicket,
  deleteFile,
  isUsablePrefix,
  listFiles,
  hasIdle,
  hasLoginSlot,
  newSocketPath,
  type PooledConnection,
  putIdle,
  putSpare,
  takeIdle,
  takeSpare,
} from './pool.ts';

export interface ConnectionDependencies extends GuestDependencies {
  /** Returns the path prefix of a VM's control sockets, in a private directory. Without one, nothing is reused. */
  readonly socketPrefix?: (uuid: Uuid) => string | null;
}

/** A connection that stays silent for this long is replaced. */
const reuseTimeoutMs = 3000;
/** Longer than ssh's own connect timeout and keepalives, which give better messages. */
const loginTimeoutMs = 120_000;
/** A spare connection cannot be replaced, so a slow guest gets longer. */
const spareTimeoutMs = 20_000;
const controlTimeoutMs = 5000;
const queuePollMs = 50;
/** How long the listing of a finished check or step counts as a probe. */
const listingLifetimeMs = 2000;
const maxProbeOutputBytes = 128 * 1024;

/** When each connection of this process last showed unchanged login files after a check or a step, by socket. */
const listedAtMs = new Map<string, number>();

export interface PooledCommand {
  /** Runs in the probe, perhaps more than once. `run` gets its output, which is empty without a probe. */
  readonly probe?: Pick<Probe, 'script' | 'stdin'>;
  /** Returns the listing of the login files that the command has printed last, if it has. */
  readonly listing?: () => string | undefined;
  readonly signal: AbortSignal;
  /** `inherited` streams outlive this process, and an abort then yields an exit status instead of a failure. */
  readonly streams: 'inherited' | 'piped';
  /** Receives the connection errors that ssh would have printed. */
  readonly onError: (text: string, kind: ConnectionFailure) => unknown;
  /** With this handler, the command falls back to a spare connection. */
  readonly onFailedLogin?: GuestRunOptions['onFailedLogin'];
  readonly run: (target: GuestTarget & SshConnection, probeOutput: string) => Promise<Result<number>>;
  /** Tried before `run`, if a connection is idle. */
  readonly runGated?: GatedRun | null;
}

/** Runs a command over a pooled connection. Returns its exit status, or 255 if the connection failed. */
export async function runPooled(
  deps: ConnectionDependencies,
  target: GuestTarget,
  command: PooledCommand,
): Promise<Result<number>> {
  const prefix = poolPrefix(deps, target.uuid);
  if (prefix === null) return command.run(target, '');
  const gated = await runThroughGate(deps, { target, prefix }, command);
  if (gated !== null) return gated;
  const { signal } = command;
  const { result, connection } = await acquire(deps, {
    target,
    prefix,
    signal,
    script: ':',
    ...command.probe,
    timeoutMs: loginTimeoutMs,
    acceptsListing: command.listing !== undefined,
  });
  if (connection !== null) {
    const exit = await runOnSocket(deps, { target, ...connection }, command, result.ok ? result.value.stdout : '');
    const listing = command.listing?.();
    if (listing !== undefined && loginFingerprint(deps, target, listing) === connection.stamp)
      listedAtMs.set(connection.socket, deps.clock.monotonicMs());
    await releaseAfter(deps, prefix, connection, exit);
    return exit;
  }
  if (signal.aborted && command.streams === 'inherited') return ok(exitStatusAfterAbort(signal));
  const onSpare = result.ok ? await runOnSpare(deps, { target, prefix, login: result.value }, command) : null;
  if (onSpare !== null) return onSpare;
  // A guest that accepts the login but cannot run the probe gets a plain connection.
  if (!result.ok || result.value.exitStatus !== sshErrorStatus) return command.run(target, '');
  await command.onError(`${result.value.stderr.trimEnd()}\n`, 'no_login');
  return ok(sshErrorStatus);
}

/** Returns null if the command has not run. A separate probe then decides about a connection that is still open. */
async function runThroughGate(
  deps: GuestDependencies,
  { target, prefix }: Pick<Probe, 'target' | 'prefix'>,
  command: PooledCommand,
): Promise<Result<number> | null> {
  const { runGated = null } = command;
  if (runGated === null) return null;
  const connection = takeIdle(prefix);
  if (connection === null) return null;
  const { socket, stamp } = connection;
  listedAtMs.delete(socket);
  const unusable = new AbortController();
  const gate = {
    isCurrent: (listing: string) => loginFingerprint(deps, target, listing) === stamp,
    timeoutMs: reuseTimeoutMs,
    maxOutputLength: maxProbeOutputBytes,
    giveUp: () => {
      unusable.abort();
    },
    signal: AbortSignal.any([command.signal, unusable.signal]),
  };
  const connected = { ...target, control: { socket, mode: 'reuse' } } as const;
  const exit = await closeOnAbort(deps, socket, gate.signal, () => runGated(connected, gate));
  if (exit === null) {
    await release(deps, prefix, connection);
    return null;
  }
  await reportIfLost(deps, { target, socket }, command, exit);
  await releaseAfter(deps, prefix, connection, exit);
  return exit;
}

/** Reports a failed login, and runs the command over a spare connection. Returns null if it has not run. */
async function runOnSpare(
  deps: GuestDependencies,
  { target, prefix, login }: Pick<Probe, 'target' | 'prefix'> & { readonly login: ProgramOutput },
  command: PooledCommand,
): Promise<Result<number> | null> {
  if (command.onFailedLogin === undefined || classifySshFailure(login.stderr).kind === 'identity') return null;
  const lockout = readLoginRefusal(target.user, `${login.stdout}\n${login.stderr}`);
  if (lockout === undefined && login.exitStatus !== sshErrorStatus) return null;
  const socket = await takeWorkingSpare(deps, { target, prefix, signal: command.signal });
  if (socket === null) {
    if (lockout !== undefined) command.onFailedLogin(lockout);
    return null;
  }
  command.onFailedLogin(lockout && { ...lockout, hasOpenConnection: true, mayBeBooting: false });
  const exit = await runOnSocket(deps, { target, socket }, command, '');
  putSpare(socket);
  return exit;
}

/** Turns the idle connections into spares, and returns true if a spare works. An abort would close it. */
export async function keepOldConnection(deps: ConnectionDependencies, target: GuestTarget): Promise<boolean> {
  const prefix = poolPrefix(deps, target.uuid);
  if (prefix === null) return false;
  for (let idle = takeIdle(prefix); idle !== null; idle = takeIdle(prefix)) putSpare(idle.socket);
  const socket = await takeWorkingSpare(deps, { target, prefix, signal: new AbortController().signal });
  if (socket !== null) putSpare(socket);
  return socket !== null;
}

export async function queryOldConnection(
  deps: ConnectionDependencies,
  target: GuestTarget,
  { script, signal }: Pick<Probe, 'script' | 'signal'>,
): Promise<string> {
  const prefix = poolPrefix(deps, target.uuid);
  const socket = prefix === null ? null : takeSpare(prefix);
  if (socket === null) return '';
  const connected = { ...target, control: { socket, mode: 'reuse' } } as const;
  const session = await runSession(deps, socket, {
    ...sshRequest(deps, connected, ['sudo', '-n', 'sh']),
    stdin: script,
    timeoutMs: loginTimeoutMs,
    maxStdoutBytes: maxProbeOutputBytes,
    signal,
  });
  putSpare(socket);
  return session.ok ? session.value.stdout : '';
}

async function takeWorkingSpare(
  deps: GuestDependencies,
  request: Pick<Probe, 'target' | 'prefix' | 'signal'>,
): Promise<string | null> {
  const probe = { ...request, script: ':', timeoutMs: spareTimeoutMs };
  for (let socket = takeSpare(probe.prefix); socket !== null; socket = takeSpare(probe.prefix)) {
    const { connection } = await runProbe(deps, probe, { socket, mode: 'reuse' });
    if (connection !== null) return socket;
  }
  return null;
}

async function closeSpares(deps: GuestDependencies, prefix: string): Promise<void> {
  for (let socket = takeSpare(prefix); socket !== null; socket = takeSpare(prefix)) await close(deps, socket);
}

/** Like `checkGuest`, with the routine check. It is part of the connection's probe, so it needs only one session. */
export async function checkPooled(
  deps: ConnectionDependencies,
  target: GuestTarget,
  signal = new AbortController().signal,
): Promise<Result<GuestInfo>> {
  const prefix = poolPrefix(deps, target.uuid);
  if (prefix === null) return checkGuest(deps, target, { signal });
  const startedMs = Date.parse(deps.clock.now());
  const { result, connection } = await acquire(deps, {
    target,
    prefix,
    signal,
    script: routineCheckScript,
    timeoutMs: checkTimeoutMs,
  });
  const info =
    result.ok && result.value.exitStatus === 0
      ? verifyCheckOutput(deps, target, result.value.stdout, startedMs)
      : toCheckFailure(target, checkTimeoutMs, result);
  if (connection !== null) {
    listedAtMs.set(connection.socket, deps.clock.monotonicMs());
    await release(deps, prefix, connection);
  }
  return info;
}

/** Like `runGuestScript`, but uses an idle connection if one is current. */
export async function runScriptPooled(
  deps: ConnectionDependencies,
  target: GuestTarget,
  run: ScriptRequest,
): Promise<Result<ScriptResult>> {
  const prefix = poolPrefix(deps, target.uuid);
  const probe = { target, script: ':', acceptsListing: true, signal: run.signal };
  const connection = prefix === null ? null : (await reuseIdle(deps, { ...probe, prefix }))?.connection;
  if (prefix === null || !connection) return runGuestScript(deps, target, run);
  const { socket } = connection;
  const connected = { ...target, control: { socket, mode: 'reuse' } } as const;
  const session = await runSession(deps, socket, await scriptSession(deps, connected, run));
  await releaseAfter(deps, prefix, connection, session.ok ? ok(session.value.exitStatus) : session);
  return toScriptResult(target, run, session);
}

/** Runs a read-only shell script as the probe of a pooled connection, so that it normally needs no login. */
export async function queryPooled(
  deps: ConnectionDependencies,
  target: GuestTarget,
  { script, signal }: Pick<Probe, 'script' | 'signal'>,
): Promise<Result<ProgramOutput>> {
  const prefix = poolPrefix(deps, target.uuid);
  const limits = { signal, timeoutMs: loginTimeoutMs };
  if (prefix === null) return runSsh(deps, { ...sshRequest(deps, target, ['sh', '-c', script]), ...limits });
  const { result, connection } = await acquire(deps, { target, prefix, script, ...limits });
  if (connection !== null) await release(deps, prefix, connection);
  return result;
}

/**
 * Runs a `betweenListings` script over a new login, and leaves that connection in the pool for the next command, unless
 * the pool has an equivalent connection. Returns the output without the listings.
 */
export async function runAndKeepLogin(
  deps: ConnectionDependencies,
  target: GuestTarget,
  requestFor: (target: GuestTarget & SshConnection) => SessionRequest,
): Promise<Result<ProgramOutput>> {
  const prefix = poolPrefix(deps, target.uuid);
  if (prefix === null) return withoutListings(await runSsh(deps, requestFor(target)));
  const socket = newSocketPath(prefix);
  const session = await runSession(deps, socket, requestFor({ ...target, control: { socket, mode: 'open' } }));
  const hasEnded = session.ok && session.value.exitStatus !== sshErrorStatus;
  const listing = hasEnded ? splitListings(session.value.stdout).listing : null;
  const stamp = listing === null ? null : loginFingerprint(deps, target, listing);
  if (stamp === null || hasIdle(prefix, stamp)) await close(deps, socket);
  else await release(deps, prefix, { socket, stamp });
  if (listing !== null) await closeSpares(deps, prefix);
  return withoutListings(session);
}

function withoutListings(session: Result<ProgramOutput>): Result<ProgramOutput> {
  return session.ok ? ok({ ...session.value, stdout: splitListings(session.value.stdout).output }) : session;
}

/** Closes all pooled connections to a VM, including those in use, and deletes their files. */
export async function disconnect(deps: ConnectionDependencies, uuid: Uuid): Promise<void> {
  const prefix = poolPrefix(deps, uuid);
  if (prefix === null) return;
  for (const ticket of listFiles(prefix, '.login')) deleteFile(ticket);
  await closeSpares(deps, prefix);
  await Promise.all([...listFiles(prefix, '.ssh'), ...listFiles(prefix, '.idle')].map((socket) => close(deps, socket)));
}

function poolPrefix(deps: ConnectionDependencies, uuid: Uuid): string | null {
  const prefix = deps.socketPrefix?.(uuid) ?? null;
  return prefix !== null && isUsablePrefix(prefix) ? prefix : null;
}

async function runOnSocket(
  deps: GuestDependencies,
  { target, socket }: { readonly target: GuestTarget; readonly socket: string },
  command: PooledCommand,
  probeOutput: string,
): Promise<Result<number>> {
  const commandResult = closeOnAbort(deps, socket, command.signal, () =>
    command.run({ ...target, control: { socket, mode: 'reuse' } }, probeOutput),
  );
  const [exit] = await Promise.all([
    commandResult,
    command.streams === 'inherited' ? closeIfKilled(deps, socket, commandResult) : null,
  ]);
  await reportIfLost(deps, { target, socket }, command, exit);
  return exit;
}

async function reportIfLost(
  deps: GuestDependencies,
  { target, socket }: { readonly target: GuestTarget; readonly socket: string },
  command: PooledCommand,
  exit: Result<number>,
): Promise<void> {
  if (exit.ok && exit.value === sshErrorStatus && !(await sendControl(deps, socket, 'check')))
    await command.onError(`The connection to ${target.name} was lost.\n`, 'lost');
}

/** The connection's process holds a session's streams open even after the session's own ssh has been killed. */
async function closeOnAbort<T>(
  deps: GuestDependencies,
  socket: string,
  signal: AbortSignal,
  work: () => Promise<T>,
): Promise<T> {
  let closing = Promise.resolve();
  const removeListener = addAbortListener(signal, () => {
    closing = close(deps, socket);
  });
  const result = await work().finally(removeListener);
  await closing;
  return result;
}

/** Covers SIGKILL: a detached shell closes the connection if its input ends before `running` has resolved. */
async function closeIfKilled(deps: GuestDependencies, socket: string, running: Promise<unknown>): Promise<void> {
  await deps.programs.run({
    executable: 'sh',
    arguments: ['-c', 'read -r line || exec ssh "$@" 2>/dev/null', 'paddock', ...sshControlArgv(socket, 'exit')],
    stdin: running.then(() => '\n'),
    timeoutMs: sessionTimeoutMs,
  });
}

interface Probe {
  readonly target: GuestTarget;
  readonly prefix: string;
  /** A recent listing makes the probe unnecessary. */
  readonly acceptsListing?: boolean;
  /** A shell script that is safe to repeat. */
  readonly script: string;
  readonly stdin?: string;
  readonly timeoutMs: number;
  /** A shorter timeout that ends with the first line of output. */
  readonly silenceMs?: number;
  readonly signal: AbortSignal;
}

interface ProbeResult {
  readonly result: Result<ProgramOutput>;
  /** Null if there is no connection to use. Otherwise the caller must release or close it. */
  readonly connection: PooledConnection | null;
}

/** Takes an idle connection or logs in, whichever becomes possible first. */
async function acquire(deps: GuestDependencies, probe: Probe): Promise<ProbeResult> {
  const { prefix, signal } = probe;
  const ticket = createTicket(prefix);
  try {
    while (!signal.aborted) {
      const reused = await reuseIdle(deps, probe);
      if (reused !== null) return reused;
      if (hasLoginSlot(prefix, ticket)) return await logIn(deps, probe);
      await deps.clock.sleep(queuePollMs, signal);
    }
    return { result: fail(failure('interrupted', { command: 'ssh' })), connection: null };
  } finally {
    deleteFile(ticket);
  }
}

async function logIn(deps: GuestDependencies, probe: Probe): Promise<ProbeResult> {
  const opened = await runProbe(deps, probe, { socket: newSocketPath(probe.prefix), mode: 'open' });
  if (opened.connection !== null) await closeSpares(deps, probe.prefix);
  return opened;
}

async function reuseIdle(deps: GuestDependencies, probe: Omit<Probe, 'timeoutMs'>): Promise<ProbeResult | null> {
  const idle = takeIdle(probe.prefix);
  if (idle === null) return null;
  if (takeRecentListing(deps, idle.socket) && probe.acceptsListing === true)
    return { result: ok({ exitStatus: 0, stdout: '', stderr: '' }), connection: idle };
  // A busy guest that has begun to answer would take even longer for a new login.
  const limits = { silenceMs: reuseTimeoutMs, timeoutMs: checkTimeoutMs };
  const probed = await runProbe(deps, { ...probe, ...limits }, { socket: idle.socket, mode: 'reuse' });
  if (probed.connection?.stamp === idle.stamp) return probed;
  if (probed.connection !== null) putSpare(idle.socket);
  return null;
}

/** True if a listing can stand in for the connection's probe. It does so only once. */
function takeRecentListing({ clock }: GuestDependencies, socket: string): boolean {
  const ageMs = clock.monotonicMs() - (listedAtMs.get(socket) ?? -Infinity);
  listedAtMs.delete(socket);
  return ageMs < listingLifetimeMs;
}

async function runProbe(
  deps: GuestDependencies,
  probe: Probe,
  control: NonNullable<SshConnection['control']>,
): Promise<ProbeResult> {
  const { socket } = control;
  const target = { ...probe.target, control };
  const session = await runSession(deps, socket, {
    ...sshRequest(deps, target, withLoginFiles(probe.script)),
    ...(probe.stdin !== undefined && { stdin: probe.stdin }),
    timeoutMs: probe.timeoutMs,
    silenceMs: probe.silenceMs,
    maxStdoutBytes: maxProbeOutputBytes,
    signal: probe.signal,
  });
  const parts =
    session.ok && session.value.exitStatus !== sshErrorStatus ? splitLoginFiles(session.value.stdout) : null;
  // No guest has every login file, so the exit status of the listing is ignored.
  const result = parts === null ? session : ok({ exitStatus: 0, stdout: parts.output, stderr: '' });
  if (parts !== null && parts.listing !== '' && existsSync(socket))
    return { result, connection: { socket, stamp: loginFingerprint(deps, probe.target, parts.listing) } };
  await close(deps, socket);
  return { result, connection: null };
}

type SessionRequest = ProgramRequest & { readonly signal: AbortSignal; readonly silenceMs?: number | undefined };

/** Runs ssh with a control socket. A timeout or an abort also closes the connection. */
async function runSession(
  deps: GuestDependencies,
  socket: string,
  { silenceMs, ...request }: SessionRequest,
): Promise<Result<ProgramOutput>> {
  const timeout = new AbortController();
  const abortAfter = (ms: number): (() => void) =>
    startActiveTimeout(ms, globalThis, () => {
      timeout.abort();
    });
  const cancelTimeout = abortAfter(request.timeoutMs);
  const endSilence = silenceMs === undefined ? null : abortAfter(silenceMs);
  const signal = AbortSignal.any([request.signal, timeout.signal]);
  const result = await closeOnAbort(deps, socket, signal, () =>
    runSsh(deps, {
      ...request,
      ...(endSilence && { onLine: endSilence }),
      timeoutMs: request.timeoutMs + controlTimeoutMs,
      signal,
    }),
  ).finally(() => {
    cancelTimeout();
    endSilence?.();
  });
  if (!timeout.signal.aborted) return result;
  const outcome = { exitStatus: null, signal: null, timedOut: true, stderr: '' };
  return fail(failure('command_failed', { command: { name: 'ssh', argv: ['ssh', ...request.arguments], ...outcome } }));
}

/**
 * Hashes everything that a login depends on. A pooled connection is reused only while this hash is unchanged. It covers
 * the host's keys as well, so that an open connection does not hide a damaged key file from `up`. Of the pinned host
 * keys, only the node's own counts, because the others change while a lab starts.
 */
function loginFingerprint(deps: GuestDependencies, target: GuestTarget, listing: string): string {
  const { uuid, user, port, inheritedHostKey = '' } = target;
  const loginKey = readKeyFile(deps, sshFiles.loginKey);
  const knownHosts = readKeyFile(deps, sshFiles.knownHosts);
  const pinned = knownHosts?.lines.filter((line) => line.startsWith(uuid) && line !== `${uuid} ${inheritedHostKey}`);
  return createHash('sha256')
    .update(JSON.stringify([uuid, user, port, loginKey, knownHosts?.mode, pinned, listing]))
    .update(target.agent?.id ?? '')
    .digest('hex')
    .slice(0, 12);
}

function readKeyFile(
  { keysDirectory }: GuestDependencies,
  name: string,
): { readonly mode: number; readonly lines: readonly string[] } | null {
  const path = join(keysDirectory, name);
  return attempt(() => ({ mode: statSync(path).mode, lines: readFileSync(path, 'utf8').split('\n') }));
}

/** After a signal, the command may still be running in the guest. */
function releaseAfter(
  deps: GuestDependencies,
  prefix: string,
  connection: PooledConnection,
  exit: Result<number>,
): Promise<void> {
  return exit.ok && exit.value < 128 ? release(deps, prefix, connection) : close(deps, connection.socket);
}

async function release(deps: GuestDependencies, prefix: string, connection: PooledConnection): Promise<void> {
  if (!putIdle(prefix, connection)) await close(deps, connection.socket);
}

async function close(deps: GuestDependencies, socket: string): Promise<void> {
  await sendControl(deps, socket, 'exit');
  deleteFile(socket);
}

async function sendControl(deps: GuestDependencies, socket: string, request: ControlRequest): Promise<boolean> {
  if (!existsSync(socket)) return false;
  const sent = await deps.programs.run({
    executable: 'ssh',
    arguments: sshControlArgv(socket, request),
    timeoutMs: controlTimeoutMs,
  });
  return sent.ok;
}
