// Changes which data disks an existing instance has. `reload` applies the manifest's list, and a restore the saved list.
import type { Sha256, Uuid } from '../base/primitives.ts';
import type { ActionOf } from '../plan/actions.ts';
import type { DiskSpec } from '../spec/spec.ts';
import { outlivesInstance, retainedDisksOf, toRetainedDisk } from './disks.ts';
import { isPersistentDisk, type LabState, type NodeRecord, type RetainedDisk } from './model.ts';
import { commitDevices, dataDiskResource } from './nodes.ts';
import type { SavedNode } from './saved-vm.ts';

/** The complete list of a node's data disks. A UUID names an attached disk, a retained disk or a disk to create. */
export type DiskLayout = Pick<ActionOf<'set_disks'>, 'disks' | 'diskUuids'>;

/** The retained disks that this instance may attach, newest first. */
export function attachableDisks(
  state: LabState,
  { name, uuid }: NodeRecord,
  wanted: readonly DiskSpec[],
): readonly RetainedDisk[] {
  return retainedDisksOf(state, name).filter((disk) => disk.detachedFrom === uuid || outlivesInstance(disk, wanted));
}

export function addedDisks({ spec }: NodeRecord, wanted: readonly DiskSpec[]): readonly DiskSpec[] {
  return wanted.filter(({ id }) => spec.disks.every((disk) => disk.id !== id));
}

/** The attached disks that a layout leaves out. */
export function disksLeftOut({ spec, disks }: NodeRecord, { diskUuids }: DiskLayout): readonly DiskSpec[] {
  return spec.disks.filter(({ id }) => disks.some(({ disk, diskUuid }) => disk === id && diskUuids[id] !== diskUuid));
}

/** Attached disks keep their specs, because other steps apply sizes and persistence. */
export function wantedLayout(
  record: NodeRecord,
  wanted: readonly DiskSpec[],
  added: { readonly retained: readonly RetainedDisk[]; readonly newUuid: () => Uuid },
): DiskLayout {
  const known = [...record.disks, ...added.retained];
  const uuidOf = (id: string): Uuid => known.find(({ disk }) => disk === id)?.diskUuid ?? added.newUuid();
  return {
    disks: wanted.map((disk) => record.spec.disks.find(({ id }) => id === disk.id) ?? disk),
    diskUuids: Object.fromEntries(wanted.map(({ id }) => [id, uuidOf(id)])),
  };
}

/** The disks that a node had when it was saved, without any that were deleted since. Null if it has those now. */
export function savedLayout(state: LabState, saved: SavedNode): DiskLayout | null {
  const record = state.nodes[saved.name];
  if (record === undefined) return null;
  const disks: DiskSpec[] = [];
  const diskUuids: { [disk: string]: Uuid } = {};
  for (const { disk: id, diskUuid } of saved.disks) {
    const attached = record.disks.find((each) => each.disk === id && each.diskUuid === diskUuid);
    const retained = state.retained.find((each) => each.diskUuid === diskUuid);
    const spec = attached ? record.spec.disks.find((each) => each.id === id) : retained && specOf(retained);
    const found = attached ?? retained;
    if (spec === undefined || found === undefined) continue;
    disks.push(spec);
    diskUuids[spec.id] = found.diskUuid;
  }
  // Raw disks can be reattached in another order.
  const isCurrent = record.disks.every(
    ({ disk, diskUuid }, index) => disks[index]?.id === disk && diskUuids[disk] === diskUuid,
  );
  return isCurrent && disks.length === record.disks.length ? null : { disks, diskUuids };
}

function specOf({ disk: id, path, virtualSizeBytes: sizeBytes, fs, options, detachedFrom }: RetainedDisk): DiskSpec {
  return { id, path, sizeBytes, fs, persistent: detachedFrom === undefined, ...(options && { options }) };
}

/** A disk that is neither attached nor retained becomes a pending resource. */
export function withDisks(record: NodeRecord, layout: DiskLayout, retained: readonly RetainedDisk[]): NodeRecord {
  const { diskUuids } = layout;
  const spec = { ...record.spec, disks: layout.disks };
  const reattached = retained.filter(({ disk, diskUuid }) => diskUuids[disk] === diskUuid);
  const disks = spec.disks.map(
    ({ id }) =>
      record.disks.find(({ diskUuid }) => diskUuid === diskUuids[id]) ??
      dataDiskResource({ spec, diskUuids, retained: reattached }, id),
  );
  const { origin } = record;
  if (origin === undefined) return { ...record, spec, disks };
  // A later disk with the ID of a detached disk must start empty. The detached file itself names its layer.
  const layers = Object.entries(origin.dataLayers).filter(([id]) => spec.disks.some((disk) => disk.id === id));
  return { ...record, spec, disks, origin: { ...origin, dataLayers: Object.fromEntries(layers) } };
}

/** Applies a layout to the current instance of a node. Every disk that it leaves out is retained. */
export function commitDisks(
  state: LabState,
  { name, layout, at }: { readonly name: string; readonly layout: DiskLayout; readonly at: RetainedDisk['retainedAt'] },
  sha256: Sha256,
): LabState {
  const record = state.nodes[name];
  if (record === undefined) return state;
  const attached = new Set(Object.values(layout.diskUuids));
  const retained = state.retained.filter(({ diskUuid }) => !attached.has(diskUuid));
  for (const resource of record.disks) {
    const disk = attached.has(resource.diskUuid) ? null : toRetainedDisk(record, resource, at);
    if (disk !== null)
      retained.push(isPersistentDisk(record, disk.disk) ? disk : { ...disk, detachedFrom: record.uuid });
  }
  const change = (instance: NodeRecord): NodeRecord => withDisks(instance, layout, state.retained);
  const target = { node: record.name, uuid: record.uuid };
  return { ...commitDevices(state, target, change, sha256), retained };
}
