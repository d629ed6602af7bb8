// The QEMU backend's host dependencies and its file helpers for socket directories, logs and caches.
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  readSync,
  type Stats,
  statSync,
  writeSync,
} from 'node:fs';
import { mkdir, open, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { succeeds } from '../../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { Processes, Programs } from '../../ports/host.ts';

export interface QemuHost {
  readonly programs: Programs;
  readonly processes: Processes;
  /** The directory for cached feature queries and accelerator probes. Created on demand. */
  readonly cache: string;
  /** The directory of Paddock's bundles. */
  readonly bundles: string;
  /** The user's PATH, which is searched first. */
  readonly searchPath: string;
  /** Fallback directories for QEMU programs. Defaults to those in qemu/tool-locations.json. */
  readonly fallbackDirectories?: readonly string[];
  readonly platform: 'linux' | 'darwin';
  readonly arch: 'amd64' | 'arm64';
  /** How long a guest may take to shut itself down; 90 s by default. */
  readonly powerdownTimeoutMs?: number;
  /** The longest interval between presses of the power button; 10 s by default. */
  readonly pressIntervalMs?: number;
  /** How long to wait for a monitor to identify its VM when observing or stopping the VM, or growing a disk. */
  readonly monitorTimeoutMs?: number;
  /** How long a memory resize may make no progress; 20 s by default. */
  readonly memoryStallTimeoutMs?: number;
}

const { O_APPEND, O_CREAT, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_RDWR } = constants;
const maxTailBytes = 64 * 1024;
const writableByOthers = 0o022;
/** In a sticky directory, users can rename and delete only their own entries. */
const stickyBit = 0o1000;

/**
 * Creates a socket's directory and its parents with mode 0700. Fails with `foreign_file` if another user owns or can
 * write to one of them, because that user could substitute a fake monitor.
 */
export function ensureSocketDirectory(socket: string): Result<void> {
  const directory = dirname(socket);
  const parent = dirname(directory);
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    const runtimeDirectory = dirname(parent);
    const path =
      [directory, parent].find((candidate) => !isPrivate(lstatSync(candidate))) ??
      (isTrusted(runtimeDirectory) ? null : runtimeDirectory);
    return path === null ? ok(undefined) : fail(failure('foreign_file', { path, kind: 'directory of another user' }));
  } catch (error) {
    return fail(failure('file_error', { path: directory, doing: 'create', code: errorCodeOrText(error) }));
  }
}

/** Predicts whether `ensureSocketDirectory` would succeed, and creates nothing. */
export function canUseSocketDirectory(socket: string): boolean {
  const own = [dirname(socket), dirname(dirname(socket))];
  let existing = dirname(socket);
  while (!existsSync(existing)) existing = dirname(existing);
  try {
    accessSync(existing, constants.W_OK);
    return statSync(existing).isDirectory() && own.every((path) => !existsSync(path) || isPrivate(lstatSync(path)));
  } catch {
    return false;
  }
}

function isPrivate(stats: Stats): boolean {
  return stats.isDirectory() && stats.uid === process.getuid?.() && (stats.mode & writableByOthers) === 0;
}

/** The runtime directory may be under `/tmp`, where another user could have created it first. */
function isTrusted(directory: string): boolean {
  const [link, target] = [lstatSync(directory), statSync(directory)];
  const owners = [0, process.getuid?.()];
  const safe = target.isDirectory() && ((target.mode & writableByOthers) === 0 || (target.mode & stickyBit) !== 0);
  return safe && owners.includes(link.uid) && owners.includes(target.uid);
}

/** Opens a log for appending, creating it with mode 0600. Rejects symlinks. The caller closes the descriptor. */
export function openPrivateLog(path: string): Result<number> {
  try {
    return ok(openSync(path, O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW, 0o600));
  } catch (error) {
    const code = errorCodeOrText(error);
    if (code === 'ELOOP') return fail(failure('foreign_file', { path, kind: 'symlink' }));
    return fail(failure('file_error', { path, doing: 'open', code }));
  }
}

/** Appends a line. Fails only if the log cannot be opened. */
export function appendPrivateLog(path: string, line: string): Result<void> {
  const opened = openPrivateLog(path);
  if (!opened.ok) return opened;
  try {
    writeSync(opened.value, line);
  } catch {
    // A lost log line, for example on a full disk, must not prevent a VM from starting.
  } finally {
    closeSync(opened.value);
  }
  return ok(undefined);
}

/** Reads the last 64 KiB of a log. Null if it is missing or unreadable. */
export function readLogTail(path: string): string | null {
  try {
    const fd = openSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    try {
      const { size } = fstatSync(fd);
      const bytes = Buffer.alloc(Math.min(size, maxTailBytes));
      return bytes.toString('utf8', 0, readSync(fd, bytes, 0, bytes.length, size - bytes.length));
    } finally {
      closeSync(fd);
    }
  } catch {
    return null;
  }
}

/** Reads a JSON cache file. Null if it is missing, unreadable or rejected by `parse`. */
export async function readCacheFile<T>(path: string, parse: (value: unknown) => T | null): Promise<T | null> {
  try {
    return parse(JSON.parse(await readFile(path, 'utf8')));
  } catch {
    return null;
  }
}

/** Writes a JSON cache file atomically. Errors are ignored, because the value can be computed again. */
export async function writeCacheFile(path: string, value: unknown): Promise<void> {
  const tempFile = `${path}.${process.pid}`;
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    await writeFile(tempFile, JSON.stringify(value), { mode: 0o600 });
    await rename(tempFile, path);
  } catch {
    await rm(tempFile, { force: true }).catch(() => undefined);
  }
}

/**
 * Names an image so that qemu-img takes its lock. By default, qemu-img locks only where it finds open file description
 * locks, which macOS builds may lack.
 */
export function lockedImage(filename: string, { platform }: Pick<QemuHost, 'platform'>): string {
  if (platform === 'linux') return filename;
  return `json:${JSON.stringify({ file: { driver: 'file', filename, locking: 'on' } })}`;
}

/** Names an image so that qemu-img takes its lock, and neither probes its format nor opens its backing file. */
export function withoutBacking(filename: string, driver: 'qcow2' | 'raw'): string {
  const file = { driver: 'file', filename, locking: 'on' };
  return `json:${JSON.stringify({ driver, file, ...(driver === 'qcow2' && { backing: null }) })}`;
}

/** Flushes a file or directory to disk. Throws the system error. */
export async function syncPath(path: string): Promise<void> {
  const handle = await open(path, 'r');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

export function isReadable(path: string): boolean {
  return succeeds(accessSync, path, constants.R_OK);
}

/** The errno code of a system error, such as `ENOENT`, or the text of any other error. */
export function errorCodeOrText(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : String(error);
}
