/** @module-tag root */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { buildCommand } from '../../lab/build-command.ts';
import { debianSkipReason, prepareDebianImage } from '../../lab/debian-image.ts';
import { nicManifest, runNicScenario } from '../../lab/nic-scenario.ts';
import { openLab } from '../../lab/open-lab.ts';
import { stockImage } from '../../lab/stock-image.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeoutMs = 60 * 60_000;
const sizes = 'vm_mem: 1GiB, vm_disk: 8GiB';

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('names and addresses survive a reboot', { timeout: timeoutMs }, () => {
    test('with systemd-networkd', async () => {
      const vars = `vm_image: local-debian, ${sizes}`;
      const lab = openLab({ manifest: nicManifest(vars), cache: prepareDebianImage(), isolateNetwork: true });
      onTestFinished(() => lab.close());
      await runNicScenario(lab.with({ timeoutMs }), vars);
    });

    test.each([
      ['netplan', 'debian', 'netplan'],
      ['NetworkManager', 'rocky', 'nmcli'],
    ] as const)('with %s', async (_, variant, program) => {
      buildCommand();
      const vars = `vm_image: local-stock, ${sizes}`;
      const cache = mkdtempSync(join(tmpdir(), 'paddock-stock-'));
      const lab = openLab({ manifest: nicManifest(vars), cache, isolateNetwork: true }).with({ timeoutMs });
      onTestFinished(() => lab.close(() => rmSync(cache, { recursive: true, force: true })));
      await lab.check(['image', 'import', stockImage(variant), '--name', 'stock', '--boot', 'uefi']);
      // Under TCG, a reboot inside a stock image can spend an hour invalidating translated code. A restart boots in a
      // new QEMU process, and does not repeat the completed setup of the NICs.
      await runNicScenario(lab, vars, () => lab.check('restart'));
      expect(await lab.guest('router', `command -v ${program}`, { sudo: true })).toContain(program);
    });
  });
});
