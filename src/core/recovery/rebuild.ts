// Rebuilds lost or incomplete state from each node's node.json, its observed files and VM, and the archived operations.
import type { Instant, NodeName, Sha256, Uuid } from '../base/primitives.ts';
import { fail, failure, ok, type Result } from '../errors/result.ts';
import { parseManifest } from '../manifest/inventory.ts';
import type { ResolvedLab, ResolvedNode } from '../manifest/model.ts';
import { resolveManifest } from '../manifest/resolve.ts';
import { writeShares } from '../manifest/share-fields.ts';
import type { MutatingCommand } from '../plan/actions.ts';
import { withMountOptions } from '../spec/disks.ts';
import { withNicLayout } from '../spec/nics.ts';
import { sessionsOf } from '../spec/sessions.ts';
import { canonicalJson, hashSpec, type NodeSpec, type PortForward } from '../spec/spec.ts';
import { isAutomatic } from '../state/host-ports.ts';
import {
  type AppliedNode,
  type LabRecord,
  emptyState,
  isPersistentDisk,
  type NodeRecord,
  type Operation,
  recordEvent,
  type RetainedDisk,
  type LabState,
} from '../state/model.ts';
import { acceptLoopbackPorts } from '../state/loopback-ports.ts';
import { newNodeRecord } from '../state/nodes.ts';
import { labPaths } from '../state/paths.ts';
import { allInstances, formatForwards } from '../state/queries.ts';
import { type Resource, mapResources } from '../state/resources.ts';
import type { NodeFile } from '../state/serialize.ts';
import { adoptionConflicts, type FoundNode, isForeignState } from './adopt.ts';

export interface RebuildInput {
  /** The newest readable state, if any. */
  readonly base: LabState | null;
  readonly found: readonly FoundNode[];
  /** Retained disks that are missing from the state. */
  readonly retained: readonly RetainedDisk[];
  /** The existing node directories, relative to the lab directory. */
  readonly folders: ReadonlySet<string>;
  /** Configuration from the archive. Nodes without an entry use the state or their node.json. */
  readonly appliedConfigs: ReadonlyMap<Uuid, RecoveredConfig>;
  /** The port forwards that running VMs report. A VM without an entry is assumed to have its applied forwards. */
  readonly observedForwards?: ReadonlyMap<Uuid, readonly PortForward[]>;
  /** The control role, as far as the lab's files show it. */
  readonly control: { readonly holder: NodeName | null; readonly key: Uuid | null };
  readonly at: Instant;
  readonly version: string;
  readonly sha256: Sha256;
}

/**
 * Adds every node that exists on disk but not in the state. An existing entry is replaced only if its directory is
 * gone, and another lab's state only if all of its directories are gone. Other overlaps fail with `adoption_conflict`.
 */
export function reconstructState(input: RebuildInput): Result<LabState> {
  const { base, found, folders, at } = input;
  const start = dropForeignLab(base, found) ?? emptyState(input.version);
  const missing = found.filter(({ file }) => !allInstances(start).some((instance) => instance.uuid === file.uuid));
  const problems = adoptionConflicts(start, found, folders);
  if (problems.length > 0) return fail(failure('adoption_conflict', { problems }));
  const [first] = missing;
  const kept = first === undefined || start.lab?.id === first.file.deploymentId ? start : withoutLab(start);
  const records = Object.fromEntries(
    missing.map((each) => {
      const applied = input.appliedConfigs.get(each.file.uuid);
      const forwards =
        input.observedForwards?.get(each.file.uuid) ?? applied?.ports.filter((each) => !isAutomatic(each));
      return [each.file.name, rebuildNodeRecord(each, applied?.spec, forwards)];
    }),
  );
  const nodes = { ...kept.nodes, ...records };
  const rebuilt = first === undefined ? kept.lab : rebuildLab(kept, missing, input);
  const lab = rebuilt === null ? null : mergeRecoveredConfig(rebuilt, { ...kept, nodes }, input);
  const retained = [...kept.retained, ...input.retained];
  const adopted = Object.values(records);
  // Only the manifest knows the port of a proxy, so the next `up` opens it.
  const loopbackPorts = Object.fromEntries(
    adopted.flatMap(({ name, spec }) => (spec.loopbackPorts ? [[name, spec.loopbackPorts]] : [])),
  );
  const state = acceptLoopbackPorts({ ...kept, lab, nodes, retained }, { nodes: adopted, loopbackPorts });
  return ok(recordAdoptions(state, adopted, at));
}

/** Clears the state if it describes a different lab than the node directories do. */
export function dropForeignLab(state: LabState | null, found: readonly FoundNode[]): LabState | null {
  const directories = found.map(({ folder, file }) => ({ name: folder.slice('nodes/'.length), identity: file }));
  return state !== null && isForeignState(state, directories) ? withoutLab(state) : state;
}

/** Keeps only the events, the lock and the version information. */
export function withoutLab(state: LabState): LabState {
  return { ...state, lab: null, nodes: {}, replacements: {}, retained: [], operation: null };
}

function rebuildLab(
  state: LabState,
  missing: readonly FoundNode[],
  { sha256, appliedConfigs, control }: Pick<RebuildInput, 'sha256' | 'appliedConfigs' | 'control'>,
): LabRecord | null {
  const [first] = missing;
  if (first === undefined) return state.lab;
  const { madeFor: labSettings, deploymentId } = first.file;
  const known = state.lab ?? {
    id: deploymentId,
    // The oldest node gives the best available estimate.
    createdAt: missing.map(({ file }) => file.createdAt).reduce((one, other) => (other < one ? other : one)),
    ...labSettings,
    control: null,
    controlKey: control.key,
    applied: {},
  };
  const orders = Object.values(known.applied).map((each) => each.order);
  const start = Math.max(-1, ...orders) + 1;
  const applied = Object.fromEntries(
    missing.map(({ file }, index): [NodeName, AppliedNode] => {
      const recovered = appliedConfigs.get(file.uuid);
      const { spec, protect, ports } = recovered ?? { spec: file.spec, protect: false, ports: [] };
      const specHash = hashSpec({ envelope: file.madeFor.envelope, node: spec }, sha256);
      return [file.name, { spec, specHash, protect, ports, ...sessionsOf(recovered), order: start + index }];
    }),
  );
  const originalHolder = missing.find(({ file }) => file.spec.control)?.file.name ?? first.file.name;
  const holder = known.control ?? control.holder ?? originalHolder;
  return {
    ...known,
    control: holder,
    controlKey: control.key ?? known.controlKey,
    applied: { ...known.applied, ...applied },
  };
}

/** The surviving state may be older than the archive, so add missing applied configurations and protection. */
function mergeRecoveredConfig(
  lab: LabRecord,
  { nodes }: Pick<LabState, 'nodes'>,
  { appliedConfigs, sha256 }: Pick<RebuildInput, 'appliedConfigs' | 'sha256'>,
): LabRecord {
  let order = Math.max(-1, ...Object.values(lab.applied).map((each) => each.order));
  const applied: { [name: string]: AppliedNode } = { ...lab.applied };
  for (const { name, uuid, spec, labSettings } of Object.values(nodes)) {
    const recovered = appliedConfigs.get(uuid);
    if (recovered?.isArchived !== true) continue;
    const { protect, ports } = recovered;
    const before = applied[name];
    const specHash = hashSpec({ envelope: labSettings.envelope, node: spec }, sha256);
    applied[name] =
      before === undefined
        ? { spec, specHash, protect, ports, ...sessionsOf(recovered), order: (order += 1) }
        : { ...before, protect: before.protect || protect };
  }
  return { ...lab, applied };
}

function recordAdoptions(state: LabState, records: readonly NodeRecord[], at: Instant): LabState {
  return records.reduce(
    (next, { uuid, name }) =>
      recordEvent(next, {
        key: `${uuid}/node.adopted`,
        at,
        kind: 'node.adopted',
        node: name,
        operationId: null,
        text: 'adopted from its node.json and its observed status',
      }),
    state,
  );
}

/**
 * Rebuilds the state entry of one node. A node that may have run is `committed`, so it is never rolled back and its
 * missing files are reported. Otherwise its creation can resume. `spec` includes changes since node.json was written.
 */
export function rebuildNodeRecord(
  found: FoundNode,
  spec: NodeSpec = found.file.spec,
  forwards: readonly PortForward[] = [],
): NodeRecord {
  const { file, folder, present, vm, publicKey } = found;
  const created = newNodeRecord({
    spec,
    uuid: file.uuid,
    createdAt: file.createdAt,
    labSettings: file.madeFor,
    machine: {
      ...(file.machine ?? { type: '', arch: 'amd64', firmware: 'bios' }),
      accelerator: vm?.accelerator ?? 'tcg',
      acceleratorReason:
        (vm?.accelerator ?? null) === null ? 'assumed until its next start' : 'read from its QEMU command line',
    },
    image: file.image ?? { selector: file.spec.image, digest: '', path: '' },
    sshPort: file.sshPort ?? 0,
    diskUuids: file.disks,
    retained: [],
  });
  const isCommitted = found.hasRun || vm !== null;
  const exists = (resource: Resource): boolean =>
    resource.kind === 'data_disk' ? present.disks.has(resource.disk ?? '') : present.kinds.has(resource.kind);
  const observed = mapResources(created, (resource): Resource => {
    if (resource.kind === 'vm') return { ...resource, ...observedVmResource(found, forwards) };
    // Replacing the keys of a copy again is harmless.
    if (resource.kind === 'guest') return file.origin ? { ...resource, outputs: { rekeyDue: true } } : resource;
    const known: Resource = {
      ...resource,
      state: exists(resource) || isCommitted ? 'complete' : 'pending',
      // The lost state may have forbidden a reformat of the disk.
      outputs: resource.kind === 'data_disk' && isCommitted ? { restored: true } : {},
    };
    if (resource.kind === 'host_key' && publicKey !== null) return { ...known, outputs: { publicKey } };
    return !isCommitted && mayBeReattached(created, known) ? { ...known, outputs: { reattached: true } } : known;
  });
  return {
    ...observed,
    folder,
    phase: isCommitted ? 'committed' : 'creating',
    machine: file.machine === null ? null : created.machine,
    image: file.image,
    sshPort: file.sshPort,
    ...(file.firstShareTag === undefined ? {} : { firstShareTag: file.firstShareTag }),
    ...(file.origin && { origin: file.origin }),
    ...(file.macSeed && { macSeed: file.macSeed }),
    process: vm?.identity ?? null,
    ...(isCommitted && { provisioning: { results: [], isIncomplete: true } }),
    recordFile: { ...observed.recordFile, file: labPaths.nodeRecord(folder) },
  };
}

/** An existing persistent disk may hold an earlier instance's data, so a rollback must keep it. */
function mayBeReattached(created: NodeRecord, { kind, disk, state }: Resource): boolean {
  return kind === 'data_disk' && state === 'complete' && isPersistentDisk(created, disk);
}

function observedVmResource(
  { vm, hasRun }: FoundNode,
  forwards: readonly PortForward[],
): Pick<Resource, 'state' | 'outputs'> {
  if (vm !== null) {
    const active = forwards.length === 0 ? {} : { forwards: formatForwards(forwards).join(' ') };
    return {
      state: 'complete',
      outputs: { power: vm.paused ? 'launched' : 'running', pid: vm.identity.pid, ...active },
    };
  }
  return hasRun ? { state: 'complete', outputs: { power: 'stopped' } } : { state: 'pending', outputs: {} };
}

/** An archived operation and the text of its saved manifest. */
export interface OperationWithManifest {
  readonly operation: Operation;
  readonly manifestText: string;
}

/** A node's applied configuration according to the archive, with node.json as the fallback. */
export interface RecoveredConfig extends Pick<AppliedNode, 'spec' | 'protect' | 'ports' | 'sessions'> {
  /** False if no archived operation applied the node's protection and ports. */
  readonly isArchived: boolean;
}

/** Commands that apply the whole manifest. `resize` applies only sizes, and not protection or ports. */
const applyingCommands: ReadonlySet<MutatingCommand> = new Set(['up', 'reload', 'recreate']);

/**
 * Recovers a node's configuration from the history, which is ordered newest first. Protection counts even if its
 * operation failed, because extra protection can be removed but a destroyed node cannot be restored.
 */
export function recoverNodeConfig(file: NodeFile, history: readonly OperationWithManifest[]): RecoveredConfig {
  const requests = operationsOnInstance(file, history).flatMap(({ operation, manifestText }) => {
    const node = parseSavedManifest(manifestText)?.nodes.find(({ spec }) => spec.name === file.name);
    return node === undefined ? [] : [{ node, operation, done: isDone(operation, file.name) }];
  });
  const applies = requests.filter(({ operation }) => applyingCommands.has(operation.command));
  const last = applies.find(({ done }) => done);
  const newer = last === undefined ? applies : applies.slice(0, applies.indexOf(last));
  return {
    spec: requests
      .filter(({ done }) => done)
      .reduceRight((spec, { node }) => applyInPlaceChanges(spec, node), file.spec),
    protect: (last?.node.protect ?? file.origin?.wasProtected) === true || newer.some(({ node }) => node.protect),
    ports: last?.node.ports ?? [],
    ...sessionsOf(last?.node),
    isArchived: last !== undefined,
  };
}

/** The control node of the newest completed operation that applied the role, if any. */
export function recoverControlNode(history: readonly OperationWithManifest[]): NodeName | null {
  for (const { operation, manifestText } of history) {
    if (!applyingCommands.has(operation.command) || operation.status !== 'complete') continue;
    const { adminAddress, nodes } = parseSavedManifest(manifestText) ?? { adminAddress: null, nodes: [] };
    const holder = nodes.find(({ spec }) => spec.address === adminAddress)?.spec.name;
    if (holder !== undefined && operation.scope.includes(holder)) return holder;
  }
  return null;
}

/** The operations since this instance was created. Falls back to timestamps if its creation is no longer archived. */
function operationsOnInstance(
  { uuid, name, createdAt }: NodeFile,
  history: readonly OperationWithManifest[],
): readonly OperationWithManifest[] {
  const created = history.findIndex(({ operation }) =>
    operation.steps.some(({ action }) => action.kind === 'write_node_record' && action.uuid === uuid),
  );
  // The clock may have been set back, so also use the position of the oldest operation with this UUID.
  const oldest = history.findLastIndex(({ operation }) => operation.steps.some(({ action }) => action.uuid === uuid));
  const since =
    created === -1
      ? history.filter(({ operation }, index) => index <= oldest || operation.startedAt >= createdAt)
      : history.slice(0, created + 1);
  return since.filter(({ operation }) => operation.scope.includes(name));
}

function isDone({ steps }: Operation, name: NodeName): boolean {
  return steps.every(({ action, state }) => action.node !== name || state === 'complete');
}

/**
 * Applies sizes, names, SSH settings, mount options and persistence. node.json has the current NICs. A spec that differs in any
 * other way was meant for another instance.
 */
function applyInPlaceChanges(spec: NodeSpec, { spec: requested }: ResolvedNode): NodeSpec {
  const { cpus, memoryBytes, rootDiskBytes, aliases, domain, sshPort, rootLogin, loopbackPorts } = requested;
  const { serverAddresses } = withNicLayout(requested, spec);
  const { domain: _domain, sshPort: _sshPort, rootLogin: _rootLogin, ...withAddresses } = spec;
  const { serverAddresses: _addresses, loopbackPorts: _ports, ...kept } = withAddresses;
  const disks = withMountOptions(spec.disks, requested.disks).map((disk) => {
    const { sizeBytes, persistent } = requested.disks.find(({ id }) => id === disk.id) ?? disk;
    return { ...disk, sizeBytes, persistent: disk.persistent || persistent };
  });
  const updated = {
    ...kept,
    cpus,
    memoryBytes,
    rootDiskBytes,
    aliases,
    disks,
    ...(serverAddresses && { serverAddresses }),
    ...(loopbackPorts && { loopbackPorts }),
    ...(domain !== undefined && { domain }),
    ...(sshPort !== undefined && { sshPort }),
    ...(rootLogin !== undefined && { rootLogin }),
  };
  const { userDataSha256, control } = spec;
  // Only the lost state knew of an `unprotect --disk`, so such a disk is persistent again.
  const wanted = requested.disks.map((disk) => ({
    ...disk,
    persistent: disks.some(({ id, persistent }) => id === disk.id && persistent),
  }));
  const expected = { ...withNicLayout(requested, spec), disks: wanted, image: spec.image, userDataSha256, control };
  // A saved manifest has neither real paths nor Git directories, so shares are compared as they are declared.
  const declared = (each: NodeSpec): string => canonicalJson({ ...each, shares: writeShares(each), checkouts: null });
  return declared(updated) === declared(expected) ? updated : spec;
}

/** Returns null if the saved manifest is invalid. */
export function parseSavedManifest(text: string): ResolvedLab | null {
  const manifest = parseManifest(text, 'manifest.yml');
  const resolved = manifest.ok ? resolveManifest(manifest.value) : manifest;
  return resolved.ok ? resolved.value : null;
}
