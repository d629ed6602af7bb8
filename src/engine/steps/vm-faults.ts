// Applies faults to a VM, and removes them.
import type { Result } from '../../core/errors/result.ts';
import { hasPause, vmFaults } from '../../core/plan/vm-faults.ts';
import { diskSerial, rootSerial } from '../../core/spec/devices.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import type { LockCheck } from '../../core/state/permits.ts';
import type { DiskFault } from '../../core/state/vm-faults.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

/** Gives the VM exactly the faults of its committed record. */
export function applyVmFaults(ports: EnginePorts, lock: LockCheck, record: NodeRecord): Promise<Result<void>> {
  const disks = new Map<string, DiskFault>();
  for (const fault of vmFaults(record)) {
    if (fault.kind === 'pause') continue;
    const dataDisk = record.spec.disks.find(({ path }) => path === fault.disk);
    disks.set(dataDisk === undefined ? rootSerial : diskSerial(dataDisk.id, ports.identifiers.sha256), fault);
  }
  const runState = hasPause(record) ? 'paused' : 'unchanged';
  return ports.hypervisor.setFaults(lock, vmTarget(ports.layout, record), { disks, runState });
}

/** Leaves the record to the caller. A VM that another command has paused stays paused. */
export function removeVmFaults(ports: EnginePorts, lock: LockCheck, record: NodeRecord): Promise<Result<void>> {
  const runState = hasPause(record) ? 'running' : 'unchanged';
  return ports.hypervisor.setFaults(lock, vmTarget(ports.layout, record), { disks: new Map(), runState });
}
