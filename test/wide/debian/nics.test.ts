/** @module-tag root */
import { describe, onTestFinished, test } from 'vitest';
import { rebootGuest } from '../../lab/company-network.ts';
import { debianSkipReason, prepareDebianImage } from '../../lab/debian-image.ts';
import { assertNoFailedUnit } from '../../lab/failed-units.ts';
import { nicManifest, runNicScenario } from '../../lab/nic-scenario.ts';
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
  });
});
