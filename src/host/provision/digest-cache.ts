// Keeps the digests of large files between commands, in one file for each tree. A lost file costs only time.
import { createHash } from 'node:crypto';
import { lstat, mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import * as z from 'zod';
import { cachePaths } from '../../core/image/records.ts';
import type { FileTree } from '../../core/provision/trees.ts';
import { replacePrivateFile } from '../files/atomic-write.ts';
import type { KnownDigests } from './tree-digest.ts';

export interface DigestCache {
  /** The image cache. */
  readonly directory: string;
  /** False for commands that write nothing, such as `plan`. */
  readonly isWritable: boolean;
}

const maxAgeMs = 90 * 24 * 3_600_000;
const fileSchema = z.array(z.tuple([z.string(), z.string().regex(/^[\da-f]{64}$/u)]));
const uid = process.getuid?.() ?? 0;

export async function loadDigests(cache: DigestCache, tree: FileTree): Promise<KnownDigests> {
  const file = fileOf(cache, tree);
  try {
    if (!(await isPrivate(dirname(file)))) return new Map();
    return new Map(fileSchema.parse(JSON.parse(await readFile(file, 'utf8'))));
  } catch {
    return new Map();
  }
}

/** Also deletes old files, because their projects may be gone. */
export async function storeDigests(cache: DigestCache, tree: FileTree, digests: KnownDigests): Promise<void> {
  if (!cache.isWritable) return;
  const file = fileOf(cache, tree);
  const directory = dirname(file);
  try {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    if (!(await isPrivate(directory))) return;
    await replacePrivateFile(file, JSON.stringify([...digests]));
    for (const name of await readdir(directory)) {
      const other = join(directory, name);
      if (Date.now() - (await lstat(other)).mtimeMs > maxAgeMs) await rm(other);
    }
  } catch {
    // The cache may be read-only or full.
  }
}

/** Leaves out the excluded paths, which name the lab directory, so that the labs of a project share a file. */
function fileOf({ directory }: DigestCache, { path, source, exclude, fileMode, only }: FileTree): string {
  const identity = JSON.stringify([path, source, exclude, fileMode, only]);
  return join(directory, cachePaths.digests(uid), `${createHash('sha256').update(identity).digest('hex')}.json`);
}

/** Other users of a shared cache must not decide which files count as unchanged. */
async function isPrivate(directory: string): Promise<boolean> {
  const stats = await lstat(directory);
  return stats.isDirectory() && stats.uid === uid && (stats.mode & 0o077) === 0;
}
