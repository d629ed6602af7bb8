// Scans the lab directory and the operation history for the data needed to rebuild lost state. Read-only.
import pLimit from 'p-limit';
import type { NodeName, Uuid } from '../../core/base/primitives.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { ActionOf } from '../../core/plan/actions.ts';
import type { FoundNode } from '../../core/recovery/adopt.ts';
import {
  recoverControlNode,
  recoverNodeConfig,
  type RecoveredConfig,
  type OperationWithManifest,
  parseSavedManifest,
} from '../../core/recovery/rebuild.ts';
import type { DiskSpec, NodeSpec, PortForward } from '../../core/spec/spec.ts';
import type { ArchivedOperation, RetainedDisk, LabState } from '../../core/state/model.ts';
import { labPaths, parseSavedVmTag } from '../../core/state/paths.ts';
import { allInstances } from '../../core/state/queries.ts';
import { type ResourceKind, allResources } from '../../core/state/resources.ts';
import { snapshotTag } from '../../core/state/saved-vm.ts';
import { type NodeFile, decodeNodeFile } from '../../core/state/serialize.ts';
import { labSnapshots } from '../../core/state/snapshots.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { type VmProbePorts, probeUntrackedVm } from './resolve.ts';

const maxConcurrentProbes = 4;

export type NodeScanPorts = VmProbePorts & {
  readonly home: EnginePorts['home'];
  readonly nodeFiles: Pick<EnginePorts['nodeFiles'], 'probe' | 'readHostKey'>;
};

export interface FoundNodes {
  readonly nodes: readonly FoundNode[];
  /** All directories under `nodes/`. */
  readonly folders: ReadonlySet<string>;
  /** Directories without a valid node.json. */
  readonly unreadable: readonly UnreadableDirectory[];
}

interface UnreadableDirectory {
  readonly folder: string;
  readonly problem: string;
}

/** Reads each node directory and probes its files and its VM. */
export async function findNodes(ports: NodeScanPorts): Promise<Result<FoundNodes>> {
  const listed = await ports.home.listNodeDirectories();
  if (!listed.ok) return listed;
  const limit = pLimit(maxConcurrentProbes);
  const folders = listed.value.map(({ name }) => `nodes/${name}`);
  const results = await Promise.all(folders.map((folder) => limit(() => scanNodeDirectory(ports, folder))));
  return ok({
    nodes: results.flatMap((result) => ('problem' in result ? [] : [result])),
    folders: new Set(folders),
    unreadable: results.flatMap((result) => ('problem' in result ? [result] : [])),
  });
}

async function scanNodeDirectory(ports: NodeScanPorts, folder: string): Promise<FoundNode | UnreadableDirectory> {
  const entry = await ports.nodeFiles.probe(ports.layout.absolute(labPaths.nodeRecord(folder)));
  const file = entry.kind === 'file' ? decodeNodeFile(entry.text ?? '') : { problem: 'has no node.json' };
  if ('problem' in file) return { folder, problem: file.problem };
  const key = await ports.nodeFiles.readHostKey(ports.layout.absolute(labPaths.hostKey(file.uuid)));
  const log = await ports.nodeFiles.probe(ports.layout.absolute(labPaths.serialLog(folder)));
  const vmStatus = await probeUntrackedVm(ports, folder, file);
  const present = await presentFiles(ports, folder, file);
  return {
    folder,
    file: withoutUncreatedDisks(file, present),
    present,
    publicKey: key.ok ? key.value.publicKey : null,
    hasRun: (log.kind === 'file' && log.sizeBytes > 0) || isCompleteCopy(file, present),
    ...vmStatus,
  };
}

/** The plan then shows such a disk as added, and `reload` creates it. */
function withoutUncreatedDisks(file: NodeFile, present: FoundNode['present']): NodeFile {
  const uncreated = (file.plannedDisks ?? []).filter((id) => !present.disks.has(id));
  return {
    ...file,
    spec: { ...file.spec, disks: file.spec.disks.filter(({ id }) => !uncreated.includes(id)) },
    disks: Object.fromEntries(Object.entries(file.disks).filter(([id]) => !uncreated.includes(id))),
  };
}

/** A copy holds data before its first start, and a guest that continues from memory prints nothing to its console. */
function isCompleteCopy({ origin, machine, spec }: NodeFile, { kinds, disks }: FoundNode['present']): boolean {
  if (origin === undefined || (machine?.firmware === 'uefi' && !kinds.has('firmware_vars'))) return false;
  return kinds.has('root_disk') && kinds.has('seed') && spec.disks.every(({ id }) => disks.has(id));
}

async function presentFiles(ports: NodeScanPorts, directory: string, file: NodeFile): Promise<FoundNode['present']> {
  const exists = async (relative: string): Promise<boolean> =>
    (await ports.nodeFiles.probe(ports.layout.absolute(relative))).kind === 'file';
  const resources: readonly (readonly [ResourceKind, string])[] = [
    ['node_record', labPaths.nodeRecord(directory)],
    ['host_key', labPaths.hostKey(file.uuid)],
    ['root_disk', labPaths.rootDisk(directory)],
    ['seed', labPaths.seed(directory)],
    ['firmware_vars', labPaths.firmwareVars(directory)],
  ];
  const kinds = new Set<ResourceKind>();
  for (const [kind, path] of resources) if (await exists(path)) kinds.add(kind);
  const disks = new Set<string>();
  for (const [disk, uuid] of Object.entries(file.disks)) if (await exists(labPaths.dataDisk(uuid))) disks.add(disk);
  return { kinds, disks };
}

/** Asks running VMs for their port forwards, which the history may not show. Omits a VM that does not respond. */
export async function observeForwards(
  { hypervisor, layout }: Pick<EnginePorts, 'hypervisor' | 'layout'>,
  nodes: readonly FoundNode[],
): Promise<ReadonlyMap<Uuid, readonly PortForward[]>> {
  const observed = new Map<Uuid, readonly PortForward[]>();
  for (const { file, folder, vm } of nodes) {
    const { uuid, name, sshPort } = file;
    if (vm === null || sshPort === null) continue;
    const rootDisk = layout.absolute(labPaths.rootDisk(folder));
    const target = { uuid, name, sockets: layout.sockets(uuid), process: vm.identity, rootDisk };
    const forwards = await hypervisor.listForwards(target, sshPort);
    if (forwards.ok) observed.set(uuid, forwards.value);
  }
  return observed;
}

export interface UntrackedSavedFile {
  /** Relative to the lab directory. */
  readonly path: string;
  readonly sizeBytes: number;
}

/** Finds the memory and layers of snapshots and suspensions that the state does not list. Skips unreadable directories. */
export async function findUntrackedSavedFiles(
  ports: NodeScanPorts,
  state: LabState,
): Promise<readonly UntrackedSavedFile[]> {
  const snapshotTags = labSnapshots(state).map(({ name }) => snapshotTag(name));
  const untracked: UntrackedSavedFile[] = [];
  for (const { folder, suspended } of Object.values(state.nodes).filter(({ phase }) => phase === 'committed')) {
    const files = await ports.home.listNodeFiles(folder);
    for (const [name, sizeBytes] of files.ok ? files.value : []) {
      const tag = parseSavedVmTag(name);
      if (tag === null || tag === suspended?.tag || snapshotTags.includes(tag)) continue;
      untracked.push({ path: `${folder}/${name}`, sizeBytes });
    }
  }
  return untracked;
}

export interface UntrackedDisks {
  readonly known: readonly RetainedDisk[];
  /** Disk files whose owner is not in the history. They are left in place. */
  readonly unidentified: readonly string[];
}

export type DiskScanPorts = Pick<EnginePorts, 'home' | 'store' | 'layout'> & {
  readonly hypervisor: Pick<EnginePorts['hypervisor'], 'inspectImage'>;
};

/** Steps that identify a disk's node, in order of preference. A disk detached by a recreate has only a create step. */
const ownerStepKinds = ['retain_data_disk', 'create_data_disk'] as const;

/** Finds the data disks that are in neither the state nor `referenced`, and looks up their nodes in the history. */
export async function findUntrackedDisks(
  ports: DiskScanPorts,
  { state, referenced }: { readonly state: LabState | null; readonly referenced: readonly Uuid[] },
): Promise<Result<UntrackedDisks>> {
  const files = await ports.home.diskFiles();
  if (!files.ok) return files;
  const tracked = trackedFiles(state, referenced);
  const unidentified = new Set(files.value.filter((file) => !tracked.has(file)));
  if (unidentified.size === 0) return ok({ known: [], unidentified: [] });
  const archive = await ports.store.operations();
  if (!archive.ok) return archive;
  const { operations } = archive.value;
  const steps = operations.flatMap(({ operation }) =>
    operation.steps.map(({ action, endedAt }) => ({ action, retainedAt: endedAt ?? operation.startedAt })),
  );
  const known: RetainedDisk[] = [];
  for (const kind of ownerStepKinds) {
    for (const { action, retainedAt } of steps) {
      if (action.kind !== kind) continue;
      const { node, disk, diskUuid } = action;
      const file = labPaths.dataDisk(diskUuid);
      if (!unidentified.has(file)) continue;
      const image = await ports.hypervisor.inspectImage(ports.layout.absolute(file));
      if (!image.ok) continue;
      const spec = await findDiskSpec(ports.store, operations, action);
      const { path, fs } = spec ?? { path: `/${disk.replaceAll('-', '/')}`, fs: 'auto' };
      const isDetached = kind === 'create_data_disk' && spec?.persistent === false && wasDetached(operations, action);
      const owner = isDetached && { detachedFrom: action.uuid };
      const { virtualSizeBytes } = image.value;
      known.push({ diskUuid, node, disk, path, fs, virtualSizeBytes, file, retainedAt, ...owner });
      unidentified.delete(file);
    }
  }
  return ok({ known, unidentified: [...unidentified] });
}

/** True if a reload or a restore has taken the disk from the instance that created it. */
function wasDetached(
  archive: readonly ArchivedOperation[],
  created: ActionOf<(typeof ownerStepKinds)[number]>,
): boolean {
  const { uuid, disk, diskUuid } = created;
  const creationIndex = archive.findIndex(({ operation }) => operation.steps.some(({ action }) => action === created));
  // The archive is ordered newest first.
  return archive
    .slice(0, creationIndex + 1)
    .flatMap(({ operation }) => operation.steps)
    .some(({ action }) => action.kind === 'set_disks' && action.uuid === uuid && action.diskUuids[disk] !== diskUuid);
}

function trackedFiles(state: LabState | null, diskUuids: readonly Uuid[]): ReadonlySet<string> {
  const resources = state === null ? [] : [...allInstances(state).flatMap(allResources), ...state.retained];
  return new Set([...resources.flatMap(({ file }) => file ?? []), ...diskUuids.map((uuid) => labPaths.dataDisk(uuid))]);
}

/** Reads the disk's spec from the saved manifest of the last operation that created or reattached it. */
async function findDiskSpec(
  store: Pick<EnginePorts['store'], 'readSavedManifest'>,
  archive: readonly ArchivedOperation[],
  { node, disk, diskUuid }: ActionOf<(typeof ownerStepKinds)[number]>,
): Promise<DiskSpec | null> {
  const creation = archive.find(({ operation }) =>
    operation.steps.some(({ action }) => action.kind === 'create_data_disk' && action.diskUuid === diskUuid),
  );
  for (const { action } of creation?.operation.steps ?? [])
    if (action.kind === 'create_data_disk' && action.diskUuid === diskUuid && action.spec) return action.spec;
  const manifest = creation === undefined ? null : await store.readSavedManifest(creation.operation);
  const nodes = manifest === null ? [] : (parseSavedManifest(manifest)?.nodes ?? []);
  return nodes.find(({ spec }) => spec.name === node)?.spec.disks.find(({ id }) => id === disk) ?? null;
}

export interface AppliedSettings {
  readonly appliedConfigs: ReadonlyMap<Uuid, RecoveredConfig>;
  readonly control: { readonly holder: NodeName | null; readonly key: Uuid | null };
}

/** Recovers the applied settings of these nodes, and the control role, from the saved manifests. */
export async function readAppliedSettings(
  ports: DiskScanPorts,
  nodes: readonly FoundNode[],
): Promise<Result<AppliedSettings>> {
  const { store, home } = ports;
  if (nodes.length === 0) return ok({ appliedConfigs: new Map(), control: { holder: null, key: null } });
  const archive = await store.operations();
  if (!archive.ok) return archive;
  const manifests: OperationWithManifest[] = [];
  for (const { operation, inputs } of archive.value.operations) {
    const text = inputs === null ? null : await store.readSavedManifest(operation);
    if (text !== null) manifests.push({ operation, manifestText: text });
  }
  const steps = archive.value.operations.flatMap(({ operation }) => operation.steps);
  const appliedConfigs = new Map<Uuid, RecoveredConfig>();
  for (const node of nodes) {
    const { uuid } = node.file;
    const config = recoverNodeConfig(node.file, manifests);
    const wasRestored = steps.some(({ action }) => action.kind === 'revert_disks' && action.uuid === uuid);
    appliedConfigs.set(uuid, wasRestored ? { ...config, spec: await withDiskSizes(ports, node, config.spec) } : config);
  }
  const keys = await home.controlKeys();
  if (!keys.ok) return keys;
  // A new control node gets a new key and the old keys are deleted. If several remain, the current key is unknown.
  const [key = null, ...otherKeys] = keys.value;
  return ok({
    appliedConfigs,
    control: { holder: recoverControlNode(manifests), key: otherKeys.length === 0 ? key : null },
  });
}

/** A snapshot restore changes the sizes of disks without a manifest, so only the files show them. */
async function withDiskSizes(ports: DiskScanPorts, { file, folder }: FoundNode, spec: NodeSpec): Promise<NodeSpec> {
  const readSize = async (path: string): Promise<number | null> => {
    const image = await ports.hypervisor.inspectImage(ports.layout.absolute(path));
    return image.ok && image.value.format === 'qcow2' ? image.value.virtualSizeBytes : null;
  };
  const disks: DiskSpec[] = [];
  for (const disk of spec.disks) {
    const uuid = file.disks[disk.id];
    const sizeBytes = uuid === undefined ? null : await readSize(labPaths.dataDisk(uuid));
    disks.push({ ...disk, sizeBytes: sizeBytes ?? disk.sizeBytes });
  }
  return { ...spec, rootDiskBytes: (await readSize(labPaths.rootDisk(folder))) ?? spec.rootDiskBytes, disks };
}
