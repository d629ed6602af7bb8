/** @module-tag root */
import { describe, expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../../lab/commands.ts';
import { rebootGuest } from '../../lab/network/company-network.ts';
import { debianSkipReason, prepareDebianImage } from '../../lab/images/debian-image.ts';
import { assertNoFailedUnit } from '../../lab/guest/failed-units.ts';
import { nicManifest, runNicScenario } from '../../lab/network/nic-scenario.ts';
import { openLab } from '../../lab/open-lab.ts';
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
      await runNicScenario(lab.with({ timeoutMs }), vars, {
        async reboot() {
          await rebootGuest(lab, 'router');
          await assertNoFailedUnit(lab, 'router');
        },
      });
    });

    test('if a reload takes the name of the management NIC, and another gives it back', async () => {
      const manifest = (nics: string) => nicManifest(`vm_image: local-debian, ${sizes}`, nics);
      const lab = openLab({
        manifest: manifest(''),
        cache: prepareDebianImage(),
        isolateNetwork: true,
        checkUnits: true,
      }).with({ timeoutMs });
      onTestFinished(() => lab.close());
      const report = `ip -4 -o address show scope global | awk '{ print $2, $4 }'
ip route show dev mgmt0 | grep -o '^10.0.2.0/24'
ip route show default | cut -d ' ' -f 3`;
      for (const [command, nics, management, inventory] of [
        ['up', '', 'enp0s1', 'enp0s2'],
        ['reload', 'vm_interface: enp0s1', 'mgmt0', 'enp0s1'],
        ['reload', '', 'enp0s1', 'enp0s2'],
      ]) {
        expect
          .soft((await lab.json(`${command} -f -`, { stdin: manifest(nics) })).nodes)
          .toMatchObject([{ warnings: [] }]);
        expect
          .soft(await lab.guest('router', report, rootShell))
          .toBe(`${management} 10.0.2.15/24\n${inventory} 10.10.10.10/24\n10.0.2.0/24\n10.0.2.4`);
      }
    });
  });
});
