/** @module-tag root */
// The lab itself asserts after each boot that no unit has failed.
import { describe, expect, onTestFinished, test } from 'vitest';
import { buildRelease } from '../lab/releases/build-release.ts';
import { checkExit, rootShell } from '../lab/commands.ts';
import { debianSkipReason } from '../lab/images/debian-image.ts';
import { spawnCommand } from '../lab/run-command.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';
import { withRealQemu } from '../lab/with-real-qemu.ts';
import { openRouteChecks, routeVars } from './default-route.ts';
import { expectRouterBoot, expectSuccessfulWait, networkd } from './router.ts';

const step = '{ name: count, rerun: changed, run: echo ran >>/var/tmp/runs }';
const router = (vars = '') => `all:
  vars: { vm_image: local-stock, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 8GiB, vm_disks: [], vm_provision: [${step}], ${vars} }
  hosts:
    10.10.10.10:
      nodename: router
      vm_interface: wan0
      vm_nics:
        - { network: dmz, name: eth2, address: 192.168.1.1/28 }
        - { network: trunk, name: swp1 }
`;

async function expectNicsAfter(lab, command, boot) {
  expect((await lab.json(command)).nodes).toMatchObject([{ warnings: [] }]);
  const list = `ip -4 -o address | awk '$4 !~ /^(127|10.0.2)[.]/ { print $2, $4 }'`;
  expect(await lab.guest('router', list, rootShell)).toBe('wan0 10.10.10.10/24\neth2 192.168.1.1/28');
  await expectRouterBoot(lab, boot, networkd);
}

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('a stock image', { timeout: 90 * 60_000 }, () => {
    test('like Ubuntu restarts with renamed and bare NICs, and keeps its default route', async () => {
      const lab = await openStockLab({ manifest: router(routeVars), variant: 'ubuntu' });
      onTestFinished(() => lab.close());
      const route = await openRouteChecks(lab, 'networkctl reconfigure $nic');
      await expectNicsAfter(lab, 'up', 'uefi');
      await route.expectBoot();
      await expectNicsAfter(lab, 'restart', 'uefi');
      await expectSuccessfulWait(lab, networkd.waitUnit);
      await route.restartWithoutCloudInit();
      await route.expectRouteToReturn();
    });

    // The netplan test restarts Debian with these NICs.
    test('like Debian boots under BIOS with renamed and bare NICs', async () => {
      const lab = await openStockLab({ manifest: router(), boot: 'bios' });
      onTestFinished(() => lab.close());
      await expectNicsAfter(lab, 'up', 'bios');
    });

    test('a node of release 0.4 gets the current NIC files without drift', async () => {
      const { program } = buildRelease('0.4.0');
      const lab = await openStockLab({ manifest: router() });
      onTestFinished(() => lab.close());
      const options = { cwd: lab.folder, env: lab.env, timeoutMs: 30 * 60_000 };
      checkExit('up', await spawnCommand([...lab.enterNetwork, process.execPath, program, 'up'], options).finished);

      expect((await lab.json('plan')).nodes).toMatchObject([{ outcome: 'unchanged', changes: [] }]);
      expect((await lab.json('up')).nodes).toMatchObject([{ warnings: [] }]);
      await lab.check('restart');
      await expectSuccessfulWait(lab, networkd.waitUnit);
      expect(await lab.guest('router', 'cat /var/tmp/runs')).toBe('ran\n');
    });
  });
});
