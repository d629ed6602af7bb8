// The stored form of the state, and its mapping to the model. A change to it may need a new format in `core/migrations/`.
import * as z from 'zod';
import {
  type Infer,
  instant,
  memoized,
  nodeName,
  nodeNamePattern,
  nonNegativeInt,
  positiveInt,
  recordOf,
  text,
  uuid,
  mapValues,
} from '../base/schema.ts';
import { stateFormat } from '../migrations/state.ts';
import { nodeSpecSchema, sharedPolicySchema } from '../spec/spec.ts';
import {
  appliedNodeSchema,
  fenceSchema,
  guestRecordSchema,
  hostPortsSchema,
  labPath,
  labRecordSchema,
  type LabState,
  machineRecordSchema,
  nodeImageSchema,
  type NodeRecord,
  operationSchema,
  recordedEventSchema,
  type Recreation,
  retainedDiskSchema,
} from './model.ts';
import { originSchema } from './origin.ts';
import { outputsSchema, type ResourceOutputs } from './outputs.ts';
import { processIdentitySchema } from './process-identity.ts';
import {
  allResources,
  type DataDisk,
  type NodeResources,
  type Resource,
  type ResourceKind,
  resourceKinds,
} from './resources.ts';
import { snapshotNameSchema, suspensionSchema } from './saved-vm.ts';
import { nodeProvisioningSchema } from './step-records.ts';
import { stepErrorSchema, stepStateSchema } from './step-status.ts';
import { vmFaultRecordSchema } from './vm-faults.ts';

/** The outputs whose stored name differs from their name in the model. */
const storedOutputNames = new Map<string, string>([
  ['transport', 'way'],
  ['isShuttingDown', 'leaving'],
  ['reformatBlocker', 'notReset'],
  ['growthBlocker', 'notGrown'],
] satisfies [keyof ResourceOutputs, string][]);
const modelOutputNames = new Map([...storedOutputNames].map(([name, stored]) => [stored, name]));

const resourceSchema = z.strictObject({
  kind: z.enum(resourceKinds),
  disk: text.nullable(),
  diskUuid: uuid.nullable(),
  state: z.enum([...stepStateSchema.options, 'retained', 'destroyed']),
  file: labPath.nullable(),
  outputs: outputsSchema((stored) => modelOutputNames.get(stored) ?? stored),
  error: stepErrorSchema.nullable(),
});

type StoredNode = Infer<typeof storedNodeSchema>;
export const storedNodeSchema = z.strictObject({
  name: nodeName,
  uuid,
  address: text,
  createdAt: instant,
  life: z.enum(['creating', 'committed', 'destroying', 'destroyed']),
  spec: nodeSpecSchema,
  madeFor: sharedPolicySchema,
  machine: machineRecordSchema.nullable(),
  image: nodeImageSchema.nullable(),
  folder: labPath,
  parts: z.array(resourceSchema).check(({ value, issues }) => {
    const message = issues.length > 0 ? null : findResourceProblem(value);
    if (message !== null) issues.push({ code: 'custom', input: value, message });
  }),
  process: processIdentitySchema.nullable(),
  sshPort: positiveInt.nullable(),
  firstShareTag: nonNegativeInt.exactOptional(),
  unusedShareTag: nonNegativeInt.exactOptional(),
  guest: guestRecordSchema.nullable(),
  restoring: snapshotNameSchema.exactOptional(),
  suspended: suspensionSchema.exactOptional(),
  provisioning: nodeProvisioningSchema.exactOptional(),
  origin: originSchema.exactOptional(),
  macSeed: uuid.exactOptional(),
  bootTimeoutSeconds: positiveInt.exactOptional(),
  hasImageOverride: z.literal(true).exactOptional(),
  vmFaults: vmFaultRecordSchema.exactOptional(),
  guestSshPorts: z.array(positiveInt).exactOptional(),
  hostPorts: hostPortsSchema.exactOptional(),
});

type StoredRecreation = Infer<typeof storedRecreationSchema>;
const storedRecreationSchema = z.strictObject({
  coming: z.strictObject({ record: storedNodeSchema, applied: appliedNodeSchema }).nullable(),
  going: z.array(storedNodeSchema),
});

export type StoredState = Infer<typeof storedStateSchema>;
export const storedStateSchema = z.strictObject({
  schema: z.literal(stateFormat.current),
  version: positiveInt,
  writtenBy: text,
  fence: fenceSchema,
  deployment: labRecordSchema.nullable(),
  nodes: recordOf(nodeNamePattern, memoized(storedNodeSchema)),
  replacements: recordOf(nodeNamePattern, memoized(storedRecreationSchema)),
  retained: z.array(retainedDiskSchema),
  operation: operationSchema.nullable(),
  events: z.array(memoized(recordedEventSchema)),
});

/** Precondition: `storedStateSchema` accepts the value. */
export function fromStored({ deployment, nodes, replacements, ...rest }: StoredState): LabState {
  return {
    ...rest,
    lab: deployment,
    nodes: mapValues(nodes, nodeFromStored),
    replacements: mapValues(replacements, recreationFromStored),
  };
}

export function toStored(state: LabState): StoredState {
  const { lab, nodes, replacements, ...rest } = state;
  return {
    ...rest,
    deployment: lab,
    nodes: mapValues(nodes, (node) => reuse(storedNodes, node, nodeToStored)),
    replacements: mapValues(replacements, (each) => reuse(storedRecreations, each, recreationToStored)),
  };
}

// An unchanged record keeps its stored object, so that a commit validates and encodes only what it changes.
const storedNodes = new WeakMap<NodeRecord, StoredNode>();
const storedRecreations = new WeakMap<Recreation, StoredRecreation>();

function reuse<Model extends object, Stored>(
  cache: WeakMap<Model, Stored>,
  model: Model,
  convert: (model: Model) => Stored,
): Stored {
  const stored = cache.get(model) ?? convert(model);
  cache.set(model, stored);
  return stored;
}

function nodeFromStored(stored: StoredNode): NodeRecord {
  const { life, madeFor, parts, ...rest } = stored;
  const resources = parts.map((part) => renameOutputs(part, modelOutputNames));
  const node = { ...rest, phase: life, labSettings: madeFor, ...groupResources(resources) };
  storedNodes.set(node, stored);
  return node;
}

function nodeToStored(node: NodeRecord): StoredNode {
  const {
    phase,
    labSettings,
    recordFile,
    hostKey,
    rootDisk,
    disks,
    seed,
    firmwareVars,
    shareServers,
    vm,
    guestSetup,
    ...rest
  } = node;
  const resources = allResources({
    recordFile,
    hostKey,
    rootDisk,
    disks,
    seed,
    firmwareVars,
    shareServers,
    vm,
    guestSetup,
  });
  return {
    ...rest,
    life: phase,
    madeFor: labSettings,
    parts: resources.map((each) => renameOutputs(each, storedOutputNames)),
  };
}

function recreationFromStored({ coming, going }: StoredRecreation): Recreation {
  return {
    replacement: coming && { ...coming, record: nodeFromStored(coming.record) },
    superseded: going.map(nodeFromStored),
  };
}

function recreationToStored({ replacement, superseded }: Recreation): StoredRecreation {
  return {
    coming: replacement && { ...replacement, record: nodeToStored(replacement.record) },
    going: superseded.map(nodeToStored),
  };
}

function groupResources(resources: readonly Resource[]): NodeResources {
  const optional = (kind: ResourceKind): Resource | null => resources.find((each) => each.kind === kind) ?? null;
  const required = (kind: ResourceKind): Resource => {
    const resource = optional(kind);
    if (resource === null) throw new Error(`a validated node has no ${kind}`);
    return resource;
  };
  return {
    recordFile: required('node_record'),
    hostKey: required('host_key'),
    rootDisk: required('root_disk'),
    disks: resources.filter(isDataDisk),
    seed: required('seed'),
    firmwareVars: optional('firmware_vars'),
    shareServers: optional('shares'),
    vm: required('vm'),
    guestSetup: required('guest'),
  };
}

/** Rejects a list that `groupResources` could not map without losing or inventing a resource. */
function findResourceProblem(resources: readonly Resource[]): string | null {
  for (const kind of resourceKinds) {
    const found = resources.filter((each) => each.kind === kind);
    if (kind === 'data_disk') {
      if (!found.every(isDataDisk)) return 'has a data_disk without an ID, a UUID or a file';
    } else if (found.length > 1) return `has more than one ${kind}`;
    else if (found.length === 0 && kind !== 'firmware_vars' && kind !== 'shares') return `has no ${kind}`;
  }
  return null;
}

function isDataDisk(resource: Resource): resource is DataDisk {
  return (
    resource.kind === 'data_disk' && resource.disk !== null && resource.diskUuid !== null && resource.file !== null
  );
}

function renameOutputs(resource: Resource, names: ReadonlyMap<string, string>): Resource {
  const entries = Object.entries(resource.outputs);
  if (!entries.some(([name]) => names.has(name))) return resource;
  const outputs = Object.fromEntries(entries.map(([name, value]) => [names.get(name) ?? name, value]));
  return { ...resource, outputs: outputs as ResourceOutputs };
}
