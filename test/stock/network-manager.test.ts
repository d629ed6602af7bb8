/** @module-tag root */
// The lab itself asserts after each boot that no unit has failed.
import { describe, expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../lab/commands.ts';
import { debianSkipReason } from '../lab/images/debian-image.ts';
import { nicManifest, runNicScenario } from '../lab/network/nic-scenario.ts';
import { expectNoDenials } from '../lab/guest/root-shell.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';
import { withRealQemu } from '../lab/with-real-qemu.ts';
import { openRouteChecks, routeVars } from './default-route.ts';
import { networkManager, routerScenario } from './router.ts';

const vars = `vm_image: local-stock, vm_mem: 1GiB, vm_disk: 8GiB, ${routeVars}`;

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('with NetworkManager', { timeout: 90 * 60_000 }, () => {
    test('names, addresses and the default route survive a reboot, and a DHCP attempt on a new NIC fails no unit', async () => {
      const lab = await openStockLab({ manifest: nicManifest(vars), variant: 'rocky' });
      onTestFinished(() => lab.close());
      const route = await openRouteChecks(lab, 'nmcli device disconnect $nic && nmcli device connect $nic');
      await runNicScenario(lab, vars, {
        ...routerScenario(lab, networkManager, route),
        addedNic: '{ network: spare, name: swp2, mac: 52:54:00:12:34:58 }',
        async afterReload() {
          expect(await lab.guest('router', networkManager.configurationOf('swp2'), rootShell)).toBe('');
        },
      });
      await route.expectRouteToReturn();
      await expectNoDenials(lab, 'router');
      expect(await lab.guest('router', 'command -v nmcli', { sudo: true })).toContain('nmcli');
    });
  });
});
