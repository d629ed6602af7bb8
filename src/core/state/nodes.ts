// State transitions in the lifecycle of a node: creation, replacement, changed devices, stopping and destruction.
import type { Instant, NodeName, Sha256, Uuid } from '../base/primitives.ts';
import { compareText } from '../base/text.ts';
import type { Action } from '../plan/actions.ts';
import { type NicLayout, withNicLayout, withRouteSpelling } from '../spec/nics.ts';
import { hashSpec, type NodeSpec, type SharedPolicy, type ShareSpec } from '../spec/spec.ts';
import { outlivesInstance, persistentDisks } from './disks.ts';
import { inheritHostPorts } from './host-ports.ts';
import {
  type AppliedNode,
  type LabRecord,
  diskMarks,
  type NodeImage,
  type MachineRecord,
  type NodeRecord,
  type RetainedDisk,
  type LabState,
} from './model.ts';
import { removeFaults, updateFaults } from './network-faults.ts';
import { labPaths } from './paths.ts';
import { recordedPower } from './power.ts';
import type { ProcessIdentity } from './process-identity.ts';
import { findInstance, type InstanceRef } from './queries.ts';
import { type Resource, type NodeResources, type DataDisk, withOutputs } from './resources.ts';

interface NewNode {
  readonly spec: NodeSpec;
  readonly uuid: Uuid;
  readonly createdAt: Instant;
  readonly labSettings: SharedPolicy;
  readonly machine: MachineRecord;
  readonly image: NodeImage;
  readonly sshPort: number;
  /** A fresh UUID for each disk id. */
  readonly diskUuids: { readonly [disk: string]: Uuid };
  /** Existing disks to reattach, at most one for each disk id. */
  readonly retained: readonly RetainedDisk[];
  /** The owner of the files on those disks. The seed holds these IDs until it is written. */
  readonly owner?: RetainedDisk['owner'] | undefined;
}

/** Builds the state entry of a new instance. All resources are pending, except reattached disks. */
export function newNodeRecord(node: NewNode): NodeRecord {
  const folder = labPaths.nodeFolder(node.spec.name, node.uuid);
  return {
    name: node.spec.name,
    uuid: node.uuid,
    address: node.spec.address,
    createdAt: node.createdAt,
    phase: 'creating',
    spec: node.spec,
    labSettings: node.labSettings,
    machine: node.machine,
    image: node.image,
    folder,
    ...initialResources(node, folder),
    process: null,
    sshPort: node.sshPort,
    guest: null,
  };
}

function initialResources(node: NewNode, folder: string): NodeResources {
  const isUefi = node.machine.firmware === 'uefi';
  const { uid, gid } = node.owner ?? {};
  const ids = { ...(uid !== undefined && { loginUid: uid }), ...(gid !== undefined && { loginGid: gid }) };
  return {
    recordFile: pendingResource('node_record', labPaths.nodeRecord(folder)),
    hostKey: pendingResource('host_key', labPaths.hostKey(node.uuid)),
    rootDisk: pendingResource('root_disk', labPaths.rootDisk(folder)),
    disks: node.spec.disks.map((disk) => dataDiskResource(node, disk.id)),
    seed: { ...pendingResource('seed', labPaths.seed(folder)), outputs: ids },
    firmwareVars: isUefi ? pendingResource('firmware_vars', labPaths.firmwareVars(folder)) : null,
    shareServers: node.spec.shares.length > 0 ? pendingResource('shares', null) : null,
    vm: pendingResource('vm', null),
    guestSetup: pendingResource('guest', null),
  };
}

function pendingResource(kind: Resource['kind'], file: string | null): Resource {
  return { kind, disk: null, diskUuid: null, state: 'pending', file, outputs: {}, error: null };
}

export function dataDiskResource(node: Pick<NewNode, 'spec' | 'diskUuids' | 'retained'>, disk: string): DataDisk {
  const retainedDisk = node.retained.find((each) => each.node === node.spec.name && each.disk === disk);
  const diskUuid = retainedDisk?.diskUuid ?? node.diskUuids[disk];
  if (diskUuid === undefined) throw new Error(`no UUID was generated for disk ${disk}`);
  return {
    kind: 'data_disk',
    disk,
    diskUuid,
    state: retainedDisk === undefined ? 'pending' : 'complete',
    file: retainedDisk?.file ?? labPaths.dataDisk(diskUuid),
    outputs:
      retainedDisk === undefined
        ? {}
        : {
            virtualSizeBytes: retainedDisk.virtualSizeBytes,
            // The mark keeps a rollback from deleting the disk, and also makes it persistent.
            ...(outlivesInstance(retainedDisk, node.spec.disks) && { reattached: true }),
            ...diskMarks(retainedDisk),
          },
    error: null,
  };
}

/**
 * Makes a replacement the current instance once its guest has run. The old instance stays in the state until its files
 * are deleted. Persistent disks that the replacement does not use are retained. Does nothing if the target is not the
 * node's replacement.
 */
export function promoteReplacement(state: LabState, { node, uuid }: InstanceRef, at: Instant): LabState {
  const replacement = state.replacements[node];
  const old = state.nodes[node];
  const next = replacement?.replacement ?? null;
  if (replacement === undefined || old === undefined || next?.record.uuid !== uuid) return state;
  const record = { ...next.record, phase: 'committed' as const };
  const retained = disksToRetain(old, record, at);
  const superseded = [...replacement.superseded, supersedeInstance(old, [record], retained)];
  const applied = inheritHostPorts(state, next.applied);
  const lab = state.lab === null ? null : { ...state.lab, applied: { ...state.lab.applied, [node]: applied } };
  return {
    ...state,
    lab,
    nodes: { ...state.nodes, [node]: record },
    replacements: { ...state.replacements, [node]: { replacement: null, superseded } },
    retained: [...state.retained, ...retained],
  };
}

/** Skips incomplete disks, which may have no file. The cleanup of the old instance handles those. */
function disksToRetain(old: NodeRecord, next: NodeRecord, at: Instant): readonly RetainedDisk[] {
  const reattached = new Set(next.disks.map(({ diskUuid }) => diskUuid));
  const complete = old.disks.filter(({ state }) => state === 'complete').map(({ diskUuid }) => diskUuid);
  return persistentDisks(old)
    .filter(({ diskUuid }) => !reattached.has(diskUuid) && complete.includes(diskUuid))
    .map((disk) => ({ ...disk, retainedAt: at }));
}

/** Removes a replacement or superseded instance from the state. */
export function removeInstance(state: LabState, { node, uuid }: InstanceRef): LabState {
  const replacement = state.replacements[node];
  if (replacement === undefined) return state;
  const next = replacement.replacement?.record.uuid === uuid ? null : replacement.replacement;
  const superseded = replacement.superseded.filter((record) => record.uuid !== uuid);
  const { [node]: _, ...others } = state.replacements;
  const replacements =
    next === null && superseded.length === 0 ? others : { ...others, [node]: { replacement: next, superseded } };
  return { ...state, replacements };
}

/** Marks an instance for deletion. Disks that are retained or belong to a surviving instance are excluded. */
export function supersedeInstance(
  record: NodeRecord,
  survivors: readonly NodeRecord[],
  retained: readonly RetainedDisk[] = [],
): NodeRecord {
  const kept = new Set([...survivors.flatMap(({ disks }) => disks), ...retained].map(({ diskUuid }) => diskUuid));
  const disks = record.disks.map((resource) =>
    kept.has(resource.diskUuid) ? { ...resource, state: 'retained' as const } : resource,
  );
  return { ...record, phase: 'destroying', disks };
}

/**
 * Marks running VMs as stopped if their process is proven gone, for example after a host reboot. This lets a plan show
 * that they will start, without querying QEMU.
 */
export function markExitedVms(state: LabState, isGone: (process: ProcessIdentity) => boolean): LabState {
  const nodes = Object.entries(state.nodes).map(([name, record]) => {
    const { process } = record;
    const isRunning = recordedPower(record) === 'running';
    return [name, isRunning && process !== null && isGone(process) ? markStopped(record) : record] as const;
  });
  return { ...state, nodes: Object.fromEntries(nodes) };
}

/** Records that the VM has exited, as a successful stop would. */
export function markStopped(record: NodeRecord): NodeRecord {
  return { ...record, vm: { ...withOutputs(record.vm, { power: 'stopped' }), state: 'complete', error: null } };
}

/** Updates the node, instance and disk lists after a removal step completes. */
export function applyRemoval(state: LabState, action: Action): LabState {
  switch (action.kind) {
    case 'remove_node_record': {
      const record = state.nodes[action.node];
      return record?.uuid === action.uuid ? markDestroyed(state, action.node) : state;
    }
    case 'remove_other_life':
      return removeInstance(state, action);
    case 'remove_retained_disk':
      return { ...state, retained: state.retained.filter((disk) => disk.diskUuid !== action.diskUuid) };
    default:
      return state;
  }
}

/** Records that the destruction of a node has started. Only `destroy` can finish it. */
export function markDestroying(state: LabState, name: NodeName): LabState {
  return updateNode(name, (record) => (record.phase === 'destroyed' ? record : { ...record, phase: 'destroying' }))(
    state,
  );
}

/** Marks a node as destroyed, drops its applied configuration and reassigns its control role. */
export function markDestroyed(state: LabState, name: NodeName): LabState {
  const record = state.nodes[name];
  if (record === undefined) return state;
  const nodes = { ...state.nodes, [name]: { ...record, phase: 'destroyed' as const, guest: null, sshPort: null } };
  const lab = removeFromLab(state, name);
  return { ...state, nodes, lab: lab && updateFaults(lab, (faults) => removeFaults(faults, [name])) };
}

function removeFromLab(state: LabState, name: NodeName): LabRecord | null {
  const lab = state.lab;
  if (lab === null) return null;
  const remaining = Object.values(state.nodes).filter((node) => node.phase !== 'destroyed' && node.name !== name);
  // Destroying the last node ends the lab. The next `up` gets a new lab id and private network.
  if (remaining.length === 0) return null;
  const applied = Object.fromEntries(Object.entries(lab.applied).filter(([key]) => key !== name));
  if (lab.control !== name) return { ...lab, applied };
  // The next `up` generates a key for the new control node and revokes the old key.
  return { ...lab, applied, control: nextControlNode(applied, remaining), controlKey: null };
}

/** The first remaining node in manifest order. Nodes that are still being created come last. */
function nextControlNode(
  applied: { readonly [name: string]: AppliedNode },
  remaining: readonly NodeRecord[],
): NodeName | null {
  const [first] = Object.values(applied).sort((a, b) => a.order - b.order);
  const [firstByName] = remaining.map((record) => record.name).sort(compareText);
  return first?.spec.name ?? firstByName ?? null;
}

/**
 * Assigns the control role with a new key, so that an earlier holder's key is never reused. Does nothing if the node
 * already has the role and a key.
 */
export function assignControlRole(
  state: LabState,
  role: { readonly control: NodeName | null; readonly controlKey: Uuid },
): LabState {
  const { lab } = state;
  if (lab === null || role.control === null) return state;
  if (lab.control === role.control && lab.controlKey !== null) return state;
  return { ...state, lab: { ...lab, ...role } };
}

/** Returns a state update that changes the current instance of a node, if there is one. */
export function updateNode(name: NodeName, change: (record: NodeRecord) => NodeRecord): (state: LabState) => LabState {
  return (state) => {
    const uuid = state.nodes[name]?.uuid;
    return uuid === undefined ? state : updateInstance({ node: name, uuid }, change)(state);
  };
}

/** Returns a state update that changes one instance, if it exists. */
export function updateInstance(
  target: InstanceRef,
  change: (record: NodeRecord) => NodeRecord,
): (state: LabState) => LabState {
  return (state) => {
    const record = findInstance(state, target);
    if (record === undefined) return state;
    const { node, uuid } = target;
    const changed = change(record);
    if (state.nodes[node]?.uuid === uuid) return { ...state, nodes: { ...state.nodes, [node]: changed } };
    const replacement = state.replacements[node];
    if (replacement === undefined) return state;
    const { replacement: next, superseded } = replacement;
    const replaced = {
      replacement: next?.record.uuid === changed.uuid ? { ...next, record: changed } : next,
      superseded: superseded.map((each) => (each.uuid === changed.uuid ? changed : each)),
    };
    return { ...state, replacements: { ...state.replacements, [node]: replaced } };
  };
}

/**
 * Changes the shares, NICs or disks of an instance and of its applied configuration together, so that a plan always sees the
 * devices in effect.
 */
export function commitDevices(
  state: LabState,
  target: InstanceRef,
  change: (record: NodeRecord) => NodeRecord,
  sha256: Sha256,
): LabState {
  const { node } = target;
  const next = updateInstance(target, change)(state);
  const { lab } = next;
  const current = lab?.applied[node];
  const record = findInstance(next, target);
  if (lab === null || current === undefined || record === undefined) return next;
  const disks = record.spec.disks.map((disk) => current.spec.disks.find(({ id }) => id === disk.id) ?? disk);
  const layout = withRouteSpelling(record.spec, current.spec);
  const spec = withNicLayout({ ...current.spec, disks, shares: record.spec.shares }, layout);
  const specHash = hashSpec({ envelope: lab.envelope, node: spec }, sha256);
  const applied = { ...lab.applied, [node]: { ...current, spec, specHash } };
  return { ...next, lab: { ...lab, applied } };
}

/**
 * Gives the new shares unused mount tags. The guest boots once more with its old /etc/fstab, where a reused tag would
 * mount one host directory at the path of another. A restore passes `savedTag`, the first tag in the saved memory.
 */
export function withShares(record: NodeRecord, shares: readonly ShareSpec[], savedTag?: number): NodeRecord {
  // An existing resource records whether the node's IDs are mapped, which must not change.
  const shareServers = shares.length === 0 ? null : (record.shareServers ?? pendingResource('shares', null));
  const unusedShareTag = Math.max(record.unusedShareTag ?? 0, (record.firstShareTag ?? 0) + record.spec.shares.length);
  const tags = savedTag === undefined ? { firstShareTag: unusedShareTag } : { firstShareTag: savedTag, unusedShareTag };
  return { ...record, spec: { ...record.spec, shares }, shareServers, ...tags };
}

export function withNics(record: NodeRecord, layout: NicLayout): NodeRecord {
  return { ...record, spec: withNicLayout(record.spec, layout) };
}
