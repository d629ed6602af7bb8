// Reads the snapshot table of a qcow2 image.
import { ok, type Result } from '../../../core/errors/result.ts';
import { l2TableOffsets, qcow2HeaderBytes } from './qcow2.ts';
import { detectFormat, type Qcow2Tables, readerOf, withImageFile, withQcow2Tables } from './volumes.ts';

/** The fixed part of an entry. Extra data, the ID and the name follow it. */
const entryBytes = 40;
/** The disk size is the second 64-bit field of the extra data. */
const diskSizeOffset = entryBytes + 8;
const headerOffsets = { sizeBytes: 24, l1Entries: 36, l1Table: 40 };
const maxSnapshots = 65_536;

/**
 * An image shares its L2 tables with a snapshot until a write copies one, so equal L1 tables prove equal contents.
 * Unlike a modification time, this survives copying the file and deleting other snapshots.
 */
export function compareWithSnapshot(file: string, name: string): Promise<Result<'missing' | 'changed' | 'unchanged'>> {
  return withQcow2Tables(file, async ({ entries, read }) => {
    const header = Buffer.from(await read(0, qcow2HeaderBytes));
    const entry = await findEntry(header, name, read);
    if (entry === null) return 'missing';
    if (entry.readBigUInt64BE(diskSizeOffset) !== header.readBigUInt64BE(headerOffsets.sizeBytes)) return 'changed';
    const saved = await read(Number(entry.readBigUInt64BE(0)), Math.min(entry.readUInt32BE(8) * 8, entries.length));
    return l2TableOffsets(saved).join() === l2TableOffsets(entries).join() ? 'unchanged' : 'changed';
  });
}

/** A file that has lost its header has no snapshots. */
export async function hasSnapshot(file: string, name: string): Promise<Result<boolean>> {
  const format = await detectFormat(file);
  if (!format.ok) return format;
  if (format.value === 'raw') return ok(false);
  return withImageFile(file, async (handle) => {
    const read = readerOf(handle);
    return ok((await findEntry(Buffer.from(await read(0, qcow2HeaderBytes)), name, read)) !== null);
  });
}

export interface ResizedHeader {
  /** The first cluster of the file. */
  readonly bytes: Uint8Array;
  readonly fileBytes: number;
}

/** The header that the image would have at a snapshot's size. Null if it has that size, or lacks the snapshot. */
export function readResizedHeader(file: string, name: string): Promise<Result<ResizedHeader | null>> {
  return withQcow2Tables(file, async ({ table, read, fileBytes }) => {
    const bytes = Buffer.from(await read(0, 2 ** table.clusterBits));
    const entry = await findEntry(bytes, name, read);
    if (entry === null) return null;
    const sizeBytes = entry.readBigUInt64BE(diskSizeOffset);
    if (sizeBytes === bytes.readBigUInt64BE(headerOffsets.sizeBytes)) return null;
    bytes.writeBigUInt64BE(sizeBytes, headerOffsets.sizeBytes);
    // QEMU refuses an L1 table that is too short for the size.
    bytes.writeBigUInt64BE(entry.readBigUInt64BE(0), headerOffsets.l1Table);
    bytes.writeUInt32BE(entry.readUInt32BE(8), headerOffsets.l1Entries);
    return { bytes, fileBytes: await fileBytes() };
  });
}

async function findEntry(header: Buffer, name: string, read: Qcow2Tables['read']): Promise<Buffer | null> {
  const neededBytes = diskSizeOffset + 8;
  let position = Number(header.readBigUInt64BE(64));
  for (let remaining = Math.min(header.readUInt32BE(60), maxSnapshots); remaining > 0; remaining -= 1) {
    const entry = Buffer.from(await read(position, neededBytes));
    if (entry.length < neededBytes) return null;
    const namePosition = position + entryBytes + entry.readUInt32BE(36) + entry.readUInt16BE(12);
    const nameBytes = entry.readUInt16BE(14);
    if (Buffer.from(await read(namePosition, nameBytes)).toString() === name) return entry;
    position = Math.ceil((namePosition + nameBytes) / 8) * 8;
  }
  return null;
}
