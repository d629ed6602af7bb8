// Finds the Git directories of a share, and creates its mount points. It runs before each command in a node, so it uses
// the synchronous calls, which are several times as fast.
import { type BigIntStats, type Dirent, existsSync, lstatSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { attempt } from '../../core/base/primitives.ts';
import type { GitDirectory } from '../../core/shares/upkeep.ts';

/** A directory that has all of these is a Git directory. */
export const gitDirectoryEntries = ['HEAD', 'objects'];
const maxRecordBytes = 4096;
/** Reading this many entries takes about as long as opening a directory. */
const entriesPerDirectory = 50;
const maxSearchedEntries = 10_000;

/** Searches level by level, and follows no link. Stops after `limit` directories, of which a large one counts as several. */
export function findGitDirectories(root: string, limit: number): readonly string[] {
  const found: string[] = [];
  const queue = [''];
  for (let count = 0; count < limit || queue[0]?.endsWith('.git') === true; count += 1) {
    const path = queue.shift();
    if (path === undefined) break;
    const entries = listDirectory(join(root, path));
    count += Math.floor(entries.length / entriesPerDirectory);
    const directories = entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
    if (isGitDirectory(entries.map(({ name }) => name))) {
      found.push(path);
      // The repositories of submodules.
      if (directories.includes('modules')) queue.unshift(join(path, 'modules'));
      continue;
    }
    for (const name of directories) {
      if (name === '.git') queue.unshift(join(path, name));
      else if (name !== 'node_modules' && queue.length < limit) queue.push(join(path, name));
    }
  }
  return found;
}

export function isGitDirectory(names: readonly string[]): boolean {
  return gitDirectoryEntries.every((name) => names.includes(name));
}

export function isInGitDirectory(path: string): boolean {
  if (gitDirectoryEntries.every((name) => existsSync(join(path, name)))) return true;
  return path !== dirname(path) && isInGitDirectory(dirname(path));
}

/** Omits a worktree that Git on the host would prune too, such as one that the guest has created on its own disk. */
export function readWorktrees(gitDirectory: string): GitDirectory['worktrees'] {
  return readWorktreeRecords(gitDirectory).filter(
    ({ name, gitFile }) =>
      /^[^\n\0]*\/\.git$/u.test(gitFile) && existsSync(resolve(gitDirectory, 'worktrees', name, gitFile)),
  );
}

export function readWorktreeRecords(gitDirectory: string): GitDirectory['worktrees'] {
  const records = listDirectory(join(gitDirectory, 'worktrees')).filter((entry) => entry.isDirectory());
  return records.map(({ name }) => ({ name, gitFile: readRecord(join(gitDirectory, 'worktrees', name, 'gitdir')) }));
}

/** The guest can write this file, and can replace it with a link or a pipe. */
function readRecord(file: string): string {
  const stats = statPath(file);
  if (stats?.isFile() !== true || stats.size > maxRecordBytes) return '';
  return attempt(() => readFileSync(file, 'utf8').trimEnd()) ?? '';
}

function listDirectory(path: string): readonly Dirent[] {
  return attempt(() => readdirSync(path, { withFileTypes: true })) ?? [];
}

/** Creates the directories of `guest_dirs` with their parents, but never the share itself, and nothing through a link. */
export function createMountPoints(root: string, paths: readonly string[]): void {
  for (const path of paths) {
    for (
      let { missing } = inspectMountPoint(root, path);
      missing !== null;
      { missing } = inspectMountPoint(root, path)
    ) {
      try {
        mkdirSync(missing);
      } catch {
        break;
      }
    }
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

/** Whether anything below a directory has been written since then. A search of a large tree ends early. */
export function hasChangesSince(directory: string, sinceMs: number): boolean {
  const paths = listDirectory(directory).map(({ name }) => join(directory, name));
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
