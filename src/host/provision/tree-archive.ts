// Streams a listed tree: a file as its bytes, and a directory as a tar archive.
import { randomUUID } from 'node:crypto';
import { basename, dirname } from 'node:path';
import { stagedHeader, stageName } from '../../core/guest/staged-archive.ts';
import { payloadChunkBytes } from '../../core/provision/launch.ts';
import { type TarEntry, tarBlocks } from '../archive/tar-stream.ts';
import { type Listing, readData, UnusableFile } from './tree.ts';

interface TreeStream {
  readonly sizeBytes: number;
  readonly read: () => AsyncIterable<Buffer>;
}

/** Reads no data until `read` is called. Throws UnusableFile and file system errors. */
export async function packTree(listing: Listing): Promise<TreeStream> {
  const { tree, root } = listing;
  if ((root.kind === 'file') !== (tree.source === 'file')) throw new UnusableFile(`has become a ${root.kind}`);
  const { sizeBytes, read } =
    root.kind === 'file' ? { sizeBytes: root.sizeBytes, read: () => readData(root) } : await packDirectory(listing);
  return { sizeBytes, read: () => inEqualChunks(read()) };
}

/** The directory of a `copy` becomes the input of copy-unpack.sh. */
async function packDirectory(listing: Listing): Promise<TreeStream> {
  if (listing.tree.source === 'project') return archiveOf(() => tarEntries(listing));
  const stage = stageName(randomUUID());
  const directories: string[] = [];
  const parents = new Set<string>();
  for (const { name, type } of tarEntries(listing)) {
    if (type === 'Directory') directories.push(relative(name.slice(0, -1)));
    else parents.add(relative(dirname(name)));
  }
  const lists = { stage, directories, parents: [...parents] };
  const header = Buffer.from(stagedHeader(lists, (text) => Buffer.byteLength(text)));
  const archive = await archiveOf(() => inStages(tarEntries(listing), stage, parents));
  return {
    sizeBytes: header.length + archive.sizeBytes,
    async *read() {
      yield header;
      yield* archive.read();
    },
  };
}

/** A stage has the mode of its directory, because it can replace that directory. */
function* inStages(entries: Iterable<TarEntry>, stage: string, parents: ReadonlySet<string>): Generator<TarEntry> {
  const staged = (name: string): string => `${dirname(name)}/${stage}/${basename(name)}`;
  for (const entry of entries) {
    const { name, type, linkpath = '' } = entry;
    if (type === 'Directory') yield entry;
    else yield { ...entry, name: staged(name), ...(type === 'Link' && { linkpath: staged(linkpath) }) };
    if (type === 'Directory' && parents.has(relative(name.slice(0, -1)))) yield { ...entry, name: `${name}${stage}/` };
  }
}

function relative(name: string): string {
  return name === '.' || name.startsWith('./') ? name : `./${name}`;
}

/** The guest needs the size first, so the headers are encoded once without the data. */
async function archiveOf(entries: () => Iterable<TarEntry>): Promise<TreeStream> {
  let sizeBytes = 0;
  function* withoutData(): Generator<TarEntry> {
    for (const entry of entries()) {
      sizeBytes += entry.sizeBytes;
      yield { ...entry, chunks: [] };
    }
  }
  for await (const { length } of tarBlocks(withoutData())) sizeBytes += length;
  return { sizeBytes, read: () => tarBlocks(entries()) };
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

/** Yields the last chunk only after `source` has ended, so that a stream that fails is always incomplete. */
export async function* inEqualChunks(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let chunk = Buffer.allocUnsafe(payloadChunkBytes);
  let filled = 0;
  for await (const piece of source) {
    for (let offset = 0; offset < piece.length; ) {
      if (filled === chunk.length) {
        yield chunk;
        [chunk, filled] = [Buffer.allocUnsafe(payloadChunkBytes), 0];
      }
      const copied = piece.copy(chunk, filled, offset);
      offset += copied;
      filled += copied;
    }
  }
  if (filled > 0) yield chunk.subarray(0, filled);
}
