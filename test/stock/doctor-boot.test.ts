/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { BootReport } from '../../src/core/report/boot-check.ts';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { recordLab } from '../lab/abandoned-labs.ts';
import { bootSteps } from '../lab/guest/boot-steps.ts';
import { buildCommand } from '../lab/build-command.ts';
import { debianSkipReason } from '../lab/images/debian-image.ts';
import { type Lab, openLab } from '../lab/open-lab.ts';
import { causedDenials } from '../lab/guest/root-shell.ts';
import { stockImage } from '../lab/images/stock-image.ts';
import { vmProcesses } from '../lab/processes/vm-processes.ts';
import { withRealQemu } from '../lab/with-real-qemu.ts';
import { publishImage } from './publish.ts';

const timeoutMs = 60 * 60_000;

/** The check keeps its temporary lab in the cache, so closing the test's own lab does not end those VMs. */
function emptyCache(): string {
  const cache = temporaryDirectory('paddock-doctor-');
  recordLab(cache);
  onTestFinished(() => {
    for (const { pid } of vmProcesses(cache)) process.kill(pid, 'SIGKILL');
  });
  return cache;
}

function isolatedLab(cache: string): Lab {
  const lab = openLab({ manifest: '', cache, isolateNetwork: true });
  onTestFinished(() => lab.close());
  return lab;
}

async function expectBootToPass(lab: Lab, image: string, env = {}): Promise<BootReport> {
  const report: BootReport = await lab.json(['doctor', '--boot', image], { env, timeoutMs });
  expect(report.steps).toMatchObject(bootSteps.map((name) => ({ name, status: 'passed', problems: [], warnings: [] })));
  expect(report.guest?.failedUnits).toEqual([]);
  expect(report.passed).toBe(true);
  return report;
}

/** Checks the image under the publisher's name. */
async function expectPublishedBootToPass(family: string, image: string): Promise<BootReport> {
  const lab = isolatedLab(emptyCache());
  return expectBootToPass(lab, family, { PADDOCK_MIRROR: await publishImage(lab, family, image) });
}

/** Returns a function that runs a shell command, in which `$0` is the image as a raw disk. */
function inspect(image: string): (command: string) => string {
  const disk = join(temporaryDirectory('paddock-disk-'), 'disk.raw');
  execFileSync('qemu-img', ['convert', '-O', 'raw', image, disk]);
  return (command) =>
    execFileSync('sh', ['-c', `PATH=$PATH:/usr/sbin:/sbin; ${command}`, disk], { encoding: 'utf8', stdio: 'pipe' });
}

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('doctor --boot', { timeout: 2 * timeoutMs }, () => {
    beforeAll(() => void buildCommand(), timeoutMs);

    // debian13.test.ts boots, resizes, saves and clones the stand-in for Debian 13.
    test('passes on a guest like Rocky Linux, and causes no SELinux denial', async () => {
      const image = stockImage('rocky');
      expect(inspect(image)('blkid -p -O 128MiB -o value -s TYPE "$0"')).toBe('xfs\n');
      const { guest } = await expectPublishedBootToPass('el9', image);
      expect(guest?.selinux).toBe('enforcing');
      expect(causedDenials(guest.denials)).toEqual([]);
    });

    test('passes on a guest like Ubuntu 26.04', async () => {
      const image = stockImage('ubuntu');
      const onDisk = inspect(image);
      const inRoot = (request: string) => onDisk(`debugfs -R '${request}' "$0?offset=${384 * 2 ** 20}"`);
      expect(inRoot('stat /usr/bin/sudo')).toContain('"sudo-rs"');
      expect(inRoot('stat /usr/bin/timeout')).toContain('"/usr/bin/coreutils"');
      expect(inRoot('ls /usr/bin')).toContain('dracut');
      expect(inRoot('ls /etc/systemd/system/sockets.target.wants')).toContain('ssh.socket');
      expect(inRoot('cat /etc/fstab')).toContain(' /boot ');
      await expectPublishedBootToPass('u26', image);
    });

    test('passes on a guest like Debian 11', async () => {
      const { guest } = await expectPublishedBootToPass('d11', stockImage('debian11'));
      expect(guest).toMatchObject({ system: expect.stringContaining('bullseye') });
    });
  });
});
