// Finds what prevents a command on a node: protection, incompatible retained disks and interrupted changes.
import { type NodeName, unreachable, type Uuid } from '../base/primitives.ts';
import { failure, type Failure } from '../errors/result.ts';
import type { SharedPolicy } from '../spec/spec.ts';
import type { NodeRecord, RegistrationStatus, LabState } from '../state/model.ts';
import { hasSucceeded } from '../state/operations.ts';
import type { DiskRef } from './actions.ts';
import { compareEnvelope } from './diff.ts';
import { disksToKeep, findDiskMismatches } from './disks.ts';
import type { UnfinishedChange, DesiredNode, Blocker, PlanNode } from './model.ts';
import { creationBegan } from './step-kinds.ts';
import { sharedAddress } from './address-conflicts.ts';

type Planned = Pick<PlanNode, 'name' | 'outcome' | 'committed' | 'desired'>;

/** Returns the blockers of a node that are visible in the state, without probing the host. */
export function findBlockers(node: Planned, state: LabState | null): readonly Blocker[] {
  const { name, outcome, committed, desired } = node;
  if (state === null || committed?.phase === 'destroying' || committed?.phase === 'creating') return [];
  const wasProtected = state.lab?.applied[name]?.protect === true;
  const hasProtection = desired === null ? wasProtected : isProtected({ desired, wasProtected });
  switch (outcome) {
    case 'missing':
      return hasProtection ? [{ kind: 'protected', command: 'destroy' }] : [];
    case 'recreate':
    case 'envelope-drift':
      return [
        ...(hasProtection ? [{ kind: 'protected', command: 'recreate' } as const] : []),
        ...retainedDiskBlockers(desired, state),
      ];
    case 'create':
      return retainedDiskBlockers(desired, state);
    case 'resize':
    case 'unchanged':
      return [];
    default:
      return unreachable(outcome);
  }
}

function retainedDiskBlockers(desired: DesiredNode | null, state: LabState): readonly Blocker[] {
  if (desired === null) return [];
  return findDiskMismatches(desired.spec, state).map((mismatch) => ({ kind: 'kept_disk', ...mismatch }) as const);
}

/** Applied protection lasts until the manifest says `vm_protect: false`, so that deleting a line cannot cost a disk. */
export function isProtected(node: {
  readonly desired: Pick<DesiredNode, 'protect' | 'removesProtection'>;
  readonly wasProtected: boolean;
}): boolean {
  return node.desired.protect || (node.wasProtected && !node.desired.removesProtection);
}

type BlockedNode = Pick<PlanNode, 'name' | 'obstacles'>;

/** Converts blockers to the failures that the blocked commands would report. */
export function blockerFailures(nodes: readonly BlockedNode[]): readonly Failure[] {
  const protectionFailures = (['recreate', 'destroy'] as const).flatMap((command): readonly Failure[] => {
    const names = nodes.filter((node) => isProtectedFrom(node, command)).map(({ name }) => name);
    return names.length === 0 ? [] : [failure('node_protected', { nodes: names, command })];
  });
  const diskFailures = nodes.flatMap(({ name: node, obstacles }) =>
    obstacles.flatMap((each): readonly Failure[] => {
      if (each.kind !== 'kept_disk') return [];
      const { path, problem, remedy, deletable } = each;
      return [failure('retained_incompatible', { node, path, problem, remedy, deletable })];
    }),
  );
  return [...protectionFailures, ...diskFailures];
}

function isProtectedFrom({ obstacles }: BlockedNode, command: 'recreate' | 'destroy'): boolean {
  return obstacles.some((each) => each.kind === 'protected' && each.command === command);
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
