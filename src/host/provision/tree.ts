import {
  type BigIntStats,
  closeSync,
  constants,
  type Dirent,
  fstatSync,
  lstatSync,
  openSync,
  read,
  readSync,
} from 'node:fs';
import { readdir, readlink, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { promisify } from 'node:util';
import { isAtOrBelow } from '../../core/base/paths.ts';
import { compareText, displaySize } from '../../core/base/text.ts';
import type { FileTree } from '../../core/provision/trees.ts';
import { errorCode, realPath } from '../files/fs.ts';
import { userHome } from '../state/layout.ts';

/** Limits a project and a home directory. A copy up to this size has another kind of digest, so a change would rerun steps. */
export const maxSmallTreeBytes = 256 * 2 ** 20;
const maxCopyBytes = 32 * 2 ** 30;
const headerBytes = 512;
const maxEntries = maxSmallTreeBytes / headerBytes;
const maxLargeTreeEntries = 100_000;
const readBytes = 2 ** 20;

export const projectExclusions: ReadonlySet<string> = new Set(['.git', '.hg', '.venv', 'node_modules']);

/** The message follows the path in an error. */
export class UnusableFile extends Error {}

export interface TreeEntry {
  /** Relative to the root, whose own name is empty. */
  readonly name: string;
  readonly path: string;
  readonly kind: 'file' | 'directory' | 'link';
  readonly mode: number;
  readonly sizeBytes: number;
  /** The text of a symbolic link, also if the link was followed. */
  readonly target: string | null;
  /** The name of an earlier entry that is the same file or directory. */
  readonly sameAs: string | null;
  readonly inode: string;
  /** The ctime, which every edit moves and no program can set back. */
  readonly changedNs: bigint;
  readonly modifiedNs: bigint;
}

export interface Listing {
  readonly tree: FileTree;
  readonly root: TreeEntry;
  /** Everything below the root, or the root itself if that is a file. */
  readonly entries: readonly TreeEntry[];
  readonly hasOmissions: boolean;
  readonly totalBytes: number;
}

interface SizeLimit {
  readonly maxBytes: number;
  readonly remedy: string;
}

interface Walk {
  readonly tree: FileTree;
  /** The first name of each directory and of each file with hard links. */
  readonly names: Map<string, string>;
}

/** Walks breadth first, in a fixed order. Skips sockets and devices. Throws UnusableFile and file system errors. */
export async function listTree(tree: FileTree, ownLimit?: SizeLimit): Promise<Listing> {
  const walk: Walk = { tree, names: new Map() };
  const root = await readEntry(walk, '', await realpath(tree.path));
  if (root === null) throw new UnusableFile('is not a regular file or a directory');
  if (root.kind === 'file' && tree.exclude !== undefined)
    throw new UnusableFile('is a file, but exclude needs a directory; remove exclude');
  const isExcludedByPattern = await compilePatterns(tree);
  const excluded = new Set(tree.excluded.map(realPath));
  const excludedInodes = await inodesOf(tree.excluded);
  const entries = root.kind === 'file' ? [root] : [];
  const directories = root.kind === 'file' ? [] : [root];
  let hasOmissions = false;
  let totalBytes = root.sizeBytes;
  const limit = ownLimit ?? sizeLimit(tree, root);
  requireSize(limit, entries, totalBytes);
  for (const directory of directories) {
    for (const child of await listChildren(tree, directory)) {
      const [name, path] = [join(directory.name, child.name), join(directory.path, child.name)];
      if (isExcludedByPattern(child.isDirectory() ? `${name}/` : name)) continue;
      const entry = excluded.has(path) ? null : await readEntry(walk, name, path);
      // A hard link is another name for an excluded file.
      const isOmitted = excluded.has(path) || (entry?.target === null && excludedInodes.includes(entry.inode));
      hasOmissions ||= isOmitted;
      if (entry === null || isOmitted) continue;
      if (entry.kind === 'directory' && entry.sameAs === null) directories.push(entry);
      entries.push(entry);
      totalBytes += entry.sizeBytes + headerBytes;
      requireSize(limit, entries, totalBytes);
    }
  }
  return { tree, root, entries, hasOmissions, totalBytes };
}

/** The test takes a name relative to the root. That of a directory ends in a slash. */
async function compilePatterns({ exclude }: FileTree): Promise<(name: string) => boolean> {
  if (exclude === undefined) return () => false;
  const { default: ignore } = await import('ignore');
  // A list has no comments, and `./build` can only mean the entry in the root.
  const patterns = exclude.map((pattern) => pattern.replace(/^#/u, '\\#').replace(/^(!?)\.\//u, '$1/'));
  const matcher = ignore({ ignoreCase: false, allowRelativePaths: true }).add(patterns);
  return (name) => matcher.ignores(name);
}

async function listChildren({ source, only }: FileTree, directory: TreeEntry): Promise<readonly Dirent[]> {
  const children = (await readdir(directory.path, { withFileTypes: true })).sort((a, b) => compareText(a.name, b.name));
  if (only !== undefined && directory.name === '') return children.filter(({ name }) => only.includes(name));
  return source === 'project' ? children.filter(({ name }) => !projectExclusions.has(name)) : children;
}

async function readEntry({ tree, names }: Walk, name: string, location: string): Promise<TreeEntry | null> {
  const isInput = tree.source === 'input';
  await shareEventLoop();
  const own = lstatSync(location, { bigint: true });
  const target = own.isSymbolicLink() ? await readlink(location) : null;
  const path = target !== null && isInput ? await resolveLink(location) : location;
  const stats = path === location ? own : await stat(path, { bigint: true });
  const inode = inodeOf(stats);
  const { ctimeNs: changedNs, mtimeNs: modifiedNs } = stats;
  if (stats.isSymbolicLink())
    return { name, path, kind: 'link', mode: 0o755, sizeBytes: 0, target, sameAs: null, inode, changedNs, modifiedNs };
  if (!stats.isFile() && !stats.isDirectory()) return null;

  const hardLink = stats.nlink > 1n && !isInput ? inode : null;
  const identity = stats.isDirectory() ? path : hardLink;
  const sameAs = identity === null ? null : (names.get(identity) ?? null);
  if (identity !== null && sameAs === null) names.set(identity, name);
  const mode = isInput ? Number(stats.mode) & 0o7777 : guestMode(stats, tree);
  const sizeBytes = stats.isFile() ? Number(stats.size) : 0;
  const kind = stats.isFile() ? 'file' : 'directory';
  return { name, path, kind, mode, sizeBytes, target, sameAs, inode, changedNs, modifiedNs };
}

export function inodeOf({ dev, ino }: BigIntStats): string {
  return `${String(dev)}:${String(ino)}`;
}

export function inodesOf(paths: readonly string[]): Promise<readonly (string | null)[]> {
  return Promise.all(paths.map((path) => stat(path, { bigint: true }).then(inodeOf, () => null)));
}

/** Returns the link itself if it leads nowhere. */
async function resolveLink(path: string): Promise<string> {
  try {
    return await realpath(path);
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES'].includes(errorCode(error))) return path;
    throw error;
  }
}

/** By default only the owner may write, whatever the umask of the host. Whoever may read a directory may also enter it. */
function guestMode(stats: BigIntStats, { fileMode }: FileTree): number {
  if (fileMode !== undefined && stats.isFile()) return fileMode;
  const mode = (Number(stats.mode) | 0o600) & 0o7755;
  return stats.isDirectory() ? mode | ((mode & 0o444) >> 2) : mode;
}

/** The limits catch a wrong path. They are lower where the user did not choose the files one by one. */
function sizeLimit({ source }: FileTree, root: TreeEntry): SizeLimit | null {
  if (source === 'input') return null;
  if (source === 'project') return { maxBytes: maxSmallTreeBytes, remedy: 'move large files out of the project' };
  if (isAtOrBelow(realPath(userHome(process.env)), root.path))
    return {
      maxBytes: maxSmallTreeBytes,
      remedy: 'it contains your whole home directory, so copy a directory below it',
    };
  return { maxBytes: maxCopyBytes, remedy: 'leave files out with exclude, or use vm_shares for large data' };
}

function requireSize(limit: SizeLimit | null, entries: readonly TreeEntry[], totalBytes: number): void {
  if (entries.length > maxEntries) throw new UnusableFile(`holds more than ${maxEntries} files`);
  if (limit === null) return;
  if (totalBytes > limit.maxBytes) {
    const { name, sizeBytes } = entries.reduce((a, b) => (b.sizeBytes > a.sizeBytes ? b : a));
    const largest = name === '' ? '' : `, including ${name} with ${displaySize(sizeBytes)}`;
    throw new UnusableFile(`holds more than ${displaySize(limit.maxBytes)}${largest}; ${limit.remedy}`);
  }
  if (totalBytes > maxSmallTreeBytes && entries.length > maxLargeTreeEntries)
    throw new UnusableFile(`holds more than ${maxLargeTreeEntries} files; ${limit.remedy}`);
}

/**
 * Yields exactly the listed size, also of a log that has grown since the walk. Throws at the end if the data may be cut
 * off, or may mix two versions of the file. A chunk is valid only until the next one is requested.
 */
export async function* readData({ name, path, sizeBytes, inode }: TreeEntry): AsyncGenerator<Buffer> {
  if (sizeBytes === 0) return;
  const changed = (): Error =>
    new UnusableFile(`changed while ${name === '' ? 'it' : name} was read; run the command again`);
  const buffer = Buffer.allocUnsafe(Math.min(sizeBytes, readBytes));
  await shareEventLoop();
  const file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const before = fstatSync(file, { bigint: true });
    if (inodeOf(before) !== inode && Number(before.size) !== sizeBytes) throw changed();
    for (let offset = 0; offset < sizeBytes; ) {
      const request = [file, buffer, 0, Math.min(buffer.length, sizeBytes - offset), offset] as const;
      const bytesRead = sizeBytes <= readBytes ? readSync(...request) : (await promisify(read)(...request)).bytesRead;
      if (bytesRead === 0) throw changed();
      offset += bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
    if (sizeBytes <= readBytes) return;
    const after = fstatSync(file, { bigint: true });
    if (after.mtimeNs !== before.mtimeNs && after.size <= before.size) throw changed();
  } finally {
    closeSync(file);
  }
}

const maxBlockingMs = 20;
let sharedAtMs = 0;

/** For a small file, the thread pool costs more than the system calls. They block instead, so other work needs a turn. */
async function shareEventLoop(): Promise<void> {
  if (performance.now() - sharedAtMs < maxBlockingMs) return;
  await setImmediate();
  sharedAtMs = performance.now();
}
