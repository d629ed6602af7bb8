// Creates private files and directories so that a crash or power loss never exposes partial content.
import { randomUUID } from 'node:crypto';
import { closeSync, fchmodSync, fstatSync, openSync, writeFileSync } from 'node:fs';
import { link, lstat, mkdir, rename, rm, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { LockCheck } from '../../core/state/permits.ts';
import {
  catchFileErrors,
  temporarySuffix,
  errorCode,
  fileFailure,
  fileKind,
  fileKindOfStats,
  removeIfKind,
  syncFile,
  syncPath,
} from './fs.ts';

interface AtomicWriteOptions {
  readonly existing: 'replace' | 'refuse';
  /** Lock ownership, checked again just before the finished file is moved into place. */
  readonly lockCheck?: LockCheck;
}

/**
 * Writes a private file atomically and durably. Fails with `foreign_file` if the path exists, unless it is a regular
 * file and `existing` is `replace`.
 */
export async function writeFileAtomic(
  path: string,
  bytes: Uint8Array | string,
  options: AtomicWriteOptions,
): Promise<Result<void>> {
  const temporary = `${path}${temporarySuffix}`;
  const cleared = await removeTemporaryFile(path);
  if (!cleared.ok) return cleared;
  try {
    const kind = await fileKind(path);
    if (kind !== 'absent' && (kind !== 'file' || options.existing === 'refuse')) {
      return fail(failure('foreign_file', { path, kind }));
    }
    await createPrivateFile(temporary, bytes);
    const owned = await options.lockCheck?.stillOwned();
    if (owned?.ok === false) {
      await unlink(temporary);
      return owned;
    }
    await (kind === 'absent' ? renameWithoutReplacing(temporary, path) : rename(temporary, path));
    await syncPath(dirname(path));
    return ok(undefined);
  } catch (error) {
    await unlink(temporary).catch(() => undefined);
    return fail(fileFailure(error, { path, doing: 'write it' }));
  }
}

/** Unlike rename(2), link(2) fails if another process has created `path` in the meantime. */
export async function renameWithoutReplacing(temporary: string, path: string): Promise<void> {
  await link(temporary, path);
  await unlink(temporary);
}

/** Deletes the temporary file that an interrupted write of `path` may have left. */
export function removeTemporaryFile(path: string): Promise<Result<void>> {
  return removeIfKind(`${path}${temporarySuffix}`, 'file');
}

/**
 * Atomically and durably replaces `path` with a private file. Concurrent writers are safe because each uses its own
 * temporary file. Throws system errors.
 */
export async function replacePrivateFile(
  path: string,
  text: string,
  publish: typeof renameWithoutReplacing = rename,
): Promise<void> {
  const directory = dirname(path);
  const temporary = join(directory, `.draft-${randomUUID()}`);
  try {
    await createPrivateFile(temporary, text);
    await publish(temporary, path);
    await syncPath(directory);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
}

/** Lets tests inject a fault before each step of a write. */
export interface WriteFaults {
  readonly before?: (point: 'write' | 'sync') => void | Promise<void>;
}

interface WriteOptions {
  readonly faults?: WriteFaults;
  /** Runs during the fsync, when the file exists but is not yet durable. */
  readonly duringSync?: () => void;
}

/**
 * Creates a file with mode 0600 and syncs its content. The caller must sync the directory to make the name durable.
 * Throws system errors, including `EEXIST` if anything exists at `path`.
 *
 * Only fsync is asynchronous. The other calls just reach the page cache, which is faster than using the thread pool.
 */
export async function createPrivateFile(
  path: string,
  bytes: Uint8Array | string,
  options: WriteOptions = {},
): Promise<void> {
  const content = typeof bytes === 'string' ? Buffer.from(bytes) : bytes;
  const descriptor = openSync(path, 'wx', 0o600);
  try {
    // The umask may have cleared some of the requested bits.
    fchmodSync(descriptor, 0o600);
    await options.faults?.before?.('write');
    writeFileSync(descriptor, content);
    await options.faults?.before?.('sync');
    if (fstatSync(descriptor).size !== content.length)
      throw Object.assign(new Error(`${path}: short write`), { code: 'EIO' });
    const synced = syncFile(descriptor);
    try {
      options.duringSync?.();
    } finally {
      // The descriptor must stay open until fsync returns.
      await synced;
    }
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Durably creates a directory and its missing parents with mode 0700. An existing directory is left unchanged. A file
 * or symlink in its place fails with `foreign_file`, but parents may be symlinks.
 * The ancestor `within` is never created, so a late write cannot bring back a purged lab directory.
 */
export async function ensureDirectory(
  directory: string,
  { within }: { readonly within?: string | undefined } = {},
): Promise<Result<void>> {
  try {
    await mkdir(directory, { mode: 0o700 });
    await syncPath(dirname(directory));
    return ok(undefined);
  } catch (error) {
    const code = errorCode(error);
    if (code === 'ENOENT' && ![directory, within].includes(dirname(directory))) {
      const parent = await ensureDirectory(dirname(directory), { within });
      return parent.ok ? ensureDirectory(directory, { within }) : parent;
    }
    if (code === 'EEXIST') return requireDirectory(directory);
    return fail(fileFailure(error, { path: directory, doing: 'create the directory' }));
  }
}

function requireDirectory(directory: string): Promise<Result<void>> {
  return catchFileErrors({ path: directory, doing: 'inspect it' }, async () => {
    const stats = await lstat(directory);
    if (stats.isDirectory()) return ok(undefined);
    return fail(failure('foreign_file', { path: directory, kind: fileKindOfStats(stats) }));
  });
}
