// Inspects and creates the mount points of a share. It runs before each command in a node, so it uses the synchronous
// calls, which are several times as fast.
import { type BigIntStats, lstatSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { attempt, succeeds } from '../../core/base/primitives.ts';
import { listDirectory } from '../../host/git/directories.ts';

const maxSearchedEntries = 10_000;

/** Creates the directories of `guest_dirs` with their parents, but never the share itself, and nothing through a link. */
export function createMountPoints(root: string, paths: readonly string[]): void {
  for (const path of paths) {
    let { missing } = inspectMountPoint(root, path);
    while (missing !== null && succeeds(mkdirSync, missing)) missing = inspectMountPoint(root, path).missing;
  }
}

/** Has the status of the directory, or else the first part of its path that can be created. A file or a link has neither. */
export function inspectMountPoint(root: string, path: string): { stats: BigIntStats | null; missing: string | null } {
  let [current, stats]: [string, BigIntStats | null] = [root, null];
  for (const name of path.split('/')) {
    current = join(current, name);
    stats = statPath(current);
    if (stats?.isDirectory() !== true) return { stats: null, missing: stats === null ? current : null };
  }
  return { stats, missing: null };
}

export function identifyMountPoint(root: string, path: string, before?: string): string | null {
  const { stats } = inspectMountPoint(root, path);
  const limitNs = before === undefined ? undefined : statPath(before)?.mtimeNs;
  return stats === null || stats.birthtimeNs > (limitNs ?? Infinity) ? null : identify(stats);
}

/**
 * Whether anything below a directory has been written or deleted since then. Git may have restored the `tracked` files.
 * A search of a large tree ends early.
 */
export function hasChangesSince(directory: string, sinceMs: number, tracked: readonly string[] = []): boolean {
  const own = statPath(directory);
  if (tracked.length === 0 && own !== null && own.mtimeMs >= sinceMs && own.mtimeNs > own.birthtimeNs) return true;
  const names = listDirectory(directory).filter(({ name }) => !tracked.includes(name));
  const paths = names.map(({ name }) => join(directory, name));
  for (const path of paths) {
    const stats = statPath(path);
    if (stats !== null && stats.ctimeMs >= sinceMs) return true;
    if (stats?.isDirectory() === true && paths.length < maxSearchedEntries)
      for (const { name } of listDirectory(path)) paths.push(join(path, name));
  }
  return false;
}

/** A new directory can get the inode number of one that was just deleted. */
export function identify({ ino, birthtimeNs }: BigIntStats): string {
  return `${ino}:${birthtimeNs}`;
}

export function hasDirectory(parent: string, identity: string | undefined): boolean {
  const found = listDirectory(parent).map((entry) => (entry.isDirectory() ? statPath(join(parent, entry.name)) : null));
  return found.some((stats) => stats !== null && identify(stats) === identity);
}

/** Null if the path is missing or cannot be reached. */
export function statPath(path: Buffer | string): BigIntStats | null {
  return attempt(() => lstatSync(path, { bigint: true, throwIfNoEntry: false })) ?? null;
}
