/** @module-tag root */
import { expect, onTestFinished, test } from 'vitest';
import { bootSteps } from '../../lab/guest/boot-steps.ts';
import { prepareArm64Image, prepareMiniImage } from '../../lab/images/mini-image.ts';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const timeout = 40 * 60_000;
const emulators = { amd64: 'qemu-system-x86_64', arm64: 'qemu-system-aarch64' };

test.each([
  ['amd64', prepareMiniImage],
  ['arm64', prepareArm64Image],
])('every step of doctor --boot passes on QEMU 11.1 for %s', { timeout }, async (arch, prepareCache) => {
  const manifest = oneNode.replace('vm_image', `vm_arch: ${arch}, vm_image`);
  const lab = openLab({ manifest, cache: prepareCache(), ordinaryUser: true, qemu11: true, isolateNetwork: true });
  onTestFinished(() => lab.close());
  const { exit, stdout } = await lab.run('doctor --boot --json', { env: { TMPDIR: lab.folder }, timeoutMs: timeout });
  const { steps, guest, checks } = JSON.parse(stdout);
  expect(steps, stdout).toMatchObject(bootSteps.map((name) => ({ name, status: 'passed' })));
  expect(steps[0].detail).toMatch(/^QEMU 11\./u);
  expect(checks[0]).toMatchObject({ state: 'ok', saw: expect.stringContaining(emulators[arch]) });
  expect(guest.kernel).toContain(arch);
  expect([exit, lab.vms()]).toEqual([0, []]);
});
