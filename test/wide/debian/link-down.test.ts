/** @module-tag root */
import { describe, expect, onTestFinished, test } from 'vitest';
import { debianSkipReason, prepareDebianImage } from '../../lab/debian-image.ts';
import { openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeoutMs = 60 * 60_000;
const manifest = `all:
  vars: { vm_image: local-debian, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 8GiB, vm_disks: [] }
  hosts: { 10.10.10.10: { nodename: a, vm_nics: [{ network: red, address: 192.168.1.1/24 }] } }
`;

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('a boot without a carrier', { timeout: timeoutMs }, () => {
    test('fails no unit on a node with added NICs', async () => {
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
  });
});
