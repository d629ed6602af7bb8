// Reads the small files of a repository. A guest can write them, and can replace one with a link or a pipe.
import { closeSync, fstatSync, openSync, readFileSync } from 'node:fs';
import { attempt } from '../../core/base/primitives.ts';
import { realPath, safeReadFlags } from '../files/fs.ts';

export interface Sourced<T> {
  readonly value: T;
  /** The host files whose change, creation or deletion can alter the value. */
  readonly sources: readonly string[];
  /** Git has failed, perhaps only because the host was busy. Another reading may give another value. */
  readonly hasFailed: boolean;
}

const maxFileBytes = 1024 * 1024;

/** Empty unless the path leads to a regular file within the limit. */
export function readSmallFile(path: string): Buffer {
  return readRegularFile(realPath(path), maxFileBytes);
}

/** Follows no link. Empty unless the file is regular and within the limit. */
export function readRegularFile(path: string, limitBytes: number): Buffer {
  const file = attempt(() => openSync(path, safeReadFlags));
  if (file === null) return Buffer.alloc(0);
  const stats = attempt(() => fstatSync(file));
  const contents = stats?.isFile() === true && stats.size <= limitBytes ? attempt(() => readFileSync(file)) : null;
  closeSync(file);
  return contents ?? Buffer.alloc(0);
}
