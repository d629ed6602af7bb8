// Decides whether a lab may become a copy of another lab, and builds the actions that create its nodes.
import { fail, failure, ok, type Result } from '../errors/result.ts';
import type { LabState, NodeRecord } from '../state/model.ts';
import { existingInstances } from '../state/queries.ts';
import type { Action, Authorized } from './actions.ts';
import { creationActions, teardownActions, wasNeverStarted } from './step-sequences.ts';

/** Permits creating nodes in a lab that holds no data, and deleting them again before they have run. */
export type CopyGrant = Authorized<{ readonly state: LabState | null }>;

export function authorizeCopy(state: LabState | null, name: string): Result<CopyGrant> {
  const isEmpty = state === null || (existingInstances(state).length === 0 && state.retained.length === 0);
  return isEmpty ? ok({ state } as CopyGrant) : fail(failure('lab_not_empty', { name, isTarget: true }));
}

/** True if the lab holds nothing but a copy whose creation was interrupted before any of its nodes ran. */
export function isUnfinishedCopy(state: LabState | null): boolean {
  if (state === null || state.retained.length > 0) return false;
  const records = existingInstances(state);
  const isUnfinished = (record: NodeRecord): boolean =>
    record.origin !== undefined && record.phase !== 'committed' && record.process === null && wasNeverStarted(record);
  return records.length > 0 && records.every(isUnfinished);
}

type Actions = readonly Authorized<Action>[];

const startKinds: ReadonlySet<Action['kind']> = new Set([
  'start_shares',
  'start_vm',
  'discard_memory',
  'set_up_guest',
  'grow_guest_disks',
]);

/** `create` writes the files of the nodes and starts no VM. */
export function copyActions(_grant: CopyGrant, records: readonly NodeRecord[]): Record<'create' | 'undo', Actions> {
  const create = records.flatMap((record) => creationActions(record, 'not_running'));
  return {
    create: create.filter(({ kind }) => !startKinds.has(kind)) as readonly Action[] as Actions,
    undo: records.flatMap(teardownActions) as readonly Action[] as Actions,
  };
}
