// Identifies the data that a command discards, by the UUIDs of the instances and disks that hold it.
import type { Uuid } from '../base/primitives.ts';
import { persistentDisks } from '../state/disks.ts';
import type { NodeRecord, Operation, LabState } from '../state/model.ts';
import { givenUpDisks, type Grant } from './actions.ts';

export function discardedByGrants(state: LabState | null, grants: readonly Grant[]): readonly Uuid[] {
  const discarded: Uuid[] = [];
  for (const grant of grants) {
    if (grant.kind === 'purge' || grant.kind === 'delete_retained')
      discarded.push(...(state?.retained ?? []).map(({ diskUuid }) => diskUuid));
    discarded.push(...givenUpDisks(grant).map(({ diskUuid }) => diskUuid));
    const record = grant.node === null ? undefined : state?.nodes[grant.node];
    if (record === undefined || record.phase === 'destroyed') continue;
    if (grant.kind === 'destroy') discarded.push(...(grant.deletePersistent ? allDataOf(record) : [record.uuid]));
    const discardsMemory = grant.kind === 'stop' && grant.force && record.suspended !== undefined;
    if (grant.kind === 'recreate' || discardsMemory) discarded.push(record.uuid);
  }
  return discarded;
}

/** The instance and its persistent disks, which may be older than the instance. */
export function allDataOf(record: NodeRecord): readonly Uuid[] {
  return [record.uuid, ...persistentDisks(record).map(({ diskUuid }) => diskUuid)];
}

/** Finds the operation that created an instance or a disk. `history` is ordered newest first. */
export function findCreation(history: readonly Operation[], uuid: Uuid): Operation | undefined {
  // A retained disk that is attached again also has a `create_data_disk` step.
  return history.findLast(({ steps }) =>
    steps.some(
      ({ action }) =>
        (action.kind === 'create_root_disk' && action.uuid === uuid) ||
        (action.kind === 'create_data_disk' && action.diskUuid === uuid),
    ),
  );
}
