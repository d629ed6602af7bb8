// Runs external programs with timeouts, cancellation and a predictable environment, and cleans up their processes.
import { setMaxListeners } from 'node:events';
import { accessSync, constants, statSync } from 'node:fs';
import { constants as osConstants } from 'node:os';
import { basename, isAbsolute, join } from 'node:path';
import { pipeline, type Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Options } from 'execa';
import locations from '../../../qemu/tool-locations.json' with { type: 'json' };
import { attempt, succeeds } from '../../core/base/primitives.ts';
import { startActiveTimeout } from '../../core/base/timeout.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import type { AttachRequest, ProgramOutput, ProgramRequest, Programs, RelayRequest } from '../../ports/host.ts';
import { collectOutput, forwardStderr, forwardStdout, relayOutput, shouldForwardStdout } from './output.ts';

/** An `accept` list for callers that interpret the exit status themselves. */
export const anyExitStatus: readonly number[] = Array.from({ length: 256 }, (_, status) => status);

/** The delay between SIGTERM and SIGKILL. */
const killGraceMs = 1000;
const signalGraceMs = 100;
const setpriv = '/usr/bin/setpriv';
/** Often missing from an ordinary user's PATH. */
const systemDirectories = ['/usr/sbin', '/bin', '/sbin'];

/** Implements the Programs port: `run` collects output, `relay` streams it and `attach` shares the terminal. */
export function createPrograms(): Programs {
  return { run: runProgram, relay: relayProgram, attach: attachProgram };
}

async function runProgram(request: ProgramRequest): Promise<Result<ProgramOutput>> {
  // execa is slow to load, so import it on first use. Check the signal afterwards: it may abort during the import.
  const { execa } = await import('execa');
  if (request.signal?.aborted === true) return fail(failure('interrupted', { command: basename(request.executable) }));
  const { executable, arguments: args } = resolveCommand(request);
  const child = execa(executable, [...args], captureOptions(request));
  if (request.stdin instanceof Promise) void writeWhenReady(child.stdin, request.stdin);
  const guard = guardGroup(child.pid, request);
  const output = collectOutput(child, {
    maxStdoutBytes: request.maxStdoutBytes,
    onLine: request.onLine,
    onOverflow: () => {
      guard.overflow();
    },
  });
  const exit = await waitForExit(child);
  guard.release();
  const problem = classifyExit(request, exit, guard.killReason(), output.stderrTail());
  if (problem !== null) return fail(problem);
  return ok({ exitStatus: exit.exitCode ?? 0, stdout: output.stdout(), stderr: output.stderrTail() });
}

async function relayProgram(request: RelayRequest): Promise<Result<number>> {
  const { execa } = await import('execa');
  if (request.signal?.aborted === true) return fail(failure('interrupted', { command: basename(request.executable) }));
  const { executable, arguments: args } = resolveCommand(request);
  const child = execa(executable, [...args], captureOptions(request));
  if (request.keepsStdinOpen === true) writeAndKeepOpen(child.stdin, request.stdin ?? '');
  if (request.finalInput !== undefined) void writeWhenReady(child.stdin, request.finalInput);
  const guard = guardGroup(child.pid, request);
  const output = relayOutput(child, request);
  const [exit] = await Promise.all([waitForExit(child), writeStream(child.stdin, request.stdinStream)]);
  if (exit.code !== 'ENOENT') await output.ended;
  guard.release();
  const problem = classifyExit(request, exit, guard.killReason(), output.stderrTail());
  return problem === null ? ok(exit.exitCode ?? 0) : fail(problem);
}

async function attachProgram(request: AttachRequest): Promise<Result<number>> {
  const { signal } = request;
  const { execa } = await import('execa');
  if (signal.aborted) return fail(failure('interrupted', { command: basename(request.executable) }));
  const { executable, arguments: args } = resolveCommand(request);
  const { job } = request;
  const isForwarded =
    job?.stdout !== undefined || shouldForwardStdout() || (job?.isJoined === true && !process.stdout.isTTY);
  const child = execa(executable, [...args], {
    stdio: [job?.input ? 'pipe' : 'inherit', isForwarded ? 'pipe' : 'inherit', job?.stderr ? 'pipe' : 'inherit'],
    detached: job !== undefined,
    reject: false,
    buffer: false,
    cwd: request.cwd ?? '/',
    env: { ...request.env, PATH: searchPath(process.env['PATH']) },
  });
  if (job?.input && child.stdin !== null) pipeline(job.input, child.stdin, () => undefined);
  const errors =
    job?.stderr && child.stderr !== null ? forwardStderr(job.stderr(child.stderr)).catch(() => undefined) : undefined;
  // Terminal signals reach the child directly, but a signal sent only to this process must be forwarded.
  const removeAbortListener = addAbortListener(signal, () => child.kill(signalToForward(signal)));
  const output =
    isForwarded && child.stdout !== null ? forwardStdout(job?.stdout?.(child.stdout) ?? child.stdout) : 'written';
  // ssh ignores SIGPIPE, so terminate it when its output cannot be written.
  void Promise.resolve(output).then((outcome) => {
    if (outcome === 'written') return;
    child.kill();
    // The process of a reused connection still holds the other end.
    child.stderr?.destroy();
  });
  const exit = await waitForExit(child);
  removeAbortListener();
  const forwarded = exit.code === 'ENOENT' ? 'written' : await output;
  await errors;
  if (typeof forwarded === 'object') return fail(failure('output_failed', { code: forwarded.lost }));
  if (forwarded === 'unread') return ok(128 + osConstants.signals.SIGPIPE);
  if (exit.exitCode !== undefined && exit.exitCode === request.statusAfterSignal) await waitForGroupSignal(signal);
  if (request.signal.aborted) return ok(exitStatusAfterAbort(signal));
  if (exit.code === 'ENOENT') return fail(toolMissing(request));
  if (exit.signal !== undefined) return ok(128 + osConstants.signals[exit.signal]);
  return exit.exitCode === undefined ? fail(spawnFailure(request, exit)) : ok(exit.exitCode);
}

export type ForegroundRequest = Required<
  Pick<ProgramRequest, 'executable' | 'arguments' | 'cwd' | 'env' | 'timeoutMs' | 'signal'>
>;

interface ForegroundChild extends PromiseLike<ExitInfo & Readonly<Record<'failed' | 'timedOut', boolean>>> {
  kill(signal: 'SIGINT'): boolean;
}

/** Starts a program with the streams and the process group of this process. */
export async function spawnInForeground(request: ForegroundRequest): Promise<{ readonly child: ForegroundChild }> {
  const { cwd, env, timeoutMs, signal } = request;
  const { execa } = await import('execa');
  const { executable, arguments: args } = withParentDeathSignal(request);
  const options = { cwd, env, extendEnv: false, timeout: timeoutMs, cancelSignal: signal, cleanup: false };
  return { child: execa(executable, [...args], { ...options, stdio: 'inherit', reject: false }) };
}

/**
 * Waits briefly for an abort. Ctrl-C reaches every process of the terminal's group, and on a busy host, the exit of a
 * child can be reported before this process handles the same signal.
 */
export async function waitForGroupSignal(signal: AbortSignal): Promise<void> {
  await sleep(signalGraceMs, undefined, { signal }).catch(() => undefined);
}

/** The shell's exit status for the signal that caused an abort. */
export function exitStatusAfterAbort(signal: AbortSignal): number {
  return 128 + osConstants.signals[signalToForward(signal)];
}

function signalToForward({ reason }: { readonly reason: unknown }): 'SIGINT' | 'SIGHUP' | 'SIGTERM' {
  return reason === 'SIGINT' || reason === 'SIGHUP' ? reason : 'SIGTERM';
}

type InputRequest = Pick<ProgramRequest, 'stdin'> & Pick<RelayRequest, 'keepsStdinOpen' | 'inheritsStdin'>;

function captureOptions(request: InputRequest & Pick<ProgramRequest, 'cwd' | 'env'>) {
  return {
    reject: false,
    buffer: false,
    stripFinalNewline: false,
    // The default, process.cwd(), throws if the working directory was deleted.
    cwd: request.cwd ?? '/',
    extendEnv: false,
    env: { ...cleanEnvironment(), ...request.env },
    // In its own session the child does not receive Ctrl-C, and killing its group also kills its descendants.
    detached: true,
    cleanup: false,
    ...inputOptions(request),
  } satisfies Options;
}

function inputOptions({ stdin, keepsStdinOpen, inheritsStdin }: InputRequest) {
  if (inheritsStdin === true) return { stdin: 'inherit' } as const;
  if (keepsStdinOpen === true || stdin instanceof Promise) return { stdin: 'pipe' } as const;
  return stdin === undefined ? ({ stdin: 'ignore' } as const) : { input: stdin };
}

/** The environment of every program that is not attached to the terminal. */
function cleanEnvironment(): { readonly [name: string]: string } {
  const inherited = ['HOME', 'USER', 'LOGNAME', 'TMPDIR'].flatMap((name) => {
    const value = process.env[name];
    return value === undefined ? [] : [[name, value] as const];
  });
  return { ...Object.fromEntries(inherited), PATH: searchPath(process.env['PATH']), LANG: 'C', LC_ALL: 'C' };
}

/** The pipe closes only when the child or this process exits. */
function writeAndKeepOpen(stdin: Writable | null, bytes: string | Uint8Array): void {
  // The child may exit without reading everything. Its exit status explains why.
  stdin?.on('error', () => undefined).write(bytes);
}

/** Stops reading the stream once the pipe has closed. */
async function writeStream(stdin: Writable | null, stream: RelayRequest['stdinStream']): Promise<void> {
  for await (const chunk of stream ?? []) {
    if (stdin?.writable !== true) return;
    if (chunk === 'end') stdin.end();
    else await new Promise((resolve) => stdin.write(chunk, resolve));
  }
}

/** If `bytes` rejects, the child keeps waiting and the caller must abort it. */
async function writeWhenReady(stdin: Writable | null, bytes: Promise<string | Uint8Array>): Promise<void> {
  stdin?.on('error', () => undefined);
  await bytes.then(
    (input) => stdin?.end(input),
    () => undefined,
  );
}

/** The relevant fields of an execa result. `code` is the errno name if the program could not be started. */
interface ExitInfo {
  readonly exitCode?: number | undefined;
  readonly signal?: NodeJS.Signals | undefined;
  readonly code?: string | undefined;
}

async function waitForExit(child: PromiseLike<ExitInfo>): Promise<ExitInfo> {
  try {
    return await child;
  } catch (error) {
    // If the working directory was deleted, execa throws while formatting its error for a missing program.
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return { code: 'ENOENT' };
    throw error;
  }
}

/** Returns null if the program exited by itself with an accepted status. */
function classifyExit(
  request: Omit<ProgramRequest, 'onLine'>,
  exit: ExitInfo,
  killReason: KillReason | null,
  stderr: string,
): Failure | null {
  if (exit.code === 'ENOENT') return toolMissing(request);
  if (killReason === 'aborted') return failure('interrupted', { command: basename(request.executable) });
  if (killReason === null && exit.exitCode !== undefined && (request.accept ?? [0]).includes(exit.exitCode))
    return null;
  return failure('command_failed', {
    command: {
      name: basename(request.executable),
      argv: [request.executable, ...request.arguments],
      exitStatus: exit.exitCode ?? null,
      signal: exit.signal ?? null,
      timedOut: killReason === 'timeout',
      stderr: killReason === 'overflow' ? 'too much output' : stderr || (exit.code ?? ''),
    },
  });
}

function spawnFailure({ executable, arguments: args }: AttachRequest, { code }: ExitInfo): Failure {
  const argv = [executable, ...args];
  const outcome = { exitStatus: null, signal: null, timedOut: false, stderr: code ?? '' };
  return failure('command_failed', { command: { name: basename(executable), argv, ...outcome } });
}

function toolMissing(request: Pick<AttachRequest, 'executable' | 'packages'>): Failure {
  const tool = basename(request.executable);
  return failure('tool_missing', { tool, packages: request.packages ?? tool });
}

type KillReason = 'timeout' | 'aborted' | 'overflow';

interface GroupGuard {
  /** Terminates the group for producing too much output. */
  overflow(): void;
  killReason(): KillReason | null;
  /** Must be called after the program exits. */
  release(): void;
}

/** Terminates the process group of `pid` on timeout, abort or Paddock's exit. `pid` is undefined if the spawn failed. */
function guardGroup(
  pid: number | undefined,
  limits: { readonly timeoutMs: number; readonly signal?: AbortSignal },
): GroupGuard {
  let killReason: KillReason | null = null;
  let killTimer: NodeJS.Timeout | undefined;
  const terminate = (reason: KillReason): void => {
    if (killReason !== null) return;
    killReason = reason;
    signalGroup(pid, 'SIGTERM');
    killTimer = setTimeout(signalGroup, killGraceMs, pid, 'SIGKILL');
  };
  const cancelTimeout = startActiveTimeout(limits.timeoutMs, globalThis, () => {
    terminate('timeout');
  });
  const onAbort = (): void => {
    terminate('aborted');
  };
  const removeAbortListener = addAbortListener(limits.signal, onAbort);
  killGroupOnExit(pid);
  return {
    overflow: () => {
      terminate('overflow');
    },
    killReason: () => killReason,
    release() {
      cancelTimeout();
      clearTimeout(killTimer);
      removeAbortListener();
      runningGroups.delete(pid);
      // The program may have left children that ignored SIGTERM.
      if (killReason !== null) signalGroup(pid, 'SIGKILL');
    },
  };
}

/** All groups share one exit listener, because one each would trigger Node's leak warning. */
const runningGroups = new Set<number | undefined>();

function killGroupOnExit(pid: number | undefined): void {
  if (!process.listeners('exit').includes(killRunningGroups)) process.on('exit', killRunningGroups);
  runningGroups.add(pid);
}

function killRunningGroups(): void {
  for (const pid of runningGroups) signalGroup(pid, 'SIGKILL');
}

function signalGroup(pid: number | undefined, signal: 'SIGTERM' | 'SIGKILL'): void {
  if (pid === undefined) return;
  try {
    process.kill(-pid, signal);
  } catch {
    // ESRCH: the whole group has already exited.
  }
}

interface CommandLine {
  readonly executable: string;
  readonly arguments: readonly string[];
}

function resolveCommand(request: Pick<ProgramRequest, 'executable' | 'arguments' | 'killOnParentExit'>): CommandLine {
  return request.killOnParentExit === true ? withParentDeathSignal(request) : request;
}

/**
 * Wraps a command in `setpriv --pdeathsig KILL`, so that the kernel kills it however this process dies. Returns the
 * command unchanged if setpriv is unavailable, or if the program is missing, so that spawning it reports ENOENT.
 */
export function withParentDeathSignal({ executable, arguments: args }: CommandLine): CommandLine {
  if (process.platform !== 'linux' || !isExecutable(setpriv) || !isInstalled(process.env, executable))
    return { executable, arguments: args };
  return { executable: setpriv, arguments: ['--pdeathsig', 'KILL', '--', executable, ...args] };
}

/** True if the program is an executable path, or is found on the `searchPath` of this environment. */
export function isInstalled(env: { readonly [name: string]: string | undefined }, executable: string): boolean {
  if (isAbsolute(executable)) return isExecutable(executable);
  const directories = searchPath(env['PATH']).split(':');
  return directories.some((directory) => isExecutable(join(directory, executable)));
}

/** Builds the PATH used both to find and to run programs: the user's absolute entries, then the standard locations. */
export function searchPath(userPath: string | undefined): string {
  const userDirectories = (userPath ?? '').split(':').filter((directory) => isAbsolute(directory));
  return [...new Set([...userDirectories, ...locations.folders, ...systemDirectories])].join(':');
}

/** True if `path` is a regular file that the user may execute. */
export function isExecutable(path: string): boolean {
  return succeeds(accessSync, path, constants.X_OK) && attempt(() => statSync(path))?.isFile() === true;
}

/**
 * Adds a one-time abort listener and returns a function that removes it. Disables Node's leak warning for the signal,
 * because many concurrent operations share it and each removes its own listener.
 */
export function addAbortListener(signal: AbortSignal | undefined, onAbort: () => void): () => void {
  if (signal === undefined) return () => undefined;
  setMaxListeners(0, signal);
  signal.addEventListener('abort', onAbort, { once: true });
  return () => {
    signal.removeEventListener('abort', onAbort);
  };
}
