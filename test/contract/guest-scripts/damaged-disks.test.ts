/** @module-tag optional */
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, closeSync, openSync, readFileSync, statSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { unrepairableExt4 } from '../../lab/disks/disk-contents.ts';
import { canUseLoopDevices, type DiskFixture, openDiskFixture } from './disk-fixture.ts';
import { firstRows, releaseTest, sampleRows } from '../../setup/tiers.ts';
import { needs } from '../../setup/needs.ts';

const present = canUseLoopDevices();

let bench: DiskFixture | null = null;
const open = (): DiskFixture => (bench = openDiskFixture());

afterEach(() => {
  bench?.close();
  bench = null;
});

function corrupt({ file }: DiskFixture, { at, bytes }: { readonly at: number; readonly bytes: number }): void {
  const handle = openSync(file, 'r+');
  writeSync(handle, Buffer.alloc(bytes, 0xa5), 0, bytes, at);
  closeSync(handle);
}

/** The start of the first inode table. */
function inodeTable({ file }: DiskFixture): number {
  const reported = execFileSync('dumpe2fs', [file], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
  return Number(/Inode table at (\d+)-/u.exec(reported)?.[1]) * 1024;
}

/** Corrupts the first group descriptors, which e2fsck reports in its exit status and output. */
function damagedExt4(): DiskFixture {
  const it = open();
  execFileSync('mkfs.ext4', ['-q', '-b', '1024', it.file]);
  corrupt(it, { at: 2048, bytes: 1024 });
  return it;
}

const proofIn = (lines: readonly string[]): string => /^damaged serial (\S+)$/u.exec(lines[0] ?? '')?.[1] ?? 'none';

describe('a damaged file system', needs('root and loop devices', present), () => {
  it('is reformatted and mounted only after the same damage is found twice', () => {
    const it = damagedExt4();
    const before = it.digest();
    const found = it.setUp({ blank: false });
    expect(found).toEqual([
      expect.stringMatching(/^damaged serial ext4-4-[0-9a-f]{16}$/u),
      'warning disks /data: its ext4 file system is damaged (e2fsck, exit status 4: ext2fs_check_desc: Corrupt group descriptor: bad block for block bitmap)',
      'done disks limited digest',
    ]);
    expect([it.formats(), it.digest()]).toEqual([0, before]);
    expect(it.reset('ext4-4-0000000000000000')).toBe('kept the damage differs from the first check');
    expect([it.formats(), it.digest()]).toEqual([0, before]);
    chmodSync(it.path, 0o1777);
    expect(it.reset(proofIn(found))).toBe('reset ext4');
    expect(it.formats()).toBe(1);
    expect(it.setUp({ blank: false })).toEqual(['done disks ok digest']);
    expect([it.isMounted(), statSync(it.path).mode & 0o7777]).toEqual([true, 0o1777]);
    expect(it.reset(proofIn(found))).toBe('kept the disk is now mounted');
    it.unmount();
    expect(it.reset(proofIn(found))).toBe('kept the file system now mounts');
    expect(it.formats()).toBe(1);
  });

  releaseTest('gets the SELinux label of its path when it is reformatted', () => {
    const it = damagedExt4();
    it.enableSelinux();
    expect(it.reset(proofIn(it.setUp({ blank: false })))).toBe('reset ext4');
    expect(it.setUp({ blank: false })).toEqual(['done disks ok digest']);
    expect([it.isMounted(), it.label()]).toEqual([true, `policy:${it.path}`]);
  });

  it.each(
    firstRows(1, [
      ['before it wrote anything', 'echo no room; exit 1', 'begun mkfs.ext4 failed (no room)'],
      ['after its work', 'PATH=${PATH#*:} mkfs.ext4 "$@"; exit 1', 'begun mkfs.ext4 failed (exit status 1)'],
      [
        'in the middle of it',
        'dd if=/dev/zero of="$3" bs=64k count=4 2>/dev/null; kill -9 $$',
        'begun mkfs.ext4 failed (Killed)',
      ],
    ]),
  )('counts as possibly modified after mkfs failed %s', (_what, body, output) => {
    const it = damagedExt4();
    const proof = proofIn(it.setUp({ blank: false }));
    it.wrap('mkfs.ext4', body);
    expect(it.reset(proof)).toBe(output);
  });

  releaseTest('is recognized when the checker aborts with exit status 12', () => {
    const it = open();
    execFileSync('mkfs.ext4', ['-q', '-b', '1024', it.file]);
    corrupt(it, { at: inodeTable(it), bytes: 64 * 1024 });
    const before = it.digest();
    const found = it.setUp({ blank: false });
    expect([proofIn(found), it.digest()]).toEqual([expect.stringMatching(/^ext4-12-/u), before]);
    expect(it.reset(proofIn(found))).toBe('reset ext4');
  });

  releaseTest('gets a repair until it mounts again', () => {
    const it = damagedExt4();
    it.setUp({ blank: false });
    expect(it.remedy()).toBe('e2fsck');
    expect(spawnSync('e2fsck', ['-fy', it.device]).status).toBe(1);
    it.setUp({ blank: false });
    expect([it.remedy(), it.isMounted(), it.formats()]).toEqual([null, true, 0]);
  });

  releaseTest('gets the package manager as its repair if it is empty and mkfs.xfs is missing', () => {
    const it = open();
    it.hide('mkfs.xfs');
    it.wrap('apt-get', 'exit 1');
    it.setUp({ fs: 'xfs' });
    expect([it.remedy(), it.formats()]).toEqual(['apt-get', 0]);
  });

  releaseTest('is not offered for reformatting if the guest cannot create the requested type', () => {
    const it = damagedExt4();
    it.hide('mkfs.xfs');
    const [warning, ...rest] = it.setUp({ fs: 'xfs', blank: false });
    expect(warning).toMatch(
      /^warning disks \/data: its ext4 file system is damaged \(.*\) and was left unchanged: the guest has no mkfs\.xfs$/u,
    );
    expect(rest).toEqual(['done disks limited digest']);
  });

  releaseTest('does not panic the guest even if it is configured to', () => {
    const it = open();
    execFileSync('mkfs.ext4', ['-q', it.file]);
    execFileSync('tune2fs', ['-e', 'remount-ro', it.file]);
    const options = join(it.root, 'options');
    it.wrap('mount', `echo "$*" >>${options}; PATH=\${PATH#*:} exec mount "$@"`);
    expect(it.setUp({ blank: false })).toEqual(['done disks ok digest']);
    expect(readFileSync(options, 'utf8').split('\n')[0]).toContain('ro,noload,errors=continue');
  });

  it('is not modified by the kernel recording errors', () => {
    const it = open();
    unrepairableExt4(it.file);
    const before = it.digest();
    const found = it.setUp({ blank: false });
    expect([proofIn(found), it.digest()]).toEqual([expect.stringMatching(/^ext4-12-/u), before]);
    expect(it.reset(proofIn(found))).toBe('reset ext4');
    expect(it.setUp({ blank: false })).toEqual(['done disks ok digest']);
  });
});

/** Fake checkers and the expected report for each. The file system is damaged in every case. */
const checkers: readonly (readonly [what: string, body: string, why: string])[] = [
  ['was killed', 'kill -KILL $$', 'exit status 137'],
  ['was denied', 'echo "e2fsck: Permission denied while trying to open /dev/x"; exit 8', 'Permission denied'],
  [
    'could not read',
    'echo "Error reading block 3 (Input/output error).  Ignore error? no"; echo Group descriptors look bad; exit 4',
    'Input/output error',
  ],
  ['ran out of memory', 'ulimit -v 3000; PATH=${PATH#*:} exec e2fsck "$@"', 'e2fsck'],
  ['has no memory', 'echo "Group descriptors look bad"; echo "Memory allocation failed"; exit 4', 'Memory allocation'],
  ['exits with a known status and unknown output', 'echo all is not well; exit 4', 'unrecognized output'],
  [
    'exits with known output and another status',
    'echo "Group descriptors look bad... trying backup"; exit 1',
    'e2fsck ended with exit status 1 but reported: Group descriptors look bad',
  ],
  ['finds nothing', 'exit 0', 'e2fsck ended with exit status 0'],
  ['does not end', 'echo Group descriptors look bad; exec sleep 600', 'e2fsck did not end within 1 s'],
  ['was told to end', 'echo Group descriptors look bad; exit 32', 'e2fsck did not end within 45 s'],
  ['was told to end late', 'echo Group descriptors look bad; echo e2fsck canceled.; exit 4', 'e2fsck canceled'],
  [
    'did not replay the journal',
    'echo "Warning: skipping journal recovery"; echo Group descriptors look bad; exit 4',
    'Group descriptors look bad; inconclusive because it also reported: Warning: skipping journal recovery',
  ],
];

describe('an unmountable file system is unchanged when its checker', needs('root and loop devices', present), () => {
  it.each(sampleRows(6, checkers))('%s', (what, body, why) => {
    const it = damagedExt4();
    const before = it.digest();
    it.wrap('e2fsck', body);
    if (what === 'does not end') it.hurry();
    const [warning = '', ...rest] = it.setUp({ blank: false });
    expect(warning).toMatch(/^warning disks \/data: its ext4 file system does not mount and was left unchanged/u);
    expect(warning).toContain(why);
    expect(rest).toEqual(['done disks limited digest']);
    expect(it.reset('ext4-4-0000000000000000')).toMatch(/^kept a second check did not confirm the damage/u);
    expect([it.formats(), it.isMounted(), it.digest()]).toEqual([0, false, before]);
  });

  releaseTest('is missing', () => {
    const it = damagedExt4();
    const before = it.digest();
    it.hide('e2fsck');
    expect(it.setUp({ blank: false })[0]).toContain('the guest has no e2fsck to check it with');
    expect([it.formats(), it.digest()]).toEqual([0, before]);
  });
});

describe('a file system is not treated as damaged', needs('root and loop devices', present), () => {
  it.each(
    firstRows(1, [
      ['memory', 'mount: mounting /dev/x on /data failed: Cannot allocate memory'],
      ['input and output', "mount: /data: can't read superblock on /dev/x."],
      ['permission', 'mount: /data: permission denied.'],
      ['an unknown error', 'mount: /data: the moon is in the wrong place.'],
    ]),
  )('when mount reports %s, and no checker runs', (_what, phrase) => {
    const it = damagedExt4();
    const before = it.digest();
    it.wrap('mount', `echo "${phrase}" >&2; exit 32`);
    it.wrap('e2fsck', `echo asked >>${it.root}/asked; exit 4`);
    expect(it.setUp({ blank: false })[0]).toContain(phrase);
    expect([it.formats(), it.digest()]).toEqual([0, before]);
    expect(spawnSync('test', ['-e', join(it.root, 'asked')]).status).toBe(1);
  });

  releaseTest('when its device has disappeared', () => {
    const it = damagedExt4();
    const found = it.setUp({ blank: false });
    const before = it.digest();
    it.loseDevice();
    expect(it.reset(proofIn(found))).toBe('kept its disk is no longer attached');
    expect([it.formats(), it.digest()]).toEqual([0, before]);
  });

  it('when the disk content has since been replaced', () => {
    const it = damagedExt4();
    const found = it.setUp({ blank: false });
    execFileSync('mkswap', ['-f', '-q', it.file]);
    const before = readFileSync(it.file);
    expect(it.reset(proofIn(found))).toMatch(/^kept /u);
    expect([it.formats(), readFileSync(it.file).equals(before)]).toEqual([0, true]);
  });
});
