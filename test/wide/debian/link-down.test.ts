/** @module-tag root */
import { describe, expect, onTestFinished, test } from 'vitest';
import { debianSkipReason, prepareDebianImage } from '../../lab/debian-image.ts';
import { openLab } from '../../lab/open-lab.ts';
import { openStockLab } from '../../lab/stock-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeoutMs = 60 * 60_000;
const manifestWith = (vars: string) => `all:
  vars: { ${vars}, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 8GiB, vm_disks: [] }
  hosts: { 10.10.10.10: { nodename: a } }
`;

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('a boot without a carrier', { timeout: timeoutMs }, () => {
    test('fails no unit on a node with added NICs', async () => {
      const manifest = manifestWith('vm_image: local-debian, vm_nics: [{ network: red, address: 192.168.1.1/24 }]');
      const opened = openLab({ manifest, cache: prepareDebianImage(), isolateNetwork: true, checkUnits: true });
      onTestFinished(() => opened.close());
      const lab = opened.with({ timeoutMs });
      await lab.check('up');
      await lab.check('network partition a --link-down');
      await lab.check('restart');
      expect(await lab.guest('a', 'systemctl show -p ExecMainStatus --value systemd-networkd-wait-online')).toMatch(
        /^0$/mu,
      );
      await lab.check('network heal');
      await expect.poll(() => lab.guest('a', 'ip -o address'), { timeout: 60_000 }).toContain('192.168.1.1/24');
    });

    test('makes a stock guest ready, which gets its address when the link is healed', async () => {
      const lab = await openStockLab({ manifest: manifestWith('vm_image: local-stock') });
      onTestFinished(() => lab.close());
      await lab.check('up');
      await lab.check('network partition a --link-down');
      // Unlike the other methods, `start` accepts a failed unit.
      const { exit, stdout } = await lab.start('restart --json').finished;
      expect(exit).toBe(0);
      expect(JSON.parse(stdout).nodes[0].warnings).toEqual([expect.stringContaining('link down')]);
      expect(await lab.guest('a', 'ip -o link show private0')).toContain('NO-CARRIER');
      const failed = await lab.guest('a', "systemctl --failed --plain --no-legend | cut -d ' ' -f 1");
      expect(failed.trim()).toMatch(/^(?:systemd-networkd-wait-online\.service)?$/u);
      await lab.check('network heal');
      await expect.poll(() => lab.guest('a', 'ip -o address'), { timeout: 60_000 }).toContain('10.10.10.10/24');
    });
  });
});
