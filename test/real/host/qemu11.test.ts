/** @module-tag root */
import { basename } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { bootSteps } from '../../lab/guest/boot-steps.ts';
import { prepareArm64Image } from '../../lab/images/mini-image.ts';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const timeout = 40 * 60_000;

test('every step of doctor --boot passes on QEMU 11.1 for arm64', { timeout }, async () => {
  const manifest = oneNode.replace('vm_image', 'vm_arch: arm64, vm_image');
  const lab = openLab({ manifest, cache: prepareArm64Image(), ordinaryUser: true, qemu11: true, isolateNetwork: true });
  onTestFinished(() => lab.close());
  const { exit, stdout } = await lab.run('doctor --boot --json', { env: { TMPDIR: lab.folder }, timeoutMs: timeout });
  const { steps, guest, checks } = JSON.parse(stdout);
  expect(steps, stdout).toMatchObject(bootSteps.map((name) => ({ name, status: 'passed' })));
  expect(steps[0].detail).toMatch(/^QEMU 11\./u);
  expect(checks[0]).toMatchObject({ state: 'ok', saw: expect.stringContaining('qemu-system-aarch64') });
  expect(guest.kernel).toContain('arm64');
  expect(stdout).not.toContain(basename(lab.folder));
  expect([exit, lab.vms()]).toEqual([0, []]);
});
