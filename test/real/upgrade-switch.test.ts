import { expect, test } from 'vitest';
import { twoNodes } from '../lab/two-nodes.ts';
import { openUpgradeLab, unfilteredNode } from '../lab/releases/upgrade-lab.ts';

test('memory of 0.3 loads, and its switch is replaced while the nodes run', { timeout: 20 * 60_000 }, async () => {
  const { lab, released, current, expectNoDrift } = openUpgradeLab('0.3.0', twoNodes, { isolateNetwork: true });
  const switchStatus = async () => (await lab.json('status')).network.switch;
  const bootId = (run: typeof current) => run('exec', 'node-1', '--', 'cat', '/proc/sys/kernel/random/boot_id');
  await released('up');
  const booted = await bootId(released);
  await released('suspend', 'node-1');
  const [old, vms] = [await switchStatus(), lab.vms()];
  expect(old).toEqual({ state: 'running', pid: expect.any(Number), pending: [] });

  await expectNoDrift(['meta', 'node-1']);
  expect((await lab.json('up')).nodes).toMatchObject([unfilteredNode, { action: 'resumed', warnings: [] }]);
  expect(await bootId(current)).toBe(booted);
  expect(await switchStatus()).toEqual({
    ...old,
    pid: expect.toSatisfy((pid) => pid !== old.pid),
    gateway: { connected: true, pid: expect.any(Number), nodes: ['node-1'] },
  });
  expect(lab.vms()).toEqual(expect.arrayContaining(vms));
  await lab.guest('meta', 'sudo ping -c 1 -W 10 10.10.10.11');
});
