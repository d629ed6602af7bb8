// Identifies the data that a command discards or changes, by the UUIDs of the instances and disks that hold it.
import type { Uuid } from '../base/primitives.ts';
import { persistentDisks, reattachableDisks } from '../state/disks.ts';
import type { NodeRecord, LabState } from '../state/model.ts';
import { givenUpDisks, type Grant } from './actions.ts';
import { changeRules } from './changes.ts';
import type { Plan } from './model.ts';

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

/** The nodes whose root disks the grants delete. */
export function erasedNodes(state: LabState | null, grants: readonly Grant[]): readonly NodeRecord[] {
  return grants.flatMap(({ kind, node }) =>
    kind === 'destroy' || kind === 'recreate' ? (state?.nodes[node] ?? []) : [],
  );
}

/** The discarded data, the instances whose disks change or lose protection, and the retained disks of new nodes. */
export function affectedByPlan({
  state,
  plan,
  grants,
}: {
  readonly state: LabState | null;
  readonly plan: Plan;
  readonly grants: readonly Grant[];
}): readonly Uuid[] {
  if (state === null) return [];
  const affected = [...discardedByGrants(state, grants)];
  for (const { name, desired, changes } of plan.nodes) {
    const grant = grants.find(({ node }) => node === name);
    if (grant === undefined || desired === null) continue;
    if (grant.kind === 'create')
      affected.push(...reattachableDisks(state, desired.spec).map(({ diskUuid }) => diskUuid));
    const record = state.nodes[name];
    if (record !== undefined && changes.some(({ kind }) => changeRules[kind].affectsData)) affected.push(record.uuid);
  }
  return affected;
}

/** The instance and its persistent disks, which may be older than the instance. */
export function allDataOf(record: NodeRecord): readonly Uuid[] {
  return [record.uuid, ...persistentDisks(record).map(({ diskUuid }) => diskUuid)];
}
