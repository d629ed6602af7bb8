// The states that need GRUB, initramfs-tools or systemd are in test/stock/failed-boots.test.ts.
import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { paddock } from '../../contract/library/built-library.ts';
import { rootShell } from '../../lab/commands.ts';
import { expectFailedBoot } from '../../lab/guest/failed-boot.ts';
import { inTerminal } from '../../lab/in-terminal.ts';
import { copyMiniImages, prepareMiniImage } from '../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';

function openOwnLab(manifest = oneNode) {
  const cache = temporaryDirectory('paddock-boot-');
  copyMiniImages(prepareMiniImage(), cache);
  const lab = openLab({ manifest, cache }).with({ timeoutMs: 8 * 60_000 });
  onTestFinished(() => lab.close());
  return lab;
}

/** The disk has one partition and no boot loader. Its boot record hands control back to the BIOS. */
async function openLabWithoutLoader(firmware: string) {
  const lab = openOwnLab(oneNode.replace('local-mini', 'local-empty'));
  const sector = Buffer.alloc(512);
  sector.set([0xcd, 0x18]);
  sector.set([0x80, 0, 0, 0, 0xef, 0, 0, 0, 0, 8, 0, 0, 0, 8, 0, 0], 446);
  sector.set([0x55, 0xaa], 510);
  const file = join(lab.folder, 'empty.raw');
  writeFileSync(file, sector);
  truncateSync(file, 8 * 2 ** 20);
  await lab.check(`image import empty.raw --name empty --boot ${firmware}`);
  return lab;
}

const replaceManifest = (lab: Lab, from: string, to: string) =>
  writeFileSync(lab.manifest, readFileSync(lab.manifest, 'utf8').replace(from, to));

/** Makes the mini guest run a command at the start of each boot. */
const atBoot = (command: string) => `sed -i '3a ${command}' /etc/init.d/boot; sync`;
const crash = 'echo c >/proc/sysrq-trigger';
/** Runs a command in the next boot only. */
const once = (command: string) => `[ -e /done ] || { touch /done; sync; ${command}; }`;
const finalPanic = `echo 0 >/proc/sys/kernel/panic; ${crash}`;

withRealQemu(() => {
  describe('an image without a boot loader', () => {
    test('stops in the UEFI shell, and the suggested commands replace it', async () => {
      const lab = await openLabWithoutLoader('uefi');
      const { next } = await expectFailedBoot(lab, 'up', /^Shell>/u);
      expect(next).toEqual(['paddock logs meta', 'paddock stop --force meta', 'paddock recreate meta']);
      expect(await lab.output('logs meta')).toMatch(/^Shell> $/mu);
      replaceManifest(lab, 'local-empty', 'local-mini');
      await lab.check('stop --force meta');
      await lab.check('recreate meta --yes');
      expect(await lab.guest('meta', 'hostname')).toBe('meta\n');
    });

    test('is replaced without a forced stop, although the node has a persistent disk', async () => {
      const lab = await openLabWithoutLoader('bios');
      const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1 };
      const meta = {
        nodename: 'meta',
        vm_image: 'local-empty',
        vm_disks: [{ path: '/p', size: '64M', persistent: true }],
      };
      writeFileSync(lab.manifest, JSON.stringify({ all: { vars, hosts: { '10.10.10.10': meta } } }));
      expect((await lab.run('up')).stderr).toContain('No bootable device');
      replaceManifest(lab, 'local-empty', 'local-mini');
      expect(await lab.output('plan')).toContain('next: paddock recreate meta');
      await lab.check('recreate meta --yes');
      expect(await lab.guest('meta', 'hostname')).toBe('meta\n');
    });

    test('is not bootable under BIOS, which the library and doctor also report', async () => {
      const lab = await openLabWithoutLoader('bios');
      await expectFailedBoot(lab, 'up', /^No bootable device/u);
      const quoted = { reason: 'guest_not_ready', console: expect.arrayContaining(['No bootable device.']) };
      const library = await paddock.openLab({ cwd: lab.folder, env: lab.env });
      const [error, doctor] = await Promise.all([
        library.up().catch((thrown) => thrown),
        lab.json('doctor --boot local-empty', { exit: 1 }),
      ]);
      expect(error).toMatchObject({ message: expect.stringContaining('No bootable device.'), failures: [quoted] });
      const problem = { reason: 'guest_not_ready', output: expect.stringContaining('No bootable device.') };
      expect(doctor.steps.find(({ name }) => name === 'boot').problems).toMatchObject([problem, problem]);
    });
  });

  test('a kernel panic fails the reboot of a step, and does not fail the slow boot that follows', async () => {
    const step = { name: 'break', sudo: true, reboot: true, run: atBoot(`${once(finalPanic)}; sleep 70`) };
    const lab = openOwnLab(oneNode.replace('vars: {', `$& vm_provision: [${JSON.stringify(step)}],`));
    const { failures } = await expectFailedBoot(lab, 'up', /end Kernel panic/u);
    expect(failures.map(({ reason }) => reason)).toEqual(['step_unfinished', 'guest_not_ready']);
    await lab.check('stop --force meta');
    const { stderr } = await lab.check('start');
    expect(stderr.match(/its console has shown nothing/gu)).toHaveLength(1);
    expect(stderr.match(/booting \(boot loader\)/gu)).toHaveLength(1);
  });

  test('a guest that reboots once after a panic comes up, and a terminal shows its console', async () => {
    const lab = openOwnLab();
    await lab.check('up');
    await lab.guest('meta', atBoot(once(crash)), rootShell);
    const terminal = inTerminal(lab, 'stty rows 24 cols 120; paddock restart');
    await terminal.shows(/booting \(kernel\): .*Rebooting in 10 seconds/u, 5 * 60_000);
    expect(await terminal.ended).toBe(0);
  });

  test('a root file system that does not mount stops in the initramfs', async () => {
    const lab = openOwnLab();
    await lab.check('up');
    // This deletes the root's entry in the partition table.
    await lab.guest('meta', 'dd if=/dev/zero of=/dev/vda bs=1 seek=462 count=16 conv=fsync', rootShell);
    const { next } = await expectFailedBoot(lab, 'restart', /^mini: no disk/u);
    expect(next).toContain('paddock console meta');
  });
});
