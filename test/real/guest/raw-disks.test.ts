// What only a guest shows of raw disks. The sequence tests take them through the commands that keep or copy disks.
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { rootShell } from '../../lab/commands.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10:
      nodename: store
      vm_disks:
        - { path: /data, size: 32MiB, fs: ext4 }
        - { name: osd2, size: 64MiB, fs: none }
        - { name: osd10, size: 64MiB, fs: none }
        - { name: spare, size: 1GiB, fs: none }
`;

withRealQemu(() => {
  let lab: Lab;

  async function runWithoutWarning(line: string) {
    const { stdout, stderr } = await lab.check(line);
    expect(stdout + stderr).not.toContain('warning');
  }

  beforeAll(async () => {
    lab = openLab({ manifest }).with(rootShell);
    await runWithoutWarning('up');
  });
  afterAll(() => lab.close());

  test('raw disks follow the root disk in the order of the manifest, and are not written to', async () => {
    const devices = 'for name in osd2 osd10 spare data; do readlink -f /dev/disk/by-id/virtio-$name; done';
    expect(await lab.guest('store', devices)).toBe('/dev/vdb\n/dev/vdc\n/dev/vdd\n/dev/vdf');
    expect(await lab.guest('store', "awk '{ print $7 }' /sys/block/vd[bcd]/stat")).toBe('0\n0\n0');
    expect(await lab.guest('store', 'grep -o "virtio-[a-z0-9]*" /etc/fstab')).toBe('virtio-data');
  });

  test.each([
    ['CIDATA', 2],
    ['mini-root', 3],
  ])('a raw disk with the label %s is neither mounted nor grown', async (label, gib) => {
    // A root disk from another node can have such an entry.
    const entry = '/dev/disk/by-id/virtio-spare /mnt/spare paddock nofail 0 0';
    await lab.guest('store', `mkfs.ext4 -qF -L ${label} /dev/vdd 16M; echo '${entry}' >>/etc/fstab`);
    const sumDisk = 'head -c 16777216 /dev/vdd | sha256sum';
    const before = await lab.guest('store', sumDisk);
    await lab.check('stop');
    writeFileSync(lab.manifest, manifest.replace('spare, size: 1GiB', `spare, size: ${gib}GiB`));
    await runWithoutWarning('resize store');
    await runWithoutWarning('up');
    expect(await lab.guest('store', 'grep ^/dev/vd /proc/mounts | cut -d " " -f 1,2')).toBe(
      '/dev/vda2 /\n/dev/vdf /data',
    );
    expect(await lab.guest('store', sumDisk)).toBe(before);
  });
});
