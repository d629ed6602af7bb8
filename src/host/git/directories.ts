// Finds the Git directories of a share, and the worktrees that they record.
import { type Dirent, existsSync, readdirSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { attempt } from '../../core/base/primitives.ts';
import type { GitDirectory } from '../../core/shares/upkeep.ts';
import { readBackPointer } from './pointers.ts';

/** A directory that has all of these is a Git directory. */
export const gitDirectoryEntries = ['HEAD', 'objects'];
/** Reading this many entries takes about as long as opening a directory. */
const entriesPerDirectory = 50;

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

export function readWorktrees(gitDirectory: string): GitDirectory['worktrees'] {
  return readWorktreeRecords(gitDirectory)
    .filter(({ gitFile }) => gitFile.endsWith('/.git'))
    .map((each) => ({ ...each, isOnHost: existsSync(resolve(gitDirectory, 'worktrees', each.name, each.gitFile)) }));
}

export function readWorktreeRecords(gitDirectory: string): readonly { name: string; gitFile: string }[] {
  const records = listDirectory(join(gitDirectory, 'worktrees')).filter((entry) => entry.isDirectory());
  return records.map(({ name }) => ({
    name,
    gitFile: readBackPointer(join(gitDirectory, 'worktrees', name)) ?? '',
  }));
}

export function listDirectory(path: string): readonly Dirent[] {
  return attempt(() => readdirSync(path, { withFileTypes: true })) ?? [];
}
