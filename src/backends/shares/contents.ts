// Finds the Git directories of a share, and creates its mount points. It runs before each command in a node, so it uses
// the synchronous calls, which are several times as fast.
import { type Dirent, existsSync, lstatSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { GitDirectory, MountPoint, WorktreeRecord } from '../../core/shares/upkeep.ts';

/** Longer than a guest's cache lasts, also on a busy host. */
const newForMs = 5000;
const maxRecordBytes = 4096;
/** Reading this many entries takes about as long as opening a directory. */
const entriesPerDirectory = 50;

/** Searches level by level, and follows no link. Stops after `limit` directories, of which a large one counts as several. */
export function findGitDirectories(root: string, limit: number): readonly GitDirectory[] {
  const found: GitDirectory[] = [];
  const queue = [''];
  for (let count = 0; count < limit || queue[0]?.endsWith('.git') === true; count += 1) {
    const path = queue.shift();
    if (path === undefined) break;
    const entries = listDirectory(join(root, path));
    count += Math.floor(entries.length / entriesPerDirectory);
    const directories = entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
    if (directories.includes('objects') && entries.some(({ name }) => name === 'HEAD')) {
      found.push({ path, worktrees: directories.includes('worktrees') ? readWorktrees(join(root, path)) : [] });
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

/** Omits a worktree that Git on the host would prune too, such as one that the guest has created on its own disk. */
function readWorktrees(gitDirectory: string): readonly WorktreeRecord[] {
  const records: WorktreeRecord[] = [];
  for (const { name } of listDirectory(join(gitDirectory, 'worktrees')).filter((entry) => entry.isDirectory())) {
    const directory = join(gitDirectory, 'worktrees', name);
    const gitFile = readRecord(join(directory, 'gitdir'));
    if (/^[^\n\0]*\/\.git$/u.test(gitFile) && existsSync(resolve(directory, gitFile))) records.push({ name, gitFile });
  }
  return records;
}

/** The guest can write this file, and can replace it with a link or a pipe. */
function readRecord(file: string): string {
  try {
    const stats = lstatSync(file);
    return stats.isFile() && stats.size <= maxRecordBytes ? readFileSync(file, 'utf8').trimEnd() : '';
  } catch {
    return '';
  }
}

function listDirectory(path: string): readonly Dirent[] {
  try {
    return readdirSync(path, { withFileTypes: true });
  } catch {
    return [];
  }
}

/** Returns the paths that are now directories. A path through a link is never one. */
export function createMountPoints(
  root: string,
  paths: readonly string[],
  { withParents }: { readonly withParents: boolean },
): readonly MountPoint[] {
  const points: MountPoint[] = [];
  for (const path of paths) {
    const names = path.split('/');
    let changedMs: number | null = null;
    for (let depth = 1; depth <= names.length; depth += 1) {
      changedMs = ensureDirectory(join(root, ...names.slice(0, depth)), withParents || depth === names.length);
      if (changedMs === null) break;
    }
    if (changedMs !== null) points.push({ path, isNew: Date.now() - changedMs < newForMs });
  }
  return points;
}

/** Returns the time of the directory's last change, or null if the path is no directory. */
function ensureDirectory(path: string, mayCreate: boolean): number | null {
  try {
    if (mayCreate && lstatSync(path, { throwIfNoEntry: false }) === undefined) mkdirSync(path, { recursive: true });
    const stats = lstatSync(path);
    return stats.isDirectory() ? stats.ctimeMs : null;
  } catch {
    return null;
  }
}
