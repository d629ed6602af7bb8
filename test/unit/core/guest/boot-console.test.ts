import { describe, expect, test } from 'vitest';
import { consoleLines, readBootProgress, relaunchLine } from '../../../../src/core/guest/boot-console.ts';

const esc = '\u001b';
const log = (...lines) => lines.join('\r\n');

const bios = `${esc}c${esc}[?7l${esc}[2J${esc}[0mSeaBIOS (version 1.16.2-debian-1.16.2-1)`;
const uefi = `${esc}[2J${esc}[01;01HBdsDxe: loading Boot0001 "UEFI Misc Device" from PciRoot(0x0)/Pci(0x4,0x0)`;
const uefiLoader = 'BdsDxe: starting Boot0001 "UEFI Misc Device" from PciRoot(0x0)/Pci(0x4,0x0)';
const uefiShell = 'BdsDxe: starting Boot0002 "EFI Internal Shell" from Fv(7CB8BDC9)/FvFile(7C04A583)';
const grub = `${esc}[H${esc}[J${esc}[1;1H  Booting \`Debian GNU/Linux'`;
const kernel = '[    0.000000] Linux version 6.12.117+deb13-cloud-amd64 (debian-kernel@lists.debian.org)';
const service = `[${esc}[0;32m  OK  ${esc}[0m] Reached target ${esc}[0;1;39mswap.target${esc}[0m - Swaps.`;
const cloudInit = "[  101.204] cloud-init[412]: Cloud-init v. 25.1.4 running 'init-local'";
const panic = '[    8.357496] ---[ end Kernel panic - not syncing: Attempted to kill init! ]---';
const emergency = 'You are in emergency mode. After logging in, type "journalctl -xb" to view';
const timedOut = `[${esc}[0;1;31m TIME ${esc}[0m] Timed out waiting for device dev-vdz.device - /dev/vdz.`;

test.each([
  [null, ['', 'unknown text']],
  ['firmware', [bios, 'Booting from Hard Disk...']],
  ['firmware', [uefi, uefiShell]],
  ['boot loader', [uefi, uefiLoader]],
  ['boot loader', [bios, 'SYSLINUX 6.04 EDD 20210613']],
  ['boot loader', [bios, grub]],
  ['kernel', [grub, kernel]],
  ['services', [kernel, service, '[   61.1] audit: type=1400']],
  ['cloud-init', [kernel, service, cloudInit, service]],
  ['firmware', [kernel, service, cloudInit, bios]],
])('the stage is %s after %j', (stage, lines) => {
  expect(readBootProgress(log(...lines))).toMatchObject({ stage, deadEnd: null });
});

const deadEnds = [
  ['uefi_shell', [uefi, uefiShell, `${esc}[11;01H${esc}[1m${esc}[33m${esc}[40mShell> ${esc}[0m`]],
  ['uefi_shell', [uefiLoader, 'BdsDxe: failed to start Boot0001', uefiShell, 'Shell> ']],
  ['no_bootable_device', [bios, 'Boot failed: not a bootable disk', 'No bootable device.']],
  ['no_bootable_device', [uefi, 'BdsDxe: No bootable option or device was found.', 'BdsDxe: Press any key']],
  ['no_bootable_device', [bios, 'Booting from Hard Disk...', 'Missing operating system.']],
  ['grub_prompt', [uefiLoader, 'GNU GRUB  version 2.12', 'grub> ']],
  ['grub_prompt', [bios, 'GRUB loading.', 'error: no such partition.', 'grub rescue> ']],
  ['grub_prompt', [bios, 'GRUB loading.', 'ggrruubb>>  ']],
  ['kernel_panic', [grub, panic]],
  ['initramfs_shell', [grub, 'ALERT!  PARTUUID=1 does not exist.  Dropping to a shell!', '(initramfs) ']],
  ['initramfs_shell', [grub, '(initramfs) [   70.1] random: crng init done', '[   80.2] another message']],
  ['initramfs_shell', [kernel, service, 'Entering emergency mode. Exit the shell to continue.', 'dracut:/# ']],
  ['emergency_mode', [kernel, timedOut, emergency, service, ...Array(99).fill(cloudInit)]],
];

describe.each(deadEnds)('%s, as in %j,', (kind, lines) => {
  test('is a dead end', () => {
    expect(readBootProgress(log(...lines)).deadEnd?.kind).toBe(kind);
  });

  test.each([
    ['a new launch', [relaunchLine]],
    ['a reboot', ['[  901.200000] reboot: Restarting system']],
    ['a reset', [bios, grub]],
    ['a new kernel', [kernel]],
    ['a login prompt', ['meta login: ']],
  ])('ends with %s', (_, later) => {
    expect(readBootProgress(log(...lines, ...later)).deadEnd).toBeNull();
  });
});

test.each([
  ['a panic that reboots', ['[ 3.1] Kernel panic - not syncing: VFS', '[ 3.2] Rebooting in 10 seconds..']],
  ['a start-up script of the UEFI shell', [uefiShell, 'Shell> \\EFI\\debian\\grubx64.efi']],
  ['a command at the prompt of GRUB', ['grub> ', 'grub> boot']],
  ['a boot that a user has continued', [emergency, 'Starting default.target']],
  ['output that quotes a prompt', [service, '[  99.1] cloud-init[5]: grub>', '[  99.2] cloud-init[5]: Shell>']],
])('%s is no dead end', (_, lines) => {
  expect(readBootProgress(log(...lines)).deadEnd).toBeNull();
});

test('the third panic without a login is a dead end, although the guest reboots', () => {
  const crash = [
    bios,
    grub,
    '[ 3.1] Kernel panic - not syncing: No working init found',
    '[ 3.2] Rebooting in 10 seconds..',
  ];
  const kindAfter = (...lines) => readBootProgress(log(...lines)).deadEnd?.kind;
  expect(kindAfter(...crash, ...crash, bios)).toBeUndefined();
  expect(kindAfter(...crash, ...crash, ...crash, bios, grub)).toBe('kernel_panic');
  expect(kindAfter(...crash, ...crash, 'meta login: ', ...crash)).toBeUndefined();
  expect(kindAfter(...crash, ...crash, relaunchLine, ...crash)).toBeUndefined();
});

test('a dead end is quoted with the errors of its own boot, however much follows them', () => {
  const earlierBoot = [kernel, '[FAILED] Failed to start old.service.', relaunchLine];
  const { deadEnd } = readBootProgress(log(...earlierBoot, kernel, timedOut, ...Array(50).fill(service), emergency));
  expect(deadEnd?.lines).toEqual(['[ TIME ] Timed out waiting for device dev-vdz.device - /dev/vdz.', emergency]);
});

test('the last lines belong to the current boot, and are limited in number and length', () => {
  expect(readBootProgress(log(panic, relaunchLine, 'new')).lastLines).toEqual(['new']);
  const { lastLines } = readBootProgress(log(...Array(30).fill('x'.repeat(5000))));
  expect(lastLines).toEqual(Array(8).fill('x'.repeat(200)));
});

test('console lines have no escape sequences or control characters', () => {
  const hostile = `a${esc}]0;title\u0007b${esc}[31mc\u0007\u009bd\te${esc}(Bf\rg${esc}[5;1Hh${esc}`;
  expect(consoleLines(hostile)).toEqual(['abcd ef', 'g', 'h']);
});
