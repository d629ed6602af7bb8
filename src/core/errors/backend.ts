// Errors from QEMU, qemu-img and virtiofsd: the fields and the message of each reason code.
import type { NodeName } from '../base/primitives.ts';
import { stallCause, describeStall } from '../spec/vm.ts';
import type { UnfinishedChange } from '../plan/model.ts';
import type { FailedCommand, RegistrationStatus } from '../state/model.ts';
import type { FailureTexts, NextCommand } from './classes.ts';
import {
  applicableSuggestions,
  unfinishedOperationClause,
  formatSeconds,
  commandToResume,
  registrationClause,
} from './hints.ts';

export interface QemuFailures {
  /** QEMU is installed, but its BIOS firmware is not. */
  bios_missing: { readonly problem: string };
  accelerator_unavailable: { readonly accelerator: string; readonly detail: string };
  firmware_mismatch: { readonly node: string; readonly file: string; readonly varsBytes: number };
  qemu_exited: { readonly node: string; readonly command: FailedCommand };
  command_failed: { readonly command: FailedCommand };
  /** `remedy` is `force` only if the process is verified to be the VM and has not been signaled yet. */
  stop_unconfirmed: { readonly node: string; readonly detail: string; readonly remedy: 'force' | null };
  identity_mismatch: { readonly node: string; readonly detail: string };
  /** The connection failed before the command was sent, so the command had no effect. */
  vm_unreachable: { readonly node: string; readonly detail: string };
  /**
   * The disk file that the VM has open is no longer at its path. `remedy` is `force` for a VM that is not in the
   * state, because SSH cannot reach it.
   */
  disk_deleted: {
    readonly node: string;
    readonly disk: string;
    readonly file: string;
    readonly remedy: 'poweroff' | 'force';
  };
  guest_still_up: { readonly node: string; readonly waitedMs: number };
  /** A stop was requested while the VM was paused by a disk I/O error. */
  guest_unwritten: {
    readonly node: string;
    readonly file: string | null;
    readonly noSpace: boolean;
    /** True if the guest received the shutdown request and will power off when it resumes. */
    readonly shutdownRequested: boolean;
  };
  vm_hangs: { readonly node: string; readonly pid: number | null; readonly silentMs: number };
  vm_refused: { readonly node: string; readonly command: string; readonly detail: string };
  /** The VM is paused by a disk I/O error. QEMU retries the write when the VM resumes. */
  vm_disk_stalled: { readonly node: string; readonly file: string | null; readonly noSpace: boolean };
  vm_paused: {
    readonly node: string;
    readonly unfinished: UnfinishedChange;
    readonly registration: RegistrationStatus;
  };
  vm_outcome_unknown: { readonly node: string; readonly command: string; readonly detail: string };
  /** `problem` says why virtiofsd cannot run in a user namespace. */
  share_needs_root: { readonly server: string; readonly problem: string };
  /** Neither share transport is available. `next` installs virtiofsd. */
  share_no_way: {
    readonly node: NodeName;
    readonly image: string;
    readonly problem: string;
    readonly next: readonly NextCommand[];
  };
  switch_left: { readonly pid: number };
  faults_need_switch: { readonly transport: 'multicast' | 'bridge' };
  share_server_left: { readonly sockets: readonly string[] };
  share_source: { readonly node: NodeName; readonly source: string; readonly problem: string };
  /** `other` is one of Paddock's own directories or another share. */
  share_overlap: {
    readonly node: NodeName;
    readonly source: string;
    readonly other: string;
    readonly isOurs: boolean;
  };
  console_busy: { readonly node: string };
  image_unreadable: { readonly file: string; readonly problem: string };
  disk_in_the_way: { readonly file: string; readonly problem: string };
  qemu_too_old: { readonly emulator: string; readonly lacks: string };
}

export const qemuTexts = {
  bios_missing: {
    class: 'capability',
    left: 'nothing',
    message: (f) =>
      `${f.problem}, so QEMU cannot boot BIOS guests. Reinstall the firmware, on Debian with: apt-get install --reinstall seabios`,
  },
  accelerator_unavailable: {
    class: 'capability',
    left: 'nothing',
    message: (f) =>
      `vm_accel = ${f.accelerator}: does not work on this host (${f.detail}). Set vm_accel: auto to select a working accelerator`,
  },
  qemu_exited: {
    class: 'runtime',
    left: 'known',
    message: (f) => `node ${f.node}: QEMU exited before the guest started`,
  },
  command_failed: {
    class: 'runtime',
    left: 'known',
    message: (f) => `${f.command.name} failed`,
  },
  stop_unconfirmed: {
    class: 'integrity',
    left: 'unknown',
    message: (f) => `node ${f.node}: cannot confirm that QEMU has exited (${f.detail})`,
    next: (f) => (f.remedy === null ? [] : [['stop', '--force', f.node]]),
  },
  identity_mismatch: {
    class: 'integrity',
    left: 'nothing',
    message: (f) => `node ${f.node}: cannot verify the identity of the VM: ${f.detail}`,
  },
  vm_unreachable: {
    class: 'runtime',
    left: 'nothing',
    message: (f) => `node ${f.node}: cannot connect to QEMU (${f.detail})`,
  },
  disk_deleted: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: the file of its ${f.disk} was deleted, moved or replaced while the VM was running (${f.file}). Data written since then will be missing at the next start. Copy out the data you need, then ${f.remedy === 'force' ? 'use stop --force' : 'shut down from inside the guest'}`,
    next: (f) => [f.remedy === 'force' ? ['stop', '--force', f.node] : ['ssh', f.node, '--', 'sudo', 'poweroff']],
  },
  guest_still_up: {
    class: 'runtime',
    left: 'known',
    message: (f) =>
      `node ${f.node}: the guest did not shut down within ${formatSeconds(f.waitedMs)} and was left running, because it may still be writing. Run stop again to keep waiting, or use stop --force, which loses unwritten data`,
  },
  guest_unwritten: {
    class: 'resource',
    left: 'known',
    message: (f) =>
      `node ${f.node}: its VM ${stallCause(f)}. Fix that and run stop again, or use stop --force, which loses unwritten data`,
  },
  vm_hangs: {
    class: 'runtime',
    left: 'known',
    message: (f) =>
      `node ${f.node}: QEMU${f.pid === null ? '' : ` (pid ${String(f.pid)})`} is not responding. Neither its monitors nor SSH answered for ${formatSeconds(f.silentMs)}`,
    next: (f) => [['stop', '--force', f.node]],
  },
  vm_refused: {
    class: 'runtime',
    left: 'nothing',
    message: (f) => `node ${f.node}: QEMU refused ${f.command} (${f.detail})`,
  },
  vm_disk_stalled: {
    class: 'resource',
    left: 'known',
    message: (f) => `node ${f.node}: its VM ${describeStall(f, 'start')}`,
    next: (f) => [['start', f.node]],
  },
  vm_paused: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: its VM is paused${unfinishedOperationClause(f.unfinished)}${registrationClause(f.registration)}. Run status to see why`,
    next: (f) => [
      ['status', f.node],
      ...applicableSuggestions(f.registration, [[commandToResume(f.unfinished), f.node]]),
    ],
  },
  vm_outcome_unknown: {
    class: 'integrity',
    left: 'unknown',
    message: (f) => `node ${f.node}: QEMU did not answer ${f.command}, so the result is unknown (${f.detail})`,
  },
  share_needs_root: {
    class: 'capability',
    left: 'nothing',
    message: (f) => `vm_shares: ${f.server} needs a user namespace to map IDs, but none is available: ${f.problem}`,
  },
  share_no_way: {
    class: 'capability',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: vm_shares: the kernel of ${f.image} has no 9p, and virtiofs cannot be used (${f.problem})`,
    next: (f) => f.next,
  },
  switch_left: {
    class: 'runtime',
    left: 'known',
    message: (f) =>
      `the network switch (pid ${String(f.pid)}) did not exit. Terminate it, then run the same command again`,
  },
  faults_need_switch: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      f.transport === 'bridge'
        ? "network faults need the lab's switch, but this lab has vm_network: bridge. Use tc on its tap devices, or recreate the lab with vm_network: user"
        : `network faults need the lab's switch, but the running nodes use ${f.transport}. Stop all nodes, then start them again`,
    next: (f) => [f.transport === 'bridge' ? ['network', 'status'] : ['stop']],
  },
  share_server_left: {
    class: 'runtime',
    left: 'known',
    message: (f) => `virtiofsd did not exit for these sockets: ${f.sockets.join(', ')}`,
  },
  share_source: {
    class: 'resource',
    left: 'known',
    message: (f) =>
      `node ${f.node}: share ${f.source} ${f.problem}, so the node cannot start. Fix the directory, or apply another path in vm_shares with reload --shares`,
  },
  share_overlap: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      f.isOurs
        ? `node ${f.node}: share ${f.source} overlaps with ${f.other}. Paddock's own directories cannot be shared, even read-only. Share a directory beside it, or set PADDOCK_HOME and PADDOCK_CACHE outside the share`
        : `node ${f.node}: share ${f.source} overlaps with ${f.other}. Shares can overlap only if both are read-only`,
  },
  console_busy: {
    class: 'conflict',
    left: 'nothing',
    message: (f) => `node ${f.node}: another session is attached to the console. Detach that session first`,
  },
  image_unreadable: {
    class: 'integrity',
    left: 'nothing',
    message: (f) => `${f.file}: not a usable disk image (${f.problem})`,
  },
  disk_in_the_way: {
    class: 'integrity',
    left: 'nothing',
    message: (f) => `${f.file}: cannot create the disk because a different file already exists (${f.problem})`,
  },
  firmware_mismatch: {
    class: 'capability',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: no installed UEFI firmware matches its variable store of ${String(f.varsBytes)} bytes (${f.file}). Reinstall the firmware that the node was created with, or recreate the node, which erases its root disk`,
  },
  qemu_too_old: {
    class: 'capability',
    left: 'nothing',
    message: (f) => `${f.emulator}: lacks ${f.lacks}. Install QEMU 7.2 or newer`,
  },
} satisfies FailureTexts<QemuFailures>;
