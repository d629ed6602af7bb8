/** @module-tag root */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { expectGateway } from '../../lab/network/default-route.ts';
import { openOutside } from '../../lab/network/outside.ts';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';

const manifest = (internet) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [], vm_internet: ${internet} }
  hosts:
    10.10.10.10: { nodename: box }
`;

let hosts: RemoteHosts;
let outside: Awaited<ReturnType<typeof openOutside>>;
const { check, json, guest, shell } = remoteCli(() => hosts);
const box = (script) => guest('box', script, { sudo: true });
const slow = { timeoutMs: 400_000 };

beforeAll(async () => {
  hosts = await openRemoteHosts();
  hosts.setServerResolver('127.0.0.1');
  outside = await openOutside(hosts.enterServerNetwork);
});
afterAll(async () => {
  outside.stop();
  await hosts.close();
});

test("a node of a remote lab uses the gateway, and reaches none of the server's networks once it is closed", async () => {
  hosts.write('paddock.yml', manifest(true));
  await check('up --remote server', slow);
  await expectGateway(box);
  await outside.expectFiltered(box);
  await check('snapshot save open', slow);

  hosts.write('paddock.yml', manifest(false));
  await check('reload', slow);
  await outside.expectClosed(box);
  await check('snapshot restore open --yes', slow);
  await outside.expectClosed(box);
  expect((await json('status')).nodes[0].internet).toBe(false);
  expect(await shell('ssh-agent paddock ssh -A box true')).toMatchObject({
    exit: 0,
    stderr: expect.stringContaining('lets this closed node reach your SSH agent'),
  });
});
