// Queries and state transitions for lab snapshots.
import type { NodeName, Sha256, Uuid } from '../base/primitives.ts';
import { clearedReformatOutputs } from '../spec/disks.ts';
import { nicLayoutOf, restoredNicLayout } from '../spec/nics.ts';
import { canonicalJson, type NodeSizes } from '../spec/spec.ts';
import { commitDisks, savedLayout, withDisks } from './disk-layout.ts';
import { diskMarks, type NodeRecord, type LabState, type RetainedDisk } from './model.ts';
import { commitDevices, updateInstance, updateNode, withNics } from './nodes.ts';
import { withProvisioning } from './provisioning.ts';
import { beginResize, commitResize, observedSpec } from './resize.ts';
import { isDiskResource, type Resource, allDisks, mapResources, withOutputs, withoutOutputs } from './resources.ts';
import { type LabSnapshot, type SavedDisk, type SavedMemory, type SavedNode, snapshotTag } from './saved-vm.ts';
import { withSuspension } from './suspension.ts';

/** Oldest first, including incomplete snapshots. */
export function labSnapshots(state: LabState | null): readonly LabSnapshot[] {
  return state?.lab?.snapshots ?? [];
}

export function findLabSnapshot(state: LabState, name: string): LabSnapshot | undefined {
  return labSnapshots(state).find((snapshot) => snapshot.name === name);
}

/** The saved nodes that have since been destroyed or recreated. */
export function removedNodes(state: LabState | null, { nodes }: LabSnapshot): readonly NodeName[] {
  return nodes
    .filter(({ name, uuid }) => state?.nodes[name]?.uuid !== uuid || state.nodes[name].phase !== 'committed')
    .map(({ name }) => name);
}

/** The saved nodes that were removed, or whose saved data was on a disk that has been deleted. */
export function lostNodes(state: LabState | null, snapshot: LabSnapshot): readonly NodeName[] {
  const removed = removedNodes(state, snapshot);
  const isLost = ({ name, disks }: SavedNode): boolean =>
    state === null ||
    removed.includes(name) ||
    disks.some(({ diskUuid }) => diskUuid !== undefined && !hasDisk(state, name, diskUuid));
  return snapshot.nodes.filter(isLost).map(({ name }) => name);
}

/** An unfinished replacement returns its reattached disks if it is rolled back. */
function hasDisk({ nodes, replacements, retained }: LabState, node: NodeName, diskUuid: Uuid): boolean {
  const holders = [nodes[node]?.disks, replacements[node]?.replacement?.record.disks, retained];
  return holders.some((disks = []) => disks.some((disk) => disk.diskUuid === diskUuid));
}

/** The saved data disks that still exist, whether they are attached or retained. */
export function survivingDisks(
  state: LabState,
  { nodes }: LabSnapshot,
): readonly Pick<RetainedDisk, 'node' | 'path'>[] {
  return nodes.flatMap(({ name: node, disks }) => {
    const isSaved = ({ diskUuid }: { readonly diskUuid: Uuid }) => disks.some((saved) => saved.diskUuid === diskUuid);
    const record = state.nodes[node]?.phase === 'committed' ? state.nodes[node] : undefined;
    const attached = record?.spec.disks.filter(({ id }) =>
      record.disks.some((each) => each.disk === id && isSaved(each)),
    );
    return [...(attached ?? []), ...state.retained.filter(isSaved)].map(({ path }) => ({ node, path }));
  });
}

/** The nodes that can return to this snapshot. */
export function restorableNodes(state: LabState | null, snapshot: LabSnapshot): readonly NodeName[] {
  const lost = lostNodes(state, snapshot);
  return snapshot.complete ? snapshot.nodes.map(({ name }) => name).filter((name) => !lost.includes(name)) : [];
}

/** Names the snapshots to which any of these nodes can return. */
export function dependentSnapshots(state: LabState | null, nodes: readonly NodeName[]): readonly string[] {
  return labSnapshots(state)
    .filter((snapshot) => restorableNodes(state, snapshot).some((name) => nodes.includes(name)))
    .map(({ name }) => name);
}

/** Names the snapshots to which a node can return only while this retained disk exists. */
export function snapshotsNeedingDisk(state: LabState, { node, diskUuid }: RetainedDisk): readonly string[] {
  const retained = state.retained.filter((disk) => disk.diskUuid !== diskUuid);
  const remaining = dependentSnapshots({ ...state, retained }, [node]);
  return dependentSnapshots(state, [node]).filter((name) => !remaining.includes(name));
}

/** Replaces or adds the snapshot with this name. Null removes it. */
export function setSnapshot(state: LabState, name: string, snapshot: LabSnapshot | null): LabState {
  if (state.lab === null) return state;
  const { snapshots: before = [], ...lab } = state.lab;
  const snapshots = [...before.filter((each) => each.name !== name), ...(snapshot === null ? [] : [snapshot])];
  return { ...state, lab: snapshots.length === 0 ? lab : { ...lab, snapshots } };
}

export function updateSnapshot(
  state: LabState,
  name: string,
  change: (snapshot: LabSnapshot) => LabSnapshot,
): LabState {
  const snapshot = findLabSnapshot(state, name);
  return snapshot === undefined ? state : setSnapshot(state, name, change(snapshot));
}

/** Describes a node that is about to be saved. Its memory is recorded once it has been written. */
export function newSavedNode(record: NodeRecord, observed: Pick<SavedNode, 'wasRunning' | 'diskBytes'>): SavedNode {
  const { name, uuid, spec, provisioning } = record;
  const sizes = observedSpec(record);
  const disks = allDisks(record).map(({ disk, diskUuid, outputs }) => ({
    disk,
    ...(diskUuid !== null && { diskUuid }),
    sizeBytes: sizes.disks.find(({ id }) => id === disk)?.sizeBytes ?? sizes.rootDiskBytes,
    marks: diskMarks(outputs),
  }));
  return {
    name,
    uuid,
    ...observed,
    cpus: spec.cpus,
    memoryBytes: spec.memoryBytes,
    ...nicLayoutOf(spec),
    disks,
    memory: null,
    ...(provisioning && { provisioning }),
  };
}

/** Memory loads only into a VM with the shares and mount tags that it was saved with. */
export function hasSavedShares({ spec, firstShareTag = 0 }: NodeRecord, { shares }: SavedMemory): boolean {
  if (shares === undefined) return spec.shares.length === 0;
  return shares.firstTag === firstShareTag && canonicalJson(shares.specs) === canonicalJson(spec.shares);
}

/** The snapshot as a restore with `--disk-only` sees it. */
export function withoutMemory(snapshot: LabSnapshot): LabSnapshot {
  return { ...snapshot, nodes: snapshot.nodes.map((node) => ({ ...node, memory: null })) };
}

/** Marks nodes whose disks may be from different moments, so that they can neither start nor resume. */
export function beginRestore(state: LabState, snapshot: string, nodes: readonly NodeName[]): LabState {
  const mark = (record: NodeRecord): NodeRecord => ({ ...withSuspension(record, null), restoring: snapshot });
  return nodes.reduce((next, name) => updateNode(name, mark)(next), state);
}

/** Clears the marks. A node with saved memory becomes suspended, so that its next start loads the memory. */
export function finishRestore(state: LabState, snapshot: LabSnapshot, nodes: readonly NodeName[]): LabState {
  const tag = snapshotTag(snapshot.name);
  const restored = snapshot.nodes.filter(({ name }) => nodes.includes(name));
  return restored.reduce((next, { name: node, uuid, memory }) => {
    const release = ({ restoring: _, ...record }: NodeRecord): NodeRecord =>
      withSuspension(record, record.phase === 'committed' ? { tag, memory } : null);
    return updateInstance({ node, uuid }, release)(next);
  }, state);
}

/**
 * Records that a node's disks were reverted. The saved sizes, NICs and disks become its applied configuration, and the sizes
 * replace an unfinished resize.
 */
export function revertNode(state: LabState, saved: SavedNode, sha256: Sha256): LabState {
  const revert = (record: NodeRecord): NodeRecord => {
    const reverted = mapResources(withProvisioning(record, saved.provisioning), (resource) =>
      revertResource(resource, saved.disks),
    );
    return beginResize(reverted, savedSizes(record, saved), { startDue: false });
  };
  const target = { node: saved.name, uuid: saved.uuid };
  const rewired = commitDevices(
    withSavedDisks(state, saved, sha256),
    target,
    (record) => withNics(record, restoredNicLayout(record.spec, saved)),
    sha256,
  );
  return commitResize(updateNode(saved.name, revert)(rewired), [saved.name], sha256);
}

/** A restore has already done this in its own step, so the time of retention is never stored. */
function withSavedDisks(state: LabState, saved: SavedNode, sha256: Sha256): LabState {
  const layout = savedLayout(state, saved);
  const at = state.nodes[saved.name]?.createdAt;
  return layout === null || at === undefined ? state : commitDisks(state, { name: saved.name, layout, at }, sha256);
}

/** The node with the data disks that it had when it was saved. */
export function asSaved(state: LabState, record: NodeRecord, saved: SavedNode): NodeRecord {
  const layout = savedLayout(state, saved);
  return layout === null ? record : withDisks(record, layout, state.retained);
}

function savedSizes({ spec }: NodeRecord, { cpus, memoryBytes, disks }: SavedNode): NodeSizes {
  return {
    cpus,
    memoryBytes,
    rootDiskBytes: disks.find(({ disk }) => disk === null)?.sizeBytes ?? spec.rootDiskBytes,
    disks: Object.fromEntries(disks.flatMap(({ disk, sizeBytes }) => (disk === null ? [] : [[disk, sizeBytes]]))),
  };
}

/** These outputs describe the contents that a restore discards. */
const clearedDiskOutputs = {
  ...clearedReformatOutputs,
  growthDue: null,
  growthBlocker: null,
  damage: null,
  reformatBlocker: null,
  restoring: null,
  restoringBefore: null,
};

function revertResource(resource: Resource, disks: readonly SavedDisk[]): Resource {
  if (resource.kind === 'vm') return withoutOutputs(withOutputs(resource, { guestMemoryBytes: null }), 'work');
  const saved = isDiskResource(resource) ? disks.find(({ disk }) => disk === resource.disk) : undefined;
  if (saved === undefined) return resource;
  // Reverting does not change which snapshots the disk holds.
  const { resetSnapshot: _, ...marks } = saved.marks;
  return {
    ...resource,
    outputs: { ...resource.outputs, ...clearedDiskOutputs, ...marks, virtualSizeBytes: saved.sizeBytes },
  };
}
