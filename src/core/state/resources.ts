// The components of a node instance, such as its disks and its VM. Each follows the last step that acted on it.
import type { Uuid } from '../base/primitives.ts';
import type { DiskOutputs, FileOutputs, GuestOutputs, ResourceOutputs, ShareOutputs, VmOutputs } from './outputs.ts';
import type { StepError, StepState } from './step-status.ts';

export interface NodeResources {
  /** node.json, from which a lost state can be rebuilt. */
  readonly recordFile: Resource<FileOutputs>;
  readonly hostKey: Resource<FileOutputs>;
  readonly rootDisk: Resource<DiskOutputs>;
  /** The data disks, in spec order. */
  readonly disks: readonly DataDisk[];
  readonly seed: Resource<FileOutputs>;
  /** Null unless the node boots with UEFI. */
  readonly firmwareVars: Resource<FileOutputs> | null;
  /** Null if the node has no shares. */
  readonly shareServers: Resource<ShareOutputs> | null;
  readonly vm: Resource<VmOutputs>;
  readonly guestSetup: Resource<GuestOutputs>;
}

export interface Resource<Outputs = ResourceOutputs> {
  readonly kind: ResourceKind;
  /** DiskSpec.id for a data disk, otherwise null. */
  readonly disk: string | null;
  readonly diskUuid: Uuid | null;
  readonly state: ResourceState;
  readonly file: string | null;
  /** Values reported by steps. They are kept after a failure. */
  readonly outputs: Outputs;
  readonly error: StepError | null;
}

export interface DataDisk extends Resource<DiskOutputs> {
  readonly disk: string;
  readonly diskUuid: Uuid;
  readonly file: string;
}

export const resourceKinds = [
  'node_record',
  'host_key',
  'root_disk',
  'data_disk',
  'seed',
  'firmware_vars',
  'shares',
  'vm',
  'guest',
] as const;

export type ResourceKind = (typeof resourceKinds)[number];
export type ResourceState = StepState | 'retained' | 'destroyed';

/** All resources, in the order of their creation. */
export function allResources(node: NodeResources): readonly Resource[] {
  const { recordFile, hostKey, rootDisk, disks, seed, firmwareVars, shareServers, vm, guestSetup } = node;
  return [recordFile, hostKey, rootDisk, ...disks, seed, firmwareVars, shareServers, vm, guestSetup].filter(
    (resource) => resource !== null,
  );
}

/** The root disk, followed by the data disks. */
export function allDisks({ rootDisk, disks }: NodeResources): readonly Resource<DiskOutputs>[] {
  return [rootDisk, ...disks];
}

export function isDiskResource({ kind }: Pick<Resource, 'kind'>): boolean {
  return kind === 'root_disk' || kind === 'data_disk';
}

/** Merges new values into the outputs. */
export function withOutputs<R extends Resource>(resource: R, outputs: R['outputs']): R {
  return { ...resource, outputs: { ...resource.outputs, ...outputs } };
}

/** Updates the state, the outputs and the error of each resource. Its kind and its file cannot change. */
export function mapResources<Node extends NodeResources>(node: Node, change: (resource: Resource) => Resource): Node {
  const apply = <R extends Resource>(resource: R): R => {
    const changed = change(resource);
    if (changed === resource) return resource;
    return { ...resource, state: changed.state, outputs: changed.outputs, error: changed.error };
  };
  return {
    ...node,
    recordFile: apply(node.recordFile),
    hostKey: apply(node.hostKey),
    rootDisk: apply(node.rootDisk),
    disks: node.disks.map(apply),
    seed: apply(node.seed),
    firmwareVars: node.firmwareVars && apply(node.firmwareVars),
    shareServers: node.shareServers && apply(node.shareServers),
    vm: apply(node.vm),
    guestSetup: apply(node.guestSetup),
  };
}

/** Clears those of these outputs that are set. */
export function withoutOutputs<R extends Resource>(resource: R, ...names: readonly (keyof R['outputs'] & string)[]): R {
  const set = names.filter((name) => name in resource.outputs);
  return set.length === 0 ? resource : withOutputs(resource, Object.fromEntries(set.map((name) => [name, null])));
}
