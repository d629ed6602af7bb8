// Extends the grants of `recreate` to the deletion of persistent disks.
import type { Uuid } from '../base/primitives.ts';
import { lastingDisks } from '../state/disks.ts';
import type { LabState } from '../state/model.ts';
import type { Authorized, Grant } from './actions.ts';
import type { LabPlan } from './model.ts';

/** With `true`, the persistent and retained disks of every selected node. Otherwise only the listed ones. */
export type PersistentDeletion = boolean | readonly Uuid[];

export function authorizeDeletion(
  grants: readonly Authorized<Grant>[],
  { plan, state }: { readonly plan: LabPlan; readonly state: LabState | null },
  deletion: PersistentDeletion = false,
): readonly Authorized<Grant>[] {
  if (deletion === false || state === null) return grants;
  return grants.map((grant) => {
    const { desired = null, committed = null } = plan.nodes.find(({ name }) => name === grant.node) ?? {};
    // An unfinished creation continues with the disks that it has.
    const isNew = grant.kind === 'recreate' || (grant.kind === 'create' && committed?.phase !== 'creating');
    if (!isNew || desired === null) return grant;
    const disks = new Map(
      lastingDisks(state, desired.spec).map(({ disk, diskUuid }) => [diskUuid, { disk, diskUuid }]),
    );
    const givenUp = [...disks.values()].filter(({ diskUuid }) => deletion === true || deletion.includes(diskUuid));
    return { ...grant, givenUp };
  });
}
