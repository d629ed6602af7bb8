/** @module-tag root */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10:
      nodename: store
      vm_disks:
        - { name: wal, size: 16MiB, fs: none, persistent: true }
        - { name: data, size: 16MiB, fs: none }
`;

let hosts: RemoteHosts;
const { check, json, guest, shell } = remoteCli(() => hosts);
const inGuest = (script: string) => guest('store', script, { sudo: true, errexit: true });

beforeAll(async () => {
  hosts = await openRemoteHosts();
  hosts.write('paddock.yml', manifest);
  await check('up --remote server', { timeoutMs: 400_000 });
});
afterAll(() => hosts.close());

test('dry runs on a server list the disks and change nothing', async () => {
  await check('snapshot save base --disk-only');
  await check('stop');
  await check('disk export store wal saved.qcow2');
  const observe = async () => [await json('history'), await json('disk list'), await json('snapshot list')];
  const before = await observe();
  for (const line of [
    'recreate --cache --delete-persistent',
    'snapshot restore base',
    'snapshot rm base',
    'disk restore store wal base',
    'disk import store wal saved.qcow2',
  ])
    expect(await json(`${line} --dry-run --yes`), line).toMatchObject({
      dryRun: true,
      lines: expect.arrayContaining([expect.stringContaining('store')]),
    });
  expect(await observe()).toEqual(before);
  await check('snapshot delete base --yes');
});

test("destroy keeps a disk that only the client's manifest marks as persistent", async () => {
  await check('up', { timeoutMs: 400_000 });
  await inGuest('echo marked | dd of=/dev/vdc conv=fsync');
  hosts.write('paddock.yml', manifest.replace('fs: none }', 'fs: none, persistent: true }'));
  await check('destroy --yes');
  await check('disk export store data data.img --format raw');
  expect((await shell('head -c 7 data.img')).stdout).toBe('marked\n');
});
