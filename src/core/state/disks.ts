// Rules for persistent data disks: which disks outlive an instance, and which a new instance can reattach.
import type { Instant } from '../base/primitives.ts';
import { failure, type FailureOf } from '../errors/result.ts';
import type { ActionOf, DiskRef } from '../plan/actions.ts';
import type { RetainedDiskProblem } from '../plan/conflicts.ts';
import { diskPath, isRawDisk } from '../spec/disks.ts';
import { customLoginIds } from '../shares/access.ts';
import type { DiskSpec, NodeSpec } from '../spec/spec.ts';
import { formatSize } from '../spec/units.ts';
import {
  diskMarks,
  isPersistentDisk,
  type NodeRecord,
  type Operation,
  type RetainedDisk,
  type LabState,
} from './model.ts';
import { labPaths } from './paths.ts';
import { findInstance } from './queries.ts';
import type { Resource } from './resources.ts';

export type NodeDisks = Pick<NodeSpec, 'name' | 'disks'>;

/**
 * Lists the disks that a new instance of a node could reattach, in order of preference: those of the current instance,
 * those of an unfinished replacement, and then retained disks.
 */
export function reattachableDisks(
  state: LabState,
  spec: NodeDisks,
  givenUp: readonly DiskRef[] = [],
): readonly RetainedDisk[] {
  return survivingDisks(state, spec).filter(({ diskUuid }) => givenUp.every((disk) => disk.diskUuid !== diskUuid));
}

/** The disks that outlive the current instance of a node. A disk can appear twice. */
export function lastingDisks(state: LabState, spec: NodeDisks): readonly RetainedDisk[] {
  return [...survivingDisks(state, spec), ...retainedDisksOf(state, spec.name)];
}

function survivingDisks(state: LabState, { name, disks }: NodeDisks): readonly RetainedDisk[] {
  const current = state.nodes[name];
  const retained = retainedDisksOf(state, name).filter((disk) => outlivesInstance(disk, disks));
  if (current === undefined || current.phase === 'destroyed') return retained;
  const replacement = state.replacements[name]?.replacement?.record;
  return [
    ...persistentDisks(current),
    ...newlyPersistentDisks(current, disks),
    ...(replacement === undefined ? [] : reattachedDisks(replacement)),
    ...retained,
  ];
}

/** A detached disk passes to another instance only if it was persistent, or is now marked so. */
export function outlivesInstance({ path, detachedFrom }: RetainedDisk, wanted: readonly DiskSpec[]): boolean {
  return detachedFrom === undefined || wanted.some((disk) => disk.path === path && disk.persistent);
}

/** The retained disks of a node, newest first. For equal timestamps, the later entry counts as newer. */
export function retainedDisksOf(state: Pick<LabState, 'retained'>, name: string): readonly RetainedDisk[] {
  const disks = state.retained.filter((disk) => disk.node === name);
  return disks.toReversed().sort((a, b) => Date.parse(b.retainedAt) - Date.parse(a.retainedAt));
}

/** The persistent disks of an instance that may contain data. */
export function persistentDisks(record: NodeRecord): readonly RetainedDisk[] {
  return record.disks.flatMap((resource) => {
    if (!isPersistentDisk(record, resource.disk) || !mayHoldData(resource.state)) return [];
    return toRetainedDisk(record, resource, record.createdAt) ?? [];
  });
}

/** Existing disks that the manifest now marks as persistent and that are compatible with their new spec. */
function newlyPersistentDisks(current: NodeRecord, wanted: readonly DiskSpec[]): readonly RetainedDisk[] {
  const candidates = persistentDisks(markDisksPersistent(current, wanted)).filter(
    ({ disk }) => !isPersistentDisk(current, disk),
  );
  return candidates.filter((each) =>
    wanted.some((disk) => disk.id === each.disk && retainedDiskProblem(each, disk) === null),
  );
}

/** The disks that an instance inherited. If the instance is abandoned, they pass to the next one. */
function reattachedDisks(record: NodeRecord): readonly RetainedDisk[] {
  return record.disks.flatMap((resource) => {
    if (resource.outputs.reattached !== true || resource.state !== 'complete') return [];
    return toRetainedDisk(record, resource, record.createdAt) ?? [];
  });
}

/** False if the disk was never created or no longer belongs to the instance. */
export function mayHoldData(state: Resource['state']): boolean {
  return state !== 'pending' && state !== 'claimed' && state !== 'destroyed' && state !== 'retained';
}

/** Adds a persistent disk to the list of retained disks. */
export function retainDisk(
  state: LabState,
  { action, at }: { readonly action: ActionOf<'retain_data_disk'>; readonly at: Instant },
): LabState {
  const { diskUuid } = action;
  const record = findInstance(state, action);
  const resource = record?.disks.find((each) => each.diskUuid === diskUuid);
  const retained = record === undefined || resource === undefined ? null : toRetainedDisk(record, resource, at);
  if (retained === null) return state;
  return { ...state, retained: [...state.retained.filter((each) => each.diskUuid !== diskUuid), retained] };
}

/** Returns null if the disk is not in the node's spec. */
export function toRetainedDisk(record: NodeRecord, resource: Resource, retainedAt: Instant): RetainedDisk | null {
  const spec = record.spec.disks.find((each) => each.id === resource.disk);
  if (spec === undefined || resource.diskUuid === null) return null;
  const size = resource.outputs.virtualSizeBytes;
  const owner = customLoginIds(record);
  return {
    diskUuid: resource.diskUuid,
    node: record.name,
    disk: spec.id,
    path: spec.path,
    fs: spec.fs,
    ...(spec.options && { options: spec.options }),
    virtualSizeBytes: typeof size === 'number' ? size : spec.sizeBytes,
    file: resource.file ?? labPaths.dataDisk(resource.diskUuid),
    retainedAt,
    ...(owner && { owner }),
    ...diskMarks(resource.outputs),
  };
}

/** A remedy that applies to every mismatch between a retained disk and the manifest. */
export function separateDiskHint(wanted: Pick<DiskSpec, 'fs'>): string {
  return `use another ${isRawDisk(wanted) ? 'name' : 'path'} to create a separate disk`;
}

/** Explains why an existing disk does not fit the manifest, or returns null. A disk is never altered to fit. */
export function retainedDiskProblem(
  existing: Pick<RetainedDisk, 'path' | 'fs' | 'virtualSizeBytes' | 'detachedFrom'>,
  wanted: Pick<DiskSpec, 'path' | 'fs' | 'sizeBytes' | 'persistent'>,
): RetainedDiskProblem | null {
  const mismatch = (problem: string, setting: string): RetainedDiskProblem => ({
    problem,
    remedy: `set ${setting} to keep it, or ${separateDiskHint(wanted)}`,
  });
  if (existing.path !== wanted.path) {
    // This also keeps the raw disk `osd0` and the mounted disk `/osd0` apart.
    const setting = isRawDisk(existing) ? `name: ${existing.path} and fs: none` : `path: ${existing.path}`;
    return mismatch(`has the same disk ID as ${wanted.path}`, setting);
  }
  if (wanted.sizeBytes < existing.virtualSizeBytes) {
    const size = formatSize(existing.virtualSizeBytes);
    return mismatch(`is ${size} and cannot shrink to ${formatSize(wanted.sizeBytes)}`, `size: ${size}`);
  }
  // The state does not store what `auto` resolved to. Callers that can inspect the disk pass the actual type.
  if (wanted.fs !== 'auto' && existing.fs !== 'auto' && wanted.fs !== existing.fs) {
    return mismatch(
      `was formatted with fs: ${existing.fs}, but the manifest has fs: ${wanted.fs}`,
      `fs: ${existing.fs}`,
    );
  }
  // A manifest edit alone must never make persistent data deletable.
  if (!wanted.persistent && existing.detachedFrom === undefined) {
    const problem = 'is persistent, but the manifest does not mark it as persistent';
    return { ...mismatch(problem, 'persistent: true'), dropsPersistence: true };
  }
  return null;
}

/** Copies `persistent: true` from the wanted disks to the node's spec. Only `unprotect --disk` clears the flag. */
export function markDisksPersistent(record: NodeRecord, wanted: readonly DiskSpec[]): NodeRecord {
  const persistentIds = new Set(wanted.flatMap(({ id, persistent }) => (persistent ? [id] : [])));
  const disks = record.spec.disks.map((disk) => (persistentIds.has(disk.id) ? { ...disk, persistent: true } : disk));
  return { ...record, spec: { ...record.spec, disks } };
}

/** Applies `markDisksPersistent` to the current instance of each node. */
export function withPersistenceOf(state: LabState, wanted: readonly NodeDisks[] = []): LabState {
  const nodes = { ...state.nodes };
  for (const { name, disks } of wanted) {
    const record = nodes[name];
    if (record !== undefined) nodes[name] = markDisksPersistent(record, disks);
  }
  return { ...state, nodes };
}

/** Interrupted restores of the node or of its data disks. The contents match neither the old data nor the snapshot. */
export function unfinishedRestores(record: NodeRecord): readonly {
  readonly persistent: boolean;
  readonly failure: FailureOf<'restore_unfinished'> | FailureOf<'snapshot_restore_unfinished'>;
}[] {
  const { name, spec, disks, restoring } = record;
  if (restoring !== undefined) {
    const persistent = persistentDisks(record).length > 0;
    return [{ persistent, failure: failure('snapshot_restore_unfinished', { node: name, snapshot: restoring }) }];
  }
  return disks.flatMap(({ disk, outputs }) => {
    const { restoring: snapshot } = outputs;
    if (typeof snapshot !== 'string') return [];
    const path = diskPath(spec, disk);
    const persistent = isPersistentDisk(record, disk);
    return [{ persistent, failure: failure('restore_unfinished', { node: name, path, snapshot }) }];
  });
}

/** The disks whose data must survive when a VM stops. `kept` means only the persistent disks. */
export type PreservedDisks = 'all' | 'kept' | 'none';

export function disksPreservedBy(operation: Pick<Operation, 'command' | 'asked'> | null): PreservedDisks {
  switch (operation?.command) {
    case 'purge':
      return 'none';
    case 'recreate':
    case 'destroy':
      return operation.asked?.options.includes('--delete-persistent') === true ? 'none' : 'kept';
    default:
      return 'all';
  }
}

/**
 * Decides what happens to a guest that does not shut down in time. Terminating it loses unwritten data, so that is
 * allowed only if the operation deletes all of its disks. The result `ended` means that the VM is terminated.
 */
export function shutdownTimeoutPolicy(
  operation: Pick<Operation, 'command' | 'asked'>,
  record: NodeRecord,
): 'ended' | 'keep_running' {
  const preserved = disksPreservedBy(operation);
  const deletesAll = preserved === 'none' || (preserved === 'kept' && persistentDisks(record).length === 0);
  return deletesAll ? 'ended' : 'keep_running';
}

/** True if the deletion of a node leaves nothing that its guest could still write to, so that a shutdown is pointless. */
export function leavesNoData(
  record: NodeRecord,
  { deletePersistent }: { readonly deletePersistent: boolean },
): boolean {
  const keepsDisk = !deletePersistent && persistentDisks(record).length > 0;
  return !keepsDisk && record.spec.shares.every(({ readonly }) => readonly);
}
