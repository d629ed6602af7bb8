/** @module-tag optional */
import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  closeSync,
  mkdirSync,
  openSync,
  readFileSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { foreign } from '../../lab/disks/disk-contents.ts';
import { canUseLoopDevices, type DiskFixture, openDiskFixture, unmountPatiently } from './disk-fixture.ts';
import { firstRows, sampleRows } from '../../setup/tiers.ts';
import { needs } from '../../setup/needs.ts';

const present = canUseLoopDevices();

let bench: DiskFixture;

beforeEach(() => {
  if (present) bench = openDiskFixture();
});
afterEach(() => {
  if (present) bench.close();
});

function put(text: string, offset: number): void {
  const file = openSync(bench.file, 'r+');
  writeSync(file, Buffer.from(text, 'latin1'), 0, text.length, offset);
  closeSync(file);
}

const done = (state: 'ok' | 'limited') => `done disks ${state} digest`;
const warned = (text: string) => [`warning disks /data: ${text}`, done('limited')];

describe('a data disk', needs('root and loop devices', present), () => {
  it('that is empty is formatted once, mounted, and named by its serial for the next boot', () => {
    expect(bench.setUp()).toEqual([`formatted serial ext4`, done('ok')]);
    expect([bench.formats(), bench.isMounted(), bench.label()]).toEqual([1, true, null]);
    expect(readFileSync(join(bench.root, 'formats'), 'utf8')).toContain('mkfs.ext4 -q -Enodiscard /');
    expect(readFileSync(join(bench.root, 'etc/fstab'), 'utf8')).toBe(
      `# paddock begin\n/dev/disk/by-id/virtio-serial ${bench.path} paddock discard,nofail 0 0\n# paddock end\n`,
    );
    writeFileSync(join(bench.path, 'kept'), 'mine');
    expect(bench.setUp({ blank: false })).toEqual([done('ok')]);
    bench.unmount();
    expect(bench.setUp()).toEqual([done('ok')]);
    expect(readFileSync(join(bench.path, 'kept'), 'utf8')).toBe('mine');
    expect(bench.formats()).toBe(1);
  });

  it('inherits the permissions of its mount point when formatted', () => {
    mkdirSync(bench.path, { recursive: true });
    chmodSync(bench.path, 0o1777);
    chownSync(bench.path, 1234, 1235);
    expect(bench.setUp()).toEqual([`formatted serial ext4`, done('ok')]);
    expect(bench.isMounted()).toBe(true);
    const { mode, uid, gid } = statSync(bench.path);
    expect([mode & 0o7777, uid, gid]).toEqual([0o1777, 1234, 1235]);
  });

  it('gets the SELinux label of its path when it is formatted, and not when it is mounted again', () => {
    bench.enableSelinux();
    expect(bench.setUp()).toEqual([`formatted serial ext4`, done('ok')]);
    expect(bench.label()).toBe(`policy:${bench.path}`);
    writeFileSync(join(bench.path, '.label'), 'custom');
    bench.unmount();
    expect(bench.label()).toBeNull();
    expect(bench.setUp({ blank: false })).toEqual([done('ok')]);
    expect(bench.label()).toBe('custom');
  });

  it('that looks empty to the guest but has been written to is not modified', () => {
    expect(bench.setUp({ blank: false })).toEqual(
      warned(
        'its disk has no signature but was written to, and was left unchanged; see disk list for its snapshots, or save its data with disk export. Once ext4 or XFS on /dev/disk is repaired or created, up mounts it',
      ),
    );
    expect([bench.formats(), bench.isMounted()]).toEqual([0, false]);
  });

  const unproven =
    'its disk has no signature but is not proven empty, and was left unchanged; see disk list for its snapshots, or save its data with disk export. Once ext4 or XFS on /dev/disk is repaired or created, up mounts it';
  const run = (line: string) => (file: string) => execFileSync('sh', ['-c', line, file]);
  const partitionTable = `\x00\x00\x02\x00\x83\xff\xff\xff\x00\x08\x00\x00\x00\x00\x01\x00${'\0'.repeat(48)}\x55\xaa`;

  it.each(
    sampleRows(3, [
      ['text at its start', () => put('mine', 0), unproven],
      ['text near its end', () => put('mine', 64 * 1024 * 1024 - 5), unproven],
      [
        'a partition table',
        () => put(partitionTable, 446),
        'its disk has a partition table (dos) and was left unchanged',
      ],
      ['swap', run('mkswap -q "$0"'), 'its disk holds swap and was left unchanged'],
      ['LUKS', () => put('LUKS\xba\xbe\x00\x01', 0), 'its disk holds crypto_LUKS and was left unchanged'],
      ['LVM', foreign.lvm, 'its disk holds LVM2_member and was left unchanged'],
      ['ZFS', foreign.zfs, 'its disk holds zfs_member and was left unchanged'],
      ['vfat', run('mformat -i "$0" -T 131072 -h 16 -s 63 ::'), 'was left unchanged'],
    ]),
  )('that holds %s is left alone', (_what, fill, why) => {
    fill(bench.file);
    const before = bench.digest();
    const [warning = '', ...rest] = bench.setUp();
    expect(warning).toContain(why);
    expect(rest).toEqual([done('limited')]);
    expect([bench.formats(), bench.isMounted(), bench.digest()]).toEqual([0, false, before]);
  });

  it('with a file system of unknown features is left alone', () => {
    execFileSync('mkfs.ext4', ['-q', bench.file]);
    execFileSync('debugfs', ['-w', '-R', 'feature FEATURE_I31', bench.file], { stdio: 'ignore' });
    const before = bench.digest();
    expect(bench.setUp()[0]).toMatch(
      /^warning disks \/data: its ext4 file system does not mount and was left unchanged/u,
    );
    expect([bench.formats(), bench.isMounted(), bench.digest()]).toEqual([0, false, before]);
  });

  it.each(
    firstRows(2, [
      ['is missing', 'exit 127', 'blkid could not probe its disk (exit status 127), so it was left unchanged'],
      ['is killed', 'kill -KILL $$', 'blkid could not probe its disk (exit status 137), so it was left unchanged'],
      [
        'cannot read',
        'echo "blkid: error: /dev/x: Input/output error" >&2; exit 2',
        'its disk cannot be read and was left unchanged (blkid: error: /dev/x: Input/output error)',
      ],
      ['finds several signatures', 'exit 8', 'its disk has several signatures and was left unchanged'],
    ]),
  )('is left alone when blkid %s', (_what, body, why) => {
    bench.wrap('blkid', body);
    expect(bench.setUp()).toEqual(warned(why));
    expect(bench.formats()).toBe(0);
  });

  it('that is unreadable is not treated as empty, even if blkid reports nothing', () => {
    bench.wrap('blkid', 'exit 2');
    bench.wrap('dd', 'echo "dd: error reading /dev/x: Input/output error" >&2; exit 1');
    const why = 'its disk cannot be read and was left unchanged (dd: error reading /dev/x: Input/output error)';
    for (const blank of [true, false]) expect(bench.setUp({ blank })).toEqual(warned(why));
    expect(bench.formats()).toBe(0);
  });

  it('that cannot be read to its end is not proven empty', () => {
    truncateSync(bench.file, 32 * 1024 * 1024);
    expect(bench.setUp()[0]).toMatch(/not proven empty|cannot be read/u);
    expect(bench.formats()).toBe(0);
  });

  it('is not moved if it is mounted elsewhere or its mount point is in use', () => {
    execFileSync('mkfs.ext4', ['-q', bench.file]);
    const elsewhere = join(bench.root, 'elsewhere');
    mkdirSync(elsewhere);
    execFileSync('mount', [readFileSync(join(bench.root, 'device'), 'utf8'), elsewhere]);
    expect(bench.setUp()).toEqual(warned('its disk is mounted at /elsewhere, and is left there'));
    unmountPatiently(elsewhere);
    mkdirSync(bench.path, { recursive: true });
    execFileSync('mount', ['-t', 'tmpfs', 'none', bench.path]);
    expect(bench.setUp()).toEqual(warned('another file system is mounted there, so its disk was not mounted'));
    expect(bench.formats()).toBe(0);
  });

  it('keeps its fstab entry while mounted elsewhere, and is recognized when mounted at both paths', () => {
    const fstab = () => readFileSync(join(bench.root, 'etc/fstab'), 'utf8');
    bench.setUp();
    const lines = fstab();
    const elsewhere = join(bench.root, 'elsewhere');
    mkdirSync(elsewhere);
    execFileSync('mount', ['--bind', bench.path, elsewhere]);
    bench.unmount();
    expect(bench.setUp({ blank: false })).toEqual(warned('its disk is mounted at /elsewhere, and is left there'));
    expect(fstab()).toBe(lines);
    execFileSync('mount', [bench.device, bench.path]);
    expect(bench.setUp({ blank: false })).toEqual([done('ok')]);
    unmountPatiently(elsewhere);
  });

  it('that is absent is reported as missing', () => {
    bench.loseDevice();
    expect(bench.setUp()).toEqual(warned('no disk with the serial serial appeared'));
  });

  it('with a different file system type is used with a warning', () => {
    execFileSync('mkfs.ext4', ['-q', bench.file]);
    expect(bench.setUp({ fs: 'xfs' })).toEqual([
      'warning disks /data: its disk holds ext4, not xfs, and is used as it is',
      'usable /data',
      done('limited'),
    ]);
    expect([bench.formats(), bench.isMounted()]).toEqual([0, true]);
  });

  it('causes a warning only if it hides existing files', () => {
    mkdirSync(bench.path);
    writeFileSync(join(bench.path, 'precious'), '');
    execFileSync('mkfs.ext4', ['-q', bench.file]);
    expect(bench.setUp()[0]).toContain('hides existing files in that directory');
    expect(bench.isMounted()).toBe(true);
    expect(bench.setUp()).toEqual(['done disks ok digest']);
  });

  it('is recognized at a mount point behind a symlink such as /var/run', () => {
    mkdirSync(join(bench.root, 'run'));
    symlinkSync('run', join(bench.root, 'data'));
    const there = { path: join(bench.path, 'in') };
    expect(bench.setUp(there)).toEqual([`formatted serial ext4`, done('ok')]);
    expect(bench.setUp({ ...there, blank: false })).toEqual([done('ok')]);
  });

  it('is not formatted if its mount point is a symlink', () => {
    spawnSync('ln', ['-s', '/tmp', bench.path]);
    expect(bench.setUp()[0]).toContain('is not a directory');
    expect([bench.formats(), bench.isMounted()]).toEqual([0, false]);
  });
});

describe('a mount below the mount point of a data disk', needs('root and loop devices', present), () => {
  const below = (): string => join(bench.path, 'in');
  const run = (program: string, ...args: readonly string[]): void => void execFileSync(program, args);

  it('stays visible and receives writes if it is another data disk', () => {
    const image = join(bench.root, 'other.img');
    writeFileSync(image, '');
    truncateSync(image, 2 ** 24);
    run('mkfs.ext4', '-q', image);
    mkdirSync(below(), { recursive: true });
    const device = execFileSync('losetup', ['-f', '--show', image], { encoding: 'utf8' }).trim();
    try {
      run('mount', '-t', 'ext4', '-o', 'discard,nosuid', device, below());
      writeFileSync(join(below(), 'kept'), 'mine');
      expect(bench.setUp()).toEqual([`formatted serial ext4`, done('ok')]);
      expect(readFileSync(join(below(), 'kept'), 'utf8')).toBe('mine');
      expect(execFileSync('findmnt', ['-no', 'SOURCE,OPTIONS', below()], { encoding: 'utf8' })).toMatch(
        new RegExp(`${device} .*nosuid`, 'u'),
      );
    } finally {
      // The kernel detaches the device when the fixture has unmounted it.
      spawnSync('losetup', ['-d', device]);
    }
  });

  it('blocks mounting the disk until a restart if its origin is unknown', () => {
    mkdirSync(below(), { recursive: true });
    run('mount', '-t', 'tmpfs', 'none', below());
    writeFileSync(join(below(), 'kept'), 'mine');
    const phrase = 'it would hide the mounts at /data/in; restart the node to mount them in order';
    expect(bench.setUp()).toEqual(warned(`its disk was formatted but not mounted (${phrase})`));
    expect(readFileSync(join(below(), 'kept'), 'utf8')).toBe('mine');
    expect(readFileSync(join(bench.root, 'etc/fstab'), 'utf8')).toContain(` ${bench.path} paddock `);
    expect(bench.setUp({ blank: false })).toEqual(
      warned(`its ext4 file system does not mount and was left unchanged (${phrase})`),
    );
    unmountPatiently(below());
    expect(bench.setUp({ blank: false })).toEqual([done('ok')]);
  });
});
