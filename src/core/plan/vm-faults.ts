import type { Evidence } from '../recovery/evidence.ts';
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

export function hasPause(record: NodeRecord, vm?: Evidence): boolean {
  return vmFaults(record, vm).some(({ kind }) => kind === 'pause');
}
