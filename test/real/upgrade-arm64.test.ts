/** @module-tag root */
// Emulated arm64 guests of these releases have LPA2. Only 0.4 records the CPU model with the memory.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { copyMiniImages, prepareArm64Image } from '../lab/images/mini-image.ts';
import { oneNode } from '../lab/two-nodes.ts';
import { openUpgradeLab } from '../lab/releases/upgrade-lab.ts';

const timeout = 30 * 60_000;
const manifest = oneNode.replace('vm_image', 'vm_arch: arm64, vm_accel: tcg, vm_image');
const bootId = ['exec', 'meta', '--', 'cat', '/proc/sys/kernel/random/boot_id'];

test.each([
  ['0.2.0', 'the host QEMU'],
  ['0.3.0', 'QEMU 11.1'],
  ['0.4.0', 'the host QEMU'],
])('arm64 memory of %s loads on %s, and the next boot has no LPA2', { timeout }, async (version, qemu) => {
  const { lab, released, current } = openUpgradeLab(version, manifest, { qemu11: qemu === 'QEMU 11.1' });
  const cpuModel = () => /\0-cpu\0(.*?)\0/u.exec(readFileSync(`/proc/${lab.vms()[0].pid}/cmdline`, 'utf8'))[1];
  copyMiniImages(prepareArm64Image(), lab.cache);
  await released('up');
  const booted = await released(...bootId);
  await released('suspend');

  await current('resume');
  expect(await current(...bootId)).toBe(booted);
  expect(cpuModel()).toBe('max,pauth-impdef=on');
  await current('restart');
  expect(cpuModel()).toBe('max,pauth-impdef=on,lpa2=off');
});
