// Works out which disks and files a destructive command deletes.
import type { NodeName, Uuid } from '../base/primitives.ts';
import { dataDirectories } from '../manifest/project-tools.ts';
import { isPersistentDisk, type NodeRecord, type RetainedDisk, type LabState } from '../state/model.ts';
import { labDirectories, labPaths } from '../state/paths.ts';
import { findInstance, nonCurrentInstances } from '../state/queries.ts';
import { allDisks } from '../state/resources.ts';
import { dependentSnapshots } from '../state/snapshots.ts';
import type { Action, ActionOf, Grant } from './actions.ts';
import { sortedNodeRecords } from './desired.ts';
import { destructionActions, removalActions } from './step-sequences.ts';

/** The effects of a destroy or purge, as shown to the user and hashed. */
export interface Destruction {
  readonly nodes: readonly DestroyedNode[];
  /** Retained disks of nodes destroyed earlier. */
  readonly retained: readonly AffectedDisk[];
  /** Nodes that exist and stay as they are. */
  readonly untouched: readonly NodeName[];
  /** The lab snapshots that can no longer restore these nodes afterwards. Absent if there are none. */
  readonly unusableSnapshots?: readonly string[];
  /** What happens to the keys, history and state in the lab directory. */
  readonly home: 'erased' | 'kept';
}

interface DestroyedNode {
  readonly name: NodeName;
  readonly uuid: Uuid;
  readonly address: string;
  readonly disks: readonly AffectedDisk[];
  readonly dataDirectories?: readonly string[];
}

export interface AffectedDisk {
  readonly node: NodeName;
  /** Mount path in the guest; null for the root disk. */
  readonly path: string | null;
  readonly persistent?: true;
  readonly sizeBytes: number;
  /** Relative to the lab directory. */
  readonly file: string;
  /** What happens to the disk. The field name is part of the plan hash. */
  readonly end: 'deleted' | 'kept';
}

/** Derives the preview from the actions that would run, so that the two cannot disagree. */
export function planDestruction(state: LabState | null, grants: readonly Grant[]): Destruction {
  const erased = grants.some((grant) => grant.kind === 'purge');
  const retainedOutcome = erased || grants.some((grant) => grant.kind === 'delete_retained') ? 'deleted' : 'kept';
  const nodes = grants.flatMap((grant): readonly DestroyedNode[] => {
    const record = grant.kind === 'destroy' ? state?.nodes[grant.node] : undefined;
    if (grant.kind !== 'destroy' || record === undefined) return [];
    const disks = destructionActions(record, grant).flatMap((action) => affectedDisks(record, action));
    // Instances left by a recreate are destroyed with the node.
    const others = (state === null ? [] : nonCurrentInstances(state, record.name)).flatMap((instance) =>
      removalActions(instance, [record], grant).flatMap((action) => affectedDisks(instance, action)),
    );
    const [{ name, uuid, address }, paths] = [record, dataDirectories(record.spec)];
    return [{ name, uuid, address, disks: [...disks, ...others], ...(paths.length > 0 && { dataDirectories: paths }) }];
  });
  const unusableSnapshots = dependentSnapshots(
    state,
    nodes.map(({ name }) => name),
  );
  return {
    nodes,
    ...(unusableSnapshots.length === 0 ? {} : { unusableSnapshots }),
    retained: (state?.retained ?? []).map((disk) => affectedRetainedDisk(disk, retainedOutcome)),
    untouched: sortedNodeRecords(state)
      .filter(({ name, phase }) => phase !== 'destroyed' && !nodes.some((node) => node.name === name))
      .map(({ name }) => name),
    home: erased ? 'erased' : 'kept',
  };
}

function affectedDisks(record: NodeRecord, action: Action): readonly AffectedDisk[] {
  switch (action.kind) {
    case 'remove_root_disk': {
      const sizeBytes = record.rootDisk.outputs.virtualSizeBytes ?? record.spec.rootDiskBytes;
      return [{ node: record.name, path: null, sizeBytes, file: labPaths.rootDisk(record.folder), end: 'deleted' }];
    }
    case 'remove_data_disk':
      return [dataDisk(record, action, 'deleted')];
    case 'retain_data_disk':
      return [dataDisk(record, action, 'kept')];
    default:
      return [];
  }
}

function dataDisk(
  record: NodeRecord,
  { disk, diskUuid }: Pick<ActionOf<'remove_data_disk'>, 'disk' | 'diskUuid'>,
  end: AffectedDisk['end'],
): AffectedDisk {
  const spec = record.spec.disks.find((each) => each.id === disk);
  return {
    node: record.name,
    path: spec?.path ?? disk,
    ...(isPersistentDisk(record, disk) && { persistent: true }),
    sizeBytes:
      record.disks.find((each) => each.diskUuid === diskUuid)?.outputs.virtualSizeBytes ?? spec?.sizeBytes ?? 0,
    file: labPaths.dataDisk(diskUuid),
    end,
  };
}

function affectedRetainedDisk(disk: RetainedDisk, end: AffectedDisk['end']): AffectedDisk {
  const { node, path, virtualSizeBytes: sizeBytes, file, detachedFrom } = disk;
  return { node, path, ...(detachedFrom === undefined && { persistent: true }), sizeBytes, file, end };
}

/** The paths that an action deletes or discards data from, relative to the lab directory. */
export function deletedPaths(state: LabState, action: Action): readonly string[] {
  const instance = findInstance(state, action);
  const folder = instance?.folder ?? labPaths.nodeFolder(action.node, action.uuid);
  const disk = 'diskUuid' in action ? [labPaths.dataDisk(action.diskUuid)] : [];
  const diskFiles = instance === undefined ? [] : allDisks(instance).flatMap(({ file }) => file ?? []);
  const key = labPaths.hostKey(action.uuid);
  const lastFiles = [
    labPaths.nodeRecord(folder),
    labPaths.serialLog(folder),
    labPaths.qemuLog(folder),
    labPaths.provisionLog(folder),
    labPaths.networkLog(folder),
    labDirectories.bases,
  ];
  const paths: { readonly [K in Action['kind']]?: readonly string[] } = {
    remove_root_disk: [labPaths.rootDisk(folder)],
    remove_seed: [labPaths.seed(folder)],
    remove_firmware_vars: [labPaths.firmwareVars(folder)],
    remove_host_key: [key, `${key}.pub`],
    remove_node_record: lastFiles,
    remove_other_life: lastFiles,
    remove_data_disk: disk,
    remove_retained_disk: disk,
    restore_data_disk: disk,
    delete_snapshot: disk,
    import_root_disk: [labPaths.rootDisk(folder)],
    import_data_disk: disk,
    revert_disks: diskFiles,
    delete_saved_vm: diskFiles,
    erase_home: Object.values(labDirectories),
  };
  return paths[action.kind] ?? [];
}
