// Recognizes compressed images and other files that are not plain disks, by their first bytes.
import { isQcow2 } from '../archive/qcow2-header.ts';
import { checkRawDisk, detectUnsupportedFormat } from './facts.ts';
import { hasText } from './partitions.ts';

export type Compression = 'gzip' | 'xz' | 'zstd';

export function detectCompression(start: Uint8Array): Compression | null {
  if (hasText(start, 0, '\x1f\x8b')) return 'gzip';
  if (hasText(start, 0, '\xfd7zXZ\0')) return 'xz';
  // pzstd begins with a skippable frame, which has sixteen possible signatures.
  const isSkippableFrame = (start[0] ?? 0) >> 4 === 5 && hasText(start, 1, '\x2a\x4d\x18');
  return hasText(start, 0, '\x28\xb5\x2f\xfd') || isSkippableFrame ? 'zstd' : null;
}

/** Returns the reason to refuse a compressed file or a disk of another format, or null. */
export function findForeignFormat(start: Uint8Array): string | null {
  const format = detectCompression(start) ?? detectUnsupportedFormat(start);
  return format === null ? null : `it is ${format}, not qcow2 or raw`;
}

/** Returns the reason a file cannot be a base image, or null. `start` is its first MiB, or all of a smaller file. */
export function checkDiskStart(start: Uint8Array): string | null {
  if (isQcow2(start)) return null;
  const problem = findForeignFormat(start) ?? checkRawDisk(start, start.length);
  if (problem === null) return null;
  if (hasText(start, 257, 'ustar'))
    return 'it is a tar archive. Extract its disk image, unless it is a Vagrant box: most boxes have no working cloud-init';
  return hasText(start, 0, 'BZh') ? 'it is compressed with bzip2. Decompress it, or use gzip, xz or zstd' : problem;
}
