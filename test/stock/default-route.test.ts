/** @module-tag root */
// The lab itself asserts after each boot that no unit has failed. The netplan and restart tests cover Debian and Ubuntu.
import { describe, expect, onTestFinished, test } from 'vitest';
import { debianSkipReason } from '../lab/debian-image.ts';
import { expectNoDenials } from '../lab/root-shell.ts';
import { openStockLab } from '../lab/stock-lab.ts';
import { withRealQemu } from '../lab/with-real-qemu.ts';
import { openRouteChecks, routeVars } from './default-route.ts';

const manifest = `all:
  vars: { vm_image: local-stock, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 8GiB, vm_disks: [], vm_provision: [], ${routeVars} }
  hosts:
    10.10.10.10: { nodename: router }
`;

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('vm_default_route: inventory', { timeout: 90 * 60_000 }, () => {
    test('holds with NetworkManager, also after a restart without cloud-init', async () => {
      const lab = await openStockLab({ manifest, variant: 'rocky' });
      onTestFinished(() => lab.close());
      const route = await openRouteChecks(lab, 'nmcli device disconnect $nic && nmcli device connect $nic');
      expect.soft((await lab.json('up')).nodes).toMatchObject([{ warnings: [] }]);
      await route.expectBoot();
      await route.restartWithoutCloudInit();
      await route.expectRouteToReturn();
      await expectNoDenials(lab, 'router');
    });
  });
});
