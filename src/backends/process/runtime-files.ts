// The socket directories and the logs of the programs that outlive a command.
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
import { dirname } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';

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

/** The errno code of a system error, such as `ENOENT`, or the text of any other error. */
export function errorCodeOrText(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : String(error);
}
