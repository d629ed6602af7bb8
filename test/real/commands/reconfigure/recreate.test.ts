import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { mountData } from '../../../lab/disks/mount-data.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { twoNodes } from '../../../lab/two-nodes.ts';

const data = 'vm_disks: [{ path: /data, size: 64MiB, persistent: true }]';
const two = twoNodes.replace('nodename: node-1', `nodename: node-1, ${data}`);

let lab: Lab;

beforeAll(async () => {
  lab = openLab({ manifest: two }).with({ timeoutMs: 300_000, sudo: true });
  await lab.check('up');
});

afterAll(() => lab.close());

const recordOf = (node: string) => lab.state().nodes[node];
const hostKeyOf = (record) => record.hostKey.outputs.publicKey;
const vmOf = (node: string) => lab.vms().find(({ name }) => name === node);
/** Values that change if a VM or its guest restarts. The uptime only has to increase. */
const instanceOf = async (node: string) => ({
  vm: vmOf(node),
  uuid: recordOf(node).uuid,
  boot: await lab.guest(node, 'cat /proc/sys/kernel/random/boot_id'),
});
const macsIn = (node: string) => lab.guest(node, 'cat /sys/class/net/*/address | sort');
const leftovers = () => [
  ...readdirSync(join(lab.home, 'nodes')).sort(),
  ...readdirSync(join(lab.home, 'disks')),
  ...readdirSync(join(lab.home, 'keys')).filter((name) => name.startsWith('host-')),
];

test('recreate replaces the root disk, keeps persistent data and does not affect other nodes', async () => {
  await lab.guest('node-1', `${mountData('data')}; echo precious > /data/file; sync; echo old > /root-mark; sync`);
  const [meta, old, macs] = [await instanceOf('meta'), recordOf('node-1'), await macsIn('node-1')];
  const disks = readdirSync(join(lab.home, 'disks'));
  await lab.check('recreate node-1 --yes');
  expect(await lab.output('exec meta -- ssh -n -o BatchMode=yes node-1 hostname')).toBe('node-1\n');
  expect(await instanceOf('meta')).toEqual(meta);
  const now = recordOf('node-1');
  expect(await lab.guest('node-1', `${mountData('data')}; cat /data/file; ls /root-mark 2>&1 || true`)).toMatch(
    /^precious\n.*No such file/u,
  );
  expect(now.uuid).not.toBe(old.uuid);
  expect(vmOf('node-1')?.uuid).toBe(now.uuid);
  expect(now).toMatchObject({ address: old.address, sshPort: old.sshPort, guest: { instanceId: now.uuid } });
  expect(hostKeyOf(now)).not.toBe(hostKeyOf(old));
  expect(await macsIn('node-1')).toBe(macs);
  expect(readdirSync(join(lab.home, 'disks'))).toEqual(disks);
  expect(leftovers().filter((name) => name.includes(old.uuid.slice(0, 8)))).toEqual([]);
});
