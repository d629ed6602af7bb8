// Starts the programs that outlive a command: QEMU, virtiofsd and the lab's service.
import type { ChildProcess } from 'node:child_process';
import { closeSync, fstatSync, readSync } from 'node:fs';
import { basename } from 'node:path';
import { stderrTail } from '../../core/base/text.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { FailedCommand } from '../../core/state/step-status.ts';
import { openPrivateLog } from './runtime-files.ts';
import { spawnInOwnScope } from './scope.ts';

const maxStderrBytes = 64 * 1024;

export interface SpawnedProgram {
  readonly executable: string;
  readonly argv: readonly string[];
  readonly logFile: string;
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
