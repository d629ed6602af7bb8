// Writes the small FAT12 volume that carries a guest's cloud-init seed, so that no external tool is needed.
import type { SeedFile } from './cloud-init.ts';

const sectorSize = 512;
const entrySize = 32;

/** A fixed disk. */
const mediaDescriptor = 0xf8;
const endOfChain = 0xfff;

/** 1 January 1980, the earliest FAT date. */
const fatEpochDate = 0x21;
/** The byte offsets of the characters in a long-name entry. */
const longNameOffsets = [1, 3, 5, 7, 9, 14, 16, 18, 20, 22, 24, 28, 30];

/** The layout of a volume. Positions are in sectors. */
interface FatGeometry {
  readonly sectorsPerCluster: number;
  readonly clusterBytes: number;
  readonly reservedSectors: number;
  readonly fatCopies: number;
  readonly sectorsPerFat: number;
  readonly rootEntries: number;
  readonly rootStart: number;
  readonly dataStart: number;
  readonly totalSectors: number;
}

interface PlacedFile {
  readonly file: SeedFile;
  /** 0 for an empty file. */
  readonly firstCluster: number;
}

/**
 * Builds a volume with the files in its root directory (ECMA-107, Microsoft FAT specification 1.03). The output is
 * reproducible: timestamps are fixed and the volume id is a content hash. Names must be unique, and the files must not
 * exceed 7 MiB in total.
 */
export function buildFat12Volume(label: string, files: readonly SeedFile[]): Uint8Array {
  const geometry = fatGeometry(files.map((file) => file.bytes.length));
  const volume = new Uint8Array(geometry.totalSectors * sectorSize);
  const placed = allocateClusters(files, geometry);
  writeBootSector(volume, geometry, label, hashContents(files));
  for (let copy = 0; copy < geometry.fatCopies; copy += 1) {
    const firstSector = geometry.reservedSectors + copy * geometry.sectorsPerFat;
    writeFat(volume.subarray(firstSector * sectorSize), placed, geometry);
  }
  const entries = directoryEntries(label, placed);
  if (entries.length > geometry.rootEntries * entrySize) throw new RangeError('too many files for the root directory');
  volume.set(entries, geometry.rootStart * sectorSize);
  for (const { file, firstCluster } of placed) {
    if (firstCluster !== 0)
      volume.set(file.bytes, geometry.dataStart * sectorSize + (firstCluster - 2) * geometry.clusterBytes);
  }
  return volume;
}

/** Picks the smallest volume of 1, 2, 4 or 8 MiB that fits the files. */
function fatGeometry(fileBytes: readonly number[]): FatGeometry {
  for (const sectorsPerCluster of [1, 2, 4, 8]) {
    const geometry = layout(sectorsPerCluster);
    const clusters = fileBytes.reduce((sum, bytes) => sum + Math.ceil(bytes / geometry.clusterBytes), 0);
    if (clusters * sectorsPerCluster <= geometry.totalSectors - geometry.dataStart) return geometry;
  }
  throw new RangeError('the seed files are larger than 7 MiB');
}

/** qemu/guest/boot-seed.sh relies on `rootStart` and `dataStart`, also in guests that an earlier release has set up. */
function layout(sectorsPerCluster: number): FatGeometry {
  const rootEntries = 512;
  const reservedSectors = 1;
  const fatCopies = 2;
  // 2048 clusters of 12 bits: a volume with 4085 clusters or more would be read as FAT16.
  const sectorsPerFat = 6;
  const rootStart = reservedSectors + fatCopies * sectorsPerFat;
  return {
    sectorsPerCluster,
    clusterBytes: sectorsPerCluster * sectorSize,
    reservedSectors,
    fatCopies,
    sectorsPerFat,
    rootEntries,
    rootStart,
    dataStart: rootStart + (rootEntries * entrySize) / sectorSize,
    totalSectors: 2048 * sectorsPerCluster,
  };
}

/** Gives each file consecutive clusters. Cluster numbers start at 2, and an empty file has none. */
function allocateClusters(files: readonly SeedFile[], geometry: FatGeometry): readonly PlacedFile[] {
  let next = 2;
  return files.map((file) => {
    const clusters = Math.ceil(file.bytes.length / geometry.clusterBytes);
    const firstCluster = clusters === 0 ? 0 : next;
    next += clusters;
    return { file, firstCluster };
  });
}

function writeBootSector(volume: Uint8Array, geometry: FatGeometry, label: string, volumeId: number): void {
  const view = new DataView(volume.buffer);
  writeAscii(volume, 0, '\xeb\x3c\x90MSDOS5.0');
  view.setUint16(11, sectorSize, true);
  view.setUint8(13, geometry.sectorsPerCluster);
  view.setUint16(14, geometry.reservedSectors, true);
  view.setUint8(16, geometry.fatCopies);
  view.setUint16(17, geometry.rootEntries, true);
  view.setUint16(19, geometry.totalSectors, true);
  view.setUint8(21, mediaDescriptor);
  view.setUint16(22, geometry.sectorsPerFat, true);
  // Sectors per track and heads are unused, but file system checkers require them.
  view.setUint16(24, 32, true);
  view.setUint16(26, 2, true);
  // The drive number and the extended boot signature.
  view.setUint8(36, 0x80);
  view.setUint8(38, 0x29);
  view.setUint32(39, volumeId, true);
  writeAscii(volume, 43, label.padEnd(11));
  writeAscii(volume, 54, 'FAT12   ');
  view.setUint16(510, 0xaa55, true);
}

function writeFat(fat: Uint8Array, placed: readonly PlacedFile[], geometry: FatGeometry): void {
  setFatEntry(fat, 0, 0xf00 | mediaDescriptor);
  setFatEntry(fat, 1, endOfChain);
  for (const { file, firstCluster } of placed) {
    const clusters = Math.ceil(file.bytes.length / geometry.clusterBytes);
    for (let index = 0; index < clusters; index += 1) {
      setFatEntry(fat, firstCluster + index, index === clusters - 1 ? endOfChain : firstCluster + index + 1);
    }
  }
}

/** Two entries of 12 bits share three bytes. */
function setFatEntry(fat: Uint8Array, cluster: number, value: number): void {
  const offset = cluster + (cluster >> 1);
  const low = fat[offset] ?? 0;
  const high = fat[offset + 1] ?? 0;
  if (cluster % 2 === 0) {
    fat[offset] = value & 0xff;
    fat[offset + 1] = (high & 0xf0) | (value >> 8);
  } else {
    fat[offset] = (low & 0x0f) | ((value & 0x0f) << 4);
    fat[offset + 1] = value >> 4;
  }
}

/** FNV-1a of the names and contents, so that different seeds get different volume ids. */
function hashContents(files: readonly SeedFile[]): number {
  let hash = 0x811c9dc5;
  const add = (byte: number): void => {
    hash = Math.imul(hash ^ byte, 0x01000193) >>> 0;
  };
  for (const file of files) {
    for (const character of file.name) add(character.charCodeAt(0));
    add(0);
    file.bytes.forEach(add);
  }
  return hash;
}

function writeAscii(target: Uint8Array, offset: number, text: string): void {
  for (let index = 0; index < text.length; index += 1) target[offset + index] = text.charCodeAt(index);
}

/** The root directory: the volume label, then each file as its VFAT long-name entries and its short entry. */
function directoryEntries(label: string, placed: readonly PlacedFile[]): Uint8Array {
  const entries = [shortEntry(label.padEnd(11), { attributes: 0x08, firstCluster: 0, size: 0 })];
  const taken = new Set<string>();
  for (const { file, firstCluster } of placed) {
    const short = shortName(file.name, taken);
    taken.add(short);
    entries.push(...longNameEntries(file.name, shortNameChecksum(short)));
    entries.push(shortEntry(short, { attributes: 0x20, firstCluster, size: file.bytes.length }));
  }
  const bytes = new Uint8Array(entries.length * entrySize);
  entries.forEach((entry, index) => {
    bytes.set(entry, index * entrySize);
  });
  return bytes;
}

interface ShortEntry {
  readonly attributes: number;
  readonly firstCluster: number;
  readonly size: number;
}

function shortEntry(name: string, fields: ShortEntry): Uint8Array {
  const bytes = new Uint8Array(entrySize);
  const view = new DataView(bytes.buffer);
  writeAscii(bytes, 0, name.slice(0, 11));
  view.setUint8(11, fields.attributes);
  // The creation, access and modification dates.
  for (const offset of [16, 18, 24]) view.setUint16(offset, fatEpochDate, true);
  view.setUint16(26, fields.firstCluster, true);
  view.setUint32(28, fields.size, true);
  return bytes;
}

/** Each entry holds 13 UTF-16 units, and the last entry comes first. The name ends with NUL and 0xFFFF padding. */
function longNameEntries(name: string, sum: number): readonly Uint8Array[] {
  const count = Math.ceil(name.length / longNameOffsets.length);
  const entries: Uint8Array[] = [];
  for (let order = count; order >= 1; order -= 1) {
    const bytes = new Uint8Array(entrySize);
    const view = new DataView(bytes.buffer);
    view.setUint8(0, order === count ? order | 0x40 : order);
    view.setUint8(11, 0x0f);
    view.setUint8(13, sum);
    longNameOffsets.forEach((offset, index) => {
      const position = (order - 1) * longNameOffsets.length + index;
      view.setUint16(
        offset,
        position < name.length ? name.charCodeAt(position) : position === name.length ? 0 : 0xffff,
        true,
      );
    });
    entries.push(bytes);
  }
  return entries;
}

/** Ties the long entries to their short entry. */
function shortNameChecksum(short: string): number {
  let sum = 0;
  for (const character of short) sum = (((sum & 1) << 7) + (sum >> 1) + character.charCodeAt(0)) & 0xff;
  return sum;
}

/** The 8.3 alias of a long name, eleven characters, not among `taken`: `meta-data` → `META-D~1   `. */
function shortName(name: string, taken: ReadonlySet<string>): string {
  const dot = name.lastIndexOf('.');
  const stem = toShortNameCharacters(dot > 0 ? name.slice(0, dot) : name);
  const extension = toShortNameCharacters(dot > 0 ? name.slice(dot + 1) : '').slice(0, 3);
  for (let number = 1; number < 100; number += 1) {
    const tail = `~${number}`;
    const candidate = (stem.slice(0, 8 - tail.length) + tail).padEnd(8) + extension.padEnd(3);
    if (!taken.has(candidate)) return candidate;
  }
  throw new RangeError(`no short name is free for ${name}`);
}

function toShortNameCharacters(text: string): string {
  return text.toUpperCase().replace(/[^A-Z0-9_-]/g, '');
}
