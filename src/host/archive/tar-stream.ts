// Converts between files and the bytes of a gzip-compressed tar archive, in constant memory.
import { pipeline, Readable, type Transform } from 'node:stream';
import { createGunzip, createGzip } from 'node:zlib';
import type { ReadEntry } from 'tar/read-entry';

export const chunkBytes = 256 * 1024;
const blockBytes = 512;
/** Disks are large, and higher levels take two to three times as long to save a few percent. */
const compressionLevel = 1;
/** Far more than the headers and padding that any tar program adds to a file or to the end. */
const maxOverheadBytes = 2 ** 20;
const fitsHeader = /^[ -~]{0,99}$/u;

type Chunks = AsyncIterable<Buffer> | Iterable<Buffer>;

export interface TarEntry {
  readonly name: string;
  readonly sizeBytes: number;
  /** Must yield exactly `sizeBytes`. */
  readonly chunks: Chunks;
  /** The default is a private file of the current time. */
  readonly type?: 'File' | 'Directory' | 'SymbolicLink' | 'Link';
  readonly mode?: number;
  readonly mtime?: Date;
  readonly linkpath?: string;
}

/** The headers have no owner. An entry is requested only after the previous one has been read. */
export function packTar(entries: Iterable<TarEntry>): AsyncIterable<Buffer> {
  return through(tarBlocks(entries), createGzip({ level: compressionLevel, chunkSize: chunkBytes }));
}

/** The uncompressed archive. The library's `Pack` is no substitute: it can deadlock on files with hard links. */
export async function* tarBlocks(entries: Iterable<TarEntry>, { isLast = true } = {}): AsyncGenerator<Buffer> {
  const [{ Header }, { Pax }] = await Promise.all([import('tar/header'), import('tar/pax')]);
  const defaults = { type: 'File', mode: 0o600, uid: 0, gid: 0, mtime: new Date() } as const;
  for (const { name: path, sizeBytes, chunks, ...attributes } of entries) {
    const { linkpath } = attributes;
    const block = Buffer.alloc(blockBytes);
    new Header({ ...defaults, ...attributes, path, size: sizeBytes }).encode(block);
    if (!fitsHeader.test(path) || !fitsHeader.test(linkpath ?? ''))
      yield new Pax({ path, ...(linkpath !== undefined && { linkpath }) }).encode();
    yield block;
    yield* chunks;
    yield Buffer.alloc((blockBytes - (sizeBytes % blockBytes)) % blockBytes);
  }
  if (isLast) yield Buffer.alloc(2 * blockBytes);
}

/** A `start` is followed by the data of that entry and an `end`. The reader must stop at `invalid` or `foreign`. */
export type TarEvent =
  | { readonly kind: 'start'; readonly name: string; readonly isFile: boolean; readonly sizeBytes: number }
  | { readonly kind: 'data'; readonly chunk: Buffer }
  | { readonly kind: 'end' }
  | { readonly kind: 'invalid'; readonly problem: string }
  /** The input is no tar archive at all. */
  | { readonly kind: 'foreign' };

/** Parses an archive, also if it has been decompressed. Creates no file. Throws the errors of `source`. */
export async function* unpackTar(source: AsyncIterable<Buffer>, isCompressed: boolean): AsyncGenerator<TarEvent> {
  const parser = await openParser();
  let isFirst = true;
  let overheadBytes = 0;
  try {
    for await (const chunk of isCompressed ? through(source, createGunzip({ chunkSize: chunkBytes })) : source) {
      // The parser would decompress a second layer by itself, without a limit on memory.
      const events = isFirst && mayBeGzip(chunk) ? [foreign] : parser.write(chunk);
      isFirst = false;
      overheadBytes = events.some(({ kind }) => kind === 'data') ? 0 : overheadBytes + chunk.length;
      if (overheadBytes > maxOverheadBytes) events.push(invalid('it contains data outside its files'));
      yield* events;
    }
    if (!parser.hasEnded()) yield isCompressed || parser.hasBegun() ? invalid(truncated) : foreign;
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? String(error.code) : '';
    if (!code.startsWith('Z_')) throw error;
    yield invalid(code === 'Z_BUF_ERROR' ? truncated : 'its compressed data is invalid');
  }
}

const truncated = 'it is truncated';
const foreign: TarEvent = { kind: 'foreign' };

function invalid(problem: string): TarEvent {
  return { kind: 'invalid', problem };
}

/** A tar file starts with a file name, which never has this control character. */
export function mayBeGzip(start: Uint8Array): boolean {
  return start[0] === 0x1f;
}

/** Every entry is in flowing mode, so the parser reports all events of a chunk during its `write`. */
async function openParser(): Promise<{ write(chunk: Buffer): TarEvent[]; hasBegun(): boolean; hasEnded(): boolean }> {
  const { Parser } = await import('tar/parse');
  const parser = new Parser({ brotli: false, zstd: false });
  const events: TarEvent[] = [];
  let hasBegun = false;
  let hasEnded = false;
  parser.on('entry', (entry: ReadEntry) => {
    hasBegun = true;
    events.push({ kind: 'start', name: entry.path, isFile: entry.type === 'File', sizeBytes: entry.size });
    entry.on('end', () => events.push({ kind: 'end' }));
    entry.on('data', (chunk) => events.push({ kind: 'data', chunk }));
  });
  parser.on('ignoredEntry', ({ path: name, size: sizeBytes }: ReadEntry) => {
    events.push({ kind: 'start', name, isFile: false, sizeBytes });
  });
  parser.on('warn', () => events.push(hasBegun ? invalid('a tar header is invalid') : foreign));
  parser.on('eof', () => (hasEnded = true));
  return {
    write(chunk) {
      if (!hasEnded) parser.write(chunk);
      return events.splice(0);
    },
    hasBegun: () => hasBegun,
    hasEnded: () => hasEnded,
  };
}

/** The pipeline destroys the transform with any error, so the reader of the result receives it. */
function through(source: Chunks, transform: Transform): AsyncIterable<Buffer> {
  return pipeline(Readable.from(source, { highWaterMark: 1 }), transform, () => undefined);
}
