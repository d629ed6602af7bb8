// Lists the work that keeps the shares of a guest usable while the host changes them. share-upkeep.sh does that work
// before each command.
import type { ShareSpec } from '../spec/spec.ts';
import { compactScript } from '../guest/scripts.ts';
import { remoteCommand } from '../guest/ssh.ts';

/** A Git directory in a share. */
export interface GitDirectory {
  /** Relative to the share. Empty for the share itself. */
  readonly path: string;
  /** The linked worktrees that exist on the host. */
  readonly worktrees: readonly WorktreeRecord[];
}

export interface WorktreeRecord {
  readonly name: string;
  /** The path of the worktree's `.git` file as Git has recorded it: absolute, or relative to the record. */
  readonly gitFile: string;
}

/** An entry of `guest_dirs` that is a directory on the host. */
export interface MountPoint {
  readonly path: string;
  /** The guest's cache may still have the directory that this one has replaced. */
  readonly isNew: boolean;
}

export interface ShareFacts {
  readonly share: ShareSpec;
  /** The guest trusts names and sizes for a second. */
  readonly isCached: boolean;
  readonly mountPoints: readonly MountPoint[];
  readonly gitDirectories: readonly GitDirectory[];
}

/**
 * | Kind | Work |
 * | --- | --- |
 * | `fresh` | Empties the cache of a share. |
 * | `open` | Refreshes the files below a path that processes have open. |
 * | `look` | Refreshes one name. |
 * | `dir` | Mounts a directory of the root disk. |
 * | `same` | Mounts the directory of the preceding `dir` at the share's other path. |
 * | `place` | Creates an empty file. Git prunes a worktree only if its `.git` file is missing. |
 * | `git` | Configures Git once, so that `gc` prunes nothing and `status` accepts an index that the host has written. |
 */
export type UpkeepTask = `${(typeof upkeepKinds)[number]}:${string}`;
export const upkeepKinds = ['fresh', 'open', 'look', 'dir', 'same', 'place', 'git'] as const;

export const configureGit: UpkeepTask = 'git:/etc/gitconfig';

/** `shares` are all shares of the node, and `facts` describe those that the guest can use. */
export function upkeepTasks(shares: readonly ShareSpec[], facts: readonly ShareFacts[]): readonly UpkeepTask[] {
  const tasks: UpkeepTask[] = [];
  for (const { share, isCached, mountPoints } of facts) {
    if (isCached) tasks.push(`fresh:${share.guest}`);
    // The watcher refreshes the files that the host edits.
    if (isCached && share.watch !== true) tasks.push(...openFileTasks(share));
    for (const { path, isNew } of mountPoints) {
      if (isCached && isNew) tasks.push(`look:${share.guest}/${path}`);
      tasks.push(`dir:${share.guest}/${path}`);
      if (share.samePath !== undefined) tasks.push(`same:${share.samePath}/${path}`);
    }
  }
  // A placeholder in a share would be a file on the host.
  const shared = shares.flatMap(guestPaths);
  for (const path of new Set(facts.flatMap(worktreeGitFiles))) {
    if (!shared.some((root) => path.startsWith(`${root}/`))) tasks.push(`place:${path}`);
  }
  if (facts.some(({ gitDirectories }) => gitDirectories.length > 0)) tasks.push(configureGit);
  return tasks;
}

export function openFileTasks(share: ShareSpec): readonly UpkeepTask[] {
  return guestPaths(share).map((path) => `open:${path}` as const);
}

/** The paths at which the guest shows a share. */
function guestPaths({ guest, samePath }: ShareSpec): readonly string[] {
  return samePath === undefined ? [guest] : [guest, samePath];
}

/** The paths at which Git in the guest expects the host's worktrees. */
function worktreeGitFiles({ share, gitDirectories }: ShareFacts): readonly string[] {
  const paths: string[] = [];
  for (const { path, worktrees } of share.readonly ? [] : gitDirectories) {
    for (const { name, gitFile } of worktrees) {
      if (gitFile.startsWith('/')) paths.push(gitFile);
      else paths.push(...guestPaths(share).map((root) => `${root}/${path}/worktrees/${name}/${gitFile}`));
    }
  }
  return paths.map(normalizePath);
}

function normalizePath(path: string): string {
  const names: string[] = [];
  for (const name of path.split('/')) {
    if (name === '..') names.pop();
    else if (name !== '' && name !== '.') names.push(name);
  }
  return `/${names.join('/')}`;
}

/** The command for the login user. It only warns about a failure. `functions` is the script `share-upkeep`. */
export function upkeepCommand(functions: string, tasks: readonly UpkeepTask[]): readonly string[] {
  return ['sh', '-c', 'eval "$0"; upkeep_as_user "$0" "$@"', compactScript(functions), ...tasks];
}

/** The script for root. It uses none of its streams, and fails if a task does. */
export function rootUpkeepScript(functions: string, user: string, tasks: readonly UpkeepTask[]): string {
  return `exec </dev/null >/dev/null 2>&1\n${compactScript(functions)}[ -z "$(upkeep ${remoteCommand([user, ...tasks])})" ]`;
}

/** Also deletes the placeholders that no task names. `functions` is the script `prune-placeholders`. */
export function setupUpkeepCommand(
  functions: string,
  tasks: readonly UpkeepTask[],
  shares: readonly ShareSpec[],
): readonly string[] {
  const script = `${compactScript(functions)}prune_placeholders "$@"; upkeep "$SUDO_USER" "$@"`;
  const shared = shares.flatMap(guestPaths).map((path) => `share:${path}`);
  return ['sudo', '-n', 'sh', '-c', script, 'sh', ...tasks, ...shared];
}
