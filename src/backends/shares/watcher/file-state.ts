// Tells an edit from the echo of an event. The guest raises an event by setting a modification time to its own value,
// which changes only the ctime. Another node that watches the same directory does so too, so the ctime is not compared.
import { createHash } from 'node:crypto';
import {
  type BigIntStats,
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  lutimesSync,
  openSync,
  readdirSync,
  readSync,
} from 'node:fs';

const maxDigestBytes = 8 * 1024 * 1024;
const chunk = Buffer.allocUnsafe(256 * 1024);

export interface FileState {
  readonly inode: number;
  readonly mode: number;
  readonly sizeBytes: number;
  readonly mtimeNs: bigint;
  /** Of a file's contents or a directory's names. Null for anything else, and for a large or unreadable file. */
  readonly digest: string | null;
}

/** Null if the path is missing or cannot be reached. */
export function statPath(path: Buffer | string): BigIntStats | null {
  try {
    return lstatSync(path, { bigint: true, throwIfNoEntry: false }) ?? null;
  } catch {
    return null;
  }
}

export function readFileState(path: Buffer, stats: BigIntStats): FileState {
  const { ino, mode, size, mtimeNs } = stats;
  return { inode: Number(ino), mode: Number(mode), sizeBytes: Number(size), mtimeNs, digest: digestOf(path, stats) };
}

export function isSameState(a: FileState, b: FileState | undefined): boolean {
  return b !== undefined && a.mtimeNs === b.mtimeNs && a.mode === b.mode && hasSameContents(a, b);
}

/**
 * An edit between the guest's reading and setting of a modification time gets the time of the edit before it. This gives
 * such a file the current time, so that a build tool cannot miss the edit.
 */
export function repairLostTime(path: Buffer, before: FileState, after: FileState): void {
  if (after.mtimeNs !== before.mtimeNs || hasSameContents(before, after)) return;
  try {
    // Rounded up, because a write may have been stamped within this millisecond.
    lutimesSync(path, lstatSync(path).atimeMs / 1000, (Date.now() + 1) / 1000);
  } catch {
    // The file is gone, or is another user's. The guest cannot have set its time then.
  }
}

function hasSameContents(a: FileState, b: FileState): boolean {
  return a.inode === b.inode && a.sizeBytes === b.sizeBytes && a.digest === b.digest;
}

function digestOf(path: Buffer, stats: BigIntStats): string | null {
  try {
    if (stats.isDirectory()) return createHash('sha256').update(readdirSync(path, 'latin1').join('/')).digest('base64');
    return stats.isFile() && stats.size <= maxDigestBytes ? digestContents(path) : null;
  } catch {
    return null;
  }
}

function digestContents(path: Buffer): string | null {
  // The path may have become a link or a FIFO.
  const file = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    if (!fstatSync(file).isFile()) return null;
    const hash = createHash('sha256');
    for (let total = 0, length = 1; length > 0 && total <= maxDigestBytes; total += length) {
      length = readSync(file, chunk);
      hash.update(chunk.subarray(0, length));
    }
    return hash.digest('base64');
  } finally {
    closeSync(file);
  }
}
