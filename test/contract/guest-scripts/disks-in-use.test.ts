/** @module-tag optional */
import { execFileSync } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, writeSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { damagedExt4 } from '../../lab/disks/disk-contents.ts';
import { canUseLoopDevices, type DiskFixture, openDiskFixture } from './disk-fixture.ts';
import { releaseTest } from '../../setup/tiers.ts';
import { needs } from '../../setup/needs.ts';

const present = canUseLoopDevices();

let bench: DiskFixture;

beforeEach(() => {
  if (present) bench = openDiskFixture({ sizeMib: 16 });
});
afterEach(() => {
  if (present) bench.close();
});

const limited = 'done disks limited digest';

/** Runs the callback while another process has the disk open for writing. */
function whileOpen(work: () => string): string {
  const writer = openSync(bench.device, 'r+');
  const output = work();
  closeSync(writer);
  return output;
}

describe('a data disk in use by another process', needs('root and loop devices', present), () => {
  it('is not modified by setup, whether formatted or empty', () => {
    const inUse =
      /^warning disks \/data: its disk is in use by .+ \(pid \d+\) and was left unchanged\ndone disks limited digest$/u;
    const output = () => bench.setUp().join('\n');
    expect(whileOpen(output)).toMatch(inUse);
    expect(bench.setUp()).toEqual(['formatted serial ext4', 'done disks ok digest']);
    bench.unmount();
    expect(whileOpen(output)).toMatch(inUse);
    expect(bench.isMounted()).toBe(false);
    expect(bench.setUp()).toEqual(['done disks ok digest']);
  });

  releaseTest('stays writable during inspection', () => {
    bench.setUp();
    bench.unmount();
    // Write through a name that the inspection does not know, for the duration of two inspections.
    const name = join(bench.root, 'name');
    execFileSync('cp', ['-a', bench.device, name]);
    bench.wrap(
      'mount',
      `dd if=/dev/zero of=${name} bs=512 seek=20000 count=1 conv=notrunc 2>>${name}.said
[ -s ${name}.said ] && grep -i 'not permitted' ${name}.said >>${name}.failed; PATH=\${PATH#*:} exec mount "$@"`,
    );
    expect(bench.setUp()).toEqual(['done disks ok digest']);
    expect([existsSync(`${name}.said`), readFileSync(`${name}.failed`, 'utf8')]).toEqual([true, '']);
  });

  releaseTest('is not touched in a chroot, where the disk has another name', () => {
    const device = join(bench.root, bench.device);
    mkdirSync(dirname(device), { recursive: true });
    execFileSync('cp', ['-a', bench.device, device]);
    const writer = openSync(device, 'r+');
    const output = bench.setUp();
    closeSync(writer);
    expect(output[0]).toMatch(/^warning disks \/data: its disk is in use by .+ \(pid \d+\) and was left unchanged$/u);
  });

  releaseTest('is not modified while it backs a loop device', () => {
    const loop = execFileSync('losetup', ['-f', '--show', bench.device], { encoding: 'utf8' }).trim();
    const output = bench.setUp();
    execFileSync('losetup', ['-d', loop]);
    expect(output).toEqual([
      `warning disks /data: its disk is in use by ${basename(loop)} and was left unchanged`,
      limited,
    ]);
  });

  it('is not modified after a write that has not reached the host', () => {
    // The guest caches the write until the disk is closed.
    const reader = openSync(bench.device, 'r');
    const writer = openSync(bench.device, 'r+');
    writeSync(writer, 'mine', 6.5 * 1024 * 1024);
    closeSync(writer);
    const output = bench.setUp();
    closeSync(reader);
    const why = 'its disk could not be formatted (the disk has been written to since the guest booted)';
    expect(output).toEqual([`warning disks /data: ${why}`, limited]);
    expect(readFileSync(bench.file).includes('mine')).toBe(true);
    expect(bench.formats()).toBe(0);
  });

  releaseTest('is not mounted at boot until it is released', () => {
    bench.setUp();
    bench.unmount();
    expect(whileOpen(bench.boot)).toMatch(/^\/data: its disk is in use by .+ \(pid \d+\), so it is not mounted\n32$/u);
    expect([bench.boot(), bench.isMounted()]).toEqual(['0', true]);
  });

  releaseTest('is not reformatted during a repair, even if the repair starts during the check', () => {
    damagedExt4(bench.file);
    const [found = ''] = bench.setUp({ blank: false });
    const reset = () => bench.reset(found.split(' ')[2] ?? '');
    const before = bench.digest();
    expect(whileOpen(reset)).toMatch(/^kept its disk is in use by .+ \(pid \d+\)$/u);
    // The holder inherits the open disk, so it has the disk before the checker ends.
    const pidFile = join(bench.root, 'holder');
    const repair = `exec 9<>${bench.device}; tail -f --pid=${process.pid} /dev/null >/dev/null 2>&1 & echo $! >>${pidFile}`;
    bench.wrap('e2fsck', `PATH=\${PATH#*:} e2fsck "$@"; ended=$?; ${repair}; exit $ended`);
    const output = reset();
    for (const pid of readFileSync(pidFile, 'utf8').trim().split('\n')) process.kill(Number(pid));
    expect(output).toMatch(/^kept its disk is in use by tail \(pid \d+\)$/u);
    expect([bench.formats(), bench.digest()]).toEqual([0, before]);
  });
});
