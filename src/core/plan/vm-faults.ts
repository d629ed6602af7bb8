// Which faults a VM has, and which work they prevent.
import { failure, type Failure } from '../errors/result.ts';
import type { Evidence } from '../recovery/evidence.ts';
import { rootDiskPath } from '../spec/disks.ts';
import type { NodeRecord } from '../state/model.ts';
import { recordedPower } from '../state/power.ts';
import { withOutputs } from '../state/resources.ts';
import type { VmFault } from '../state/vm-faults.ts';

/** Without `vm`, this trusts the state, which may not show yet that the process has exited. */
export function vmFaults(record: NodeRecord, vm?: Evidence): readonly VmFault[] {
  const { vmFaults: recorded, process } = record;
  if (recorded === undefined || vm?.kind === 'not_running' || recordedPower(record) === 'stopped') return [];
  if (vm?.kind === 'running' && vm.pid !== null && vm.pid !== recorded.pid) return [];
  return process?.pid === recorded.pid && process.startTime === recorded.startTime ? recorded.faults : [];
}

/** A disk has one fault at a time. Failed writes can damage a file system, so that disk is never reformatted again. */
export function withVmFault(record: NodeRecord, fault: VmFault): NodeRecord {
  if (record.process === null) throw new Error(`${record.name} has no recorded process`);
  const { pid, startTime } = record.process;
  const faults = [...vmFaults(record).filter((earlier) => diskOf(earlier) !== diskOf(fault)), fault];
  const failing = record.spec.disks.find(({ path }) => fault.kind === 'disk_errors' && path === fault.disk);
  const disks = record.disks.map((disk) => (disk.disk === failing?.id ? withOutputs(disk, { restored: true }) : disk));
  return { ...record, disks, vmFaults: { pid, startTime, faults } };
}

export function withoutVmFaults({ vmFaults: _, ...record }: NodeRecord): NodeRecord {
  return record;
}

function diskOf(fault: VmFault): string | null {
  return fault.kind === 'pause' ? null : fault.disk;
}

const prevents = {
  /** A check that needs only the root disk, or the user's session, which may use a faulty data disk on purpose. */
  login: (fault) => fault.kind === 'pause' || (fault.kind !== 'disk_iops' && fault.disk === rootDiskPath),
  /** Paddock's scripts and the user's steps, which can touch every disk. */
  script: (fault) => fault.kind !== 'disk_iops',
  /** Any change to the VM or its snapshots. */
  change: () => true,
} satisfies Record<string, (fault: VmFault) => boolean>;

export function faultFailures(record: NodeRecord, work: keyof typeof prevents, vm?: Evidence): readonly Failure[] {
  const faults = vmFaults(record, vm).filter(prevents[work]);
  return faults.length === 0 ? [] : [failure('fault_active', { node: record.name, faults })];
}
