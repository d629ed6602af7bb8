/** @module-tag root */
// The lab itself asserts after each boot that no unit has failed.
import { appendFileSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../lab/commands.ts';
import { expectSkippedCloudInit } from '../lab/guest/cloud-init.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';
import { createShare, expectKeptStorage, storageVars, useStorage } from './storage.ts';

const manifest = `all:
  vars: { vm_image: local-stock, vm_cpu: 1, vm_mem: 1GiB, ${storageVars} }
  hosts:
    10.10.10.10:
      nodename: old
      vm_interface: eth1
      vm_nics:
        - { network: dmz, name: eth2, address: 192.168.1.1/28 }
`;

describe('a guest like Debian 11', { timeout: 90 * 60_000 }, () => {
  test('comes up with its address and uid, and restarts with an added NIC', async () => {
    const lab = await openStockLab({ manifest, variant: 'debian11' });
    onTestFinished(() => lab.close());
    createShare(lab);
    const shell = (script: string) => lab.guest('old', script, rootShell);
    const addresses = () => shell(`ip -4 -o address | awk '$4 !~ /^(127|10.0.2)[.]/ { print $2, $4 }'`);

    expect((await lab.json('up')).nodes).toMatchObject([{ warnings: [] }]);
    expect.soft(await shell('cloud-init --version 2>&1')).toMatch(/ 20\.4\b/u);
    expect.soft(await shell('id -u dba')).toBe('88');
    expect.soft(await addresses()).toBe('eth1 10.10.10.10/24\neth2 192.168.1.1/28');
    expect
      .soft(await shell(`apt-get indextargets --no-release-info --format '$(REPO_URI)' | sort -u`))
      .toBe('mirror+file:/etc/apt/mirrors/debian-security.list/\nmirror+file:/etc/apt/mirrors/debian.list/');
    await useStorage(lab, 'old');

    appendFileSync(lab.manifest, '        - { network: spare, name: eth3, address: 192.168.2.1/28 }\n');
    expect((await lab.json('reload')).nodes).toMatchObject([{ warnings: [] }]);
    expect.soft(await addresses()).toBe('eth1 10.10.10.10/24\neth2 192.168.1.1/28\neth3 192.168.2.1/28');
    // Only the management NIC has a DHCP client.
    expect.soft(await shell('pgrep -cx dhclient')).toBe('1');
    await expectKeptStorage(lab, 'old');

    // The larger root disk has made cloud-init run in the last boot.
    await expectSkippedCloudInit(shell, () => lab.check('restart'));
    expect.soft(await addresses()).toBe('eth1 10.10.10.10/24\neth2 192.168.1.1/28\neth3 192.168.2.1/28');
    await expectKeptStorage(lab, 'old');
  });
});
