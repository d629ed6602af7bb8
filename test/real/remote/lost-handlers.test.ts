/** @module-tag root */
// In a remote lab, Ansible runs on the client, and the server remembers the handlers that it loses.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';

let hosts: RemoteHosts;
const { check, json } = remoteCli(() => hosts);

beforeAll(async () => {
  hosts = await openRemoteHosts();
});
afterAll(() => hosts.close());

test('a step warns about the handler that a command has lost', async () => {
  const options = { timeoutMs: 400_000 };
  const write = (name, value) => hosts.write(name, JSON.stringify(value));
  const play = (...tasks) => [{ hosts: 'a', gather_facts: false, tasks, handlers: [{ name: 'Reload', debug: {} }] }];
  const a = { vm_address: '10.10.10.10', vm_image: 'local-mini', vm_cpu: 1, vm_mem: '256MiB', vm_disks: [] };
  const vars = { vm_provision: [{ name: 'site', playbook: 'site.yml', manual: true }] };
  write('paddock.yml', { all: { vars, hosts: { a } } });
  write('site.yml', play({ debug: {}, changed_when: true, notify: 'Reload' }, { fail: {} }));
  await check('up --remote server', options);
  expect((await check('ansible-playbook site.yml', { ...options, exit: 2 })).stderr).toContain('"Reload" on a');
  write('site.yml', play({ debug: {} }));
  const { provisioning } = await json('provision --step site', options);
  expect(provisioning.steps[0].playbook.lostHandlers).toEqual([{ host: 'a', node: 'a', handler: 'Reload' }]);
});
