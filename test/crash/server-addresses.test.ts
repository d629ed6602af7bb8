import { expect, test } from 'vitest';
import { runningLab, succeed } from '../unit/cli/snapshot-lab.ts';
import { killedClis } from './model/killed-clis.ts';

const manifest = (address: string) => `all:
  vars: { vm_image: local-mini, vm_mem: 256MiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: web, vm_server_addresses: ${address} }
    10.10.10.11: { nodename: peer }
`;

test.each(['up web', 'destroy web --yes'])('after %s is killed, up gives the peer the new address', async (line) => {
  const begun = await runningLab(manifest('203.0.113.11'));
  begun.manifests.set('paddock.yml', manifest('203.0.113.12'));
  for await (const { cli, point } of killedClis(begun, line, { stride: 11, minPoints: 6 })) {
    if (cli.state().nodes.web.phase === 'destroying') await succeed(cli, line);
    await succeed(cli, 'up');
    expect(cli.host.guests.get(cli.state().nodes.peer.uuid), point).toContain('# system peer-addresses 203.0.113.12');
    expect(JSON.stringify(await succeed(cli, 'status')), point).not.toContain('update pending');
  }
});
