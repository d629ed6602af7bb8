/** @module-tag root */
// Server addresses in a lab on a server.
import { expect, onTestFinished, test } from 'vitest';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts } from '../../lab/remote/remote-hosts.ts';
import { addressedManifest } from '../../lab/network/server-addresses.ts';

test('server addresses require local_tasks on the client', async () => {
  const hosts = await openRemoteHosts();
  onTestFinished(() => hosts.close());
  const cli = remoteCli(() => hosts);
  hosts.write('paddock.yml', addressedManifest());
  await cli.check('up --remote server', { timeoutMs: 600_000 });

  const withStep = (vars = '') =>
    addressedManifest().replace('vars: {', `vars: { vm_provision: [{ name: site, playbook: site.yml }], ${vars}`);
  hosts.write('site.yml', '[{ hosts: all, gather_facts: false, tasks: [{ raw: "true" }] }]');
  hosts.write('paddock.yml', withStep());
  for (const line of ['up', 'ansible-playbook site.yml'])
    expect((await cli.run(line)).stderr).toContain('web has vm_server_addresses');
  hosts.write('paddock.yml', withStep('vm_ansible: { local_tasks: false },'));
  await cli.check('up');
});
