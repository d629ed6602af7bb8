// The switch of a release keeps running until a feature needs the current one.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { expectGateway } from '../lab/network/default-route.ts';
import { openOutside } from '../lab/network/outside.ts';
import { decodeCapture } from '../lab/network/pcap.ts';
import { twoNodes } from '../lab/two-nodes.ts';
import { until } from '../lab/until.ts';
import { openUpgradeLab } from '../lab/releases/upgrade-lab.ts';

test('memory of 0.3 loads, and its switch is replaced while the nodes run', { timeout: 20 * 60_000 }, async () => {
  const { lab, released, current, expectNoDrift } = openUpgradeLab('0.3.0', twoNodes, { isolateNetwork: true });
  const switchStatus = async () => (await lab.json('status')).network.switch;
  const bootId = (run: typeof current) => run('exec', 'node-1', '--', 'cat', '/proc/sys/kernel/random/boot_id');
  const ping = () => lab.guest('meta', 'sudo ping -c 1 -W 10 10.10.10.11');
  const expectReleasedSwitch = async () => {
    const { pid, ...status } = await switchStatus();
    expect(status).toEqual({ state: 'running', pending: [] });
    expect(readFileSync(`/proc/${pid}/cmdline`, 'utf8')).not.toContain(join(process.cwd(), 'dist'));
    return pid;
  };
  await released('up');
  const booted = await bootId(released);
  await released('clone', 'other');
  const other = ['--home', lab.named('other').home];
  await released(...other, 'suspend', 'node-1');
  await released('suspend', 'node-1');

  // An upgrade alone changes nothing.
  const old = await expectReleasedSwitch();
  await expectNoDrift(['meta', 'node-1']);
  expect((await lab.json('up')).nodes).toMatchObject([{ warnings: [] }, { action: 'resumed', warnings: [] }]);
  expect(await bootId(current)).toBe(booted);
  await current('network', 'delay', 'meta', '1ms', '--network', 'inventory');
  await ping();
  expect(await expectReleasedSwitch()).toBe(old);

  const vms = lab.vms();
  const capture = lab.start('network capture meta -w meta.pcap');
  await until('the capture to begin', () => capture.stderr().includes('capturing'));
  await ping();
  capture.child.kill('SIGINT');
  await capture.finished;
  expect(decodeCapture(join(lab.folder, 'meta.pcap'), 'icmp', 'icmp.type')).toEqual(['8', '0']);
  expect(await switchStatus()).toMatchObject({ pid: expect.toSatisfy((pid) => pid !== old), pending: [] });
  expect(lab.vms()).toEqual(vms);
  await current('purge', '--yes');

  // The released switch of the clone would put the new NIC on the inventory network.
  const clone = lab.named('other').with({ timeoutMs: 600_000 });
  const [running] = lab.vms();
  const before = (await clone.json('status')).network.switch.pid;
  const added = '        10.10.10.12: { nodename: new, vm_nics: [{ network: dmz, name: dmz0 }] }\n';
  writeFileSync(lab.manifest, twoNodes + added);
  await clone.check('up -f paddock.yml meta new');
  expect((await clone.json('status')).network.switch).toMatchObject({
    pid: expect.toSatisfy((pid) => pid !== before),
    pending: [],
  });
  expect(lab.vms()).toContainEqual(running);
  await clone.guest('new', 'sudo ip link set dmz0 up');
  await clone.guest('meta', 'sudo ping -c 1 -W 10 10.10.10.12');
  expect(await clone.guest('new', 'cat /sys/class/net/dmz0/statistics/rx_packets')).toBe('0\n');
});

test('the switch of 0.5 is replaced when a node needs the gateway', {
  timeout: 20 * 60_000,
  tags: ['root'],
}, async () => {
  const { lab, released, current, expectNoDrift } = openUpgradeLab('0.5.0', twoNodes, { isolateNetwork: true });
  const outside = await openOutside(lab.enterNetwork);
  onTestFinished(outside.stop);
  const switchPid = async () => (await lab.json('status')).network.switch.pid;
  await released('up');
  const old = await switchPid();
  await expectNoDrift(['meta', 'node-1']);
  await current('up');
  expect(await switchPid()).toBe(old);

  writeFileSync(lab.manifest, twoNodes.replace('nodename: node-1', '$&, vm_default_route: inventory'));
  await current('reload', 'node-1');
  expect(await switchPid()).not.toBe(old);
  await expectGateway((script) => lab.guest('node-1', script), '10.10.10.11');
  await lab.guest('meta', 'sudo ping -c 1 -W 10 10.10.10.11');
});
