/** @module-tag root */
// The lab itself asserts after each boot that no unit has failed.
import { describe, expect, onTestFinished, test } from 'vitest';
import { debianSkipReason } from '../lab/images/debian-image.ts';
import { nicManifest, runNicScenario } from '../lab/network/nic-scenario.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';
import { withRealQemu } from '../lab/with-real-qemu.ts';
import { openRouteChecks, routeVars } from './default-route.ts';
import { networkd, routerScenario } from './router.ts';

const vars = `vm_image: local-stock, vm_mem: 1GiB, vm_disk: 8GiB, ${routeVars}`;

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('with netplan', { timeout: 90 * 60_000 }, () => {
    test('names, addresses and the default route survive a reboot', async () => {
      const lab = await openStockLab({ manifest: nicManifest(vars), variant: 'debian' });
      onTestFinished(() => lab.close());
      const route = await openRouteChecks(lab, 'systemctl restart systemd-networkd');
      await runNicScenario(lab, vars, routerScenario(lab, networkd, route));
      await route.expectRouteToReturn();
      expect(await lab.guest('router', 'command -v netplan', { sudo: true })).toContain('netplan');
    });
  });
});
