// Decides where a share with `same_path` appears in the guest, and which Git directory comes with it.
import { posix } from 'node:path';
import { isAtOrBelow } from '../base/paths.ts';
import { compareText, shellQuote } from '../base/text.ts';
import { asCheckout, knownCheckouts } from '../checkouts/model.ts';
import { sharesLimit } from '../spec/devices.ts';
import type { Notice } from '../manifest/diagnostics.ts';
import type { ResolvedLab, ResolvedNode } from '../manifest/model.ts';
import { findReservedDirectory, isFilePath } from '../manifest/value-readers.ts';
import type { ShareSpec } from '../spec/spec.ts';
import { describeOldGit, suggestNewGit } from './git-formats.ts';

/** A shared directory as it is on the host now. */
export interface SharedDirectory {
  readonly realPath: string;
  /** Null unless `.git` is a file that names a directory outside the share. */
  readonly git: GitLink | null;
  /** The `extensions.*` of the repository whose checkout this is, in lower case. */
  readonly gitExtensions: readonly string[];
  /** The lines of `objects/info/alternates` in its repositories. `target` is the real path of a line. */
  readonly borrowed: readonly { readonly gitDirectory: string; readonly written: string; readonly target: string }[];
  /** The entries of `guestDirs` that cannot be mount points. `path` is the entry or one of its parents. */
  readonly blocked: readonly { readonly entry: string; readonly path: string; readonly kind: 'file' | 'symlink' }[];
}

/** The `.git` file of a checkout. `written` is the path in that file, and `target` is its absolute form. */
export type GitLink = { readonly written: string; readonly target: string } & (
  | { readonly kind: 'worktree'; readonly commonDirectory: string }
  | { readonly kind: 'unconfirmed_worktree' }
  | { readonly kind: 'submodule'; readonly superproject: string }
  | { readonly kind: 'separate' }
);

type Inspect = (share: ShareSpec) => SharedDirectory;

/** A host directory at one path of the guest. */
interface Mount {
  readonly host: string;
  readonly guest: string;
  readonly readonly: boolean;
}

interface Layout {
  readonly user: string;
  readonly disks: readonly string[];
  readonly mounts: Mount[];
  readonly warn: (reason: Notice['reason'], message: string) => void;
}

/**
 * Settles `samePath`, which so far only marks the shares that ask for it, and adds the Git directories of linked
 * worktrees. Nothing here fails, because a guest can write the files that `inspect` describes.
 */
export function withSharePaths(lab: ResolvedLab, inspect: Inspect): ResolvedLab {
  // Nodes that inherit a share have the same findings.
  const notices = new Map<string, Notice>();
  const nodes = lab.nodes.map((node) => {
    const warn: Layout['warn'] = (reason, message) => {
      if (!notices.has(message)) notices.set(message, { level: 'warning', reason, at: node.at, message });
    };
    const mounts = node.spec.shares.map((share) => ({ ...share, host: inspect(share).realPath }));
    const layout = { user: lab.envelope.user, disks: node.spec.disks.map(({ path }) => path), mounts, warn };
    const shares = placeShares(node, inspect, layout);
    // The machine that has a checkout has resolved its path.
    const checkouts = knownCheckouts(node.spec).map((each) =>
      asCheckout(placeAtHostPath({ ...each, readonly: false }, { realPath: each.samePath ?? each.host }, layout)),
    );
    return { ...node, spec: { ...node.spec, shares, ...(checkouts.length > 0 && { checkouts }) } };
  });
  return { ...lab, nodes, notices: [...lab.notices, ...notices.values()] };
}

function placeShares({ spec }: ResolvedNode, inspect: Inspect, layout: Layout): readonly ShareSpec[] {
  const placed = spec.shares.map((declared) => {
    const directory = inspect(declared);
    warnAboutGuestDirs(declared, directory, layout);
    const oldGit = describeOldGit(spec.image, directory.gitExtensions);
    if (oldGit !== null) warnAboutGit(declared, `${oldGit}. ${suggestNewGit(directory.gitExtensions)}`, layout);
    return { share: placeAtHostPath(declared, directory, layout), directory, asks: declared.samePath !== undefined };
  });
  const shares = placed.map(({ share }) => share);
  // Worktrees of one repository share its Git directory, which must be writable if any of them is.
  for (const each of placed.toSorted((a, b) => Number(a.share.readonly) - Number(b.share.readonly))) {
    const { share, directory } = each;
    if (directory.git === null) continue;
    const shown = findGitMount(share, directory.git, layout.mounts);
    if (shown !== null && (share.readonly || !shown.readonly)) continue;
    const found = findGitShare(each, directory.git, { ...layout, isFull: shares.length >= sharesLimit });
    if (typeof found === 'string') {
      const remedy = `its Git directory is read-only in the share ${shown?.guest ?? ''}. Set readonly: false there`;
      warnAboutGit(share, shown === null ? found : remedy, layout);
      continue;
    }
    shares.push(found);
    layout.mounts.push(found);
  }
  for (const { share, directory } of placed) warnAboutBorrowedObjects(share, directory, layout);
  // Shares are mounted in this order, and the `same_path` of a read-only checkout would cover its writable Git directory.
  const isLate = ({ guest, gitDirectoryOf }: ShareSpec): boolean =>
    gitDirectoryOf !== undefined &&
    shares.some(({ samePath }) => samePath !== undefined && isAtOrBelow(guest, samePath));
  return shares.toSorted((a, b) => Number(isLate(a)) - Number(isLate(b)) || compareText(a.guest, b.guest));
}

function warnAboutGit({ guest }: ShareSpec, cause: string, { warn }: Layout): void {
  warn('share_git_unusable', `Git cannot work in the share ${guest}, because ${cause}`);
}

/** A guest can write the path of the objects, so it is never shared or suggested. Without -d, a repack deletes nothing. */
function warnAboutBorrowedObjects(share: ShareSpec, { realPath, borrowed }: SharedDirectory, layout: Layout): void {
  for (const { gitDirectory, written, target } of borrowed) {
    const root = share.samePath ?? share.guest;
    const inGuest = isAtOrBelow(gitDirectory, realPath) ? root + gitDirectory.slice(realPath.length) : gitDirectory;
    if (findMount(posix.resolve(inGuest, 'objects', written), target, layout.mounts) !== null) continue;
    const path = shellQuote([gitDirectory]);
    const remedy = `To copy them, run on the host: git --git-dir ${path} repack -a && rm ${path}/objects/info/alternates`;
    warnAboutGit(share, `a repository borrows objects from a path that the node lacks. ${remedy}`, layout);
  }
}

function placeAtHostPath(
  { samePath, ...share }: ShareSpec,
  { realPath }: Pick<SharedDirectory, 'realPath'>,
  layout: Layout,
): ShareSpec {
  if (samePath === undefined || realPath === share.guest) return share;
  const conflict = findConflict(realPath, layout);
  if (conflict !== null) {
    const message = `same_path has no effect on the share ${share.guest}, because ${share.host} ${conflict}. Move the directory, or remove same_path`;
    layout.warn('share_same_path_refused', message);
    return share;
  }
  layout.mounts.push({ host: realPath, guest: realPath, readonly: share.readonly });
  return { ...share, samePath: realPath };
}

function warnAboutGuestDirs({ guest }: ShareSpec, { blocked, realPath }: SharedDirectory, { warn }: Layout): void {
  for (const { entry, path, kind } of blocked) {
    const message = `guest_dirs of the share ${guest} skips ${entry}, because ${realPath}/${path} is a ${kind} on the host. Replace it with a directory, or remove the entry`;
    warn('share_guest_dir_skipped', message);
  }
}

/** The mount through which the `.git` file leads to the same directory in the guest as on the host. */
function findGitMount({ guest, samePath }: ShareSpec, git: GitLink, mounts: readonly Mount[]): Mount | null {
  const [written, onHost] =
    git.kind === 'worktree' ? [`${git.written}/../..`, git.commonDirectory] : [git.written, git.target];
  return findMount(posix.resolve(samePath ?? guest, written), onHost, mounts);
}

/** The mount through which a path of the guest leads to that directory of the host. */
function findMount(path: string, onHost: string, mounts: readonly Mount[]): Mount | null {
  const around = mounts.filter((mount) => isAtOrBelow(path, mount.guest));
  const [innermost] = around.sort((a, b) => b.guest.length - a.guest.length);
  return innermost && `${innermost.host}${path.slice(innermost.guest.length)}` === onHost ? innermost : null;
}

/** Returns the share of a worktree's Git directory, or the reason why there is none and the remedy. */
function findGitShare(
  { share, directory, asks }: { share: ShareSpec; directory: SharedDirectory; asks: boolean },
  git: GitLink,
  layout: Layout & { readonly isFull: boolean },
): ShareSpec | string {
  const { host, guest, readonly, transport, cache, samePath } = share;
  switch (git.kind) {
    case 'submodule':
      return `${host} is a submodule. Share its superproject ${git.superproject} instead`;
    case 'separate':
      return `${host}/.git names a directory outside the share. Share a directory that contains both, with same_path: true`;
    case 'unconfirmed_worktree':
      return `${host}/.git names a repository that does not record this worktree. Check that file. If either was moved, run git worktree repair with this path in the main checkout on the host`;
    case 'worktree':
      break;
  }
  const path = git.commonDirectory;
  if (!asks) return `${host} is a linked worktree. Add same_path: true to the share, which also shares ${path}`;
  if (samePath === undefined && directory.realPath !== guest)
    return `${host} is a linked worktree, which needs same_path. Move it with git worktree move, or share a full clone`;
  const conflict = findConflict(path, layout);
  if (conflict !== null) return `its Git directory ${path} ${conflict}. Move the repository, or share a full clone`;
  if (layout.isFull)
    return `its Git directory ${path} needs a share of its own, and a node can have at most ${sharesLimit}. Remove another share`;
  const options = { ...(transport && { transport }), ...(cache && { cache }) };
  return { host: path, guest: path, readonly, ...options, gitDirectoryOf: guest };
}

/** Directories that a guest needs for itself, although a mount below them does no harm. */
const parentDirectories = /^\/(?:tmp|srv|opt|mnt|media|var\/(?:home|tmp))$/u;
const systemTrees = /^\/(?:usr|var|snap)(?:\/|$)/u;
const projectTrees = /^\/(?:usr\/local\/src|var\/(?:home|tmp|www))(?:\/|$)/u;

/** Says why a host directory cannot appear at its own path in the guest. Null if it can. */
function findConflict(path: string, { user, disks, mounts }: Layout): string | null {
  if (!isFilePath(path)) return 'has a control character or template markup in its real path';
  if (isAtOrBelow(`/home/${user}`, path)) return `would cover the home directory of ${user} in the guest`;
  if (isAtOrBelow(path, '/root')) return `is in the home directory of the guest's root, which ${user} cannot enter`;
  const isSystem = parentDirectories.test(path) || (systemTrees.test(path) && !projectTrees.test(path));
  if (isSystem || findReservedDirectory(path) !== undefined) return 'belongs to the system in the guest';
  const disk = disks.find((each) => isAtOrBelow(each, path));
  if (disk !== undefined) return `would cover the data disk ${disk}`;
  for (const { host, guest } of mounts) {
    // Directories that are nested in the same way on the host hide nothing and need no new mount point.
    if (host === guest && guest !== path) continue;
    if (isAtOrBelow(guest, path)) return `would cover the share ${guest}`;
    if (isAtOrBelow(path, guest)) return `would lie inside the share ${guest}`;
  }
  return null;
}
