// Disk image metadata, and the checks of backing files and imported base images.
import { posix } from 'node:path';
import type { Instant } from '../base/primitives.ts';
import { isFrozenFileName } from '../state/frozen-files.ts';
import { hasText } from './partitions.ts';

/** Metadata from `qemu-img info --output=json`. */
export interface ImageInfo {
  readonly format: 'qcow2' | 'raw';
  readonly virtualSizeBytes: number;
  readonly actualSizeBytes: number;
  /** Absolute path of the backing file, or null. */
  readonly backingFile: string | null;
  readonly corrupt: boolean;
  readonly externalDataFile: string | null;
  /** Internal snapshots, oldest first. */
  readonly snapshots: readonly ImageSnapshot[];
}

/** A disk image that a user supplied. */
export interface DiskFileInfo extends Pick<ImageInfo, 'format' | 'virtualSizeBytes'> {
  readonly hasBootRecord: boolean;
  readonly hasEfiSystemPartition: boolean;
}

export interface ImageSnapshot {
  readonly name: string;
  readonly takenAt: Instant;
}

/**
 * Checks that a disk is qcow2 and refers to no file other than `base` (null for a data disk). Any other reference would
 * expose a host file to a guest or an export. Returns text to follow the disk's name, or null if it is valid.
 */
export function findBackingChainProblem(
  { format, backingFile, externalDataFile }: Pick<ImageInfo, 'format' | 'backingFile' | 'externalDataFile'>,
  base: string | null,
): string | null {
  if (format !== 'qcow2') return `is ${format} instead of qcow2`;
  if (externalDataFile !== null) return `keeps its data in ${externalDataFile}`;
  if (isSameBase(backingFile, base)) return null;
  return `has ${backingFile ?? 'no image'} as its backing file instead of ${base ?? 'none'}`;
}

/** Like `findBackingChainProblem`. The data disk of a copy may refer to a frozen layer in `layerDirectory`. */
export function findDataChainProblem(info: ImageInfo, layerDirectory: string): string | null {
  const name = posix.basename(info.backingFile ?? '');
  const isOnLayer = isFrozenFileName(name) && info.backingFile === `${layerDirectory}/${name}`;
  return findBackingChainProblem(info, isOnLayer ? name : null);
}

/**
 * Base images are named by digest, so the file name identifies an image in any cache or lab directory. A root disk is
 * pointed at the lab's verified copy before QEMU opens it.
 */
export function isSameBase(left: string | null, right: string | null): boolean {
  return left?.split('/').at(-1) === right?.split('/').at(-1);
}

/** Signatures of unsupported formats. Such a file would otherwise be imported as a raw disk that cannot boot. */
const signatures = [
  { at: 0, text: 'KDMV', name: 'VMDK' },
  { at: 0, text: '# Disk DescriptorFile', name: 'VMDK' },
  { at: 0, text: 'vhdxfile', name: 'VHDX' },
  { at: 0, text: 'conectix', name: 'VHD' },
  { at: 0, text: '\x1f\x8b', name: 'gzip' },
  { at: 0, text: '\xfd7zXZ', name: 'xz' },
  { at: 0, text: 'PK\x03\x04', name: 'zip' },
  { at: 0x40, text: '\x7f\x10\xda\xbe', name: 'VDI' },
] as const;

/** Returns the name of the unsupported format that the header matches, or null. */
export function detectUnsupportedFormat(header: Uint8Array): string | null {
  return signatures.find(({ at, text }) => hasText(header, at, text))?.name ?? null;
}

const minRawDiskBytes = 2 ** 20;

/** Returns the reason a raw file cannot boot, or null. Raw has no signature, so any file would otherwise pass. */
export function checkRawDisk(header: Uint8Array, sizeBytes: number): string | null {
  if (sizeBytes < minRawDiskBytes) return 'it is neither qcow2 nor a raw disk: a raw disk has at least 1 MiB';
  const bootRecord = hasText(header, 510, '\x55\xaa');
  const partitionTable = hasText(header, 512, 'EFI PART');
  return bootRecord || partitionTable ? null : 'it is neither qcow2 nor a raw disk: it has no boot record';
}

/** Returns the reason to reject a base image, or null. It must be self-contained, or guests could read host files. */
export function checkImport(info: ImageInfo): string | null {
  if (info.backingFile !== null) return `it has a backing file (${info.backingFile}). Flatten it with qemu-img convert`;
  if (info.externalDataFile !== null) return `it has an external data file (${info.externalDataFile})`;
  if (info.corrupt) return 'it is marked corrupt';
  if (info.virtualSizeBytes <= 0) return 'it is empty';
  if (info.virtualSizeBytes % 512 !== 0) return `its size of ${info.virtualSizeBytes} bytes is not a multiple of 512`;
  return null;
}
