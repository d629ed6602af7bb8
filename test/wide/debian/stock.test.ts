/** @module-tag root */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { buildCommand } from '../../lab/build-command.ts';
import { debianSkipReason } from '../../lab/debian-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { stockImage } from '../../lab/stock-image.ts';

const timeoutMs = 30 * 60_000;
const sizes = { cpus: 1, memoryGib: 1, rootGib: 4, spareGib: 1 };
let lab: Lab;

/** Debian already has a group named `operator`. */
function manifest() {
  return `all:
  vars: { vm_image: local-stock, node_admin_username: operator }
  hosts:
    10.10.10.10:
      nodename: meta
      vm_cpu: ${sizes.cpus}
      vm_mem: ${sizes.memoryGib}GiB
      vm_disk: ${sizes.rootGib}GiB
      vm_disks: [{ path: /data, size: 1GiB }, { path: /spare, size: ${sizes.spareGib}GiB, fs: ext4 }]
`;
}

async function resize(changes: Partial<typeof sizes>) {
  Object.assign(sizes, changes);
  writeFileSync(lab.manifest, manifest());
  await lab.check('resize meta --yes');
}

const inGuest = (script: string) => lab.guest('meta', script, { sudo: true, errexit: true });
const bootId = () => inGuest('cat /proc/sys/kernel/random/boot_id');
const memoryMib = async () => Number(await inGuest("awk '/^MemTotal/ { print int($2 / 1024) }' /proc/meminfo"));
const fileSystemMib = async (path: string) => Number(await inGuest(`df -m --output=size ${path} | tail -n 1`));

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('an untuned Debian 13 guest', { timeout: timeoutMs }, () => {
    beforeAll(async () => {
      buildCommand();
      const cache = mkdtempSync(join(tmpdir(), 'paddock-stock-'));
      lab = openLab({ manifest: manifest(), cache, isolateNetwork: true }).with({ timeoutMs, trim: true });
      await lab.check(['image', 'import', stockImage(), '--name', 'stock', '--boot', 'uefi']);
      await lab.check('up');
    }, 2 * timeoutMs);

    afterAll(async () => {
      await lab.close();
      rmSync(lab.cache, { recursive: true });
    });

    test('comes up without warnings, with an existing group as the login group', async () => {
      expect(lab.state().nodes['meta']?.guest?.warnings).toEqual([]);
      expect(await inGuest('hostname; id -gn operator')).toBe('meta\noperator');
      // The exit status is 2 if cloud-init logged a warning.
      expect(await inGuest('cloud-init status --wait --long')).toContain('status: done');
    });

    test('configures its interfaces without renaming them', async () => {
      expect(await inGuest('ip -4 -br address show dev private0')).toMatch(/^en\w+ +UP +10\.10\.10\.10\/24$/u);
    });

    test('does not penalize the host for failed logins', async () => {
      expect(await inGuest('sshd -T | grep ^persourcepenalties')).toBe('persourcepenalties no');
    });

    test('mounts its data disk', async () => {
      expect(await inGuest('echo kept >/data/file; findmnt -no FSTYPE /data')).toBe('xfs');
    });

    test('gains 2 GiB of memory and a larger root disk without a restart', async () => {
      // This is the default of other stock kernels, such as that of Debian 12.
      await inGuest('echo offline >/sys/devices/system/memory/auto_online_blocks');
      const before = { bootId: await bootId(), memoryMib: await memoryMib() };
      await resize({ memoryGib: 3, rootGib: 8 });
      expect(await memoryMib()).toBe(before.memoryMib + 2048);
      expect(await fileSystemMib('/')).toBeGreaterThan(7500);
      expect(await bootId()).toBe(before.bootId);
    });

    test('returns memory without a restart', async () => {
      const before = { bootId: await bootId(), memoryMib: await memoryMib() };
      await resize({ memoryGib: 2 });
      expect(await memoryMib()).toBe(before.memoryMib - 1024);
      expect(await bootId()).toBe(before.bootId);
    });

    test('gains a CPU, with a restart only if its kernel has no spare slot', async () => {
      const hasSpareSlot = (await inGuest('cat /sys/devices/system/cpu/possible')) !== '0';
      const before = await bootId();
      await resize({ cpus: 2 });
      expect(await inGuest('nproc; cat /data/file')).toBe('2\nkept');
      expect((await bootId()) === before).toBe(hasSpareSlot);
      expect(await inGuest('ip -4 -br address show dev private0')).toContain('10.10.10.10/24');
    });

    test('grows a mounted btrfs file system', async () => {
      await inGuest(
        'disk=$(findmnt -no SOURCE /spare); umount /spare; mkfs.btrfs -qf $disk; mount -t btrfs $disk /spare',
      );
      await resize({ spareGib: 2 });
      expect(await fileSystemMib('/spare')).toBe(2048);
    });
  });
});
