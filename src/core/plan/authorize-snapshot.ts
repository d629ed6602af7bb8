// Decides which nodes the `snapshot` commands may change, and builds their actions.
import { fail, type Failed, failure, type Failure, ok, type Result, usageError } from '../errors/result.ts';
import { isRekeyDue } from '../guest/wake.ts';
import { finishRecreateCommand } from '../report/history.ts';
import { type NicLayout, nicLayoutOf, restoredNicLayout } from '../spec/nics.ts';
import { canonicalJson, type DiskSpec } from '../spec/spec.ts';
import { type DiskLayout, disksLeftOut, savedLayout } from '../state/disk-layout.ts';
import { unfinishedRestores } from '../state/disks.ts';
import type { NodeRecord, LabState } from '../state/model.ts';
import { recordedPower } from '../state/power.ts';
import { isResizeOpen } from '../state/resize.ts';
import { type LabSnapshot, type SavedNode, snapshotNamePattern, snapshotTag } from '../state/saved-vm.ts';
import {
  findLabSnapshot,
  hasSavedShares,
  labSnapshots,
  removedNodes,
  restorableNodes,
  survivingDisks,
  withoutMemory,
} from '../state/snapshots.ts';
import { type Action, type ActionOf, type Authorized, type MutatingCommand } from './actions.ts';
import { authorizeState, isNodeProtected, type ManifestProtection } from './authorize-state.ts';
import { addedDiskActions, startActions, suspendCleanupActions } from './step-sequences.ts';

/** Permits writing and deleting the data of one snapshot on one node. The current disk contents stay. */
export type SnapshotGrant = Authorized<{ readonly snapshot: string; readonly record: NodeRecord }>;

/** Also permits discarding the node's current memory and disk contents. */
export type RestoreGrant = SnapshotGrant & {
  readonly saved: SavedNode;
  /** Null if the node has the disks that it was saved with. */
  readonly diskLayout: DiskLayout | null;
};

export interface AuthorizedSave {
  readonly grants: readonly SnapshotGrant[];
  /** Nodes outside the selection that hold data of an incomplete snapshot with the same name. */
  readonly leftovers: readonly SnapshotGrant[];
  /** All nodes of that incomplete snapshot. Only their saved data may be overwritten. */
  readonly replaced: readonly NodeRecord[];
}

export interface AuthorizedSnapshot<Grant> {
  readonly snapshot: LabSnapshot;
  readonly grants: readonly Grant[];
}

interface SaveScope {
  readonly name: string;
  readonly scope: readonly string[] | null;
  /** Accepts suspended nodes, whose disks are already saved. Only a snapshot that never becomes complete may set this. */
  readonly readsSuspended?: true;
}

/** Authorizes saving all selected nodes or none. An incomplete snapshot with the same name is replaced. */
export function authorizeSave(
  state: LabState,
  { name, scope, readsSuspended }: SaveScope,
  command: MutatingCommand = 'snapshot save',
): Result<AuthorizedSave> {
  if (!snapshotNamePattern.test(name)) {
    const problem = `snapshot name ${JSON.stringify(name)}: use up to 40 lowercase letters, digits, dots, hyphens and underscores, starting with a letter or digit`;
    return usageError(problem);
  }
  const existing = findLabSnapshot(state, name);
  if (existing?.complete === true) return fail(failure('snapshot_name_taken', { snapshot: name }));
  const selected = selectStartable(state, scope);
  if (!selected.ok) return selected;
  const records = selected.value;
  if (records.length === 0) return fail(failure('no_deployment', { command }));
  const isSaved = (record: NodeRecord): boolean =>
    readsSuspended === true && record.suspended !== undefined && recordedPower(record) === 'stopped';
  const failures = records.filter((record) => !isSaved(record)).flatMap(saveFailures);
  if (failures.length > 0) return fail(...failures);
  const holders = existing === undefined ? [] : dataHolders(state, existing);
  return ok({
    grants: records.map((record) => ({ snapshot: name, record }) as SnapshotGrant),
    leftovers: holders.filter(({ record }) => !records.includes(record)),
    replaced: holders.map(({ record }) => record),
  });
}

function saveFailures(record: NodeRecord): readonly Failure[] {
  const { name: node } = record;
  const restores = unfinishedRestores(record).map((each) => each.failure);
  if (restores.length > 0) return restores;
  if (record.suspended !== undefined) return [failure('node_suspended', { node })];
  // The inherited key, without which Paddock could not log in to such a memory, is deleted after the setup.
  const needsRekey = isRekeyDue(record) && recordedPower(record) !== 'stopped';
  if (needsRekey || addedDiskActions(record).length > 0)
    return [failure('change_unfinished', { node, change: 'start', next: ['start', node] })];
  return isResizeOpen(record) ? [failure('change_unfinished', { node, change: 'resize', next: ['resize', node] })] : [];
}

/** Selects nodes by the rules of `start`. A pending replacement is refused, because it shares the persistent disks. */
function selectStartable(state: LabState, scope: readonly string[] | null): Result<readonly NodeRecord[]> {
  const grants = authorizeState({ command: 'start', state, scope, force: false, deletePersistent: false });
  if (!grants.ok) return grants;
  const records = grants.value.flatMap(({ node }) => (node === null ? [] : (state.nodes[node] ?? [])));
  const failures = records
    .filter(({ name }) => (state.replacements[name]?.replacement ?? null) !== null)
    .map(({ name: node }) =>
      failure('change_unfinished', { node, change: 'recreate', next: finishRecreateCommand(state, node) }),
    );
  return failures.length > 0 ? fail(...failures) : ok(records);
}

/** Authorizes restoring the named nodes of a snapshot, or all of them if `scope` is null. */
export function authorizeRestore(
  state: LabState,
  name: string,
  scope: readonly string[] | null,
  { diskOnly, ...pending }: ManifestProtection & { readonly diskOnly?: boolean },
): Result<AuthorizedSnapshot<RestoreGrant>> {
  const found = findLabSnapshot(state, name);
  if (found?.complete !== true) return notFound(state, name);
  const snapshot = diskOnly === true ? withoutMemory(found) : found;
  const chosen = selectSavedNodes(state, snapshot, scope, 'restore');
  if (!chosen.ok) return chosen;
  const nodes = chosen.value;
  const names = nodes.map((saved) => saved.name);
  const selected = selectStartable(state, names);
  if (!selected.ok) return selected;
  const protectedNodes = names.filter((node) => isNodeProtected(state, node, pending));
  if (protectedNodes.length > 0)
    return fail(failure('node_protected', { nodes: protectedNodes, command: 'snapshot restore' }));
  const grants = nodes.map(
    (saved) =>
      ({
        snapshot: name,
        record: state.nodes[saved.name],
        saved,
        diskLayout: savedLayout(state, saved),
      }) as RestoreGrant,
  );
  return ok({ snapshot, grants });
}

/** Authorizes copying the named nodes of a snapshot, or all of them if `scope` is null. The nodes do not change. */
export function authorizeFreeze(
  state: LabState,
  name: string,
  scope: readonly string[] | null,
): Result<AuthorizedSnapshot<SnapshotGrant>> {
  const snapshot = findLabSnapshot(state, name);
  if (snapshot?.complete !== true) return notFound(state, name);
  const chosen = selectSavedNodes(state, snapshot, scope, 'copy');
  if (!chosen.ok) return chosen;
  const isChosen = ({ record }: SnapshotGrant): boolean => chosen.value.some(({ uuid }) => uuid === record.uuid);
  return ok({ snapshot, grants: dataHolders(state, snapshot).filter(isChosen) });
}

/** The nodes of an unfinished restore are selected together, so that none starts before all are rewound. */
function selectSavedNodes(
  state: LabState,
  snapshot: LabSnapshot,
  scope: readonly string[] | null,
  purpose: 'restore' | 'copy',
): Result<readonly SavedNode[]> {
  const saved: readonly string[] = snapshot.nodes.map(({ name }) => name);
  const requested = scope ?? saved;
  const unknown = requested.find((name) => !saved.includes(name));
  if (unknown !== undefined) {
    return usageError(`snapshot ${snapshot.name} has no node ${JSON.stringify(unknown)}; it has ${saved.join(', ')}`);
  }
  const lost = removedNodes(state, snapshot).filter((name) => requested.includes(name));
  const restorable = restorableNodes(state, snapshot);
  const intact = restorable.filter((name) => requested.includes(name));
  const unfinished = restorable.filter((name) => state.nodes[name]?.restoring === snapshot.name);
  // If a node was destroyed during an unfinished restore, its peers must still be able to finish.
  const isFinishing = purpose === 'restore' && intact.some((name) => unfinished.includes(name));
  if (lost.length > 0 && !isFinishing) {
    const [keptDisk] = survivingDisks(state, snapshot).filter(({ node }) => lost.includes(node));
    const refusal = { snapshot: snapshot.name, nodes: lost, intact, purpose, ...(keptDisk && { keptDisk }) };
    return fail(failure('snapshot_unusable', refusal));
  }
  // A node with a deleted disk stays selected, so that the check of its saved data reports it.
  const present = requested.filter((name) => lost.every((each) => each !== name));
  const selected = isFinishing ? [...present, ...unfinished] : present;
  return ok(snapshot.nodes.filter(({ name }) => selected.includes(name)));
}

/** Authorizes deleting a complete or incomplete snapshot, unless a node still needs it to finish a restore. */
export function authorizeDelete(state: LabState, name: string): Result<AuthorizedSnapshot<SnapshotGrant>> {
  const snapshot = findLabSnapshot(state, name);
  if (snapshot === undefined) return notFound(state, name);
  const grants = dataHolders(state, snapshot);
  const failures = grants.flatMap(({ record: { name: node, restoring, suspended } }): readonly Failure[] => {
    if (restoring === name) return [failure('snapshot_restore_unfinished', { node, snapshot: name })];
    return suspended?.tag === snapshotTag(name) ? [failure('node_suspended', { node })] : [];
  });
  return failures.length > 0 ? fail(...failures) : ok({ snapshot, grants });
}

/** Matches nodes by name, because a later instance inherits the persistent disks with their snapshots. */
function dataHolders(state: LabState, snapshot: LabSnapshot): readonly SnapshotGrant[] {
  return snapshot.nodes
    .flatMap(({ name }) => state.nodes[name] ?? [])
    .filter(({ phase }) => phase === 'committed')
    .map((record) => ({ snapshot: snapshot.name, record }) as SnapshotGrant);
}

function notFound(state: LabState, snapshot: string): Failed {
  const known = labSnapshots(state).flatMap(({ name, complete }) => (complete ? [name] : []));
  return fail(failure('snapshot_not_found', { snapshot, known }));
}

/** Refuses to delete a single disk's part of a lab snapshot or of a suspended node. */
export function requireUnusedDiskSnapshot(
  state: LabState,
  { record, path, tag }: { readonly record: NodeRecord; readonly path: string; readonly tag: string },
): Result<void> {
  const { name: node } = record;
  if (record.suspended?.tag === tag) return fail(failure('node_suspended', { node }));
  const owner = labSnapshots(state).find(
    ({ name, nodes }) => snapshotTag(name) === tag && nodes.some(({ uuid }) => uuid === record.uuid),
  );
  return owner === undefined
    ? ok(undefined)
    : fail(failure('disk_snapshot_in_use', { node, path, snapshot: owner.name }));
}

type Actions = readonly Authorized<Action>[];

export function snapshotActions(
  kind: 'unmount_shares' | 'pause_vm' | 'continue_vm' | 'save_vm' | 'save_disks' | 'delete_saved_vm' | 'freeze_node',
  grants: readonly SnapshotGrant[],
): Actions {
  return authorized(grants.map(({ snapshot, record: { name: node, uuid } }) => ({ kind, node, uuid, snapshot })));
}

/**
 * Returns the phases of a restore. `starting` holds the nodes to start, as they will be after the revert.
 */
export function restoreActions(
  grants: readonly RestoreGrant[],
  starting: readonly NodeRecord[],
): Record<'stop' | 'revert' | 'start' | 'setUp', Actions> {
  // A new QEMU process also drops the network frames that were queued for or by the old process.
  const stop = grants.map(({ record: { name: node, uuid } }): Action => ({ kind: 'stop_vm', node, uuid, force: true }));
  const revert = grants.flatMap((grant): readonly Action[] => {
    const target = { node: grant.record.name, uuid: grant.record.uuid };
    const shares = rewoundShares(grant);
    const nics = rewoundNics(grant);
    return [
      ...suspendCleanupActions(grant.record),
      ...(shares === null ? [] : [{ kind: 'set_shares' as const, ...target, ...shares }]),
      ...(nics === null ? [] : [{ kind: 'set_nics' as const, ...target, ...nics }]),
      ...rewindDiskActions(grant),
      { kind: 'revert_disks', ...target, snapshot: grant.snapshot },
    ];
  });
  const start = starting.flatMap((record) => startActions(record)).filter(({ kind }) => kind !== 'discard_memory');
  const isLaunch = ({ kind }: Action): boolean => kind === 'start_shares' || kind === 'start_vm';
  return {
    stop: authorized(stop),
    revert: authorized(revert),
    start: authorized(start.filter(isLaunch)),
    setUp: authorized(start.filter((action) => !isLaunch(action))),
  };
}

/** Saved memory needs the disks that it was saved with. An interrupted addition is finished, so that a file is retained. */
function rewindDiskActions({ record, diskLayout }: RestoreGrant): readonly Action[] {
  if (diskLayout === null) return [];
  return [...addedDiskActions(record), { kind: 'set_disks', node: record.name, uuid: record.uuid, ...diskLayout }];
}

/** The attached disks that the snapshot lacks. */
export function detachedDisks({ record, diskLayout }: RestoreGrant): readonly DiskSpec[] {
  return diskLayout === null ? [] : disksLeftOut(record, diskLayout);
}

/** The shares that the saved memory needs. Null if the node keeps its current shares. */
export function rewoundShares({
  record,
  saved,
}: RestoreGrant): Pick<ActionOf<'set_shares'>, 'shares' | 'savedTag'> | null {
  if (saved.memory === null || hasSavedShares(record, saved.memory)) return null;
  const { shares } = saved.memory;
  return shares === undefined ? { shares: [] } : { shares: shares.specs, savedTag: shares.firstTag };
}

/** Saved memory needs the NICs that it was saved with, and the saved disks are configured for them. Null if the node has them. */
export function rewoundNics({ record, saved }: RestoreGrant): NicLayout | null {
  const restored = restoredNicLayout(record.spec, saved);
  return canonicalJson(nicLayoutOf(record.spec)) === canonicalJson(restored) ? null : restored;
}

function authorized(actions: readonly Action[]): Actions {
  return actions as Actions;
}
