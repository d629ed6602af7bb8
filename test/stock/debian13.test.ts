/** @module-tag root */
// The lab itself asserts after each boot that no unit has failed.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { cloneUserData, expectDistinctClones, saveCloneSource } from './clone-scenario.ts';
import { rootShell } from '../lab/commands.ts';
import { openOutside } from '../lab/network/outside.ts';
import type { Lab } from '../lab/open-lab.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';

const timeoutMs = 30 * 60_000;
const sizes = { cpus: 1, memoryGib: 1, rootGib: 4, spareGib: 1 };
let lab: Lab;

/** Debian already has a group named `operator`. */
function manifest() {
  return `all:
  vars: { vm_image: local-stock, node_admin_username: operator, vm_internet: false }
  hosts:
    10.10.10.10:
      nodename: meta
      vm_user_data: user-data
      vm_cpu: ${sizes.cpus}
      vm_mem: ${sizes.memoryGib}GiB
      vm_disk: ${sizes.rootGib}GiB
      vm_disks:
        - { path: /data, size: 1GiB }
        - { path: /spare, size: ${sizes.spareGib}GiB, fs: ext4 }
        - { name: images, size: 1GiB, fs: none }
`;
}

const firstManifest = manifest();

/** A client that waited for an answer would report a timeout instead. */
const connectOutside = `
for address in 192.0.2.9 2001:db8::9; do bash -c "exec 3<>/dev/tcp/$address/8080" 2>&1 | tail -1; done
resolvectl query example.test 2>&1 || true`;

async function resize(changes: Partial<typeof sizes>) {
  Object.assign(sizes, changes);
  writeFileSync(lab.manifest, manifest());
  await lab.check('resize meta --yes');
}

const inGuest = (script: string) => lab.guest('meta', script, rootShell);
const bootId = () => inGuest('cat /proc/sys/kernel/random/boot_id');
const memoryMib = async () => Number(await inGuest("awk '/^MemTotal/ { print int($2 / 1024) }' /proc/meminfo"));
const fileSystemMib = async (path: string) => Number(await inGuest(`df -m --output=size ${path} | tail -n 1`));

describe('a closed Debian 13 guest under BIOS', { timeout: timeoutMs }, () => {
  beforeAll(async () => {
    lab = await openStockLab({ manifest: firstManifest, boot: 'bios' });
    writeFileSync(join(lab.folder, 'user-data'), cloneUserData);
    await lab.check('up');
  }, 2 * timeoutMs);

  afterAll(() => lab.close());

  test('comes up without warnings, with an existing group as the login group', async () => {
    expect(lab.state().nodes['meta']?.guest?.warnings).toEqual([]);
    expect(await inGuest('hostname; id -gn operator')).toBe('meta\noperator');
    // The exit status is 2 if cloud-init logged a warning.
    expect(await inGuest('cloud-init status --wait --long')).toContain('status: done');
  });

  test('waits for any one interface, and for five minutes for a device', async () => {
    const wait = await inGuest('systemctl show -p ExecStart systemd-networkd-wait-online');
    expect(wait.match(/argv\[\]=[^;]*/gu)).toEqual([expect.stringMatching(/wait-online --any $/u)]);
    expect(await inGuest('systemctl show -P JobRunningTimeoutUSec dev-vda15.device')).toBe('5min');
  });

  test('warns while a raw disk repeats the PARTUUID of the root', async () => {
    const warningsOfUp = async () => {
      await inGuest('udevadm settle');
      await lab.check('up');
      return lab.state().nodes['meta']?.guest?.warnings;
    };
    const uuid = await inGuest('findmnt -no PARTUUID /');
    await inGuest(`printf '%s\\n' 'label: gpt' uuid=${uuid} | sfdisk -q /dev/vdb`);
    expect(await warningsOfUp()).toEqual([expect.stringMatching(`PARTUUID=${uuid} .*/dev/vda1 /dev/vdb1`)]);
    await inGuest('wipefs -qa /dev/vdb');
    expect(await warningsOfUp()).toEqual([]);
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

  test('saves its first boot for the clones', async () => {
    await saveCloneSource(lab, 'operator');
    expect(await lab.output('snapshot list')).toContain('ready');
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

  test('fails at once to connect, and reaches nothing with routes of its own', async () => {
    const outside = await openOutside(lab.enterNetwork);
    onTestFinished(() => void outside.stop());
    expect(await inGuest(connectOutside)).toMatch(/No route to host\n.*unreachable\n.*No appropriate name servers/u);
    await outside.expectClosed((script) => lab.guest('meta', script, { sudo: true }));
  });

  // Debian 13's SSH server has to be told about a new host key.
  test('has clones that get their own keys, keep their host name and repeat no first boot', {
    timeout: 2 * timeoutMs,
  }, async () => {
    // The clones read this file too, and have the sizes of the snapshot.
    writeFileSync(lab.manifest, firstManifest);
    await expectDistinctClones(lab, 'operator');
  });
});
