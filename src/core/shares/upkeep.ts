// Lists the work that keeps the shares of a guest usable while the host changes them. The guest script `share-upkeep` does it.
import { posix } from 'node:path';
import { isAtOrBelow, isBelow } from '../base/paths.ts';
import { unreachable } from '../base/primitives.ts';
import { fail, type Failure, ok, type Result } from '../errors/result.ts';
import { remoteCommand } from '../guest/ssh.ts';
import { escapeMountPath } from './model.ts';
import { guestPaths, type KeptShare } from './watch.ts';

/** A Git directory in a share. */
export interface GitDirectory {
  /** Relative to the share. Empty for the share itself. */
  readonly path: string;
  /** The linked worktrees. `gitFile` is as Git has recorded it: absolute, or relative to the record. */
  readonly worktrees: readonly { readonly name: string; readonly gitFile: string; readonly isOnHost: boolean }[];
}

export interface ShareFacts {
  readonly share: KeptShare;
  /** The entries of `guest_dirs` that are directories on the host. */
  readonly guestDirs: readonly GuestDir[];
  readonly gitDirectories: readonly GitDirectory[];
}

export interface GuestDir {
  readonly path: string;
  /** Git tracks a file here that is not empty, so the guest must use the host's directory. */
  readonly isTracked: boolean;
  /** The tracked files, relative to the entry. `isFromHost` means that the index describes the host's copy. */
  readonly files: readonly { readonly path: string; readonly isFromHost: boolean }[];
}

/** `target` is a path in the guest. */
export type UpkeepTask =
  /** Removes the binds that the share no longer needs. `kept` is relative to the share. */
  | { readonly kind: 'unmount_others'; readonly tag: string; readonly kept: readonly string[] }
  /** Unmounts a directory of the root disk, after moving the tracked files that only the guest has into the share. */
  | { readonly kind: 'tracked_dir'; readonly target: string; readonly files: GuestDir['files'] }
  /** Mounts a directory of the root disk, and gives both sides its tracked files, which are empty. */
  | { readonly kind: 'guest_dir'; readonly host: string; readonly target: string; readonly files: readonly string[] }
  /** Mounts a Git directory from the share's uncached server. */
  | { readonly kind: 'git_directory'; readonly tag: string; readonly path: string; readonly target: string }
  /** Creates an empty file. Git prunes a worktree only if its `.git` file is missing. */
  | { readonly kind: 'placeholder'; readonly path: string }
  /** Looks for the `.git` file of a worktree that the host lacks. */
  | { readonly kind: 'find_worktree'; readonly path: string }
  /** Deletes the other placeholders. A share may now cover one, and the host's files must stay. */
  | { readonly kind: 'prune_placeholders'; readonly kept: readonly string[] }
  /** Adds the variables that make programs poll to every login, or removes them. */
  | { readonly kind: 'polling'; readonly isWanted: boolean }
  /** `contents` are the result of `escapeBytes`. */
  | { readonly kind: 'git_settings'; readonly digest: string; readonly files: readonly GuestFile[] };

export interface GuestFile {
  readonly name: string;
  readonly contents: string;
}

export const upkeepProblemKinds = ['failed', 'tracked', 'conflict', 'leaked', 'unshared_worktree'] as const;

/** `leaked` has a path of the host, and the others one of the guest. */
export interface UpkeepProblem {
  readonly kind: (typeof upkeepProblemKinds)[number];
  readonly path: string;
}

export function mountTasks({ share, guestDirs, gitDirectories }: ShareFacts): readonly UpkeepTask[] {
  const { gitTag: tag } = share;
  if (tag === null && share.guestDirs.length === 0) return [];
  const tasks: UpkeepTask[] = [];
  // The host's directory does not show below another mount.
  const covered = [...share.covered];
  for (const { path, isTracked, files } of guestDirs) {
    const [host, target] = [`${share.host}/${path}`, `${share.guest}/${path}`];
    if (isTracked) tasks.push({ kind: 'tracked_dir', target, files });
    else tasks.push({ kind: 'guest_dir', host, target, files: files.map((file) => file.path) });
    if (!isTracked) covered.push(path);
  }
  // The mount of a missing entry stays in the guest's table until a program looks there, which is the evidence for a leak.
  const kept = [...share.guestDirs];
  // Sorting puts a repository before those of its submodules.
  for (const path of gitDirectories.map((each) => each.path).sort()) {
    if (tag === null || covered.some((outer) => isAtOrBelow(path, outer))) continue;
    tasks.push({ kind: 'git_directory', tag, path, target: `${share.guest}/${path}` });
    kept.push(path);
    covered.push(path);
  }
  return [{ kind: 'unmount_others', tag: share.tag, kept }, ...tasks];
}

/** `shares` are all shares of the node, and `facts` describe those that the guest can use. */
export function worktreeTasks(
  shares: readonly KeptShare[],
  facts: readonly ShareFacts[],
  { prunes }: { readonly prunes: boolean },
): readonly UpkeepTask[] {
  // A placeholder in a share would be a file on the host.
  const shared = shares.flatMap(guestPaths).map((root) => `${root}/`);
  const kept = new Set<string>();
  const tasks: UpkeepTask[] = [];
  for (const { share, gitDirectories } of facts.filter((each) => !each.share.readonly)) {
    const records = gitDirectories.flatMap(({ path, worktrees }) =>
      worktrees.map((each) => ({ ...each, repository: path })),
    );
    for (const { repository, name, gitFile, isOnHost } of records) {
      const path = posix.resolve(share.samePath ?? share.guest, repository, 'worktrees', name, gitFile);
      // A share without `same_path` shows all of its worktrees at paths that the host lacks.
      if (!isOnHost && share.samePath !== undefined) tasks.push({ kind: 'find_worktree', path });
      if (isOnHost && !shared.some((root) => isBelow(path, root))) kept.add(path);
    }
  }
  for (const path of kept) tasks.push({ kind: 'placeholder', path });
  return prunes ? [{ kind: 'prune_placeholders', kept: [...kept, ...shared] }, ...tasks] : tasks;
}

/** Calls the functions of the guest's scripts. Pass its output to `readOutcomes`. */
export function upkeepScript(user: string, tasks: readonly UpkeepTask[]): string {
  const calls = tasks.map((task) => `${remoteCommand(callOf(user, task))} || printf ' failed'; printf ';'`);
  return `{ umask 022; flock 8; begin_upkeep\n${calls.join('\n')}\nend_upkeep; } 8>/run/paddock-upkeep.lock`;
}

function callOf(user: string, task: UpkeepTask): readonly string[] {
  switch (task.kind) {
    case 'unmount_others':
      return ['unmount_others', task.tag, task.kept.map(escapeMountPath).join('\n')];
    case 'tracked_dir': {
      const files = task.files.map(({ path, isFromHost }) => `${isFromHost ? 'host' : 'other'}:${path}`);
      return ['release_guest_dir', user, task.target, ...files];
    }
    case 'guest_dir':
      return ['mount_guest_dir', user, task.target, escapeMountPath(task.target), ...task.files];
    case 'git_directory':
      return ['mount_git_directory', task.tag, task.path, task.target];
    case 'placeholder':
      return ['create_placeholder', user, task.path];
    case 'find_worktree':
      return ['find_worktree', task.path];
    case 'prune_placeholders':
      return ['prune_placeholders', ...task.kept];
    case 'polling':
      return [task.isWanted ? 'add_polling' : 'remove_polling'];
    case 'git_settings':
      return ['write_git_settings', task.digest, ...task.files.flatMap(({ name, contents }) => [name, contents])];
    default:
      return unreachable(task);
  }
}

/** The words that each task has printed. A task that the output does not reach has failed. */
export function readOutcomes(tasks: readonly UpkeepTask[], output: string): readonly (readonly string[])[] {
  const texts = output.split(';').slice(0, -1);
  return tasks.map((_task, index) => (texts[index] ?? 'failed').split(' ').filter((word) => word !== ''));
}

/** The problem that a task's outcome shows by itself, or null. */
export function problemOf(task: UpkeepTask, outcome: readonly string[]): UpkeepProblem | null {
  const path = protectedPath(task);
  if (outcome.includes('failed')) return path === null ? null : { kind: 'failed', path };
  if (task.kind === 'tracked_dir')
    return { kind: outcome.includes('conflict') ? 'conflict' : 'tracked', path: task.target };
  const isUnshared = task.kind === 'find_worktree' && outcome.includes('found');
  return isUnshared ? { kind: 'unshared_worktree', path: posix.dirname(task.path) } : null;
}

/** The guest paths of the shares in which no work may start, and the reason. */
export type Unprotected = { readonly shares: readonly string[]; readonly failure: Failure; readonly home: string };

/** Fails if one of the paths lies in such a share. A copy of a whole tree must not contain one either. */
export function requireProtected(
  guest: Unprotected | undefined,
  paths: readonly string[],
  isTree = false,
): Result<null> {
  if (guest === undefined) return ok(null);
  const reachesShare = paths
    .map((path) => posix.resolve(guest.home, path.replace(/^~(?=\/|$)/u, '.')))
    .some((path) => guest.shares.some((share) => isAtOrBelow(path, share) || (isTree && isAtOrBelow(share, path))));
  return reachesShare ? fail(guest.failure) : ok(null);
}

/** The path in the guest that a task protects, or null. */
function protectedPath(task: UpkeepTask): string | null {
  if ('target' in task) return task.target;
  if (task.kind === 'git_settings') return '/etc/paddock/git';
  if (task.kind === 'polling') return '/etc/environment';
  return task.kind === 'placeholder' ? task.path : null;
}

/** Takes one character for each byte. Leaves printable ASCII, and writes any other byte as `printf %b` reads it. */
export function escapeBytes(bytes: string): string {
  return bytes.replaceAll(/[^ -[\]-~]/gu, (character) => `\\0${character.charCodeAt(0).toString(8).padStart(3, '0')}`);
}
