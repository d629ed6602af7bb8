/** @module-tag root */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';
import { oneNode } from '../../lab/two-nodes.ts';

let hosts: RemoteHosts;
const { check, guest } = remoteCli(() => hosts);

beforeAll(async () => {
  hosts = await openRemoteHosts();
  hosts.write('paddock.yml', oneNode);
});
afterAll(() => hosts.close());

test('the client sees the stages of a boot on a server, and the console of one that fails', async () => {
  expect((await check('up --remote server', { timeoutMs: 400_000 })).stderr).toContain('meta: booting (');
  await guest('meta', 'dd if=/dev/zero of=/dev/vda bs=512 count=1 conv=fsync', { sudo: true });
  const { stderr } = await check('restart', { exit: 1, timeoutMs: 200_000 });
  expect(stderr).toContain('  | No bootable device.\n');
  expect(stderr).toMatch(/^next: paddock snapshot list$/mu);
  expect(hosts.vms()).toHaveLength(1);
});
