/** @module-tag root */
import { describe, expect, onTestFinished, test } from 'vitest';
import { debianSkipReason } from '../../lab/images/debian-image.ts';
import { openDebianLab } from '../../lab/images/debian-template.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeoutMs = 60 * 60_000;

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('a boot without a carrier', { timeout: timeoutMs }, () => {
    test('fails no unit on a node with added NICs', async () => {
      const lab = await openDebianLab({ checkUnits: true });
      onTestFinished(() => lab.close());
      await lab.check('network partition meta --link-down');
      await lab.check('restart');
      expect(await lab.guest('meta', 'systemctl show -p ExecMainStatus --value systemd-networkd-wait-online')).toMatch(
        /^0$/mu,
      );
      await lab.check('network heal');
      await expect.poll(() => lab.guest('meta', 'ip -o address'), { timeout: 60_000 }).toContain('192.168.1.1/24');
    });
  });
});
