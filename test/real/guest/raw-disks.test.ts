// A RAID 1 with LVM on two raw disks, through every command that keeps or copies disks. The tests build on each other.
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildChangedMini, raidTools } from '../../lab/images/build-changed-mini.ts';
import { rootShell } from '../../lab/commands.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const manifest = `all:
  vars: { vm_image: local-raid, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10:
      nodename: store
      vm_disks:
        - { path: /data, size: 32MiB, fs: ext4 }
        - { name: osd2, size: 64MiB, fs: none, persistent: true }
        - { name: osd10, size: 64MiB, fs: none, persistent: true }
        - { name: spare, size: 1GiB, fs: none }
`;

const members = '/dev/disk/by-id/virtio-osd2 /dev/disk/by-id/virtio-osd10';

/** The guest has no udev. */
const prepare = `modprobe -a raid1 dm_mod; mkdir -p /etc/lvm /mnt/volume
echo 'activation { udev_sync = 0 udev_rules = 0 monitoring = 0 }' >/etc/lvm/lvm.conf
export MDADM_NO_UDEV=1`;

const create = `${prepare}
mdadm --create /dev/md0 --run --level 1 --raid-devices 2 --bitmap none ${members}
lvm vgcreate lab /dev/md0
lvm lvcreate -n volume -l 100%FREE lab
mkfs.ext4 -q /dev/lab/volume
mount /dev/lab/volume /mnt/volume
mdadm --wait /dev/md0 || :`;

const assemble = `grep -q /mnt/volume /proc/mounts || { ${prepare}
mdadm --assemble /dev/md0 ${members}
lvm vgchange -ay lab
mount /dev/lab/volume /mnt/volume; } >&2`;

const sumFiles = 'sync; echo 3 >/proc/sys/vm/drop_caches; sha256sum /mnt/volume/file-*';

withRealQemu(() => {
  let lab: Lab;
  let checksums: string;

  const addFile = (name: string, sizeMiB: number) =>
    lab.guest('store', `dd if=/dev/urandom of=/mnt/volume/file-${name} bs=1M count=${sizeMiB}; ${sumFiles}`);
  const edit = (from: string, to: string) =>
    writeFileSync(lab.manifest, readFileSync(lab.manifest, 'utf8').replaceAll(from, to));

  /** Both mirrors are present and equal, the files are unchanged, and Paddock has no warning. */
  async function expectIntact(target: Lab) {
    expect(await target.guest('store', `${assemble}; ${sumFiles}`)).toBe(checksums);
    const compareMirrors = `mdadm --wait /dev/md0 || :; cd /sys/block/md0/md; echo check >sync_action
      mdadm --wait /dev/md0 || :; cat degraded mismatch_cnt`;
    expect(await target.guest('store', compareMirrors)).toBe('0\n0');
    expect((await target.json('status')).nodes).toMatchObject([{ warnings: [] }]);
  }

  async function runWithoutWarning(line: string) {
    const { stdout, stderr } = await lab.check(line);
    expect(stdout + stderr).not.toContain('warning');
  }

  beforeAll(async () => {
    lab = openLab({ manifest });
    lab = lab.with({ ...rootShell, env: await buildChangedMini(lab, { name: 'raid', changes: raidTools }) });
    await runWithoutWarning('up');
  });
  afterAll(() => lab.close());

  test('raw disks follow the root disk in the order of the manifest, and are not written to', async () => {
    const devices = 'for name in osd2 osd10 spare data; do readlink -f /dev/disk/by-id/virtio-$name; done';
    expect(await lab.guest('store', devices)).toBe('/dev/vdb\n/dev/vdc\n/dev/vdd\n/dev/vdf');
    expect(await lab.guest('store', "awk '{ print $7 }' /sys/block/vd[bcd]/stat")).toBe('0\n0\n0');
    expect(await lab.guest('store', 'grep -o "virtio-[a-z0-9]*" /etc/fstab')).toBe('virtio-data');
  });

  test('the array survives a restart', async () => {
    await lab.guest('store', create);
    checksums = await addFile('first', 16);
    await lab.check('stop');
    await runWithoutWarning('up');
    await expectIntact(lab);
  });

  test('the user can grow the array as soon as resize returns', async () => {
    edit('64MiB', '128MiB');
    await runWithoutWarning('resize store');
    await expectIntact(lab);
    await lab.guest(
      'store',
      `mdadm --grow /dev/md0 --size max; lvm pvresize /dev/md0
      lvm lvextend -l +100%FREE lab/volume; resize2fs /dev/lab/volume`,
    );
    // This file does not fit in the earlier size.
    const grown = await addFile('second', 60);
    expect(grown).toContain(checksums);
    checksums = grown;
    await expectIntact(lab);
  });

  test('a restore undoes damage to both disks', async () => {
    await lab.check('snapshot save intact');
    await lab.guest('store', `for disk in ${members}; do dd if=/dev/zero of=$disk bs=1M count=32 conv=fsync; done`);
    await runWithoutWarning('snapshot restore intact --yes');
    await expectIntact(lab);
  });

  test('the array survives a suspend', async () => {
    await lab.check('suspend');
    await runWithoutWarning('resume');
    await expectIntact(lab);
  });

  test('a clone has the array, and its writes stay in the clone', async () => {
    await runWithoutWarning('clone copy');
    const copy = lab.named('copy');
    await expectIntact(copy);
    await copy.guest('store', 'rm /mnt/volume/file-first; sync');
    await copy.check('purge --yes');
    await expectIntact(lab);
  });

  test('an imported archive has the array', async () => {
    await lab.check('stop');
    await lab.check('export lab.tar.gz');
    const imported = lab.named('imported');
    await imported.check('import lab.tar.gz');
    await expectIntact(imported);
    await imported.check('purge --yes');
  });

  test('the disk commands take a name', async () => {
    await lab.check('disk export store osd2 osd2.qcow2');
    await lab.check('disk restore store osd2 intact --yes');
    await lab.check('disk import store osd2 osd2.qcow2 --yes');
    await runWithoutWarning('up');
    await expectIntact(lab);
  });

  test('recreate keeps the persistent disks and replaces the other raw disk', async () => {
    await lab.guest('store', 'echo data | dd of=/dev/vdd conv=fsync');
    await lab.check('snapshot delete intact --yes');
    await runWithoutWarning('recreate store --yes');
    await expectIntact(lab);
    expect(await lab.guest('store', 'head -c 512 /dev/vdd | tr -d "\\000"')).toBe('');
  });

  test.each(['CIDATA', 'mini-root'])('a raw disk with the label %s is neither mounted nor grown', async (label) => {
    // A root disk from another node can have such an entry.
    const entry = '/dev/disk/by-id/virtio-spare /mnt/spare paddock nofail 0 0';
    await lab.guest('store', `mkfs.ext4 -qF -L ${label} /dev/vdd 16M; echo '${entry}' >>/etc/fstab`);
    const sumDisk = 'head -c 16777216 /dev/vdd | sha256sum';
    const before = await lab.guest('store', sumDisk);
    await lab.check('stop');
    if (label === 'CIDATA') edit('spare, size: 1GiB', 'spare, size: 2GiB');
    await runWithoutWarning('resize store');
    await runWithoutWarning('up');
    expect(await lab.guest('store', 'grep ^/dev/vd /proc/mounts | cut -d " " -f 1,2')).toBe(
      '/dev/vda2 /\n/dev/vdf /data',
    );
    expect(await lab.guest('store', sumDisk)).toBe(before);
  });
});
