/** @module-tag root */
// The lab itself asserts after each boot that no unit has failed.
import { appendFileSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { buildRelease } from '../../lab/build-release.ts';
import { checkExit, rootShell } from '../../lab/commands.ts';
import { debianSkipReason } from '../../lab/debian-image.ts';
import type { Lab } from '../../lab/open-lab.ts';
import { spawnCommand } from '../../lab/run-command.ts';
import { openStockLab } from '../../lab/stock-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

/** `wan0` sorts after `private0`, which is cloud-init's netplan ID for the same NIC. */
const router = `all:
  vars:
    vm_image: local-stock
    vm_cpu: 1
    vm_mem: 1GiB
    vm_disk: 8GiB
    vm_disks: []
    vm_provision: [{ name: count, rerun: changed, run: echo ran >>/var/tmp/runs }]
  hosts:
    10.10.10.10:
      nodename: router
      vm_interface: wan0
      vm_nics:
        - { network: dmz, name: eth2, address: 192.168.1.1/28 }
        - { network: trunk, name: swp1 }
`;

const fourNodes = `all:
  vars: { vm_image: local-stock }
  hosts:
${[1, 2, 3, 4].map((number) => `    10.10.10.1${number}: { nodename: node-${number} }`).join('\n')}
`;

const networkd = {
  waitUnit: 'systemd-networkd-wait-online',
  configurationOf: (nic: string) =>
    `sed -n 's,^NETWORK_FILE=.*/,,p' /run/systemd/netif/links/$(cat /sys/class/net/${nic}/ifindex)`,
  inventoryConfiguration: /^10-netplan-wan0\.network$/u,
};
const networkManager = {
  waitUnit: 'NetworkManager-wait-online',
  configurationOf: (nic: string) => `nmcli -g GENERAL.CONNECTION device show ${nic}`,
  inventoryConfiguration: /^paddock-/u,
};

/** A wait that timed out has another exit status, even if the unit was reset. */
async function expectSuccessfulWait(lab: Lab, unit: string): Promise<void> {
  const facts = await lab.guest('router', `systemctl show -p ActiveState -p ExecMainStatus ${unit}`, rootShell);
  expect(facts.split('\n').sort()).toEqual(['ActiveState=active', 'ExecMainStatus=0']);
}

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('a stock image', { timeout: 90 * 60_000 }, () => {
    test.each([
      ['debian', 'uefi', networkd],
      ['debian', 'bios', networkd],
      ['rocky', 'uefi', networkManager],
      ['ubuntu', 'uefi', networkd],
    ] as const)('%s under %s restarts with renamed and bare NICs', async (variant, boot, manager) => {
      const lab = await openStockLab({ manifest: router, variant, boot });
      onTestFinished(() => lab.close());
      const shell = (script: string) => lab.guest('router', script, rootShell);

      for (const command of ['up', 'restart']) {
        const { nodes } = await lab.json(command);
        expect(nodes).toMatchObject([{ warnings: [] }]);
        expect(await shell('if [ -d /sys/firmware/efi ]; then echo uefi; else echo bios; fi')).toBe(boot);
        const addresses = await shell(`ip -4 -o address | awk '$4 !~ /^(127|10.0.2)[.]/ { print $2, $4 }'`);
        expect(addresses.split('\n')).toEqual(['wan0 10.10.10.10/24', 'eth2 192.168.1.1/28']);
        expect(await shell(manager.configurationOf('wan0'))).toMatch(manager.inventoryConfiguration);
        expect(await shell(`cat /sys/class/net/swp1/type; ${manager.configurationOf('swp1')}`)).toBe('1');
        const times = await shell('systemd-analyze | head -n 1; systemd-analyze blame | grep wait-online || :');
        process.stdout.write(`${command} of ${variant} under ${boot}: ${times}\n`);
      }
      await expectSuccessfulWait(lab, manager.waitUnit);
    });

    test('a new NIC on which NetworkManager tried DHCP leaves no failed unit', async () => {
      const lab = await openStockLab({ manifest: router, variant: 'rocky' });
      onTestFinished(() => lab.close());
      await lab.check('up');
      appendFileSync(lab.manifest, '        - { network: spare, name: swp2 }\n');
      expect((await lab.json('reload')).nodes).toMatchObject([{ warnings: [] }]);
      expect(await lab.guest('router', networkManager.configurationOf('swp2'), rootShell)).toBe('');
    });

    test('a node of release 0.4 gets the current NIC files without drift', async () => {
      const { program } = buildRelease('0.4.0');
      const lab = await openStockLab({ manifest: router });
      onTestFinished(() => lab.close());
      const options = { cwd: lab.folder, env: lab.env, timeoutMs: 30 * 60_000 };
      checkExit('up', await spawnCommand([...lab.enterNetwork, process.execPath, program, 'up'], options).finished);

      expect((await lab.json('plan')).nodes).toMatchObject([{ outcome: 'unchanged', changes: [] }]);
      expect((await lab.json('up')).nodes).toMatchObject([{ warnings: [] }]);
      await lab.check('restart');
      await expectSuccessfulWait(lab, networkd.waitUnit);
      expect(await lab.guest('router', 'cat /var/tmp/runs')).toBe('ran\n');
    });

    test('four nodes come up with the default options', async () => {
      const lab = await openStockLab({ manifest: fourNodes });
      onTestFinished(() => lab.close());
      const { nodes } = await lab.json('up');
      expect(nodes).toMatchObject([1, 2, 3, 4].map((number) => ({ name: `node-${number}`, warnings: [] })));
      expect(await lab.guest('node-1', 'for n in 2 3 4; do ssh node-$n hostname; done')).toBe(
        'node-2\nnode-3\nnode-4\n',
      );
    });
  });
});
