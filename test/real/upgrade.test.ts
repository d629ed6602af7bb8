import { appendFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { openUpgradeLab, unfilteredNode } from '../lab/releases/upgrade-lab.ts';

const names = ['running', 'stopped'];

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: running, vm_disks: [{ path: /data, size: 64MiB }] }
    10.10.10.11: { nodename: stopped, vm_disks: [{ path: /data, size: 64MiB, persistent: true }] }
`;

test('a lab created by 0.1 has no drift and keeps its data', { timeout: 20 * 60_000 }, async () => {
  const { lab, released, current, expectNoDrift } = openUpgradeLab('0.1.0', manifest);
  const expectData = async (name: string) => {
    const script = 'grep -q " /data " /proc/mounts && cat /marker /data/marker';
    expect(await current('exec', name, '--', 'sudo', 'sh', '-c', script)).toBe(`${name}\n${name}\n`);
  };

  await released('up');
  for (const name of names)
    await released('exec', name, '--', 'sudo', 'sh', '-c', `echo ${name} | tee /marker /data/marker`);
  await released('stop', 'stopped');
  const [state, vms] = [lab.state(), lab.vms()];
  expect(vms).toMatchObject([{ name: 'running' }]);

  await expectNoDrift(names);
  await current('status');
  await expectData('running');
  expect(lab.state()).toEqual(state);

  // The running node is on the multicast network, where no other node could reach it.
  for (const command of ['up', 'start stopped', 'network partition running']) {
    const refused = await lab.runJson(command);
    expect(refused.json, command).toMatchObject({ reason: 'network_outdated', next: ['paddock stop'] });
  }
  expect(JSON.parse(await current('up', 'running', '--json'))).toMatchObject({ nodes: [unfilteredNode] });
  expect(lab.vms()).toEqual(vms);

  await current('stop');
  await current('start');
  expect(JSON.parse(await current('up', '--json'))).toMatchObject({
    nodes: names.map((name) => ({ name, warnings: [] })),
  });
  await current('exec', 'stopped', '--', 'ping', '-c', '1', '-W', '20', '10.10.10.10');
  for (const name of names) await expectData(name);
  await expectNoDrift(names);

  appendFileSync(lab.manifest, '    10.10.10.12: { nodename: added, vm_disks: [] }\n');
  await current('up', 'added');
  await current('exec', 'added', '--', 'ping', '-c', '1', '-W', '20', '10.10.10.10');
  await current('purge', '--yes');
  expect(lab.vms()).toEqual([]);
});
