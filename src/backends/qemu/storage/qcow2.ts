// Pure parsers for disk images: qemu-img's JSON output, qcow2 headers and tables, and file system signatures.
// The qcow2 format is big-endian and is specified in QEMU's docs/interop/qcow2.txt.
import { posix } from 'node:path';
import * as z from 'zod';
import type { Instant } from '../../../core/base/primitives.ts';
import { parseJson } from '../../../core/base/schema.ts';
import type { ImageInfo } from '../../../core/image/facts.ts';

const imageInfoSchema = z.object({
  format: z.enum(['qcow2', 'raw']),
  'virtual-size': z.number(),
  'actual-size': z.number().optional(),
  encrypted: z.boolean().optional(),
  snapshots: z.array(z.object({ id: z.string(), name: z.string(), 'date-sec': z.number() })).optional(),
  'backing-filename': z.string().optional(),
  'full-backing-filename': z.string().optional(),
  'format-specific': z
    .object({ data: z.object({ corrupt: z.boolean().optional(), 'data-file': z.string().optional() }) })
    .optional(),
});

/** Parses `qemu-img info --output=json`. Returns a description of the problem if the image is unusable. */
export function parseImageInfo(json: string): ImageInfo | string {
  const raw = parseJson(json);
  if (raw === undefined) return 'qemu-img returned invalid JSON';
  const parsed = imageInfoSchema.safeParse(raw);
  if (!parsed.success) return `qemu-img reports it as ${describeFormat(raw)}`;
  const { data } = parsed;
  if (data.encrypted === true) return 'it is encrypted';
  const specific = data['format-specific']?.data;
  const backingFile = data['full-backing-filename'] ?? data['backing-filename'];
  return {
    format: data.format,
    virtualSizeBytes: data['virtual-size'],
    actualSizeBytes: data['actual-size'] ?? 0,
    backingFile: backingFile === undefined ? null : posix.normalize(backingFile),
    corrupt: specific?.corrupt ?? false,
    externalDataFile: specific?.['data-file'] ?? null,
    snapshots: (data.snapshots ?? []).map((snapshot) => ({
      name: snapshot.name,
      takenAt: new Date(snapshot['date-sec'] * 1000).toISOString() as Instant,
    })),
  };
}

function describeFormat(raw: unknown): string {
  const format = z.object({ format: z.string() }).safeParse(raw);
  return format.success ? format.data.format : 'an unknown format';
}

/**
 * Parses `qemu-img map --output=json` and returns the file offset of the disk's first byte. Null if that cluster is
 * unallocated, compressed or in a backing file, or if the output is malformed.
 */
export function firstDataOffset(json: string): number | null {
  try {
    const [first] = JSON.parse(json) as readonly ({ readonly [key: string]: unknown } | undefined)[];
    const isOwn = first?.['start'] === 0 && (first['depth'] ?? 0) === 0;
    return isOwn && typeof first['offset'] === 'number' ? first['offset'] : null;
  } catch {
    return null;
  }
}

/** The length of the header up to and including the incompatible feature bits. */
export const qcow2HeaderBytes = 80;
const qcow2Magic = 0x514649fb;
/** Larger than the table of any disk that QEMU opens. */
const maxTableBytes = 32 * 2 ** 20;
/** The dirty, corrupt and compression type bits. Other incompatible features change how data is located. */
const supportedFeatures = 0b1011;

/** The location of the L1 table. Each 8-byte entry points to an L2 table, or is zero if its range is unallocated. */
export interface L1Table {
  readonly offset: number;
  readonly bytes: number;
  /** Clusters and L2 tables are `2 ** clusterBits` bytes long. */
  readonly clusterBits: number;
}

/** Locates the L1 table. Null if the header is not qcow2 or describes an unsupported layout. */
export function locateL1Table(header: Uint8Array): L1Table | null {
  if (header.length < qcow2HeaderBytes) return null;
  const view = new DataView(header.buffer, header.byteOffset, header.length);
  const clusterBits = view.getUint32(20);
  const bytes = view.getUint32(36) * 8;
  const offset = Number(view.getBigUint64(40));
  if (view.getUint32(0) !== qcow2Magic || !hasSupportedLayout(view)) return null;
  if (clusterBits < 9 || clusterBits > 21 || bytes > maxTableBytes) return null;
  return { offset, bytes, clusterBits };
}

function hasSupportedLayout(view: DataView): boolean {
  const version = view.getUint32(4);
  const hasOnlySupportedFeatures = view.getUint32(72) === 0 && (view.getUint32(76) & ~supportedFeatures) === 0;
  return version === 2 || (version === 3 && hasOnlySupportedFeatures);
}

/** Returns the file offsets of the L2 tables that an L1 table points to, highest first. */
export function l2TableOffsets(entries: Uint8Array): readonly number[] {
  const view = new DataView(entries.buffer, entries.byteOffset, entries.length);
  const offsets: number[] = [];
  for (let position = 0; position + 8 <= entries.length; position += 8) {
    const start = entryOffset(view.getUint32(position), view.getUint32(position + 4));
    if (start > 0) offsets.push(start);
  }
  return offsets.sort((a, b) => b - a);
}

/**
 * Returns the highest file offset of a cluster in an L2 table, or 0. Skips zero clusters (bit 0), which can have an
 * offset without ever having been written.
 */
export function lastClusterOffset(entries: Uint8Array, clusterBits: number): number {
  const view = new DataView(entries.buffer, entries.byteOffset, entries.length);
  // A compressed entry has an unaligned offset in its low bits and a length above it.
  const compressedOffsetMask = 2 ** (38 - clusterBits) - 1;
  let last = 0;
  for (let position = 0; position + 8 <= entries.length; position += 8) {
    // Destructuring a pair here would cost every command that inspects a disk several milliseconds.
    const high = view.getUint32(position);
    const low = view.getUint32(position + 4);
    const isCompressed = (high & 0x4000_0000) !== 0;
    if (isCompressed) last = Math.max(last, (high & compressedOffsetMask) * 2 ** 32 + low);
    else if ((low & 1) === 0) last = Math.max(last, entryOffset(high, low));
  }
  return last;
}

/** The offset is in bits 9 to 55 of a table entry. */
function entryOffset(high: number, low: number): number {
  return (high & 0xff_ffff) * 2 ** 32 + ((low & 0xffff_fe00) >>> 0);
}

/**
 * True if no data was ever written. Both the table and the file size are checked so that a damaged image is not taken
 * for a blank one: a truncated image still has L1 entries, and an image with a wiped table is too large.
 */
export function isBlankTable(table: L1Table, entries: Uint8Array, fileBytes: number): boolean {
  return entries.length === table.bytes && entries.every((byte) => byte === 0) && fileBytes <= maxBlankBytes(table);
}

/** The maximum size of a file that contains only metadata. */
function maxBlankBytes({ bytes, clusterBits }: L1Table): number {
  const clusterBytes = 2 ** clusterBits;
  // Four clusters cover the header and refcounts. A disk that was grown can contain two L1 tables.
  return (4 + 2 * Math.ceil(bytes / clusterBytes)) * clusterBytes;
}

/** How many leading bytes of a disk are needed to recognize its file system. */
export const signatureBytes = 2048;

/** Recognizes the file systems that Paddock creates by their magic numbers. */
export function fileSystemBySignature(start: Uint8Array): 'ext4' | 'xfs' | null {
  if (String.fromCharCode(...start.subarray(0, 4)) === 'XFSB') return 'xfs';
  // The ext4 magic, 0xEF53, is little-endian at offset 56 of the superblock, which starts at byte 1024.
  return start[1080] === 0x53 && start[1081] === 0xef ? 'ext4' : null;
}
