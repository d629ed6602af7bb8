// Finds node directories, VMs and disks that the state does not list, and detects a state that is outdated or belongs
// to another lab. Everything here is read-only.
import type { NodeName, Uuid } from '../../core/base/primitives.ts';
import { fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import {
  isForeignState,
  isOutdatedState,
  findMisplacedDirectories,
  dropOutdatedInstances,
} from '../../core/recovery/adopt.ts';
import { withoutLab } from '../../core/recovery/rebuild.ts';
import type { LabState } from '../../core/state/model.ts';
import type { OrphanedNode, OrphanedDisk } from '../../core/state/orphans.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import { allInstances } from '../../core/state/queries.ts';
import type { NodeDirectory } from '../../ports/state.ts';
import { type VmProbePorts, probeUntrackedVm } from '../recovery/resolve.ts';
import { findUntrackedDisks, type DiskScanPorts } from '../recovery/scan.ts';
import type { EnginePorts } from '../runtime/ports.ts';

export type OrphanScanPorts = Pick<EnginePorts, 'store' | 'home'> & VmProbePorts;

interface OrphanScan {
  readonly found: readonly OrphanedNode[];
  /** True if the state belongs to another lab. */
  readonly isForeign: boolean;
}

/** Lists the orphaned node directories and VMs. */
export async function findOrphanedNodes(ports: OrphanScanPorts, state: LabState | null): Promise<Result<OrphanScan>> {
  const scan = await scanNodeDirectories(ports, state);
  return scan.ok ? ok({ found: await describeOrphans(ports, scan.value), isForeign: scan.value.isForeign }) : scan;
}

/**
 * Fails with `unregistered_nodes` if a node in `scope` is orphaned, because the command could duplicate or overlook
 * it. If the state belongs to another lab, every node counts.
 */
export async function requireRegistered(
  ports: OrphanScanPorts,
  state: LabState | null,
  scope: 'all' | readonly string[],
): Promise<Result<void>> {
  const scan = await scanNodeDirectories(ports, state);
  if (!scan.ok) return scan;
  const { unlisted, isForeign, state: current } = scan.value;
  // A node with an unreadable node.json is identified by its directory name.
  const fallbackNames = new Map(unlisted.map((folder) => [`nodes/${folder.name}`, folder.fallbackName]));
  const orphans = await describeOrphans(ports, scan.value);
  const found = orphans.filter(({ made, folder }) => {
    const name = made?.name ?? fallbackNames.get(folder ?? '') ?? null;
    return name !== null && (scope === 'all' || isForeign || scope.includes(name));
  });
  const foreignLabId = isForeign ? (current?.lab?.id ?? null) : null;
  return found.length === 0 ? ok(undefined) : fail(failure('unregistered_nodes', { found, stateLabId: foreignLabId }));
}

/** Replaces a failure about a nonexistent node with `unregistered_nodes` if that node exists as an orphan. */
export async function preferOrphanFailure(
  ports: OrphanScanPorts,
  state: LabState | null,
  refused: Failed,
): Promise<Failed> {
  const absent = refused.failures.flatMap((each): readonly string[] => {
    return each.reason === 'not_created' ? each.nodes : each.reason === 'unknown_node' ? [each.name] : [];
  });
  const registered = absent.length === 0 ? ok(undefined) : await requireRegistered(ports, state, absent);
  return registered.ok ? refused : registered;
}

/** Rejects a state that is an outdated copy (`state_outdated`) or belongs to another lab (`unregistered_nodes`). */
export async function requireCurrentState(ports: OrphanScanPorts, state: LabState | null): Promise<Result<void>> {
  const scan = await scanNodeDirectories(ports, state);
  if (!scan.ok) return scan;
  const { isForeign, isOutdated } = scan.value;
  if (isOutdated) return fail(failure('state_outdated', {}));
  return isForeign ? requireRegistered(ports, state, 'all') : ok(undefined);
}

async function describeOrphans(
  ports: OrphanScanPorts,
  { folders, unlisted, state, isForeign }: DirectoryScan,
): Promise<readonly OrphanedNode[]> {
  const vms = listLabVms(ports);
  const misplaced = findMisplacedDirectories(folders, isForeign ? null : state);
  const described = unlisted.map(async ({ name, identity: made }): Promise<OrphanedNode> => {
    const folder = `nodes/${name}`;
    // `made` is the content of node.json. If that is unreadable, QEMU's arguments can identify the node.
    const vm = vms.find((each) => labPaths.nodeFolder(each.name, each.uuid) === folder);
    const fromProcess = vm === undefined ? null : { name: vm.name, uuid: vm.uuid, deploymentId: null };
    const identity =
      made === null ? fromProcess : { name: made.name, uuid: made.uuid, deploymentId: made.deploymentId };
    const misplacement = misplaced.get(folder) ?? null;
    const pids = vms.filter(({ uuid }) => uuid === identity?.uuid).map(({ pid }) => pid);
    // The disk may be locked by a process that is not visible from here.
    const mayBeHidden = made !== null && misplacement === null && pids.length === 0;
    const probeProblem = mayBeHidden ? (await probeUntrackedVm(ports, folder, made)).probeProblem : null;
    return {
      folder,
      made: identity,
      pids: misplacement?.kind === 'copy' ? [] : pids,
      misplaced: misplacement,
      untold: probeProblem,
    };
  });
  const withDirectory = await Promise.all(described);
  const knownUuids = new Set([
    ...existingUuids(state),
    ...folders.flatMap(({ identity }) => identity?.uuid ?? []),
    ...withDirectory.flatMap(({ made }) => made?.uuid ?? []),
  ]);
  const withoutDirectory = vms
    .filter(({ uuid }) => !knownUuids.has(uuid))
    .map(({ name, uuid, pid }): OrphanedNode => {
      return { folder: null, made: { name, uuid, deploymentId: null }, pids: [pid], misplaced: null, untold: null };
    });
  return [...withDirectory, ...withoutDirectory];
}

function existingUuids(state: LabState | null): readonly Uuid[] {
  const instances = state === null ? [] : allInstances(state);
  return instances.filter(({ phase }) => phase !== 'destroyed').map(({ uuid }) => uuid);
}

interface DirectoryScan {
  /** Every directory under `nodes/`. */
  readonly folders: readonly NodeDirectory[];
  /** The directories that the state does not list. */
  readonly unlisted: readonly NodeDirectory[];
  /** The state used for the comparison. It may be newer than the state that was passed in. */
  readonly state: LabState | null;
  /** True if the state belongs to another lab. */
  readonly isForeign: boolean;
  /** True if the state is an outdated copy. `state` then omits the nodes that have changed since. */
  readonly isOutdated: boolean;
}

/** Compares the directories under `nodes/` with the state. Does not inspect processes. */
export async function scanNodeDirectories(
  ports: Pick<EnginePorts, 'store' | 'home'>,
  state: LabState | null,
): Promise<Result<DirectoryScan>> {
  const listed = await ports.home.listNodeDirectories();
  if (!listed.ok) return listed;
  const folders = listed.value;
  // Read the archive before rereading the state, so that a current state includes every archived operation.
  const lastArchived = await ports.store.lastClosed();
  const booted = new Set(folders.flatMap(({ name, hasRun }) => (hasRun ? [`nodes/${name}`] : [])));
  const dropOutdated = (read: LabState | null): LabState | null => {
    // Another lab's state cannot be an outdated copy of this lab's state.
    if (read === null || isForeignState(read, folders)) return read;
    return isOutdatedState(read, lastArchived) ? withoutNodes(read, folders) : dropOutdatedInstances(read, booted);
  };
  if (
    dropOutdated(state) === state &&
    unlistedDirectories(folders, state).length === 0 &&
    !isForeignState(state, folders)
  )
    return ok({ folders, unlisted: [], state, isForeign: false, isOutdated: false });
  // A concurrent command may have created a node since the state was read.
  const newest = await readStateOrLastValid(ports);
  const read = newest.ok ? newest.value.state : state;
  const current = await dropDeletedDisks(ports, dropOutdated(read), read);
  const foreign = isForeignState(current, folders);
  return ok({
    folders,
    unlisted: foreign ? folders : unlistedDirectories(folders, current),
    state: current,
    isForeign: foreign,
    isOutdated: current !== read,
  });
}

/** Reduces an outdated state to the retained disks that no node has attached since. */
function withoutNodes(state: LabState, folders: readonly NodeDirectory[]): LabState {
  const attached = new Set<string>(folders.flatMap(({ identity }) => identity?.disks ?? []));
  return {
    ...withoutLab(state),
    retained: state.retained.filter(({ diskUuid }) => !attached.has(diskUuid)),
  };
}

/** An outdated state may list retained disks that have since been deleted. */
async function dropDeletedDisks(
  { home }: Pick<EnginePorts, 'home'>,
  current: LabState | null,
  read: LabState | null,
): Promise<LabState | null> {
  if (current === null || current === read || current.retained.length === 0) return current;
  const files = await home.diskFiles();
  return files.ok
    ? { ...current, retained: current.retained.filter(({ file }) => files.value.includes(file)) }
    : current;
}

function unlistedDirectories(folders: readonly NodeDirectory[], state: LabState | null): readonly NodeDirectory[] {
  const known = new Set((state === null ? [] : allInstances(state)).map((record) => record.folder));
  return folders.filter(({ name }) => !known.has(`nodes/${name}`));
}

export interface StateWithNote {
  readonly state: LabState | null;
  /** A warning to show before any output that is based on this state. */
  readonly note: string | null;
}

/** Reads the state for a read-only command. If it is damaged, returns the last valid version with a note. */
export async function readStateOrLastValid(ports: Pick<EnginePorts, 'store'>): Promise<Result<StateWithNote>> {
  const read = await ports.store.read();
  if (read.ok) return ok({ state: read.value, note: null });
  const damage = read.failures.find((each) => each.reason === 'state_damaged');
  if (damage === undefined) return read;
  const lastValid = await ports.store.readLastGood();
  if (!lastValid.ok || lastValid.value === null) return read;
  const { version } = lastValid.value;
  return ok({
    state: lastValid.value,
    note: `${damage.file}: cannot be read (${damage.problem}). Showing the last valid state, version ${version}`,
  });
}

/** Lists the data disks that neither the state nor any node.json refers to. */
export async function findOrphanedDisks(
  ports: DiskScanPorts,
  state: LabState | null,
): Promise<Result<readonly OrphanedDisk[]>> {
  const directories = await ports.home.listNodeDirectories();
  if (!directories.ok) return directories;
  const disks = await findUntrackedDisks(ports, {
    state,
    referenced: directories.value.flatMap(({ identity }) => identity?.disks ?? []),
  });
  if (!disks.ok) return disks;
  const { known, unidentified } = disks.value;
  return ok([
    ...known.map(({ file, node, disk }) => ({ file, of: { node, disk } })),
    ...unidentified.map((file) => ({ file, of: null })),
  ]);
}

/**
 * Fails with `unregistered_disks` if a retained disk is orphaned. `target` names the nodes to be created, which would
 * get an empty disk instead, or is `purge`, which deletes only the disks that the state lists.
 */
export async function requireDisksRegistered(
  ports: DiskScanPorts,
  state: LabState | null,
  target: 'purge' | readonly NodeName[],
): Promise<Result<void>> {
  if (target.length === 0) return ok(undefined);
  const disks = await findOrphanedDisks(ports, state);
  if (!disks.ok) return disks;
  const found = disks.value.filter(({ of }) => of !== null && (target === 'purge' || target.includes(of.node)));
  const blockedAction = target === 'purge' ? 'purge' : 'creation';
  return found.length === 0 ? ok(undefined) : fail(failure('unregistered_disks', { found, blockedAction }));
}

/** A running VM that uses files in this lab directory. */
export interface LabVm {
  readonly name: NodeName;
  readonly uuid: Uuid;
  readonly pid: number;
  readonly identity: ProcessIdentity;
}

/** Lists this lab's running VMs that the state does not include. */
export function findOrphanedVms(ports: VmProbePorts, state: LabState | null): readonly LabVm[] {
  const known = new Set(existingUuids(state));
  return listLabVms(ports).filter(({ uuid }) => !known.has(uuid));
}

/** Lists the VMs that have a disk in one of this lab's node directories. Unreadable processes are skipped. */
export function listLabVms({ hypervisor, layout }: VmProbePorts): readonly LabVm[] {
  const prefix = `${layout.absolute('nodes')}/`;
  // Match the whole path: `/nodes/` of the lab directory `/` occurs in the paths of every lab.
  const isNodeFile = (file: string) => file.startsWith(prefix) && file.slice(prefix.length).split('/').length === 2;
  return hypervisor
    .listVms()
    .filter(({ disks }) => disks.some(isNodeFile))
    .map(({ name, uuid, identity }) => ({ name, uuid, pid: identity.pid, identity }));
}
