/** @module-tag root */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { downloadList, fetchFile, openInternet } from '../../lab/network/internet.ts';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts } from '../../lab/remote/remote-hosts.ts';

const manifest = (internet) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [], vm_internet: ${internet} }
  hosts:
    10.10.10.10: { nodename: box }
`;

test('the server of a remote lab enforces a list and its edits', async () => {
  const hosts = await openRemoteHosts();
  onTestFinished(() => hosts.close());
  hosts.setServerResolver('127.0.0.1');
  const served = temporaryDirectory('paddock-served-');
  const internet = await openInternet(hosts.enterServerNetwork, served);
  onTestFinished(() => void internet.stop());
  for (const name of ['contact.yml', 'contact.sh']) hosts.write(name, readFileSync(join(served, name), 'utf8'));
  const lab = remoteCli(() => hosts);

  hosts.write('paddock.yml', manifest(downloadList));
  await lab.check('up --remote server', { timeoutMs: 400_000 });
  await internet.expectFiltered(lab);

  hosts.write('paddock.yml', manifest('[]'));
  await lab.check('up');
  expect((await lab.runGuest('box', fetchFile('198.51.100.1'))).stderr).toContain('No route to host');
});
