// Lists the work that keeps the shares of a guest usable while the host changes them. share-upkeep.sh does that work.
import { posix } from 'node:path';
import { isAtOrBelow, isBelow } from '../base/paths.ts';
import { unreachable } from '../base/primitives.ts';
import { remoteCommand } from '../guest/ssh.ts';
import { escapeMountPath } from './model.ts';
import { guestPaths, type KeptShare } from './watch.ts';

/** A Git directory in a share. */
export interface GitDirectory {
  /** Relative to the share. Empty for the share itself. */
  readonly path: string;
  /** The linked worktrees that exist on the host. `gitFile` is as Git has recorded it: absolute, or relative to the record. */
  readonly worktrees: readonly { readonly name: string; readonly gitFile: string }[];
}

export interface ShareFacts {
  readonly share: KeptShare;
  /** The entries of `guest_dirs` that are directories on the host, and hide no tracked file. */
  readonly guestDirs: readonly string[];
  /** The other entries, with the tracked files that the host lacks, relative to the entry. */
  readonly tracked?: readonly { readonly path: string; readonly missing: readonly string[] }[];
  readonly gitDirectories: readonly GitDirectory[];
}

/** `targets` are the paths of one directory in the guest. */
export type UpkeepTask =
  /** Removes the binds that the share no longer needs. `kept` is relative to the share. */
  | { readonly kind: 'unmount_others'; readonly tag: string; readonly kept: readonly string[] }
  /** Moves the tracked files that Git in the guest has written to a directory of the root disk into the share. */
  | { readonly kind: 'tracked_files'; readonly path: string; readonly files: readonly string[] }
  /** Mounts a directory of the root disk. */
  | { readonly kind: 'guest_dir'; readonly host: string; readonly targets: readonly string[] }
  /** Mounts a Git directory from the share's uncached server. */
  | { readonly kind: 'git_directory'; readonly tag: string; readonly path: string; readonly targets: readonly string[] }
  /** Creates an empty file. Git prunes a worktree only if its `.git` file is missing. */
  | { readonly kind: 'placeholder'; readonly path: string }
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

/** `leaked` has a path of the host, and the others one of the guest. */
export interface UpkeepProblem {
  readonly kind: 'failed' | 'tracked' | 'leaked';
  readonly path: string;
}

export function mountTasks({ share, guestDirs, tracked = [], gitDirectories }: ShareFacts): readonly UpkeepTask[] {
  const { gitTag: tag } = share;
  if (tag === null && share.guestDirs.length === 0) return [];
  const targetsOf = (path: string): readonly string[] => guestPaths(share).map((root) => `${root}/${path}`);
  const tasks: UpkeepTask[] = guestDirs.map((path) => ({
    kind: 'guest_dir',
    host: `${share.host}/${path}`,
    targets: targetsOf(path),
  }));
  const kept = [...guestDirs];
  // The host's directory does not show below another mount. Sorting puts a repository before those of its submodules.
  const covered = [...share.covered, ...guestDirs];
  for (const path of gitDirectories.map((each) => each.path).sort()) {
    if (tag === null || covered.some((outer) => isAtOrBelow(path, outer))) continue;
    tasks.push({ kind: 'git_directory', tag, path, targets: targetsOf(path) });
    kept.push(path);
    covered.push(path);
  }
  const moves = tracked
    .filter(({ missing }) => missing.length > 0)
    .map(({ path, missing }) => ({ kind: 'tracked_files', path: `${share.guest}/${path}`, files: missing }) as const);
  return [...moves, { kind: 'unmount_others', tag: share.tag, kept }, ...tasks];
}

/** `shares` are all shares of the node, and `facts` describe those that the guest can use. */
export function placeholderTasks(
  shares: readonly KeptShare[],
  facts: readonly ShareFacts[],
  { prunes }: { readonly prunes: boolean },
): readonly UpkeepTask[] {
  // A placeholder in a share would be a file on the host.
  const shared = shares.flatMap(guestPaths).map((root) => `${root}/`);
  const expected = new Set(facts.flatMap(worktreeGitFiles));
  const paths = [...expected].filter((path) => !shared.some((root) => isBelow(path, root)));
  const tasks = paths.map((path) => ({ kind: 'placeholder', path }) as const);
  return prunes ? [{ kind: 'prune_placeholders', kept: [...paths, ...shared] }, ...tasks] : tasks;
}

/** The paths at which Git in the guest expects the host's worktrees. */
function worktreeGitFiles({ share, gitDirectories }: ShareFacts): readonly string[] {
  const paths: string[] = [];
  for (const { path, worktrees } of share.readonly ? [] : gitDirectories) {
    for (const { name, gitFile } of worktrees)
      paths.push(...guestPaths(share).map((root) => posix.resolve(`${root}/${path}/worktrees/${name}`, gitFile)));
  }
  return paths;
}

/** Calls the functions of share-upkeep.sh. Pass its output to `readOutcomes`. */
export function upkeepScript(user: string, tasks: readonly UpkeepTask[]): string {
  const calls = tasks.map((task) => `${remoteCommand(callOf(user, task))} || printf failed; printf ';'`);
  return `{ umask 022; flock 8\n${calls.join('\n')}\n} 8>/run/paddock-upkeep.lock`;
}

function callOf(user: string, task: UpkeepTask): readonly string[] {
  switch (task.kind) {
    case 'unmount_others':
      return ['unmount_others', task.tag, task.kept.map(escapeMountPath).join('\n')];
    case 'tracked_files':
      return ['move_tracked_files', user, task.path, ...task.files];
    case 'guest_dir':
      return ['mount_guest_dir', user, ...task.targets];
    case 'git_directory':
      return ['mount_git_directory', task.tag, task.path, ...task.targets];
    case 'placeholder':
      return ['create_placeholder', user, task.path];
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

/** A task that the output does not reach has failed. */
export function readOutcomes(tasks: readonly UpkeepTask[], output: string): readonly ('kept' | 'mounted' | 'failed')[] {
  const texts = output.split(';').slice(0, -1);
  return tasks.map((_task, index) => {
    const text = texts[index] ?? 'failed';
    if (text.includes('failed')) return 'failed';
    return text.includes('mounted') ? 'mounted' : 'kept';
  });
}

/** The path in the guest that a task protects, or null. */
export function protectedPath(task: UpkeepTask): string | null {
  if ('targets' in task) return task.targets[0] ?? null;
  if (task.kind === 'git_settings') return '/etc/paddock/git';
  if (task.kind === 'polling') return '/etc/environment';
  return task.kind === 'placeholder' ? task.path : null;
}

/** Takes one character for each byte. Leaves printable ASCII, and writes any other byte as `printf %b` reads it. */
export function escapeBytes(bytes: string): string {
  return bytes.replaceAll(/[^ -[\]-~]/gu, (character) => `\\0${character.charCodeAt(0).toString(8).padStart(3, '0')}`);
}
