// Launches QEMU as a detached process and verifies its identity before any guest code runs.
import type { ChildProcess } from 'node:child_process';
import { closeSync, fstatSync, readSync } from 'node:fs';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { stderrTail } from '../../../core/base/text.ts';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import type { LockCheck } from '../../../core/state/permits.ts';
import type { ProcessIdentity } from '../../../core/state/process-identity.ts';
import type { FailedCommand } from '../../../core/state/step-status.ts';
import type { VmTarget } from '../../../ports/backend.ts';
import type { Processes } from '../../../ports/host.ts';
import type { ProcessSpec } from './args.ts';
import { appendPrivateLog, ensureSocketDirectory, openPrivateLog, touchPrivateLog } from '../files.ts';
import { markRelaunch } from './console-log.ts';
import { queryIdentity, type IdentityAnswer } from '../monitor/qmp.ts';
import { launchMarker } from '../monitor/replies.ts';
import { spawnInOwnScope } from './scope.ts';
import { waitForProcessExit, signalVm } from './stop.ts';

/** A launch takes about 200 ms on an idle host. */
const launchTimeoutMs = 30_000;
const qmpTimeoutMs = 2_000;
const pollMs = 15;
const discardTimeoutMs = 5_000;
const maxStderrBytes = 64 * 1024;

interface LaunchOptions {
  readonly lock: LockCheck;
  /** Decides whether a child that could not be identified may be killed. */
  readonly canKill: (launched: ProcessIdentity) => Promise<boolean>;
  readonly processes: Processes;
}

/**
 * Launches a VM paused and returns the identity of the child process, never that of a VM that another command started.
 * If Paddock dies here, the VM stays paused and can be found by its sockets and `-uuid`.
 */
export async function launchVm(spec: ProcessSpec, options: LaunchOptions): Promise<Result<ProcessIdentity>> {
  const directory = ensureSocketDirectory(spec.sockets.monitor);
  if (!directory.ok) return directory;
  const serialLog = touchPrivateLog(spec.serialLog);
  if (!serialLog.ok) return serialLog;
  const free = await checkSocketsFree(spec);
  if (!free.ok) return free;
  const owned = await options.lock.stillOwned();
  if (!owned.ok) return owned;
  const marked = appendPrivateLog(spec.logFile, `${launchMarker}\n`);
  const closed = marked.ok ? markRelaunch(spec.serialLog) : marked;
  if (!closed.ok) return closed;
  const launched = spawnDetached(spec);
  if (!launched.ok) return launched;
  const child = launched.value;
  const identified = await identifyChild(spec, child, options.processes);
  if (!identified.ok) await killUnidentified(child, options);
  child.release();
  return identified;
}

/** An unidentified QEMU would keep its disks locked without being recorded in the state. */
async function killUnidentified(child: DetachedProcess, { canKill, processes }: LaunchOptions): Promise<void> {
  const observed = processes.inspect(child.pid);
  if (child.exit() !== null || (observed.kind === 'present' && !(await canKill(observed.identity)))) return;
  child.kill();
  await Promise.race([child.exited, sleep(qmpTimeoutMs)]);
}

/** QEMU replaces existing sockets before it locks its disks, so a duplicate would disconnect the running VM. */
async function checkSocketsFree(spec: ProcessSpec): Promise<Result<void>> {
  const answers = await Promise.all(
    [spec.sockets.monitor, spec.sockets.probe].map((socket) => queryIdentity(socket, spec, qmpTimeoutMs)),
  );
  const taken = answers.find((answer) => answer.qmp !== 'no_listener');
  if (taken === undefined) return ok(undefined);
  const detail = `its monitor is already in use (${taken.detail})`;
  return fail(failure('identity_mismatch', { node: spec.name, detail }));
}

async function identifyChild(
  spec: ProcessSpec,
  child: DetachedProcess,
  processes: Processes,
): Promise<Result<ProcessIdentity>> {
  const answer = await waitForMonitor(spec, child);
  if (answer === null) return fail(failure('qemu_exited', { node: spec.name, command: failedCommand(spec, child) }));
  if (answer.qmp !== 'ours') return fail(failure('identity_mismatch', { node: spec.name, detail: answer.detail }));
  const observed = processes.inspect(child.pid);
  if (observed.kind === 'present') return ok(observed.identity);
  if (child.exit() !== null)
    return fail(failure('qemu_exited', { node: spec.name, command: failedCommand(spec, child) }));
  return fail(
    failure('identity_mismatch', { node: spec.name, detail: `its process cannot be read (${observed.kind})` }),
  );
}

/** Polls the probe monitor until it replies. Null if the process exits or the launch times out. */
async function waitForMonitor(spec: ProcessSpec, child: DetachedProcess): Promise<IdentityAnswer | null> {
  const deadline = performance.now() + launchTimeoutMs;
  while (child.exit() === null) {
    // If Paddock was suspended past the deadline, it still makes one more attempt.
    const isLastAttempt = performance.now() >= deadline;
    const query = queryIdentity(spec.sockets.probe, spec, qmpTimeoutMs);
    // Report an exit immediately instead of waiting for the query to time out.
    const answer = await Promise.race([query, child.exited.then(() => null)]);
    if (answer === null) return null;
    if (answer.qmp !== 'no_listener' && answer.qmp !== 'silent') return answer;
    if (isLastAttempt) return null;
    await Promise.race([sleep(pollMs), child.exited]);
  }
  return null;
}

/**
 * Terminates a VM that was launched but never recorded. A child that has not executed QEMU yet cannot be identified, so
 * it is not signaled. It soon fails on the disk lock of the competing VM, and waiting for that keeps it from starting
 * after this command has returned.
 */
export async function discardVm(target: VmTarget, processes: Processes): Promise<boolean> {
  if (await signalVm(target, processes)) return true;
  return target.process !== null && waitForProcessExit(target.process, processes, discardTimeoutMs);
}

export interface SpawnedProgram extends Pick<ProcessSpec, 'executable' | 'argv' | 'logFile'> {
  /** A file descriptor. */
  readonly stdin?: number;
  /** Replaces the user's PATH. */
  readonly searchPath?: string;
}

interface ProcessExit {
  readonly exitStatus: number | null;
  readonly signal: string | null;
  /** The error code if the process could not be started, such as ENOENT. */
  readonly spawnError: string | null;
}

/** A handle to a child process that runs in its own session. */
export interface DetachedProcess {
  readonly pid: number;
  /** Null while it runs. */
  readonly exit: () => ProcessExit | null;
  readonly exited: Promise<ProcessExit>;
  /** The last lines that the process wrote to its log. */
  readonly stderr: () => string;
  /** Sends SIGKILL. No identity check is needed, because a child's pid is not reused until it is reaped. */
  readonly kill: () => void;
  /** Closes the log and lets Paddock exit while the process keeps running. */
  readonly release: () => void;
}

/**
 * Starts a program that survives Ctrl-C, SIGHUP and Paddock's exit. It writes to its log, gets a minimal environment
 * and inherits no terminal, working directory or umask.
 */
export function spawnDetached(spec: SpawnedProgram): Result<DetachedProcess> {
  const log = openPrivateLog(spec.logFile);
  if (!log.ok) return log;
  const logStart = fstatSync(log.value).size;
  const child = spawnWithPrivateUmask(spec, log.value);
  let exit: ProcessExit | null = null;
  const exited = new Promise<ProcessExit>((resolve) => {
    child.once('error', (error: NodeJS.ErrnoException) => {
      exit ??= { exitStatus: null, signal: null, spawnError: error.code ?? error.message };
      resolve(exit);
    });
    child.once('exit', (exitStatus, signal) => {
      exit ??= { exitStatus, signal, spawnError: null };
      resolve(exit);
    });
  });
  let isLogOpen = true;
  return ok({
    pid: child.pid ?? -1,
    exit: () => exit,
    exited,
    stderr: () => (isLogOpen ? readTail(log.value, logStart) : ''),
    kill: () => {
      child.kill('SIGKILL');
    },
    release: () => {
      if (isLogOpen) closeSync(log.value);
      isLogOpen = false;
      child.unref();
    },
  });
}

function spawnWithPrivateUmask(spec: SpawnedProgram, log: number): ChildProcess {
  // The child inherits this umask for its sockets and logs. spawn is synchronous, so it is restored at once.
  const previousUmask = process.umask(0o077);
  try {
    return spawnInOwnScope(spec.executable, spec.argv, {
      detached: true,
      cwd: '/',
      env: { ...cleanEnvironment(), ...(spec.searchPath === undefined ? {} : { PATH: spec.searchPath }) },
      stdio: [spec.stdin ?? 'ignore', log, log],
    });
  } finally {
    process.umask(previousUmask);
  }
}

function cleanEnvironment(): NodeJS.ProcessEnv {
  const names = ['PATH', 'HOME', 'TMPDIR', 'XDG_RUNTIME_DIR'];
  const inherited = names.flatMap((name) => (process.env[name] === undefined ? [] : [[name, process.env[name]]]));
  return { ...(Object.fromEntries(inherited) as NodeJS.ProcessEnv), LANG: 'C', LC_ALL: 'C' };
}

function readTail(log: number, from: number): string {
  const size = fstatSync(log).size;
  const start = Math.max(from, size - maxStderrBytes);
  const bytes = Buffer.alloc(Math.max(0, size - start));
  const bytesRead = readSync(log, bytes, 0, bytes.length, start);
  return stderrTail(bytes.toString('utf8', 0, bytesRead));
}

/** Describes a child that exited or, if it is still running, did not become ready in time. */
export function failedCommand(spec: SpawnedProgram, child: DetachedProcess): FailedCommand {
  const exit = child.exit();
  return {
    name: basename(spec.executable),
    argv: [spec.executable, ...spec.argv],
    exitStatus: exit?.exitStatus ?? null,
    signal: exit?.signal ?? null,
    timedOut: exit === null,
    stderr: exit?.spawnError ?? child.stderr(),
  };
}
