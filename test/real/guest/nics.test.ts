import { expect, onTestFinished, test } from 'vitest';
import { nicManifest, runNicScenario } from '../../lab/network/nic-scenario.ts';
import { openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const vars = 'vm_image: local-mini, vm_mem: 256MiB, vm_disk: 1GiB';

withRealQemu(() => {
  test('a mini guest keeps its names and addresses', async () => {
    const lab = openLab({ manifest: nicManifest(vars) });
    onTestFinished(() => lab.close());
    await runNicScenario(lab, vars);
  });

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

  test('16 NICs fit beside 16 disks, and keep their order in a clone of an older snapshot', async () => {
    const numbers = Array.from({ length: 16 }, (_, index) => index + 1);
    const nics = numbers.map((number) => `{ network: n${number}, address: 172.16.${number}.1 }`);
    const disks = numbers.map((number) => `{ path: /d${number}, size: 16MiB, fs: ext4 }`);
    const manifest = (added: string[]) =>
      nicManifest(vars, `vm_nics: [${added.join()}]\n      vm_disks: [${disks.join()}]`);
    const lab = openLab({ manifest: manifest(nics) });
    onTestFinished(() => lab.close());
    const list = `cat /proc/sys/kernel/random/boot_id; ip -4 -o addr | awk '/ 172\\./ { print $2, $4 }'`;
    await lab.check('up');
    const saved = await lab.guest('router', list, { trim: true });
    expect(saved.split('\n').slice(1)).toEqual(numbers.map((number) => `eth${number + 1} 172.16.${number}.1/24`));

    await lab.check('snapshot save base');
    await lab.check('reload -f -', { stdin: manifest([]) });
    await lab.check('clone copy --snapshot base');
    expect(await lab.named('copy').guest('router', list, { trim: true })).toBe(saved);
    await lab.check('snapshot restore base --yes');
    expect(await lab.guest('router', list, { trim: true })).toBe(saved);
  });
});
