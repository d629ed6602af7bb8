// State transitions in the lifecycle of a node: creation, replacement, changed shares, stopping and destruction.
import type { Instant, NodeName, Sha256, Uuid } from '../base/primitives.ts';
import { compareText } from '../base/text.ts';
import type { Action, ActionOf } from '../plan/actions.ts';
import { hashSpec, type NodeSpec, type SharedPolicy, type ShareSpec } from '../spec/spec.ts';
import { persistentDisks } from './disks.ts';
import {
  type AppliedNode,
  type Deployment,
  diskMarks,
  type ImageRecord,
  type MachineRecord,
  type NodeRecord,
  type ProcessIdentity,
  type Resource,
  type RetainedDisk,
  type StateDocument,
} from './model.ts';
import { removeFaults, updateFaults } from './network-faults.ts';
import { labPaths } from './paths.ts';
import { findInstance, type InstanceRef, resourceOutputs } from './queries.ts';

interface NewNode {
  readonly spec: NodeSpec;
  readonly uuid: Uuid;
  readonly createdAt: Instant;
  readonly madeFor: SharedPolicy;
  readonly machine: MachineRecord;
  readonly image: ImageRecord;
  readonly sshPort: number;
  /** A fresh UUID for each disk id. */
  readonly diskUuids: { readonly [disk: string]: Uuid };
  /** Existing disks to reattach, at most one for each disk id. */
  readonly retained: readonly RetainedDisk[];
}

/** Builds the state entry of a new instance. All resources are pending, except reattached disks. */
export function newNodeRecord(node: NewNode): NodeRecord {
  const folder = labPaths.nodeFolder(node.spec.name, node.uuid);
  return {
    name: node.spec.name,
    uuid: node.uuid,
    address: node.spec.address,
    createdAt: node.createdAt,
    life: 'creating',
    spec: node.spec,
    madeFor: node.madeFor,
    machine: node.machine,
    image: node.image,
    folder,
    parts: initialResources(node, folder),
    process: null,
    sshPort: node.sshPort,
    guest: null,
  };
}

function initialResources(node: NewNode, folder: string): readonly Resource[] {
  const firmware: readonly Resource[] =
    node.machine.firmware === 'uefi' ? [pendingResource('firmware_vars', labPaths.firmwareVars(folder))] : [];
  const shares: readonly Resource[] = node.spec.shares.length > 0 ? [pendingResource('shares', null)] : [];
  return [
    pendingResource('node_record', labPaths.nodeRecord(folder)),
    pendingResource('host_key', labPaths.hostKey(node.uuid)),
    pendingResource('root_disk', labPaths.rootDisk(folder)),
    ...node.spec.disks.map((disk) => dataDiskResource(node, disk.id)),
    pendingResource('seed', labPaths.seed(folder)),
    ...firmware,
    ...shares,
    pendingResource('vm', null),
    pendingResource('guest', null),
  ];
}

function pendingResource(kind: Resource['kind'], file: string | null): Resource {
  return { kind, disk: null, diskUuid: null, state: 'pending', file, outputs: {}, error: null };
}

function dataDiskResource(node: NewNode, disk: string): Resource {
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
        : { virtualSizeBytes: retainedDisk.virtualSizeBytes, reattached: true, ...diskMarks(retainedDisk) },
    error: null,
  };
}

/**
 * Makes a replacement the current instance once its guest has run. The old instance stays in the state until its files
 * are deleted. Persistent disks that the replacement does not use are retained. Does nothing if the target is not the
 * node's replacement.
 */
export function promoteReplacement(state: StateDocument, { node, uuid }: InstanceRef, at: Instant): StateDocument {
  const replacement = state.replacements[node];
  const old = state.nodes[node];
  const coming = replacement?.coming ?? null;
  if (replacement === undefined || old === undefined || coming?.record.uuid !== uuid) return state;
  const record = { ...coming.record, life: 'committed' as const };
  const retained = disksToRetain(old, record, at);
  const going = [...replacement.going, supersedeInstance(old, [record], retained)];
  const deployment =
    state.deployment === null
      ? null
      : { ...state.deployment, applied: { ...state.deployment.applied, [node]: coming.applied } };
  return {
    ...state,
    deployment,
    nodes: { ...state.nodes, [node]: record },
    replacements: { ...state.replacements, [node]: { coming: null, going } },
    retained: [...state.retained, ...retained],
  };
}

/** Skips incomplete disks, which may have no file. The cleanup of the old instance handles those. */
function disksToRetain(old: NodeRecord, next: NodeRecord, at: Instant): readonly RetainedDisk[] {
  const reattached = new Set(next.parts.map(({ diskUuid }) => diskUuid));
  const complete = old.parts.filter(({ state }) => state === 'complete').map(({ diskUuid }) => diskUuid);
  return persistentDisks(old)
    .filter(({ diskUuid }) => !reattached.has(diskUuid) && complete.includes(diskUuid))
    .map((disk) => ({ ...disk, retainedAt: at }));
}

/** Removes a replacement or superseded instance from the state. */
export function removeInstance(state: StateDocument, { node, uuid }: InstanceRef): StateDocument {
  const replacement = state.replacements[node];
  if (replacement === undefined) return state;
  const coming = replacement.coming?.record.uuid === uuid ? null : replacement.coming;
  const going = replacement.going.filter((record) => record.uuid !== uuid);
  const { [node]: _, ...others } = state.replacements;
  const replacements = coming === null && going.length === 0 ? others : { ...others, [node]: { coming, going } };
  return { ...state, replacements };
}

/** Marks an instance for deletion. Disks that are retained or belong to a surviving instance are excluded. */
export function supersedeInstance(
  record: NodeRecord,
  survivors: readonly NodeRecord[],
  retained: readonly RetainedDisk[] = [],
): NodeRecord {
  const kept = new Set([...survivors.flatMap(({ parts }) => parts), ...retained].map(({ diskUuid }) => diskUuid));
  const parts = record.parts.map((part) =>
    part.diskUuid !== null && kept.has(part.diskUuid) ? { ...part, state: 'retained' as const } : part,
  );
  return { ...record, life: 'destroying', parts };
}

/**
 * Marks running VMs as stopped if their process is proven gone, for example after a host reboot. This lets a plan show
 * that they will start, without querying QEMU.
 */
export function markExitedVms(state: StateDocument, isGone: (process: ProcessIdentity) => boolean): StateDocument {
  const nodes = Object.entries(state.nodes).map(([name, record]) => {
    const { process } = record;
    const isRunning = resourceOutputs(record, 'vm').power === 'running';
    return [name, isRunning && process !== null && isGone(process) ? markStopped(record) : record] as const;
  });
  return { ...state, nodes: Object.fromEntries(nodes) };
}

/** Records that the VM has exited, as a successful stop would. */
export function markStopped(record: NodeRecord): NodeRecord {
  const parts = record.parts.map((part): Resource => {
    if (part.kind !== 'vm') return part;
    return { ...part, state: 'complete', error: null, outputs: { ...part.outputs, power: 'stopped' } };
  });
  return { ...record, parts };
}

/** Updates the node, instance and disk lists after a removal step completes. */
export function applyRemoval(state: StateDocument, action: Action): StateDocument {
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
export function markDestroying(state: StateDocument, name: NodeName): StateDocument {
  return updateNode(name, (record) => (record.life === 'destroyed' ? record : { ...record, life: 'destroying' }))(
    state,
  );
}

/** Marks a node as destroyed, drops its applied configuration and reassigns its control role. */
export function markDestroyed(state: StateDocument, name: NodeName): StateDocument {
  const record = state.nodes[name];
  if (record === undefined) return state;
  const nodes = { ...state.nodes, [name]: { ...record, life: 'destroyed' as const, guest: null, sshPort: null } };
  const lab = removeFromLab(state, name);
  return { ...state, nodes, deployment: lab && updateFaults(lab, (faults) => removeFaults(faults, [name])) };
}

function removeFromLab(state: StateDocument, name: NodeName): Deployment | null {
  const deployment = state.deployment;
  if (deployment === null) return null;
  const remaining = Object.values(state.nodes).filter((node) => node.life !== 'destroyed' && node.name !== name);
  // Destroying the last node ends the lab. The next `up` gets a new lab id and private network.
  if (remaining.length === 0) return null;
  const applied = Object.fromEntries(Object.entries(deployment.applied).filter(([key]) => key !== name));
  if (deployment.control !== name) return { ...deployment, applied };
  // The next `up` generates a key for the new control node and revokes the old key.
  return { ...deployment, applied, control: nextControlNode(applied, remaining), controlKey: null };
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
  state: StateDocument,
  role: { readonly control: NodeName | null; readonly controlKey: Uuid },
): StateDocument {
  const { deployment } = state;
  if (deployment === null || role.control === null) return state;
  if (deployment.control === role.control && deployment.controlKey !== null) return state;
  return { ...state, deployment: { ...deployment, ...role } };
}

/** Returns a state update that changes the current instance of a node, if there is one. */
export function updateNode(
  name: NodeName,
  change: (record: NodeRecord) => NodeRecord,
): (state: StateDocument) => StateDocument {
  return (state) => {
    const uuid = state.nodes[name]?.uuid;
    return uuid === undefined ? state : updateInstance({ node: name, uuid }, change)(state);
  };
}

/** Returns a state update that changes one instance, if it exists. */
export function updateInstance(
  target: InstanceRef,
  change: (record: NodeRecord) => NodeRecord,
): (state: StateDocument) => StateDocument {
  return (state) => {
    const record = findInstance(state, target);
    if (record === undefined) return state;
    const { node, uuid } = target;
    const changed = change(record);
    if (state.nodes[node]?.uuid === uuid) return { ...state, nodes: { ...state.nodes, [node]: changed } };
    const replacement = state.replacements[node];
    if (replacement === undefined) return state;
    const { coming, going } = replacement;
    const replaced = {
      coming: coming?.record.uuid === changed.uuid ? { ...coming, record: changed } : coming,
      going: going.map((each) => (each.uuid === changed.uuid ? changed : each)),
    };
    return { ...state, replacements: { ...state.replacements, [node]: replaced } };
  };
}

/** Updates the instance and its applied configuration together, so that a plan always sees the shares in effect. */
export function commitShares(state: StateDocument, action: ActionOf<'set_shares'>, sha256: Sha256): StateDocument {
  const { node, shares } = action;
  const next = updateInstance(action, (record) => withShares(record, shares))(state);
  const { deployment } = next;
  const current = deployment?.applied[node];
  if (deployment === null || current === undefined) return next;
  const spec = { ...current.spec, shares };
  const specHash = hashSpec({ envelope: deployment.envelope, node: spec }, sha256);
  const applied = { ...deployment.applied, [node]: { ...current, spec, specHash } };
  return { ...next, deployment: { ...deployment, applied } };
}

/**
 * Gives the new shares unused mount tags. The guest boots once more with its old /etc/fstab, where a reused tag would
 * mount one host directory at the path of another.
 */
export function withShares(record: NodeRecord, shares: readonly ShareSpec[]): NodeRecord {
  // An existing resource records whether the node's IDs are mapped, which must not change.
  const resource = record.parts.find(({ kind }) => kind === 'shares') ?? pendingResource('shares', null);
  const parts = record.parts
    .filter(({ kind }) => kind !== 'shares')
    .flatMap((part) => (part.kind === 'vm' && shares.length > 0 ? [resource, part] : [part]));
  const firstShareTag = (record.firstShareTag ?? 0) + record.spec.shares.length;
  return { ...record, spec: { ...record.spec, shares }, parts, firstShareTag };
}
