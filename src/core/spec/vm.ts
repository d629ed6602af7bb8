// Backend-independent VM types: sockets, firmware, exits and I/O stalls.

/** Socket paths must fit in `Layout.socketPathLimit`. */
export interface VmSockets {
  readonly monitor: string;
  /** For probes only: QMP serves one client at a time. */
  readonly probe: string;
  readonly console: string;
  /** The lab's switch connects here. */
  readonly network: string;
  /** The pid file. QEMU locks it before binding the sockets, which prevents a duplicate launch. */
  readonly lock: string;
}

/** The sockets with which the lab's service serves a VM. They are no longer than its other socket paths, which preflight has checked. */
export function relaySockets({
  monitor,
}: VmSockets): Readonly<Record<'monitor' | 'login' | 'datagrams' | 'tunnel' | 'watcher', string>> {
  return {
    monitor: `${monitor}.r`,
    login: `${monitor}.l`,
    datagrams: `${monitor}.u`,
    tunnel: `${monitor}.t`,
    watcher: `${monitor}.w`,
  };
}

/** The socket on which an added NIC listens for the switch. It is no longer than the VM's other socket paths. */
export function nicSocket({ network }: VmSockets, index: number): string {
  return `${network}${index}`;
}

/** The socket of `console --root`. It is no longer than the VM's other socket paths. */
export function rootShellSocket({ console }: VmSockets): string {
  return `${console}.r`;
}

/** Prefers BIOS, which every amd64 host has. arm64 supports only UEFI. */
export function chooseFirmware(arch: 'amd64' | 'arm64', boot: 'bios' | 'uefi' | 'both'): 'bios' | 'uefi' {
  if (arch === 'arm64') return 'uefi';
  return boot === 'uefi' ? 'uefi' : 'bios';
}

export interface AcceleratorReport {
  readonly accelerator: 'kvm' | 'hvf' | 'tcg';
  /** User-facing explanation of the choice. */
  readonly reason: string;
}

export type KvmProblem = keyof typeof kvmRemedies;

export const kvmRemedies = {
  absent: 'Enable virtualization in the firmware settings, or nested virtualization if this host is a VM',
  nested: 'Enable nested virtualization for this VM in its hypervisor',
  wsl: 'On Windows 11, set nestedVirtualization=true under [wsl2] in .wslconfig, then run wsl --shutdown',
  blacklisted: 'Remove that entry and reboot. VirtualBox may then be unable to run its VMs',
  virtualbox: "Stop VirtualBox's VMs, then run paddock doctor",
  not_loaded: 'Load it with sudo modprobe. If that fails, enable virtualization in the firmware settings',
  not_passed: 'If this is a container, start it with --device /dev/kvm',
  denied: 'Run sudo usermod -aG kvm $USER, then log in again',
  no_group: 'Run sudo chgrp kvm /dev/kvm && sudo chmod g+rw /dev/kvm && sudo usermod -aG kvm $USER, then log in again',
  probe_failed: 'Stop other hypervisors, and run paddock doctor again when the host is idle',
} as const;

/** `problem` is null if no change to the host's KVM would help. */
export function describeEmulation(problem: KvmProblem | null, detail: string): string {
  return `guests use slow software emulation: ${detail}${problem === null ? '' : `. ${kvmRemedies[problem]}`}`;
}

/** Why a guest has stopped for good while its QEMU process lives on: `halt`, a kernel panic or a failure of KVM or HVF. */
export interface Halt {
  readonly cause: 'guest' | 'panic' | 'accelerator';
  /** The kernel's reason for the panic, or QEMU's message. */
  readonly detail: string | null;
}

export function describeHalt({ cause, detail }: Halt): string {
  const summaries = {
    guest: 'the guest has halted without powering off',
    panic: 'the guest halted with a kernel panic',
    accelerator: 'the accelerator has stopped the guest',
  };
  return detail === null ? summaries[cause] : `${summaries[cause]} (${detail})`;
}

/** Why the monitor of a running VM is unusable. */
export interface MonitorProblem {
  /** False if the monitor exists but does not answer. */
  readonly isGone: boolean;
  /** The earlier path of a lab directory that was moved. */
  readonly movedFrom: string | null;
}

export function describeMonitorProblem({ isGone, movedFrom }: MonitorProblem): string {
  if (!isGone) return 'its QEMU process is running, but its monitor does not answer. The VM may be hung';
  const cause =
    movedFrom === null
      ? 'its QEMU process is running, but its monitor is gone'
      : `its monitor is unreachable because the lab directory was moved from ${movedFrom} while the VM was running`;
  return `${cause}. A shutdown can only be requested over SSH. Restart the node to restore the monitor`;
}

/**
 * How a VM exited outside Paddock: guest power-off, a signal that QEMU logged, `quit` from another monitor client,
 * SIGKILL or a crash (`killed`), or a clean exit with no logged cause.
 */
export type VmExitKind = 'by_guest' | 'by_signal' | 'by_monitor' | 'killed' | 'unexplained';

export interface VmExit {
  readonly kind: VmExitKind;
  /** The message that QEMU logged, if any. */
  readonly output: string | null;
}

/** QEMU's run state for a VM paused by a disk error. */
export const ioError = 'io-error';

/** QEMU's run state for a VM whose saved memory has not been loaded yet. */
export const awaitingMemory = 'inmigrate';

/** A disk error that paused the VM. QEMU retries the request on resume, so no data is lost. */
export interface DiskStall {
  readonly file: string;
  /** True when the host's file system is full, false for any other error. */
  readonly noSpace: boolean;
}

type Stall = Pick<DiskStall, 'noSpace'> & { readonly file: string | null };

/** Describes the stall as a phrase that follows the VM name. */
export function stallCause({ file, noSpace }: Stall): string {
  const where = file ?? 'one of its disks';
  return `is paused because ${noSpace ? `the file system of ${where} is full` : `${where} could not be read or written`}`;
}

/** Describes the stall and how to resume the VM. */
export function describeStall(stall: Stall, command: 'start' | 'up' | 'resize'): string {
  const rest = stall.noSpace
    ? `no data is lost unless it is stopped, and once you free space, ${command} resumes it`
    : `nothing more is written until ${command} resumes it`;
  return `${stallCause(stall)}; ${rest}`;
}

/** Advice to append to the last output of a QEMU process. Empty unless that shows a known bug. */
export function adviseOnCrash(output: string): string {
  if (!output.includes('net_fill_rstate')) return '';
  return '. QEMU 10.0.17, 11.1.5 and 11.2 fix this abort. vm_default_route: management avoids it for downloads, but is not filtered';
}
