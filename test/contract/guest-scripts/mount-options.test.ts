/** @module-tag optional */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { canUseLoopDevices, type DiskFixture, openDiskFixture } from './disk-fixture.ts';

const present = canUseLoopDevices();
const done = ['done disks ok digest'];
let disk: DiskFixture;

beforeEach(({ skip }) => {
  skip(!present, 'needs root and loop devices');
  disk = openDiskFixture({ sizeMib: 16 });
  return disk.close;
});

const setUp = (...options: string[]) => disk.setUp({ fs: ['ext4', ...options].join() });
const inEffect = () => execFileSync('findmnt', ['-no', 'OPTIONS', disk.path], { encoding: 'utf8' }).trim().split(',');
const fstabOptions = () => / paddock (\S+) 0 0/u.exec(readFileSync(join(disk.root, 'etc/fstab'), 'utf8'))?.[1];
const warned = (text: RegExp) => [expect.stringMatching(text), 'usable /data', 'done disks limited digest'];

function reboot() {
  disk.unmount();
  expect(disk.boot(fstabOptions())).toBe('0');
}

test('under systemd, services wait for a disk that the boot does not require', () => {
  mkdirSync(join(disk.root, 'systemd'));
  setUp('noatime');
  expect(fstabOptions()).toBe('x-systemd.before=local-fs.target,x-systemd.mount-timeout=21min,discard,noatime,nofail');
});

test('the mount helper passes on a remount and its failure, and setup keeps the remount', () => {
  setUp('nodev');
  expect(disk.boot('ro,remount,discard,nofail')).toBe('0');
  expect(setUp('nodev')).toEqual(done);
  expect(() => writeFileSync(join(disk.path, 'file'), '')).toThrow('EROFS');
  expect(disk.boot('remount,unknown')).toMatch(/\n32$/u);
});

test('the mount helper adds the flags that BusyBox leaves out', () => {
  setUp('noexec');
  disk.unmount();
  expect([disk.boot('discard'), inEffect()]).toEqual(['0', expect.arrayContaining(['noexec'])]);
});

test('options are added, changed and removed in place', () => {
  setUp();
  expect(setUp('noatime', 'noexec', 'sync', 'commit=30')).toEqual(done);
  expect(inEffect()).toEqual(expect.arrayContaining(['noatime', 'noexec', 'sync', 'commit=30']));
  expect(setUp('commit=40')).toEqual(done);
  expect(inEffect()).toEqual(expect.arrayContaining(['relatime', 'commit=40']));
  expect(inEffect().join()).not.toMatch(/noexec|sync/u);
});

test.each([
  ['noatime', 'data=journal'],
  ['commit=30', 'noatime'],
])('a change from %s to %s warns until the next boot', (from, to) => {
  setUp(from);
  for (const output of [setUp(to), setUp(to)]) expect(output).toEqual(warned(/restart the node/iu));
  reboot();
  expect(setUp(to)).toEqual(done);
  expect(inEffect()).toContain(to);
  expect(inEffect()).not.toContain(from);
});

test('a rejected option leaves the disk mounted with its flags and data, also at boot', () => {
  const rejected = warned(/without the options commit=soon/u);
  expect(setUp('noexec', 'commit=soon').slice(1)).toEqual(rejected);
  writeFileSync(join(disk.path, 'kept'), 'mine');
  reboot();
  expect(setUp('noexec', 'commit=soon')).toEqual(rejected);
  expect(inEffect()).toContain('noexec');
  expect(setUp('commit=30')).toEqual(done);
  expect([readFileSync(join(disk.path, 'kept'), 'utf8'), disk.formats()]).toEqual(['mine', 1]);
});

test('a new read-only disk takes the mode of its mount point', () => {
  mkdirSync(disk.path, { mode: 0o700 });
  expect(setUp('ro', 'nodev')).toEqual(['formatted serial ext4', ...done]);
  expect(inEffect()).toEqual(expect.arrayContaining(['ro', 'nodev']));
  expect(statSync(disk.path).mode & 0o777).toBe(0o700);
});
