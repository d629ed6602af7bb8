// A node's power state, as the state records it. Only evidence shows whether the record is still true.
import type { NodeRecord } from './model.ts';

/** `launched` means that a process exists, but that the guest has not run in it. */
export type Power = 'stopped' | 'launched' | 'running';

/** The last recorded power state. A step that is running or has failed does not change it. */
export function recordedPower({ vm }: Pick<NodeRecord, 'vm'>): Power {
  if (vm.state === 'destroyed') return 'stopped';
  return vm.outputs.power ?? (vm.state === 'complete' ? 'running' : 'stopped');
}

/**
 * The power state that a completed step left. Null if the last step on the VM is unfinished or failed, or if there has
 * been none.
 */
export function settledPower(record: Pick<NodeRecord, 'vm'>): Power | null {
  const { state } = record.vm;
  return state === 'complete' || state === 'destroyed' ? recordedPower(record) : null;
}

/**
 * For a VM seen running, true if the state disagrees, as after a failed stop or a restored state file. The start step
 * corrects the state.
 */
export function needsPowerReconciliation(record: NodeRecord): boolean {
  return settledPower(record) === 'stopped' || record.vm.state === 'error' || isParked(record);
}

/** True from the moment that a recreate sets the VM aside for its replacement, until the next start or stop. */
export function isParked({ vm }: Pick<NodeRecord, 'vm'>): boolean {
  return vm.outputs.isParked === true;
}
