/** @module-tag optional */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { canUseLoopDevices, type DiskFixture, openDiskFixture } from './disk-fixture.ts';
import { needs } from '../../setup/needs.ts';

const present = canUseLoopDevices();

let disk: DiskFixture;
const device = (): string => readFileSync(join(disk.root, 'device'), 'utf8');

/** A partition table with one Linux partition that starts at 1 MiB. */
function partitionTable(): Buffer {
  const table = Buffer.alloc(512);
  table.writeUInt8(0x83, 450);
  table.writeUInt32LE(2048, 454);
  table.writeUInt32LE(4096, 458);
  table.writeUInt16LE(0xaa55, 510);
  return table;
}

describe('an enlarged data disk', needs('root and loop devices', present), () => {
  beforeEach(() => {
    disk = openDiskFixture();
  });
  afterEach(() => {
    disk.close();
  });

  it('reports why its mounted file system cannot grow', () => {
    disk.setUp({ fs: 'ext4' });
    expect(disk.isMounted()).toBe(true);
    disk.wrap('resize2fs', 'echo first >&2; echo no room >&2; exit 1');
    expect(disk.grow(96)).toBe('serial failed resize2fs: no room');
  });

  it('leaves a mounted file system on a raw disk alone', () => {
    disk.setUp({ fs: 'ext4' });
    disk.wrap('resize2fs', 'exit 1');
    expect(disk.grow(96, { isRaw: true })).toBe('serial raw');
  });

  it('reports the remedy if its mounted file system has recorded errors', () => {
    disk.setUp({ fs: 'ext4' });
    disk.unmount();
    execFileSync('debugfs', ['-w', '-R', 'ssv state 3', disk.device], { stdio: 'ignore' });
    disk.setUp({ fs: 'ext4', blank: false });
    disk.wrap('resize2fs', 'echo Permission denied >&2; exit 1');
    expect(disk.grow(96)).toBe(
      'serial failed its file system has errors and cannot be grown. Unmount /data and run e2fsck -f /dev/disk in the guest, then run the same command again',
    );
    disk.unmount();
    execFileSync('e2fsck', ['-fy', disk.device], { stdio: 'ignore' });
    expect(disk.grow(96)).toBe('serial unmounted');
    disk.setUp({ fs: 'ext4', blank: false });
    expect(disk.grow(96)).toBe('serial failed resize2fs: Permission denied');
  });

  it('needs no resize if it is empty', () => {
    expect(disk.grow(96)).toBe('serial blank');
  });

  it.each([
    ['a file system', 'unmounted', () => execFileSync('mkfs.ext4', ['-q', device()])],
    ['swap', 'foreign', () => execFileSync('mkswap', [device()])],
    [
      'a partition table',
      'foreign',
      () => execFileSync('dd', [`of=${device()}`], { input: partitionTable(), stdio: 'pipe' }),
    ],
  ])('with %s that is not mounted is unchanged and reported as %s', (_what, reported, fill) => {
    fill();
    const before = readFileSync(disk.file).subarray(0, 2 ** 20);
    expect(disk.grow(96)).toBe(`serial ${reported}`);
    expect(
      readFileSync(disk.file)
        .subarray(0, 2 ** 20)
        .equals(before),
    ).toBe(true);
  });
});
