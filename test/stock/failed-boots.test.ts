/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { buildCommand } from '../lab/build-command.ts';
import { debianSkipReason } from '../lab/images/debian-image.ts';
import { expectFailedBoot } from '../lab/guest/failed-boot.ts';
import { inTerminal } from '../lab/in-terminal.ts';
import { openLab } from '../lab/open-lab.ts';
import { stockImage } from '../lab/images/stock-image.ts';
import { withRealQemu } from '../lab/with-real-qemu.ts';

const timeoutMs = 30 * 60_000;
const rootOffset = 128 * 2 ** 20;
const manifest = `all:
  vars: { vm_image: local-broken, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 4GiB, vm_disks: [] }
  hosts: { 10.10.10.10: { nodename: meta } }
`;

/** Opens a lab with a copy of the Debian stand-in that `damage` has changed. */
async function openBrokenLab(firmware: string, damage: (disk: string) => unknown) {
  buildCommand();
  const cache = temporaryDirectory('paddock-broken-');
  const lab = openLab({ manifest, cache, isolateNetwork: true }).with({ timeoutMs });
  onTestFinished(() => lab.close());
  const disk = join(lab.folder, 'broken.raw');
  execFileSync('qemu-img', ['convert', '-O', 'raw', stockImage(), disk]);
  damage(disk);
  await lab.check(`image import broken.raw --name broken --boot ${firmware}`);
  return lab;
}

function editRoot(disk: string, ...requests: string[]) {
  execFileSync('debugfs', ['-w', '-f', '-', `${disk}?offset=${rootOffset}`], { input: requests.join('\n') });
}

function addMissingMount(disk: string) {
  const fstab = execFileSync('debugfs', ['-R', 'cat /etc/fstab', `${disk}?offset=${rootOffset}`], { encoding: 'utf8' });
  writeFileSync(`${disk}.fstab`, `${fstab}/dev/vdz /srv ext4 x-systemd.device-timeout=5s 0 0\n`);
  editRoot(disk, 'cd /etc', 'rm fstab', `write ${disk}.fstab fstab`);
}

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('a damaged Debian image', { timeout: timeoutMs }, () => {
    test.each([
      ['uefi', '/boot/grub/grub.cfg', /^grub>/u],
      ['bios', '/boot/grub/grub.cfg', /^grub>/u],
      ['bios', '/boot/grub/i386-pc/normal.mod', /^grub rescue>/u],
    ])('under %s without %s stops in GRUB', async (firmware, file, prompt) => {
      const lab = await openBrokenLab(firmware, (disk) => editRoot(disk, `rm ${file}`));
      expect((await expectFailedBoot(lab, 'up', prompt)).next).toContain('paddock recreate meta');
    });

    test('with another root partition stops in the initramfs', async () => {
      const uuid = '00000000-0000-4000-8000-000000000001';
      const lab = await openBrokenLab('uefi', (disk) => execFileSync('sfdisk', ['-q', '--part-uuid', disk, '1', uuid]));
      const { failures } = await expectFailedBoot(lab, 'up', /^\(initramfs\)/u);
      expect(failures[0].console).toContainEqual(expect.stringMatching(/^ALERT! .*PARTUUID/u));
    });

    test('with a missing device stops in emergency mode, and can be repaired on the console', async () => {
      const lab = await openBrokenLab('uefi', addMissingMount);
      const { failures } = await expectFailedBoot(lab, 'up', /^You are in emergency mode/u);
      expect(failures[0].console).toContainEqual(expect.stringMatching(/Timed out waiting for device/u));

      const terminal = inTerminal(lab, 'paddock console meta');
      const pressEnter = () => (terminal.type('\r'), terminal.screen());
      await expect.poll(pressEnter, { timeout: 120_000, interval: 5000 }).toMatch(/root@\S+# /u);
      terminal.type('systemctl show -P JobRunningTimeoutUSec dev-vda15.device; sed -i /vdz/d /etc/fstab; sync; exit\r');
      await terminal.shows(/\b5min\r[^]*Starting default\.target/u, 120_000);
      terminal.close();
      expect((await lab.json('up')).nodes).toMatchObject([{ ready: true }]);
    });
  });
});
