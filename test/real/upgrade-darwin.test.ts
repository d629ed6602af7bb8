/** @module-tag root */
import { expect, onTestFinished, test } from 'vitest';
import { darwinEnvironment } from '../fakes/darwin-host.ts';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { expectGateway } from '../lab/network/default-route.ts';
import { openOutside } from '../lab/network/outside.ts';
import { oneNode } from '../lab/two-nodes.ts';
import { openUpgradeLab } from '../lab/releases/upgrade-lab.ts';

const manifest = oneNode.replace('vm_image', 'vm_default_route: inventory, vm_image');
const printBoot =
  'cat /proc/sys/kernel/random/boot_id; ! grep -qx 0x0003 /sys/bus/virtio/devices/*/device || echo port';

test('a macOS node of 0.6 keeps its gateway and memory, and a restart adds the port of the root shell', async () => {
  const { env } = darwinEnvironment(temporaryDirectory('paddock-darwin-'));
  const under = ['env', ...Object.entries(env).map((entry) => entry.join('='))];
  const { lab, released, current, expectTakeover } = openUpgradeLab('0.6.0', manifest, { under, isolateNetwork: true });
  onTestFinished((await openOutside(lab.enterNetwork)).stop);
  const meta = (script) => lab.guest('meta', script, { sudo: true });
  const switchStatus = async () => (await lab.json('status')).network.switch;
  await released('up');
  await released('snapshot', 'save', 'old');

  const old = await switchStatus();
  expect(old.gateway.connected).toBe(true);
  await expectTakeover(['meta']);
  expect((await switchStatus()).pid).not.toBe(old.pid);
  await lab.guest('meta', 'ssh meta true');
  await expectGateway(meta);

  const oldBoot = await meta(printBoot);
  await current('restart');
  const newBoot = await meta(printBoot);
  expect([oldBoot.includes('port'), newBoot.includes('port')]).toEqual([false, true]);
  await current('snapshot', 'save', 'new');
  await current('snapshot', 'restore', 'old', '--yes');
  await current('suspend');
  await current('resume');
  expect(await meta(printBoot)).toBe(oldBoot);
  await current('snapshot', 'restore', 'new', '--yes');
  expect(await meta(printBoot)).toBe(newBoot);
}, 1_200_000);
