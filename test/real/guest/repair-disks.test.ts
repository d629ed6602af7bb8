import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10:
      nodename: db
      vm_disks: [{ path: /data, size: 1GiB, persistent: true }, { path: /logs, size: 1GiB, fs: xfs }]
`;

/** Overwrites the group descriptors. */
const corrupt = `echo x >/data/f; d=$(grep " /data " /proc/mounts | cut -d" " -f1); umount /data
dd if=/dev/urandom of=$d bs=1024 seek=2 count=3 2>/dev/null; sync`;

withRealQemu(() => {
  let lab: Lab;
  beforeAll(() => {
    lab = openLab({ manifest });
  });
  afterAll(() => lab.close());

  /** Runs the commands that a failed `up` suggests. */
  async function failAndRepair(): Promise<string> {
    const { reason, message, next } = await lab.json('up', { exit: 4 });
    expect([reason, next.length]).toEqual(['disk_not_mounted', 2]);
    const [, script = ''] = /^paddock exec db -- sudo sh -c '(.*)'$/u.exec(next[0]) ?? [];
    await lab.check(['exec', 'db', '--', 'sudo', 'sh', '-c', script]);
    await lab.check('up db');
    return message;
  }

  test('a guest without mkfs.xfs gets a working disk from the suggested commands', async () => {
    expect(await failAndRepair()).toContain('mkfs.xfs');
    expect(await lab.guest('db', 'grep -c " /logs ext4 " /proc/mounts')).toBe('1\n');
  });

  test('up leaves a corrupt disk alone, and the suggested repair keeps its file', async () => {
    await lab.guest('db', corrupt, { sudo: true });
    expect(await failAndRepair()).toContain('e2fsck, exit status');
    expect(await lab.guest('db', 'cat /data/f')).toBe('x\n');
  });

  test('the suggested repair restores a superblock that was erased', async () => {
    const erase = 'umount /data; dd if=/dev/zero of=/dev/disk/by-id/virtio-data bs=4096 count=1; sync';
    await lab.guest('db', erase, { sudo: true });
    expect(await failAndRepair()).toContain('no signature');
    expect(await lab.guest('db', 'cat /data/f')).toBe('x\n');
  });
});
