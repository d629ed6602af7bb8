// Lists a file or a directory. The size check, the digest and the archive all use that list, so they cover the same data.
import { createHash } from 'node:crypto';
import { type BigIntStats, createReadStream, type Dirent } from 'node:fs';
import { lstat, readdir, readlink, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { compareText } from '../../core/base/text.ts';
import { type Part, partDigestLength } from '../../core/provision/parts.ts';
import { type FileTree, setsAttributes } from '../../core/provision/trees.ts';
import { type TarEntry, tarBlocks } from '../archive/tar-stream.ts';
import { errorCode, realPath } from '../files/fs.ts';

/** An archive is held in memory while it is sent to the nodes. */
const maxArchiveBytes = 256 * 2 ** 20;
const headerBytes = 512;
const maxEntries = maxArchiveBytes / headerBytes;

/** A template stores the names of at most this many entries of a tree. */
const maxNamedEntries = 1000;

const projectExclusions: ReadonlySet<string> = new Set(['.git', '.hg', '.venv', 'node_modules']);

/** The message follows the path in an error. */
export class UnusableFile extends Error {}

interface Entry {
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
}

export interface Listing {
  readonly tree: FileTree;
  readonly root: Entry;
  /** Everything below the root, or the root itself if that is a file. */
  readonly entries: readonly Entry[];
  readonly hasOmissions: boolean;
}

interface Walk {
  readonly tree: FileTree;
  /** The first name of each directory and of each file with hard links. */
  readonly names: Map<string, string>;
}

/** Walks breadth first, in a fixed order. Skips sockets and devices. Throws UnusableFile and file system errors. */
export async function listTree(tree: FileTree): Promise<Listing> {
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
  requireSize(tree, entries, totalBytes);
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
      requireSize(tree, entries, totalBytes);
    }
  }
  return { tree, root, entries, hasOmissions };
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

async function listChildren({ source, only }: FileTree, directory: Entry): Promise<readonly Dirent[]> {
  const children = (await readdir(directory.path, { withFileTypes: true })).sort((a, b) => compareText(a.name, b.name));
  if (only !== undefined && directory.name === '') return children.filter(({ name }) => only.includes(name));
  return source === 'project' ? children.filter(({ name }) => !projectExclusions.has(name)) : children;
}

async function readEntry({ tree, names }: Walk, name: string, location: string): Promise<Entry | null> {
  const isInput = tree.source === 'input';
  const own = await lstat(location, { bigint: true });
  const target = own.isSymbolicLink() ? await readlink(location) : null;
  const path = target !== null && isInput ? await resolveLink(location) : location;
  const stats = path === location ? own : await stat(path, { bigint: true });
  const inode = inodeOf(stats);
  if (stats.isSymbolicLink())
    return { name, path, kind: 'link', mode: 0o755, sizeBytes: 0, target, sameAs: null, inode };
  if (!stats.isFile() && !stats.isDirectory()) return null;

  const hardLink = stats.nlink > 1n && !isInput ? inode : null;
  const identity = stats.isDirectory() ? path : hardLink;
  const sameAs = identity === null ? null : (names.get(identity) ?? null);
  if (identity !== null && sameAs === null) names.set(identity, name);
  const mode = isInput ? Number(stats.mode) & 0o7777 : guestMode(stats, tree);
  const sizeBytes = stats.isFile() ? Number(stats.size) : 0;
  return { name, path, kind: stats.isFile() ? 'file' : 'directory', mode, sizeBytes, target, sameAs, inode };
}

function inodeOf({ dev, ino }: BigIntStats): string {
  return `${String(dev)}:${String(ino)}`;
}

function inodesOf(paths: readonly string[]): Promise<readonly (string | null)[]> {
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

function requireSize({ source }: FileTree, entries: readonly Entry[], totalBytes: number): void {
  if (entries.length > maxEntries) throw new UnusableFile(`holds more than ${maxEntries} files`);
  if (source === 'input' || totalBytes <= maxArchiveBytes) return;
  const { name, sizeBytes } = entries.reduce((a, b) => (b.sizeBytes > a.sizeBytes ? b : a));
  const largest = name === '' ? '' : `, including ${name} with ${Math.ceil(sizeBytes / 2 ** 20)} MiB`;
  const remedy =
    source === 'project'
      ? 'move large files out of the project'
      : 'leave files out with exclude, or use vm_shares for large data';
  throw new UnusableFile(`holds more than 256 MiB${largest}; ${remedy}`);
}

interface TreeDigests {
  /** Covers the listing and its data. */
  readonly whole: string;
  /** Omits modes and hard links, and is the digest of Paddock 0.3. */
  readonly contents: string;
  readonly part: Omit<Part, 'name'>;
  /** Covers only the data of the secret files. Null without such files. */
  readonly secretDigest: string | null;
}

export async function digestTree(listing: Listing): Promise<TreeDigests> {
  const { tree, root, entries } = listing;
  const secretInodes = await inodesOf(tree.secretFiles ?? []);
  const isSecret = ({ kind, inode }: Entry): boolean => kind === 'file' && secretInodes.includes(inode);
  const [contents, whole, secrets] = [createHash('sha256'), createHash('sha256'), createHash('sha256')];
  const ownDigests = new Map<Entry, string>();
  for (const entry of entries) {
    const { name, kind, mode, sizeBytes, target, sameAs } = entry;
    const isProgram = kind === 'file' && (mode & 0o100) !== 0;
    const own = createHash('sha256').update(JSON.stringify([kind, mode, target, sameAs]));
    contents.update(JSON.stringify([name, isProgram ? 'program' : kind, kind === 'link' ? target : sizeBytes]));
    if (isSecret(entry)) secrets.update(JSON.stringify([name, sizeBytes]));
    for await (const chunk of readData(entry)) {
      contents.update(chunk);
      (isSecret(entry) ? secrets : own).update(chunk);
    }
    whole.update(JSON.stringify([mode, target, sameAs]));
    ownDigests.set(entry, own.digest('hex'));
  }
  const digest = contents.digest('hex');
  const rootMode = tree.source === 'directory' ? root.mode : null;
  whole.update(JSON.stringify([rootMode, digest]));
  if (root.kind !== 'file') ownDigests.set(root, String(rootMode));
  const part = nestParts(listing, ownDigests);
  const secretDigest = entries.some(isSecret) ? secrets.digest('hex') : null;
  return { whole: whole.digest('hex'), contents: digest, part, secretDigest };
}

/** The digest of a directory covers all that is below it, whether or not the limit leaves room for the names. */
function nestParts({ root, entries }: Listing, ownDigests: ReadonlyMap<Entry, string>): Omit<Part, 'name'> {
  const children = new Map<string, Entry[]>([['', []]]);
  for (const entry of root.kind === 'file' ? [] : entries) {
    const parent = dirname(entry.name);
    children.get(parent === '.' ? '' : parent)?.push(entry);
    if (entry.kind === 'directory') children.set(entry.name, []);
  }
  const listed = new Set<string>();
  let room = maxNamedEntries;
  for (const [name, { length }] of children) {
    const parent = dirname(name);
    if (length > room || (name !== '' && !listed.has(parent === '.' ? '' : parent))) continue;
    listed.add(name);
    room -= length;
  }
  const nest = (entry: Entry): Omit<Part, 'name'> => {
    const below = (children.get(entry.name) ?? []).map((child) => ({ name: basename(child.name), ...nest(child) }));
    const covered = JSON.stringify([ownDigests.get(entry), below.map(({ name, digest }) => [name, digest])]);
    const digest = createHash('sha256').update(covered).digest('hex').slice(0, partDigestLength);
    return { digest, ...(entry.kind === 'directory' && listed.has(entry.name) && { entries: below }) };
  };
  return nest(root);
}

/** Returns the bytes of a file, or a tar archive of a directory. */
export async function packTree(listing: Listing): Promise<Uint8Array> {
  const { tree, root } = listing;
  if ((root.kind === 'file') !== (tree.source === 'file')) throw new UnusableFile(`has become a ${root.kind}`);
  if (root.kind === 'file') return Buffer.concat(await collect(readData(root)));
  const archive = await collect(tarBlocks(tarEntries(listing)));
  return Buffer.concat(setsAttributes(tree) ? await collect(tarBlocks(withEntryLists(listing, archive))) : archive);
}

async function collect(source: AsyncIterable<Buffer>): Promise<readonly Buffer[]> {
  const chunks: Buffer[] = [];
  for await (const chunk of source) chunks.push(chunk);
  return chunks;
}

/** The members that `setsAttributes` describes. The output of `tar -t` is ambiguous for names with line breaks. */
function withEntryLists(listing: Listing, archive: readonly Buffer[]): readonly TarEntry[] {
  const entries = [...tarEntries(listing)];
  const list = (...types: readonly TarEntry['type'][]): readonly Buffer[] =>
    entries.filter(({ type = 'File' }) => types.includes(type)).map(({ name }) => Buffer.from(`${name}\0`));
  const members = {
    directories: list('Directory'),
    files: list('File', 'Link'),
    links: list('SymbolicLink'),
    tree: archive,
  };
  return Object.entries(members).map(([name, chunks]) => ({
    name,
    chunks,
    sizeBytes: chunks.reduce((sum, { length }) => sum + length, 0),
  }));
}

function* tarEntries({ tree, root, entries }: Listing): Generator<TarEntry> {
  const prefix = tree.source === 'directory' ? basename(tree.path) : '.';
  const noData = { sizeBytes: 0, chunks: [] };
  if (tree.source === 'directory') yield { ...noData, name: `${prefix}/`, type: 'Directory', mode: root.mode };
  // An archive without entries is not valid everywhere.
  else if (entries.length === 0) yield { ...noData, name: './', type: 'Directory', mode: 0o755 };
  for (const entry of entries) {
    const { kind, mode, sizeBytes, target, sameAs } = entry;
    const name = `${prefix}/${entry.name}`;
    if (kind === 'directory') yield { ...noData, name: `${name}/`, mode, type: 'Directory' };
    else if (target !== null) yield { ...noData, name, mode, type: 'SymbolicLink', linkpath: target };
    else if (sameAs !== null) yield { ...noData, name, mode, type: 'Link', linkpath: `${prefix}/${sameAs}` };
    else yield { name, mode, sizeBytes, chunks: readData(entry) };
  }
}

/** Yields exactly the listed size, also of a log that has grown since the walk. */
async function* readData({ name, path, sizeBytes }: Entry): AsyncGenerator<Buffer> {
  if (sizeBytes === 0) return;
  const stream = createReadStream(path, { end: sizeBytes - 1 });
  yield* stream as AsyncIterable<Buffer>;
  if (stream.bytesRead < sizeBytes)
    throw new UnusableFile(`changed while ${name === '' ? 'it' : name} was read; run the command again`);
}
