/** @module-tag root */
// Added networks, their faults and captures in a lab on a server.
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { decodeCapture } from '../../lab/network/pcap.ts';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';
import { until } from '../../lab/until.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: a, vm_nics: [{ network: dmz, address: 192.168.1.1/28 }] }
    10.10.10.11: { nodename: b, vm_nics: [{ network: dmz, address: 192.168.1.2/28 }] }
`;

let hosts: RemoteHosts;
const { start, check, runJson, runGuest } = remoteCli(() => hosts);
const reaches = async (address: string) => (await runGuest('a', `sudo ping -c 1 -W 4 ${address}`)).exit === 0;

beforeAll(async () => {
  hosts = await openRemoteHosts();
  hosts.write('paddock.yml', manifest);
  await check('up --remote server', { timeoutMs: 600_000 });
}, 900_000);
afterAll(() => hosts.close());

test('a fault affects one network', async () => {
  await check('network partition b --network dmz');
  expect([await reaches('10.10.10.11'), await reaches('192.168.1.2')]).toEqual([true, false]);
  await check('network heal --network dmz');
  expect(await reaches('192.168.1.2')).toBe(true);
});

test('a cut separates a pair', async () => {
  await check('network partition a --from b --one-way --network dmz');
  expect([await reaches('10.10.10.11'), await reaches('192.168.1.2')]).toEqual([true, false]);
  await check('network heal b');
  expect(await reaches('192.168.1.2')).toBe(true);
});

test('a link goes down and up', async () => {
  const isDown = async () => (await runGuest('b', 'ip -o link')).stdout.includes('NO-CARRIER');
  await check('network partition b --network dmz --link-down');
  await expect.poll(isDown, { timeout: 30_000 }).toBe(true);
  await check('network heal');
  await expect.poll(() => reaches('192.168.1.2'), { timeout: 30_000 }).toBe(true);
});

test('a pause and a disk fault refuse logins until they are healed', async () => {
  for (const line of ['fault pause b', 'fault disk b / --stall']) {
    await check(line);
    expect((await runJson('status b')).json.nodes[0].faults).toHaveLength(1);
    expect((await runGuest('b', 'true')).stderr).toContain('fault heal b');
    await check('fault heal');
    expect((await runGuest('b', 'sync')).exit).toBe(0);
  }
});

test('a capture reaches a file or stdout on the client', async () => {
  const captures = [
    start('network capture --network dmz -w file.pcap'),
    hosts.start(['sh', '-c', 'exec paddock network capture b --network dmz -w - >stdout.pcap'], {}),
  ];
  await until('the captures to begin', () => captures.every(({ stderr }) => stderr().includes('capturing')));
  expect([await reaches('10.10.10.11'), await reaches('192.168.1.2')]).toEqual([true, true]);
  for (const { child, finished } of captures) {
    process.kill(-child.pid, 'SIGINT');
    expect(await finished).toMatchObject({ exit: 0 });
  }
  for (const file of ['file.pcap', 'stdout.pcap'])
    expect(decodeCapture(join(hosts.project, file), 'icmp', 'ip.src')).toEqual(['192.168.1.1', '192.168.1.2']);
  await until('the workers to exit', () => hosts.workers().length === 0);
});

test('the client cannot join the network', async () => {
  expect((await runJson('network connect --yes')).json).toMatchObject({ reason: 'remote_unsupported' });
});
