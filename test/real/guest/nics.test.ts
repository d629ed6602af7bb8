import { expect, onTestFinished, test } from 'vitest';
import { nicManifest } from '../../lab/network/nic-manifest.ts';
import { openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const vars = 'vm_image: local-mini, vm_mem: 256MiB, vm_disk: 1GiB';

withRealQemu(() => {
  test('eth0 moves from the inventory NIC to an added NIC', async () => {
    const lab = openLab({ manifest: nicManifest(vars, 'vm_interface: eth0') });
    onTestFinished(() => lab.close());
    const list = () => lab.guest('router', `ip -4 -o addr | awk '/ 10\\./ { print $2, $4 }' | xargs`, { trim: true });
    for (const command of ['up', 'restart']) {
      await lab.check(command);
      expect(await list()).toBe('mgmt0 10.0.2.15/24 eth0 10.10.10.10/24');
    }

    const added = 'vm_nics: [{ network: a, name: eth0, address: 10.1.1.1 }]';
    await lab.check('reload -f -', { stdin: nicManifest(vars, added) });
    expect(await list()).toBe('mgmt0 10.0.2.15/24 private0 10.10.10.10/24 eth0 10.1.1.1/24');
    expect(await lab.guest('router', 'echo /sys/bus/pci/devices/*/virtio*/net/*')).toMatch(/^\S+\/mgmt0 /u);
  });
});
