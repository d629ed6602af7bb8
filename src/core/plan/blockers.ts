// Finds what prevents a command on a node: protection, incompatible retained disks and interrupted changes.
import type { NodeName, Uuid } from '../base/primitives.ts';
import { failure, type Failure } from '../errors/result.ts';
import type { SharedPolicy } from '../spec/spec.ts';
import type { NodeRecord, RegistrationStatus, LabState } from '../state/model.ts';
import { hasSucceeded } from '../state/operations.ts';
import type { DiskRef } from './actions.ts';
import { hasChange } from './changes.ts';
import type { Blocker, UnfinishedChange } from './conflicts.ts';
import { compareEnvelope } from './diff.ts';
import { disksToKeep, findDiskMismatches } from './disks.ts';
import type { DesiredNode, NodeDiff, PlanAction, PlanNode } from './model.ts';
import { creationBegan } from './step-kinds.ts';
import { sharedAddress } from './address-conflicts.ts';

export function findBlockers(action: PlanAction, node: NodeDiff, state: LabState | null): readonly Blocker[] {
  const { name, committed, desired } = node;
  if (state === null || committed?.phase === 'destroying' || committed?.phase === 'creating') return [];
  const protection = [failure('node_protected', { nodes: [name], command: action })];
  if (desired === null) return state.lab?.applied[name]?.protect === true ? protection : [];
  if (action !== 'create' && action !== 'reload' && action !== 'recreate') return [];
  const mismatches = findDiskMismatches(desired.spec, state, action === 'reload' ? state.nodes[name] : undefined);
  const disks = mismatches.map((mismatch) => failure('retained_incompatible', { node: name, ...mismatch }));
  return action === 'recreate' && isProtected(node) ? [...protection, ...disks] : disks;
}

/** Applied protection lasts until the manifest says `vm_protect: false`, so that deleting a line cannot cost a disk. */
export function isProtected(node: NodeDiff): boolean {
  const { desired } = node;
  return desired !== null && (desired.protect || (hasChange(node, 'protection_removed') && !desired.removesProtection));
}

/** Lists the blockers of the nodes, with one failure for all nodes that are protected from the same command. */
export function blockerFailures(planned: readonly Pick<PlanNode, 'blockers'>[]): readonly Failure[] {
  const all = planned.flatMap(({ blockers }) => blockers);
  const protections = ['recreate', 'destroy'].flatMap((command) => {
    const nodes = all.flatMap((each) =>
      each.reason === 'node_protected' && each.command === command ? each.nodes : [],
    );
    return nodes.length === 0 ? [] : [failure('node_protected', { nodes, command })];
  });
  return [...protections, ...all.filter(({ reason }) => reason !== 'node_protected')];
}

/** Builds the failure for a command that needs a running VM. */
export function notRunning(
  state: Pick<LabState, 'nodes' | 'replacements'> | null,
  record: NodeRecord,
  registration: RegistrationStatus,
): Failure {
  return (
    suspensionFailures(record)[0] ??
    failure('vm_not_running', {
      node: record.name,
      unfinished: findUnfinishedChange(state, record),
      registration,
    })
  );
}

/** Refuses a suspended node, for commands that need its guest or would invalidate its memory. */
export function suspensionFailures({ name: node, phase, suspended, restoring }: NodeRecord): readonly Failure[] {
  if (phase !== 'committed' || suspended === undefined) return [];
  // A node cannot resume until the restore that suspended it has finished.
  if (restoring !== undefined) return [failure('snapshot_restore_unfinished', { node, snapshot: restoring })];
  return [failure('node_suspended', { node })];
}

/** Returns the unfinished change of a node. Losing its address to a newer node implies an unfinished recreate. */
export function findUnfinishedChange(
  state: Pick<LabState, 'nodes' | 'replacements'> | null,
  record: NodeRecord,
): UnfinishedChange {
  const { name, phase } = record;
  if (phase === 'destroying') return 'destruction';
  if (phase === 'creating') return 'creation';
  const hasToMove = sharedAddress(state?.nodes ?? {}, record)?.older === name;
  return hasToMove || (state?.replacements[name]?.replacement ?? null) !== null ? 'recreate' : null;
}

/**
 * `resume` continues building the replacement of an interrupted recreate. `finish` means that the replacement is
 * current and the superseded instance remains. `fresh` means that there is no usable, matching replacement.
 */
type RecreateMode = 'resume' | 'finish' | 'fresh';

interface WantedReplacement {
  readonly desired: DesiredNode;
  readonly shared: SharedPolicy;
  /** The instances whose files are missing. */
  readonly lost: ReadonlySet<Uuid>;
  readonly givenUp: readonly DiskRef[];
}

/** Decides how a recreate continues from an interrupted one. */
export function chooseRecreateMode(
  state: LabState | null,
  { desired, shared, lost, givenUp }: WantedReplacement,
): RecreateMode {
  const { name } = desired.spec;
  const replacement = state?.replacements[name];
  if (state === null || replacement === undefined) return 'fresh';
  const { replacement: next, superseded } = replacement;
  const instance = next?.record ?? state.nodes[name];
  const applied = next?.applied ?? state.lab?.applied[name];
  if (instance === undefined || applied?.specHash !== desired.specHash) return 'fresh';
  if (lost.has(instance.uuid)) return 'fresh';
  if (compareEnvelope(instance.labSettings, shared).length > 0) return 'fresh';
  // A template has the results of steps that may have been edited since.
  if (instance.origin !== undefined) return 'fresh';
  const has = (disk: DiskRef): boolean => instance.disks.some(({ diskUuid }) => diskUuid === disk.diskUuid);
  if (next !== null)
    return disksToKeep(state, desired.spec, givenUp).every(has) && !givenUp.some(has) ? 'resume' : 'fresh';
  if (givenUp.length > 0) return 'fresh';
  // A successful --no-wait recreate also leaves a superseded instance. Repeating it requests a new instance.
  if (hasSucceeded(state, findCreatingOperation(state, name))) return 'fresh';
  return superseded.some((record) => record.phase === 'destroying') ? 'finish' : 'fresh';
}

/** Returns the operation that created the latest instance, or null if its event has been pruned. */
export function findCreatingOperation({ events }: Pick<LabState, 'events'>, name: NodeName): Uuid | null {
  return events.findLast(({ node, text }) => node === name && text === creationBegan)?.operationId ?? null;
}
