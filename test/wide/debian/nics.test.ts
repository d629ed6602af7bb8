/** @module-tag root */
import { describe, expect, onTestFinished, test } from 'vitest';
import { rebootGuest } from '../../lab/company-network.ts';
import { debianSkipReason, prepareDebianImage } from '../../lab/debian-image.ts';
import { assertNoFailedUnit } from '../../lab/failed-units.ts';
import { nicManifest, runNicScenario } from '../../lab/nic-scenario.ts';
import { openLab } from '../../lab/open-lab.ts';
import { openStockLab } from '../../lab/stock-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeoutMs = 90 * 60_000;
const sizes = 'vm_mem: 1GiB, vm_disk: 8GiB';

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('names and addresses survive a reboot', { timeout: timeoutMs }, () => {
    test('with systemd-networkd', async () => {
      const vars = `vm_image: local-debian, ${sizes}`;
      const lab = openLab({
        manifest: nicManifest(vars),
        cache: prepareDebianImage(),
        isolateNetwork: true,
        checkUnits: true,
      });
      onTestFinished(() => lab.close());
      await runNicScenario(lab.with({ timeoutMs }), vars, async () => {
        await rebootGuest(lab, 'router');
        await assertNoFailedUnit(lab, 'router');
      });
    });

    test.each([
      ['netplan', 'debian', 'netplan'],
      ['NetworkManager', 'rocky', 'nmcli'],
    ] as const)('with %s', async (_, variant, program) => {
      const vars = `vm_image: local-stock, ${sizes}`;
      const lab = await openStockLab({ manifest: nicManifest(vars), variant });
      onTestFinished(() => lab.close());
      // Under TCG, a reboot inside a stock image can spend an hour invalidating translated code. A restart boots in a
      // new QEMU process, and does not repeat the completed setup of the NICs.
      await runNicScenario(lab, vars, () => lab.check('restart'));
      expect(await lab.guest('router', `command -v ${program}`, { sudo: true })).toContain(program);
    });
  });
});
