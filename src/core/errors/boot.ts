// The cause of a boot that has reached a dead end, and the ways out of it.
import type { DeadEnd } from '../guest/boot-console.ts';
import type { NextCommand } from './classes.ts';

export interface StoppedBoot {
  readonly kind: DeadEnd;
  /** The guest has never accepted a login from Paddock. */
  readonly isFirstBoot: boolean;
  readonly firmware: 'bios' | 'uefi';
}

const causes = {
  uefi_shell: 'the firmware found no boot loader and opened the UEFI shell',
  no_bootable_device: 'the firmware found no bootable device',
  grub_prompt: 'GRUB stopped at its prompt, because it could not load its configuration or the kernel',
  kernel_panic: 'the guest halted with a kernel panic',
  initramfs_shell: 'the initramfs could not mount the root file system and opened a shell',
  emergency_mode: 'systemd is in emergency mode, usually because a file system in /etc/fstab did not mount',
} as const satisfies Record<DeadEnd, string>;

const lastResort = 'restore a snapshot. As a last resort, recreate the node, which erases the root disk';

/** `detail` is the guest's own reason. */
export function describeStoppedBoot(boot: StoppedBoot, detail?: string): string {
  return `${causes[boot.kind]}${detail === undefined ? '' : ` (${detail})`}. ${advice(boot)}`;
}

function advice({ kind, isFirstBoot, firmware }: StoppedBoot): string {
  const otherImage = 'choose another vm_image, then recreate the node, which erases the root disk';
  switch (kind) {
    case 'uefi_shell':
    case 'no_bootable_device':
    case 'grub_prompt':
      if (!isFirstBoot && kind === 'no_bootable_device')
        return `The root disk has lost its boot loader, so ${lastResort}`;
      if (!isFirstBoot) return `Repair the boot loader on the console, or ${lastResort}`;
      return `The image does not boot under ${firmware.toUpperCase()}. Import it again with another value of --boot or ${otherImage}`;
    case 'initramfs_shell':
      if (!isFirstBoot) return `Repair the root file system on the console, or ${lastResort}`;
      return `The image may lack the virtio drivers. Repair it or ${otherImage}`;
    case 'kernel_panic':
      return `Boot it again. If the panic recurs, ${isFirstBoot ? `raise vm_mem or ${otherImage}` : lastResort}`;
    case 'emergency_mode':
      return `If the host was busy, boot the node again. Otherwise ${isFirstBoot ? otherImage : `correct /etc/fstab with console --root and restart the node, or ${lastResort}`}`;
  }
}

/** A boot under HVF that has stalled or timed out. */
export interface HvfBoot {
  /** Null if QEMU can no longer be queried. */
  readonly qemuVersion: string | null;
  readonly hasStalled: boolean;
}

export function hvfAdvice({ qemuVersion }: HvfBoot): string {
  return `QEMU${qemuVersion === null ? '' : ` ${qemuVersion}`} may be unable to run this guest under HVF. Boot it again with another version of QEMU and its firmware. Or set vm_accel: tcg for slow software emulation and recreate the lab's nodes, which erases their root disks`;
}

/** True if neither another boot nor the console can help. */
export function needsAnotherDisk({ kind, isFirstBoot }: StoppedBoot): boolean {
  return isFirstBoot ? kind !== 'kernel_panic' && kind !== 'emergency_mode' : kind === 'no_bootable_device';
}

/** Without the root shell, a guest at a dead end ignores a request to shut down, so it needs `stop --force`. */
export function stoppedBootCommands(node: string, boot: StoppedBoot): readonly NextCommand[] {
  const stop = ['stop', '--force', node];
  if (needsAnotherDisk(boot)) return boot.isFirstBoot ? [stop, ['recreate', node]] : [['snapshot', 'list']];
  if (boot.kind === 'emergency_mode' && !boot.isFirstBoot)
    return [
      ['console', '--root', node],
      ['restart', node],
    ];
  return boot.kind === 'kernel_panic' || boot.isFirstBoot ? [stop] : [['console', node], stop];
}
