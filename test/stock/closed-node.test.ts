/** @module-tag root */
// The lab itself asserts after each boot that no unit has failed.
import { writeFileSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../lab/commands.ts';
import { debianSkipReason } from '../lab/images/debian-image.ts';
import { openOutside } from '../lab/network/outside.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';
import { withRealQemu } from '../lab/with-real-qemu.ts';

const manifest = (internet) => `all:
  vars: { vm_image: local-stock, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 8GiB, vm_disks: [], vm_internet: ${internet} }
  hosts:
    10.10.10.10: { nodename: box }
`;

/** A client that waited for an answer would report a timeout instead. */
const connectOutside = `
for address in 192.0.2.9 2001:db8::9; do bash -c "exec 3<>/dev/tcp/$address/8080" 2>&1 | tail -1; done
resolvectl query example.test 2>&1 || true`;

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('a closed stock guest', { timeout: 60 * 60_000 }, () => {
    test('boots, and fails at once to connect, also from the memory of an open node', async () => {
      const lab = await openStockLab({ manifest: manifest(false) });
      onTestFinished(() => lab.close());
      const outside = await openOutside(lab.enterNetwork);
      onTestFinished(() => void outside.stop());
      const expectClosed = async () => {
        const errors = await lab.guest('box', connectOutside, rootShell);
        expect(errors).toMatch(/No route to host\n.*unreachable\n.*No appropriate name servers/u);
        await outside.expectClosed((script) => lab.guest('box', script, { sudo: true }));
      };
      const reload = async (internet) => {
        writeFileSync(lab.manifest, manifest(internet));
        await lab.check('reload');
      };

      await lab.check('up');
      await expectClosed();
      const wait = await lab.guest('box', 'systemctl show -p ExecStart systemd-networkd-wait-online', rootShell);
      expect(wait.match(/argv\[\]=[^;]*/gu)).toEqual([expect.stringMatching(/wait-online --any $/u)]);
      await reload(true);
      await lab.check('snapshot save open');
      await reload(false);
      await expectClosed();
      await lab.check('snapshot restore open --yes');
      await expectClosed();
    });
  });
});
