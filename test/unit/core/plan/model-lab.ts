import { createHash } from 'node:crypto';
import type { ResolvedLab, ResolvedNode } from '../../../../src/core/manifest/model.ts';
import type { Instant, NodeName, Uuid } from '../../../../src/core/base/primitives.ts';
import { desiredFromManifest } from '../../../../src/core/plan/desired.ts';
import { makePlan, type PlanRequest } from '../../../../src/core/plan/planner.ts';
import type { Plan } from '../../../../src/core/plan/model.ts';
import type { DiskSpec, NodeSpec } from '../../../../src/core/spec/spec.ts';
import type { NodeRecord, LabState } from '../../../../src/core/state/model.ts';
import type { Resource, ResourceState } from '../../../../src/core/state/resources.ts';
import { labPaths } from '../../../../src/core/state/paths.ts';

export const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

const gib = 2 ** 30;
const at = '2026-01-02T03:04:05.678Z' as Instant;

export function uuidOf(text: string): Uuid {
  const hex = sha256(text);
  return [hex.slice(0, 8), hex.slice(8, 12), `4${hex.slice(13, 16)}`, `8${hex.slice(17, 20)}`, hex.slice(20, 32)].join(
    '-',
  ) as Uuid;
}

export const dataDisk: DiskSpec = { id: 'data', path: '/data', sizeBytes: 128 * gib, fs: 'auto', persistent: false };

/** Builds a resolved node with the default sizes. */
export function buildNode(
  name: string,
  octet: number,
  change: Partial<Omit<ResolvedNode, 'spec'>> & { readonly spec?: Partial<NodeSpec> } = {},
): ResolvedNode {
  const { spec, ...rest } = change;
  return {
    spec: {
      name: name as NodeName,
      address: `10.10.10.${octet}`,
      cpus: 2,
      memoryBytes: 4 * gib,
      rootDiskBytes: 64 * gib,
      disks: [dataDisk],
      shares: [],
      aliases: [],
      image: 'local-mini',
      userDataSha256: null,
      ...spec,
    },
    protect: false,
    removesProtection: false,
    ports: [],
    userDataFile: null,
    ownImage: false,
    at: { file: 'paddock.yml', line: 1, column: 1 },
    ...rest,
  };
}

export function buildLab(nodes: readonly ResolvedNode[], change: Partial<ResolvedLab> = {}): ResolvedLab {
  return {
    envelope: { subnet: '10.10.10.0/24', user: 'dba', arch: 'native', image: 'local-mini' },
    runtime: { accel: 'auto', network: 'user' },
    adminAddress: null,
    nodes,
    skipped: [],
    ...change,
  };
}

export function buildResource(kind: Resource['kind'], state: ResourceState, change: Partial<Resource> = {}): Resource {
  return { kind, disk: null, diskUuid: null, state, file: null, outputs: {}, error: null, ...change };
}

/** Builds a node created from this spec, with all resources in the same state. */
export function recordOf(
  spec: NodeSpec,
  change: Partial<NodeRecord> & { readonly state?: ResourceState } = {},
): NodeRecord {
  const { state = 'complete', ...rest } = change;
  const uuid = uuidOf(spec.name);
  return {
    name: spec.name,
    uuid,
    address: spec.address,
    createdAt: at,
    phase: 'committed',
    spec,
    labSettings: {
      envelope: { subnet: '10.10.10.0/24', user: 'dba', arch: 'native', image: spec.image },
      runtime: { accel: 'auto', network: 'user' },
    },
    machine: {
      type: 'pc-q35-7.2',
      arch: 'amd64',
      firmware: 'bios',
      accelerator: 'tcg',
      acceleratorReason: 'asked for',
    },
    image: { selector: spec.image, digest: `sha256:${sha256('image')}`, path: '/cache/mini.qcow2' },
    folder: `nodes/${spec.name}-${uuid.slice(0, 8)}`,
    recordFile: buildResource('node_record', state),
    hostKey: buildResource('host_key', state),
    rootDisk: buildResource('root_disk', state),
    disks: spec.disks.map(({ id }) => {
      const diskUuid = uuidOf(`${spec.name}/${id}`);
      return { ...buildResource('data_disk', state), disk: id, diskUuid, file: labPaths.dataDisk(diskUuid) };
    }),
    seed: buildResource('seed', state),
    firmwareVars: null,
    shareServers: null,
    vm: buildResource('vm', state),
    guestSetup: buildResource('guest', state),
    process: null,
    sshPort: 2222,
    guest: null,
    ...rest,
  };
}

/** Returns the state after a complete `up` of this lab. */
export function converged(resolved: ResolvedLab, control: string | null = null): LabState {
  const desired = desiredFromManifest(resolved, { appliedControl: control as NodeName | null, sha256 });
  return {
    schema: 5,
    version: 7,
    writtenBy: '0.1.0',
    fence: { epoch: 1, owner: null },
    lab: {
      id: uuidOf('deployment'),
      createdAt: at,
      envelope: resolved.envelope,
      runtime: resolved.runtime,
      control: desired.control,
      controlKey: null,
      applied: Object.fromEntries(
        desired.nodes.map(({ spec, specHash, protect, ports, order }) => [
          spec.name,
          { spec, specHash, protect, ports, order },
        ]),
      ),
    },
    nodes: Object.fromEntries(
      desired.nodes.map(({ spec }) => [
        spec.name,
        recordOf(spec, { labSettings: { envelope: resolved.envelope, runtime: resolved.runtime } }),
      ]),
    ),
    replacements: {},
    retained: [],
    operation: null,
    events: [],
  };
}

/** Returns the state with one node changed. */
export function withRecord(state: LabState, name: string, change: Partial<NodeRecord>): LabState {
  const record = state.nodes[name];
  if (record === undefined) throw new Error(`no record ${name}`);
  return { ...state, nodes: { ...state.nodes, [name]: { ...record, ...change } } };
}

export function planOf(desired: ResolvedLab | null, state: LabState | null, change: Partial<PlanRequest> = {}): Plan {
  const source = { kind: 'file', path: 'paddock.yml', sha256: sha256('manifest') } as const;
  const plan = makePlan({ desired, state, source, scope: null, sha256, ...change });
  if (!plan.ok) throw new Error(JSON.stringify(plan.failures));
  return plan.value;
}
