// Reads the partition table of a disk image.

/** Partition tools put the table within this many bytes, before the first partition. */
export const partitionTableBytes = 2 ** 20;

const sectorBytes = 512;
const mbrEfiType = 0xef;
const mbrProtectiveType = 0xee;
/** C12A7328-F81F-11D2-BA4B-00A0C93EC93B, in the byte order of a GPT entry. */
const gptEfiType = '\x28\x73\x2a\xc1\x1f\xf8\xd2\x11\xba\x4b\x00\xa0\xc9\x3e\xc9\x3b';
const minGptEntryBytes = 128;

/** Whether the MBR or GPT in the first bytes of a disk lists an EFI system partition. */
export function hasEfiSystemPartition(start: Uint8Array): boolean {
  if (start.length < 2 * sectorBytes || !hasText(start, 510, '\x55\xaa')) return false;
  const mbrTypes = [0, 1, 2, 3].map((slot) => start[450 + 16 * slot]);
  if (mbrTypes.includes(mbrEfiType)) return true;
  // Without a protective entry, a GPT header is a leftover that firmware ignores.
  if (!mbrTypes.includes(mbrProtectiveType) || !hasText(start, sectorBytes, 'EFI PART')) return false;
  const header = new DataView(start.buffer, start.byteOffset + sectorBytes, sectorBytes);
  const firstEntry = Number(header.getBigUint64(72, true)) * sectorBytes;
  const entryBytes = header.getUint32(84, true);
  if (entryBytes < minGptEntryBytes) return false;
  const end = Math.min(start.length, firstEntry + header.getUint32(80, true) * entryBytes);
  for (let entry = firstEntry; entry < end; entry += entryBytes) {
    if (hasText(start, entry, gptEfiType)) return true;
  }
  return false;
}

/** Whether the bytes at `offset` are the character codes of `text`. */
export function hasText(bytes: Uint8Array, offset: number, text: string): boolean {
  return Buffer.from(text, 'latin1').equals(bytes.subarray(offset, offset + text.length));
}
