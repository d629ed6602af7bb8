// Reads the start of a disk image, which holds its boot record and partition table.
import { join } from 'node:path';
import type { Result } from '../../core/errors/result.ts';
import { partitionTableBytes } from '../../core/image/partitions.ts';
import { readStart, tryFileOperation } from '../files/fs.ts';
import type { ImageCache } from './cache.ts';

export function readRawStart(file: string): Promise<Result<Uint8Array>> {
  return tryFileOperation({ path: file, doing: 'read it' }, () => readStart(file, partitionTableBytes));
}

/** Leaves a file in `stagingDirectory`. The image must have passed `checkImport`, or qemu-img would open other files. */
export async function readQcow2Start(
  { programs }: ImageCache,
  file: string,
  stagingDirectory: string,
): Promise<Result<Uint8Array>> {
  const start = join(stagingDirectory, 'start.raw');
  const operands = [`bs=${partitionTableBytes}`, 'count=1', `if=${file}`, `of=${start}`];
  const copied = await programs.run({
    executable: 'qemu-img',
    arguments: ['dd', '-f', 'qcow2', '-O', 'raw', ...operands],
    packages: 'qemu-utils',
    timeoutMs: 60_000,
  });
  return copied.ok ? readRawStart(start) : copied;
}
