// Errors from QEMU and qemu-img: the fields and the message of each reason code.
import type { UnfinishedChange } from '../plan/conflicts.ts';
import { stallCause, describeStall, describeHalt, type Halt, type KvmProblem, kvmRemedies } from '../spec/vm.ts';
import type { RegistrationStatus } from '../state/model.ts';
import type { FailedCommand } from '../state/step-status.ts';
import { type CommandFormatter, defineError } from './classes.ts';
import {
  applicableSuggestions,
  unfinishedOperationClause,
  formatSeconds,
  commandToResume,
  registrationClause,
} from './hints.ts';

const rootShellProblems = {
  no_device: () => 'its VM was started without the device for the shell. Restart the node to add it',
  no_service: (run: CommandFormatter) =>
    `the guest does not run paddock-root-shell.service. It may still be booting. If the service is missing, run ${run(['up'])} to install it. On a guest without systemd, such as local-mini, use the serial console`,
  no_answer: () => 'the guest does not answer. Try again, or look at the serial console',
  paused: () => 'its VM is paused or halted',
};

export const qemuTexts = {
  /** QEMU is installed, but its BIOS firmware is not. */
  bios_missing: defineError<{ problem: string }>({
    class: 'capability',
    message: (f) =>
      `${f.problem}, so QEMU cannot boot BIOS guests. Reinstall the firmware, on Debian with: apt-get install --reinstall seabios`,
    explanation: "QEMU's BIOS firmware is missing. Reinstall the seabios package.",
  }),
  accelerator_unavailable: defineError<{ accelerator: string; detail: string; kvmProblem?: KvmProblem }>({
    class: 'capability',
    message: (f) =>
      `vm_accel = ${f.accelerator}: does not work on this host (${f.detail}). ${f.kvmProblem === undefined ? 'Set' : `${kvmRemedies[f.kvmProblem]}. Otherwise, set`} vm_accel: auto to select a working accelerator`,
    explanation: 'The requested accelerator does not work on this host. Set vm_accel: auto.',
  }),
  qemu_exited: defineError<{ node: string; command: FailedCommand }>({
    class: 'runtime',
    left: 'known',
    message: (f) => `node ${f.node}: QEMU exited before the guest started`,
    explanation: 'QEMU exited before the guest started. Check its output in the error.',
  }),
  command_failed: defineError<{ command: FailedCommand }>({
    class: 'runtime',
    left: 'known',
    message: (f) => `${f.command.name} failed`,
    explanation: 'An external program failed. Check its output in the error.',
  }),
  /** `remedy` is `force` only if the process is verified to be the VM and has not been signaled yet. */
  stop_unconfirmed: defineError<{ node: string; detail: string; remedy: 'force' | null }>({
    class: 'integrity',
    left: 'unknown',
    message: (f) => `node ${f.node}: cannot confirm that QEMU has exited (${f.detail})`,
    next: (f) => (f.remedy === null ? [] : [['stop', '--force', f.node]]),
    explanation: 'Paddock cannot confirm that QEMU has exited, so its disks may still be in use.',
    commands: ['status <node>'],
  }),
  identity_mismatch: defineError<{ node: string; detail: string }>({
    class: 'integrity',
    message: (f) => `node ${f.node}: cannot verify the identity of the VM: ${f.detail}`,
    explanation: "Paddock cannot verify that a process or socket belongs to the node's VM, so it did not act on it.",
  }),
  /** The connection failed before the command was sent, so the command had no effect. */
  /** `remedy` is set if the VM runs, but the socket of its monitor is gone. */
  vm_unreachable: defineError<{ node: string; detail: string; remedy?: 'restart' }>({
    class: 'runtime',
    message: (f) => `node ${f.node}: cannot connect to QEMU (${f.detail})`,
    next: (f) => (f.remedy === undefined ? [] : [['restart', f.node]]),
    explanation: "Paddock could not connect to QEMU's monitor, so the request was not sent.",
  }),
  /**
   * The disk file that the VM has open is no longer at its path. `remedy` is `force` for a VM that is not in the
   * state, because SSH cannot reach it.
   */
  disk_deleted: defineError<{ node: string; disk: string; file: string; remedy: 'poweroff' | 'force' }>({
    class: 'conflict',
    message: (f, run) =>
      `node ${f.node}: the file of its ${f.disk} was deleted, moved or replaced while the VM was running (${f.file}). Data written since then will be missing at the next start. Copy out the data you need, then ${f.remedy === 'force' ? `run ${run(['stop', '--force', f.node])}` : 'shut down from inside the guest'}`,
    next: (f) => [f.remedy === 'force' ? ['stop', '--force', f.node] : ['ssh', f.node, '--', 'sudo', 'poweroff']],
    explanation:
      'A disk file was deleted, moved or replaced under a running VM. Copy out the data you need before stopping the VM.',
  }),
  guest_still_up: defineError<{ node: string; waitedMs: number }>({
    class: 'runtime',
    left: 'known',
    message: (f, run) =>
      `node ${f.node}: the guest did not shut down within ${formatSeconds(f.waitedMs)} and was left running, because it may still be writing. To keep waiting, run ${run(['stop', f.node])}. Otherwise run ${run(['stop', '--force', f.node])}, which loses unwritten data`,
    explanation:
      'The guest did not shut down in time. Run stop again to keep waiting; stop --force loses unwritten data.',
  }),
  /** A stop was requested while the VM was paused by a disk I/O error. */
  guest_unwritten: defineError<{
    node: string;
    file: string | null;
    noSpace: boolean;
    /** True if the guest received the shutdown request and will power off when it resumes. */
    shutdownRequested: boolean;
  }>({
    class: 'resource',
    left: 'known',
    message: (f, run) =>
      `node ${f.node}: its VM ${stallCause(f)}. Fix that and run ${run(['stop', f.node])}, or run ${run(['stop', '--force', f.node])}, which loses unwritten data`,
    explanation:
      "A disk error paused the VM, so it cannot shut down. Fix the host's storage and stop again; stop --force loses unwritten data.",
  }),
  vm_halted: defineError<{ node: string; halt: Halt }>({
    class: 'conflict',
    left: 'known',
    message: (f) =>
      `node ${f.node}: ${describeHalt(f.halt)}. ${f.halt.cause === 'accelerator' ? 'Restart the node. If this happens again, set vm_accel: tcg' : 'Restart the node'}`,
    next: (f) => [
      ['logs', f.node, ...(f.halt.cause === 'accelerator' ? ['--source', 'qemu'] : [])],
      ['restart', f.node],
    ],
    explanation: 'QEMU is still running, but the guest has halted, has panicked or was stopped by the accelerator.',
    commands: ['logs <node>', 'restart <node>'],
  }),
  vm_hangs: defineError<{ node: string; pid: number | null; silentMs: number }>({
    class: 'runtime',
    left: 'known',
    message: (f) =>
      `node ${f.node}: QEMU${f.pid === null ? '' : ` (pid ${f.pid})`} is not responding. Neither its monitors nor SSH answered for ${formatSeconds(f.silentMs)}`,
    next: (f) => [['stop', '--force', f.node]],
    explanation: 'Neither QEMU nor the guest responds. A forced stop ends the VM but loses unwritten data.',
    commands: ['stop --force <node>'],
  }),
  vm_refused: defineError<{ node: string; command: string; detail: string }>({
    class: 'runtime',
    message: (f) => `node ${f.node}: QEMU refused ${f.command} (${f.detail})`,
    explanation: 'QEMU rejected a monitor command. The error quotes its reply.',
  }),
  /** The VM is paused by a disk I/O error. QEMU retries the write when the VM resumes. */
  vm_disk_stalled: defineError<{ node: string; file: string | null; noSpace: boolean }>({
    class: 'resource',
    left: 'known',
    message: (f) => `node ${f.node}: its VM ${describeStall(f, 'start')}`,
    next: (f) => [['start', f.node]],
    explanation: 'A disk error, such as a full host file system, paused the VM. Fix the cause, then resume it.',
    commands: ['start <node>'],
  }),
  vm_paused: defineError<{ node: string; unfinished: UnfinishedChange; registration: RegistrationStatus }>({
    class: 'conflict',
    message: (f, run) =>
      `node ${f.node}: its VM is paused${unfinishedOperationClause(f.unfinished)}${registrationClause(f.registration)}. To see why, run ${run(['status'])}`,
    next: (f) => [
      ['status', f.node],
      ...applicableSuggestions(f.registration, [[commandToResume(f.unfinished), f.node]]),
    ],
    explanation: 'The command needs a running guest, but the VM is paused.',
    commands: ['status <node>', 'start <node>'],
  }),
  vm_outcome_unknown: defineError<{ node: string; command: string; detail: string }>({
    class: 'integrity',
    left: 'unknown',
    message: (f) => `node ${f.node}: QEMU did not answer ${f.command}, so the result is unknown (${f.detail})`,
    explanation: 'QEMU did not answer a request, which may have taken effect. Check the node before retrying.',
  }),
  switch_left: defineError<{ pid: number }>({
    class: 'runtime',
    left: 'known',
    message: (f) => `the lab's service (pid ${f.pid}) did not exit. Terminate it, then run the same command again`,
    explanation:
      "The lab's service, or its link to the gateway or the host, did not exit. The error names the process.",
  }),
  /** Guests use `server`, which is null if the host has no IPv4 name server. The host falls back to `working`. */
  name_server_unusable: defineError<{ server: string | null; working: string }>({
    class: 'capability',
    isWarning: true,
    message: (f) =>
      `guests cannot resolve names: they use only the first IPv4 name server in /etc/resolv.conf, and ${
        f.server === null ? 'there is none' : `${f.server} does not answer`
      }. The host falls back to ${f.working}. List a working IPv4 server first, or use a local resolver such as systemd-resolved`,
    explanation: "Guests use only the host's first IPv4 name server, which is absent or does not answer.",
    details: [
      'Paddock queries the servers only if /etc/resolv.conf lists a server that guests do not use. A start waits at most a second for them, and doctor waits longer.',
      'PADDOCK_DNS_CHECK=off prevents the queries.',
    ],
  }),
  /** `node` is the node whose forwards need the monitor. */
  human_monitor_missing: defineError<{ node?: string }>({
    class: 'capability',
    message: (f) =>
      `${f.node === undefined ? '' : `node ${f.node}: `}QEMU is built without its human monitor, so it cannot forward TCP ports, follow vm_ssh_port or change the forwards of a running node. Install a QEMU with that monitor${f.node === undefined ? '' : '. A node that has never had vm_ssh_port also starts once you remove the TCP ports from vm_ports'}`,
    explanation:
      'QEMU offers port forwards at run time only through human-monitor-command, which this build lacks. SSH on port 22 still works, and so do the UDP forwards that a node starts with.',
    commands: ['doctor'],
  }),
  relay_left: defineError<{ node: string; pid: number }>({
    class: 'runtime',
    left: 'known',
    message: (f) =>
      `node ${f.node}: the lab's service (pid ${f.pid}) did not free the node's ports. Terminate it, then run the same command again`,
    explanation: "The process that serves a node's port forwards did not free them. The error names it.",
  }),
  /** `detail` is null if the service did not answer. */
  service_failed: defineError<{ pid: number | null; detail: string | null }>({
    class: 'runtime',
    left: 'known',
    message: (f) =>
      `the lab's service ${f.detail === null ? 'does not answer' : `reports an error: ${f.detail}`}. Run the same command again${f.pid === null ? '' : `. If it fails again, first run kill -KILL ${f.pid}, which ends the lab's open shells and connections`}`,
    explanation:
      "The lab's service is busy, hangs or has met an error. If you kill it, the nodes keep running, and the next command starts it again.",
  }),
  service_outdated: defineError({
    class: 'conflict',
    message: (_, run) =>
      `the lab's service is of another build of Paddock. To replace it, which ends the lab's open shells and connections, run ${run(['up'])}. ${run(['stop'])} also ends it`,
    next: () => [['up']],
    explanation: "Another build of Paddock started the lab's service. Run paddock up to replace it, or paddock stop.",
  }),
  network_outdated: defineError({
    class: 'conflict',
    message: (_, run) =>
      `Paddock 0.11 or earlier started the lab's running nodes. Run ${run(['stop'])}, then ${run(['start'])}`,
    next: () => [['stop']],
    explanation:
      'Nodes that Paddock 0.11 or earlier started can only be stopped or deleted. Run paddock stop, then paddock start.',
  }),
  faults_need_switch: defineError({
    class: 'conflict',
    message: () =>
      "network faults need the lab's switch, but this lab has vm_network: bridge. Use tc on its tap devices, select a network of vm_nics with --network, or recreate the lab with vm_network: user",
    next: () => [['network', 'status']],
    explanation: "Only the lab's switch can inject network faults, and this lab uses a bridge.",
  }),
  switch_required: defineError<{ command: string }>({
    class: 'conflict',
    message(f) {
      const remedy =
        f.command === 'network connect'
          ? 'The bridge already puts the host on that network'
          : 'Run tcpdump on the bridge, or select a network of vm_nics with --network';
      return `${f.command} needs the lab's switch, but the inventory network has vm_network: bridge. ${remedy}`;
    },
    next: () => [['network', 'status']],
    explanation: "The command needs the lab's switch, and the inventory network uses a bridge.",
  }),
  nothing_to_capture: defineError({
    class: 'conflict',
    message: () => 'no running node uses the network switch, so there is nothing to capture',
    next: () => [['start']],
    explanation: 'A capture needs at least one running node.',
    commands: ['start'],
  }),
  unknown_network: defineError<{ name: string; known: readonly string[] }>({
    class: 'usage',
    message: (f) => `unknown network ${JSON.stringify(f.name)}. The lab has: ${f.known.join(', ')}`,
    next: () => [['network', 'status']],
    explanation: 'No node has a NIC on the given network. After adding one to vm_nics, run reload.',
    commands: ['network status'],
  }),
  console_busy: defineError<{ node: string }>({
    class: 'conflict',
    message: (f) => `node ${f.node}: another session is attached to the console. Detach that session first`,
    explanation: 'Another session is attached to the console. Detach it first.',
  }),
  root_shell_unavailable: defineError<{ node: string; problem: keyof typeof rootShellProblems }>({
    class: 'conflict',
    message: (f, run) => `node ${f.node}: cannot open a root shell, because ${rootShellProblems[f.problem](run)}`,
    next: ({ node, problem }) => [
      [{ no_device: 'restart', no_service: 'console', no_answer: 'console', paused: 'status' }[problem], node],
    ],
    explanation:
      'The root shell needs a running guest with systemd. Run up if the guest lacks the service, and restart the node if its VM lacks the device.',
  }),
  root_shell_lost: defineError<{ node: string }>({
    class: 'conflict',
    left: 'unknown',
    message: (f) =>
      `node ${f.node}: the root shell ended without an exit status, so the script may not have finished. Check whether the node has stopped or rebooted`,
    next: (f) => [['status', f.node]],
    explanation: 'The guest stopped, rebooted or ended the root shell while console --root was running a script.',
  }),
  image_unreadable: defineError<{ file: string; problem: string }>({
    class: 'integrity',
    message: (f) => `${f.file}: not a usable disk image (${f.problem})`,
    explanation: 'A file cannot be read as a disk image. Check that it is complete.',
  }),
  disk_in_the_way: defineError<{ file: string; problem: string }>({
    class: 'integrity',
    message: (f) => `${f.file}: cannot create the disk because a different file already exists (${f.problem})`,
    explanation: 'A different file is at the path of a new disk. Move it and retry.',
  }),
  firmware_mismatch: defineError<{ node: string; file: string; varsBytes: number }>({
    class: 'capability',
    message: (f) =>
      `node ${f.node}: no installed UEFI firmware matches its variable store of ${f.varsBytes} bytes (${f.file}). Reinstall the firmware that the node was created with, or recreate the node, which erases its root disk`,
    explanation: "A node's UEFI variable store needs a firmware build of another flash size. Reinstall that build.",
    details: [
      "Paddock reads the firmware descriptors in /usr/share/qemu/firmware, QEMU's data directories and /etc/qemu/firmware in order of file name, and then tries each distribution's usual paths. A file in /etc replaces another of the same name.",
      'A new node uses the first firmware. An existing node uses the first firmware whose variable store has the size of its own.',
    ],
  }),
  qemu_too_old: defineError<{ emulator: string; lacks: string }>({
    class: 'capability',
    message: (f) => `${f.emulator}: lacks ${f.lacks}. Install QEMU 7.2 or newer`,
    explanation: 'QEMU lacks a required feature. Install QEMU 7.2 or newer.',
  }),
};
