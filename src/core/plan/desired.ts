// Derives the desired lab from a manifest or the applied specs, selects nodes, and records applied specs.
import stringify from 'fast-json-stable-stringify';
import type { NodeName, Sha256 } from '../base/primitives.ts';
import { compareText, nearestName } from '../base/text.ts';
import { fail, failure, type Failure, ok, type Result } from '../errors/result.ts';
import type { ResolvedLab } from '../manifest/model.ts';
import { withMountOptions } from '../spec/disks.ts';
import { sessionsOf } from '../spec/sessions.ts';
import { type Envelope, hashSpec, type RuntimePolicy, type SharedPolicy, sizesOf, withSizes } from '../spec/spec.ts';
import { compareAddresses } from '../spec/units.ts';
import { markDisksPersistent } from '../state/disks.ts';
import { recordGroups } from '../state/groups.ts';
import { inheritHostPorts } from '../state/host-ports.ts';
import { plannedLoopbackPorts } from '../state/loopback-ports.ts';
import type { AppliedNode, LabRecord, NodeRecord, LabState } from '../state/model.ts';
import { recordedPower } from '../state/power.ts';
import { requestedSpec, isResizeOpen } from '../state/resize.ts';
import { withoutOutputs } from '../state/resources.ts';
import { compareEnvelope } from './diff.ts';
import type { DesiredNode, Plan, LabPlan } from './model.ts';

export interface DesiredLab {
  readonly envelope: Envelope;
  readonly runtime: RuntimePolicy;
  readonly control: NodeName | null;
  readonly nodes: readonly DesiredNode[];
  /** Unmanaged hosts in the manifest. */
  readonly skipped: readonly NodeName[];
}

export function desiredFromManifest(
  resolved: ResolvedLab,
  options: { readonly appliedControl: NodeName | null; readonly sha256: Sha256 },
): DesiredLab {
  return {
    envelope: resolved.envelope,
    runtime: resolved.runtime,
    skipped: resolved.skipped.map((host) => host.name),
    ...assignControl(resolved, options),
  };
}

interface ControlAssignment {
  /** Null if the lab has no managed nodes. */
  readonly control: NodeName | null;
  readonly nodes: readonly DesiredNode[];
}

/**
 * Chooses the control node and hashes every spec. The order of preference is `admin_ip`, the applied control node, then
 * the first node, so inserting a host changes no hash.
 */
function assignControl(
  resolved: ResolvedLab,
  { appliedControl, sha256 }: { readonly appliedControl: NodeName | null; readonly sha256: Sha256 },
): ControlAssignment {
  const names = resolved.nodes.map((node) => node.spec.name);
  const admin = resolved.nodes.find((node) => node.spec.address === resolved.adminAddress)?.spec.name;
  const previous = names.find((name) => name === appliedControl);
  const control = admin ?? previous ?? names[0] ?? null;
  const nodes = resolved.nodes.map((node, order) => {
    const spec = { ...node.spec, control: node.spec.name === control };
    return {
      spec,
      specHash: hashSpec({ envelope: resolved.envelope, node: spec }, sha256),
      protect: node.protect,
      removesProtection: node.removesProtection,
      ports: node.ports,
      ...sessionsOf(node),
      userDataFile: node.userDataFile,
      ...(node.settings?.dns !== undefined && { hasOwnDns: true as const }),
      order,
    };
  });
  return { control, nodes };
}

/** Uses the applied specs as the desired state. Partly created nodes are included, since no manifest removed them. */
export function desiredFromApplied(state: LabState, lab: LabRecord, sha256: Sha256): DesiredLab {
  const applied = Object.values(lab.applied).sort((a, b) => a.order - b.order);
  const unfinished = Object.values(state.nodes)
    .filter((record) => record.phase !== 'destroyed' && lab.applied[record.name] === undefined)
    .sort((a, b) => compareText(a.name, b.name));
  const nodes = [
    ...applied.map((node) => fromApplied(node, state.nodes[node.spec.name], { lab, sha256 })),
    ...unfinished.map((record) => fromRecord(record, lab.envelope, sha256)),
  ];
  return {
    envelope: lab.envelope,
    runtime: lab.runtime,
    control: lab.control,
    skipped: [],
    nodes: nodes.map((node, order) => ({ ...node, order })),
  };
}

type UnorderedNode = Omit<DesiredNode, 'order'>;

/** Overlays an unfinished resize and the current control role, both of which are newer than the applied spec. */
function fromApplied(
  applied: AppliedNode,
  record: NodeRecord | undefined,
  { lab, sha256 }: { readonly lab: LabRecord; readonly sha256: Sha256 },
): UnorderedNode {
  const unhashed = {
    protect: applied.protect,
    removesProtection: false,
    ports: applied.ports,
    userDataFile: null,
    ...sessionsOf(applied),
  };
  const isResizing = record !== undefined && isResizeOpen(record);
  const control = applied.spec.name === lab.control;
  if (!isResizing && applied.spec.control === control) {
    return { spec: applied.spec, specHash: applied.specHash, ...unhashed };
  }
  const sized = isResizing ? withSizes(applied.spec, sizesOf(requestedSpec(record))) : applied.spec;
  const spec = { ...sized, control };
  return { spec, specHash: hashSpec({ envelope: lab.envelope, node: spec }, sha256), ...unhashed };
}

function fromRecord(record: NodeRecord, envelope: Envelope, sha256: Sha256): UnorderedNode {
  const specHash = hashSpec({ envelope, node: record.spec }, sha256);
  return { spec: record.spec, specHash, protect: false, removesProtection: false, ports: [], userDataFile: null };
}

/** Records the given nodes, the control role and the groups as applied. Other nodes keep their applied specs. */
export function commitApplied(state: LabState, plan: Plan, names: readonly NodeName[]): LabState {
  if (state.lab === null) return state;
  const applied: { [name: string]: AppliedNode } = { ...state.lab.applied };
  const nodes: { [name: string]: NodeRecord } = { ...state.nodes };
  for (const { name, desired } of plan.nodes) {
    if (desired === null || !names.includes(name)) continue;
    applied[name] = inheritHostPorts(state, appliedNode(desired));
    const record = nodes[name];
    if (record === undefined) continue;
    const disks = withMountOptions(record.spec.disks, desired.spec.disks);
    const { hostPorts: _, ...rest } = record;
    const { checkouts } = desired.spec;
    const spec = { ...record.spec, disks, ...(checkouts && record.spec.checkouts && { checkouts }) };
    nodes[name] = markDisksPersistent(
      { ...rest, spec, vm: withoutOutputs(record.vm, 'workUnprotected') },
      desired.spec.disks,
    );
  }
  const { serverAddresses: _, ...kept } = withPlannedGroups(state.lab, state, plan);
  const lab: LabRecord = {
    ...kept,
    ...(plan.serverAddresses && { serverAddresses: plan.serverAddresses }),
    ...settingsToCommit(state, plan),
    applied,
    control: effectiveControlNode(plan, state.lab),
  };
  return { ...state, lab, nodes };
}

function withPlannedGroups(lab: LabRecord, state: LabState, { groups }: Plan): LabRecord {
  return groups === null ? lab : recordGroups(lab, state, new Map(groups));
}

/**
 * Lab-wide settings are committed once every node matches them. The default image is not drift, so it is always
 * committed.
 */
function settingsToCommit(state: LabState, plan: Plan): Partial<SharedPolicy> {
  const { envelope, runtime } = plan;
  const hasDrift = Object.values(state.nodes).some(
    (node) => node.phase !== 'destroyed' && compareEnvelope(node.labSettings, plan).length > 0,
  );
  if (!hasDrift) return { envelope, runtime };
  return state.lab === null ? {} : { envelope: { ...state.lab.envelope, image: envelope.image } };
}

export function appliedNode(desired: DesiredNode): AppliedNode {
  return {
    spec: desired.spec,
    specHash: desired.specHash,
    protect: desired.protect,
    ports: desired.ports,
    ...sessionsOf(desired),
    order: desired.order,
  };
}

/** True if committing the plan would change the applied specs, settings or groups. */
export function appliedDiffers(state: LabState, plan: Plan): boolean {
  const lab = state.lab;
  if (lab === null) return true;
  if (lab.control !== effectiveControlNode(plan, lab)) return true;
  if (lab.controlKey === null && lab.control !== null) return true;
  if (plan.drift.length === 0 && compareEnvelope(lab, plan).length > 0) return true;
  if (lab.serverAddresses?.join() !== plan.serverAddresses?.join()) return true;
  if (stringify(lab.loopbackPorts) !== stringify(plannedLoopbackPorts(lab, plan))) return true;
  if (stringify(lab.groups) !== stringify(withPlannedGroups(lab, state, plan).groups)) return true;
  return plan.nodes.some((node) => {
    const applied = lab.applied[node.name];
    if (node.desired === null || node.action === 'create') return false;
    if (state.nodes[node.name]?.vm.outputs.workUnprotected === true) return true;
    return (
      applied === undefined || stringify(applied) !== stringify(inheritHostPorts(state, appliedNode(node.desired)))
    );
  });
}

export interface Selectable {
  readonly name: NodeName;
  readonly address: string;
}

/**
 * Validates node arguments and returns them in the order of `nodes`, or null for all. Patterns, duplicates, empty names
 * and an empty list are rejected as likely mistakes.
 */
export function selectNodes(
  scope: readonly string[] | null,
  { nodes, skipped }: { readonly nodes: readonly Selectable[]; readonly skipped: readonly NodeName[] },
): Result<readonly NodeName[] | null> {
  if (scope === null) return ok(null);
  if (scope.length === 0) return fail(emptyNameFailure(nodes));
  const failures = scope.flatMap((name, index): readonly Failure[] => {
    if (nodes.some((node) => node.name === name)) {
      return scope.indexOf(name) === index ? [] : [failure('node_repeated', { name })];
    }
    return [invalidNameFailure(name, { nodes, skipped })];
  });
  if (failures.length > 0) return fail(...failures);
  return ok(nodes.map((node) => node.name).filter((name) => scope.includes(name)));
}

function invalidNameFailure(
  name: string,
  { nodes, skipped }: { readonly nodes: readonly Selectable[]; readonly skipped: readonly NodeName[] },
): Failure {
  if (name.trim() === '') return emptyNameFailure(nodes);
  if (/[*?[\]{}!]/u.test(name)) return failure('node_pattern', { name });
  if (skipped.some((host) => host === name)) return failure('node_skipped', { name });
  const byAddress = nodes.find((node) => node.address === name)?.name;
  const nearest =
    byAddress ??
    nearestName(
      name,
      nodes.map((node) => node.name),
    );
  return failure('unknown_node', { name, nearest });
}

function emptyNameFailure(nodes: readonly Selectable[]): Failure {
  return failure('node_name_empty', { known: nodes.map((node) => node.name) });
}

/**
 * Returns when the control node can receive peer host keys. Its guest must be set up and must not have an outdated
 * control key. A stopped node receives them at its next start.
 */
export function peerUpdateTiming(
  record: NodeRecord,
  { controlKey }: Pick<LabRecord, 'controlKey'>,
): 'now' | 'stopped' | 'never' {
  const { phase, guest, guestSetup } = record;
  const isSetUp = phase === 'committed' && guest !== null && controlKey !== null;
  if (!isSetUp || (guest.controlKey !== null && guest.controlKey !== controlKey)) return 'never';
  if (recordedPower(record) === 'stopped') return 'stopped';
  return guestSetup.state === 'complete' ? 'now' : 'never';
}

/** Returns the control node after the plan runs. The role moves only if the new holder is in scope. */
export function effectiveControlNode(
  plan: Pick<LabPlan, 'control' | 'scope'>,
  lab: Pick<LabRecord, 'control'> | null,
): NodeName | null {
  if (plan.scope === null || lab === null || lab.control === null) return plan.control;
  return plan.control !== null && plan.scope.includes(plan.control) ? plan.control : lab.control;
}

/** Returns applied nodes in manifest order, then the rest by address. */
export function sortedNodeRecords(state: LabState | null): readonly NodeRecord[] {
  const applied = state?.lab?.applied ?? {};
  const position = (record: NodeRecord): number => applied[record.name]?.order ?? Number.MAX_SAFE_INTEGER;
  return Object.values(state?.nodes ?? {}).sort(
    (a, b) => position(a) - position(b) || compareAddresses(a.address, b.address),
  );
}
