// Tracks suspended nodes. A node is suspended while its next start must load saved memory instead of booting.
import type { NodeRecord } from './model.ts';
import type { SavedVm } from './saved-vm.ts';

/** Sets the saved VM that the next start loads. Without saved memory, the next start boots the guest. */
export function withSuspension(record: NodeRecord, saved: SavedVm | null): NodeRecord {
  const { suspended: _previous, ...rest } = record;
  return saved?.memory ? { ...rest, suspended: { tag: saved.tag, memory: saved.memory } } : rest;
}

/** True if a suspend may have left data on the host, whether or not the node is still suspended. */
export function hasSuspendData(record: NodeRecord): boolean {
  return record.vm.outputs.suspendData === true;
}

/** Only a forced stop ends a suspension. Any stop deletes the data of a suspension that has ended. */
export function stopDiscardsMemory(record: NodeRecord, { force }: { readonly force: boolean }): boolean {
  return record.suspended === undefined ? hasSuspendData(record) : force;
}
