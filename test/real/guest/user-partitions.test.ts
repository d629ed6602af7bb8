import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [{ path: /own, size: 64MiB, fs: ext4, persistent: true }] }
`;
const disk = '$(readlink -f /dev/disk/by-id/virtio-own)';
/** The size of a logical partition is stored outside the primary partition table. */
const partition = `set -e; d=${disk}; umount /own; dd if=/dev/zero of=$d bs=1M count=1
printf 'o\\nn\\ne\\n1\\n\\n\\nn\\nl\\n\\n\\nw\\n' | fdisk $d
partprobe $d; mkfs.ext4 -qF "$d"5; mkdir -p /mine; mount "$d"5 /mine; echo mine >/mine/file; sync`;

withRealQemu(() => {
  let lab: Lab;
  const inGuest = (script: string) => lab.runGuest('meta', script, { sudo: true });
  const table = () => lab.guest('meta', `dd if=${disk} bs=1M count=1 2>/dev/null | sha256sum`, { sudo: true });

  beforeAll(async () => {
    lab = openLab({ manifest });
    await lab.check('up');
  });

  afterAll(() => lab.close());

  test('growing a data disk leaves user-created partitions unchanged', async () => {
    const made = await inGuest(partition);
    expect(made.exit, made.stderr).toBe(0);
    const before = await table();
    writeFileSync(lab.manifest, manifest.replace('64MiB', '96MiB'));
    // The user's partition is mounted elsewhere, so each command reports that /own is missing.
    const unmounted = { exit: 4, json: { reason: 'disk_not_mounted' } };
    const resized = await lab.check('resize meta', { exit: 4 });
    expect(resized.stderr).toContain('no whole-disk file system is mounted');
    expect(await lab.guest('meta', `blockdev --getsize64 ${disk}`, { sudo: true })).toBe(`${96 * 2 ** 20}\n`);
    expect(await table()).toBe(before);
    // The next command does not repeat the warning about contents that Paddock never grows.
    const up = await lab.runJson('up');
    expect(up).toMatchObject(unmounted);
    expect(up.stdout + up.stderr).not.toContain('the disk grew');
    const grown = await inGuest(`growpart ${disk} 5`);
    expect([grown.exit, grown.stderr]).toEqual([2, expect.stringContaining('not a primary MBR partition') as string]);
    expect(await table()).toBe(before);
    expect(await lab.runJson('restart meta')).toMatchObject(unmounted);
    const read = await inGuest(`mount "${disk}5" /mine && cat /mine/file`);
    expect([read.stdout, read.stderr]).toEqual(['mine\n', '']);
  });
});
