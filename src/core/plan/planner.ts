// Builds the plan: the outcome, action and effects of each node.
import type { NodeName, Sha256 } from '../base/primitives.ts';
import { describeFailure } from '../errors/catalog.ts';
import { suggestionRank } from '../errors/hints.ts';
import { fail, failure, type Failure, ok, type Result } from '../errors/result.ts';
import type { ResolvedLab } from '../manifest/model.ts';
import type { Provisioning } from '../provision/model.ts';
import { describeStep, planNodeSteps, hasOpenSteps } from '../provision/status.ts';
import type { DiskSpec, NodeSpec } from '../spec/spec.ts';
import { compareAddresses } from '../spec/units.ts';
import { type AppliedNode, isPersistentDisk, type NodeRecord, type LabState } from '../state/model.ts';
import { recordedPower } from '../state/power.ts';
import { isResizeOpen, isStartDue, observedSpec } from '../state/resize.ts';
import { authorize } from './authorize.ts';
import { type HeldAddress, heldAddresses, takenAddresses, withHolders } from './address-conflicts.ts';
import { findBlockers, blockerFailures } from './blockers.ts';
import { adviseNode, chooseAction, nextCommand, type NextContext, type UnadvisedNode } from './next.ts';
import { claimedNames, resolveNameConflicts } from './name-conflicts.ts';
import {
  effectiveControlNode,
  type DesiredLab,
  desiredFromApplied,
  desiredFromManifest,
  selectNodes,
  peerUpdateTiming,
} from './desired.ts';
import {
  addedDiskPaths,
  changesNics,
  classify,
  compareExisting,
  type Drift,
  type ExistingNode,
  existingNodes,
  findDrift,
  hotplugLimits,
  chooseResizeMode,
  internetChange,
  isReloadable,
} from './diff.ts';
import {
  addedDiskDispositions,
  creationDispositions,
  type DiskDisposition,
  supersededDispositions,
  replacementDispositions,
} from './disks.ts';
import { planHash } from './hash.ts';
import type {
  Blocked,
  CommittedNode,
  DesiredNode,
  Effects,
  HeldName,
  Outcome,
  PendingWork,
  Plan,
  PlanAction,
  LabPlan,
  PlanCommand,
  PlanSource,
} from './model.ts';

export interface PlanRequest {
  /** Null without a manifest, in which case the applied specs are used. */
  readonly desired: ResolvedLab | null;
  readonly source: PlanSource;
  /** Absent without a manifest. */
  readonly provisioning?: Provisioning | undefined;
  readonly state: LabState | null;
  /** Names as typed, or null for all. */
  readonly scope: readonly string[] | null;
  readonly sha256: Sha256;
}

/**
 * Compares the desired lab with the state, without I/O. Fails if the scope is invalid, or if there is neither a
 * manifest nor a lab.
 */
export function makePlan(request: PlanRequest): Result<Plan> {
  const { state, sha256 } = request;
  const desired = resolveDesiredLab(request);
  if (desired === null) return fail(failure('nothing_desired', { command: 'plan' }));
  const existing = existingNodes(state);
  const missing = [...existing.values()]
    .filter((node) => !desired.nodes.some(({ spec }) => spec.name === node.record.name))
    .sort((a, b) => compareAddresses(a.record.address, b.record.address));
  const nodes = [...desired.nodes.map(({ spec }) => spec), ...missing.map(({ record }) => record)];
  const scope = selectNodes(request.scope, { nodes, skipped: desired.skipped });
  if (!scope.ok) return scope;
  const planned = planLab(request, { desired, existing, missing, scope: scope.value });
  return ok({ ...planned, planHash: planHash(planned, sha256), blocked: predictRefusals(planned) });
}

function resolveDesiredLab({ desired, state, sha256 }: PlanRequest): DesiredLab | null {
  const lab = state?.lab ?? null;
  if (desired !== null) return desiredFromManifest(desired, { appliedControl: lab?.control ?? null, sha256 });
  return state === null || lab === null ? null : desiredFromApplied(state, lab, sha256);
}

interface Comparison {
  readonly desired: DesiredLab;
  readonly existing: ReadonlyMap<string, ExistingNode>;
  readonly missing: readonly ExistingNode[];
  readonly scope: readonly NodeName[] | null;
}

const actionsOfUp: readonly PlanAction[] = ['create', 'start', 'update', 'none'];

function planLab(request: PlanRequest, compared: Comparison): LabPlan {
  const { state } = request;
  const { desired, existing, scope } = compared;
  const { changes, outdatedNodes } = findDrift(existing.values(), desired);
  const keyRecipient = findKeyRecipient(compared, state);
  const all = classifyNodes(compared, { state, outdatedNodes, keyRecipient }).map((node) =>
    withAction(withSteps(node, request), state),
  );
  const inScope = all.filter(({ name }) => scope === null || scope.includes(name));
  const drifts = changes.length > 0;
  const blocked = all.filter(({ obstacles }) => obstacles.length > 0).map(({ name }) => name);
  const addressConflicts = heldAddresses(desired.nodes, state?.nodes ?? {});
  const driftGroup = findDriftGroup(compared, { outdatedNodes, blocked, addressConflicts });
  const taken = takenAddresses(addressConflicts, { drifts, blocked, outdatedNodes: driftGroup.outdatedNodes });
  const currentControl = state?.lab?.control ?? null;
  const hasNoConflicts = !drifts && taken.length === 0;
  const upSuffices = hasNoConflicts && inScope.every(({ action }) => actionsOfUp.includes(action));
  const context = {
    drifts,
    movesControlRole: upSuffices && currentControl !== null && currentControl !== desired.control,
    driftCommand: driftCommand(driftGroup),
    takenAddresses: taken,
  } as const;
  const names = heldNames(compared, { all, context });
  const suspended = all.filter(({ committed }) => committed?.suspended === true).map(({ name }) => name);
  return {
    source: request.desired === null ? { kind: 'applied' } : request.source,
    envelope: desired.envelope,
    runtime: desired.runtime,
    drift: changes,
    control: desired.control,
    groups: request.desired?.groups === undefined ? null : [...request.desired.groups],
    ...(inScope.some(({ steps }) => steps) && { steps: request.provisioning?.steps.map(describeStep) ?? [] }),
    scope,
    nodes: inScope.map((node) => adviseNode(node, context, { heldNames: names, suspended })),
    heldNames: names.filter(({ node }) => inScope.some(({ name }) => name === node)),
    takenAddresses: taken.filter(({ node }) => inScope.some(({ name }) => name === node)),
    renames: taken.filter(({ isRename }) => isRename === true),
    ...driftGroup,
  };
}

/** A node that needs a new instance has run no step. */
function withSteps(node: ClassifiedNode, { provisioning, state }: PlanRequest): ClassifiedNode {
  if (provisioning === undefined) return node;
  const keepsInstance = node.outcome === 'unchanged' || node.outcome === 'resize' || isReloadable(node);
  const steps = planNodeSteps(provisioning, node.name, keepsInstance ? state?.nodes[node.name] : null);
  if (steps.length === 0) return node;
  return hasOpenSteps(steps)
    ? { ...node, steps, settled: false, pending: [...node.pending, 'steps'] }
    : { ...node, steps };
}

function withAction(node: ClassifiedNode, state: LabState | null): UnadvisedNode {
  const action = chooseAction(node);
  const actionEffects = action === 'reload' && state !== null ? reloadEffects(node, state) : node.effects;
  return { ...node, action, actionEffects, obstacles: findBlockers(node, state) };
}

/** Finds the nodes that must be recreated together to resolve drift. */
function findDriftGroup(
  { desired, existing }: Comparison,
  {
    outdatedNodes,
    blocked,
    addressConflicts,
  }: Pick<Drift, 'outdatedNodes'> & {
    readonly blocked: readonly NodeName[];
    readonly addressConflicts: readonly HeldAddress[];
  },
): Pick<LabPlan, 'outdatedNodes' | 'blockedNodes'> {
  if (outdatedNodes.size === existing.size) return { outdatedNodes: [], blockedNodes: blocked };
  const wanted = desired.nodes.map(({ spec }) => spec.name).filter((name) => outdatedNodes.has(name));
  const all = withHolders(wanted, addressConflicts);
  return { outdatedNodes: all, blockedNodes: blocked.filter((name) => all.length === 0 || all.includes(name)) };
}

/** Finds name conflicts in the whole lab, regardless of scope. */
function heldNames(
  { desired, existing }: Comparison,
  { all, context }: { readonly all: readonly UnadvisedNode[]; readonly context: NextContext },
): readonly HeldName[] {
  const claims = claimedNames(desired.nodes, existing);
  if (claims.length === 0) return [];
  // A reload that opens a closed node is the user's decision, so it is not suggested for the sake of another node.
  const opensNode = (node: UnadvisedNode): boolean => node.action === 'reload' && internetChange(node) === 'opens';
  const commands = new Map(all.map((node) => [node.name, opensNode(node) ? null : nextCommand(node, context)]));
  const creations = new Set(all.filter(({ outcome }) => outcome === 'create').map(({ name }) => name));
  return resolveNameConflicts({
    claims,
    commands,
    creations,
    desiredNodes: desired.nodes.map(({ spec }) => spec.name),
  });
}

function classifyNodes(
  { desired, existing, missing }: Comparison,
  {
    state,
    outdatedNodes,
    keyRecipient,
  }: Pick<PlanRequest, 'state'> & Pick<Drift, 'outdatedNodes'> & Pick<NodeContext, 'keyRecipient'>,
): readonly ClassifiedNode[] {
  const wanted = desired.nodes.map((node) =>
    planDesired(node, {
      existing: existing.get(node.spec.name),
      applied: state?.lab?.applied[node.spec.name],
      state,
      drifts: outdatedNodes.has(node.spec.name),
      keyRecipient,
    }),
  );
  return [...wanted, ...missing.map(planMissing)];
}

/** A newly assigned control node is excluded, because it receives host keys during its own setup. */
function findKeyRecipient({ desired, scope }: Comparison, state: LabState | null): NodeName | null {
  const lab = state?.lab ?? null;
  const name = effectiveControlNode({ control: desired.control, scope }, lab);
  if (lab === null || name === null || name !== lab.control) return null;
  const record = state?.nodes[name];
  return record !== undefined && peerUpdateTiming(record, lab) === 'now' ? name : null;
}

/** Converts a failure to a predicted refusal. */
export function blockedBy(each: Failure): Blocked {
  const { reason, message, next } = describeFailure(each);
  // Do not suggest `plan` in its own output.
  return { reason, nodes: nodesOf(each), message, next: next.filter(([verb]) => verb !== 'plan') };
}

function predictRefusals(plan: LabPlan): readonly Blocked[] {
  const authorized = authorize({ command: 'up', plan });
  // `up` reports creation blockers in preflight, so `authorize` does not include them.
  const creations = plan.nodes.filter(({ outcome }) => outcome === 'create');
  const failures = [...(authorized.ok ? [] : authorized.failures), ...blockerFailures(creations)];
  return failures.map(blockedBy).sort((a, b) => suggestionRank(a.next[0] ?? []) - suggestionRank(b.next[0] ?? []));
}

function nodesOf(each: Failure): readonly string[] {
  if ('nodes' in each) return each.nodes;
  return 'node' in each ? [each.node] : [];
}

interface NodeContext {
  readonly existing: ExistingNode | undefined;
  readonly applied: AppliedNode | undefined;
  readonly state: LabState | null;
  readonly drifts: boolean;
  readonly keyRecipient: NodeName | null;
}

type ClassifiedNode = Omit<UnadvisedNode, 'action' | 'actionEffects' | 'obstacles'>;

function planDesired(desired: DesiredNode, context: NodeContext): ClassifiedNode {
  const { existing, applied, state, drifts, keyRecipient } = context;
  const { name, address } = desired.spec;
  const changes = existing === undefined ? [] : compareExisting(existing, desired);
  const committed = existing === undefined ? null : committedNode(existing);
  const outcome = classify({ committed, isWanted: true, drifts, changes });
  const effects =
    outcome === 'create' || existing === undefined
      ? creationEffects(desired.spec, { state, keyRecipient })
      : effectsOn(outcome, { existing, to: desired.spec, state, keyRecipient, needsRestart: changesNics({ changes }) });
  const pending: PendingWork[] = [];
  if (changes.length === 0 && applied?.specHash !== desired.specHash) pending.push('record');
  if (existing === undefined || !guestIsSetUp(existing)) pending.push('guest_setup');
  const isDone = !effects.starts && effects.removes.length === 0;
  const settled = outcome === 'unchanged' && changes.length === 0 && pending.length === 0 && isDone;
  const leaves =
    outcome === 'resize' && !changesNics({ changes })
      ? changes.flatMap(({ needs, path }) => (needs === 'record' ? [path] : []))
      : [];
  const resizing = existing !== undefined && isResizeOpen(existing.record) && { isResizing: true as const };
  return { name, address, outcome, changes, effects, pending, leaves, settled, committed, desired, ...resizing };
}

/** Plans a node that was removed from the manifest. */
function planMissing(existing: ExistingNode): ClassifiedNode {
  const { name, address } = existing.record;
  const effects = effectsOn('missing', { existing, to: null, state: null, keyRecipient: null });
  const committed = committedNode(existing);
  return {
    name,
    address,
    outcome: 'missing',
    changes: [],
    effects,
    pending: [],
    leaves: [],
    settled: false,
    committed,
    desired: null,
  };
}

function committedNode({ uuid, phase, record }: ExistingNode): CommittedNode {
  return record.suspended === undefined ? { uuid, phase } : { uuid, phase, suspended: true };
}

function guestIsSetUp({ record, hasPendingUpdates }: ExistingNode): boolean {
  return !hasPendingUpdates && record.guestSetup.state === 'complete';
}

const rootDisk = 'root disk';
const noDisks = { replaces: [], removes: [], keeps: [], setsAside: [], attaches: [], makes: [] };
const noEffects: Effects = { starts: false, restarts: false, ...noDisks, introducedTo: null };

/** The control node, if it is running and can receive new host keys. */
type KeyRecipient = NodeName | null;

interface EffectContext {
  readonly state: LabState | null;
  readonly keyRecipient: KeyRecipient;
}

function creationEffects(spec: NodeSpec, { state, keyRecipient }: EffectContext): Effects {
  const disks = diskEffects(creationDispositions(spec, state));
  return { ...noEffects, starts: true, ...disks, introducedTo: hostKeyRecipientFor(spec, keyRecipient) };
}

interface NodeChange extends EffectContext {
  readonly existing: ExistingNode;
  /** Null if the node was removed from the manifest. */
  readonly to: NodeSpec | null;
  readonly needsRestart?: boolean;
}

/** Returns the effects of the resolving command on an existing node. */
function effectsOn(outcome: Exclude<Outcome, 'create'>, change: NodeChange): Effects {
  const { existing, to, state, keyRecipient, needsRestart = false } = change;
  const { record } = existing;
  const running = recordedPower(record) !== 'stopped';
  if (outcome === 'unchanged')
    return { ...noEffects, starts: !running, restarts: running && needsRestart, removes: replacedDisks(record, state) };
  if (to === null || state === null || existing.phase !== 'committed') {
    return destructionEffects(record, existing.compared.spec);
  }
  if (outcome === 'resize')
    return { ...resizeEffects(existing, to), ...(needsRestart && { starts: !running, restarts: running }) };
  const disks = diskEffects(replacementDispositions(record, to, state));
  return {
    ...noEffects,
    ...disks,
    starts: !running,
    restarts: running,
    introducedTo: hostKeyRecipientFor(to, keyRecipient),
  };
}

/** Lists the superseded disks that finishing an interrupted recreate would delete. */
function replacedDisks(record: NodeRecord, state: LabState | null): readonly string[] {
  const superseded = state?.replacements[record.name]?.superseded ?? [];
  return diskEffects(superseded.flatMap((instance) => supersededDispositions(instance, [record]))).removes.map(
    (disk) => `replaced ${disk}`,
  );
}

function hostKeyRecipientFor({ name }: NodeSpec, keyRecipient: KeyRecipient): KeyRecipient {
  return name === keyRecipient ? null : keyRecipient;
}

function resizeEffects(existing: ExistingNode, to: NodeSpec): Effects {
  const { record, compared } = existing;
  const running = recordedPower(record) !== 'stopped';
  const from = isResizeOpen(record) ? observedSpec(record) : compared.spec;
  const restarts = running && chooseResizeMode(from, to, hotplugLimits(record)) === 'restart';
  const starts = !running && isStartDue(record);
  return { ...noEffects, starts, restarts, keeps: [rootDisk, ...compared.spec.disks.map(diskLabel)] };
}

function reloadEffects({ name, changes, desired }: ClassifiedNode, state: LabState): Effects {
  const record = state.nodes[name];
  if (record === undefined || desired === null)
    throw new Error(`a reload was planned for ${name}, which has no instance`);
  const running = recordedPower(record) !== 'stopped';
  const added = addedDiskPaths({ changes });
  const kept = desired.spec.disks.filter(({ path }) => !added.includes(path));
  return {
    ...noEffects,
    ...diskEffects(addedDiskDispositions(record, desired.spec, state)),
    starts: !running,
    restarts: running,
    keeps: [rootDisk, ...kept.map(diskLabel)],
  };
}

function diskEffects(disks: readonly DiskDisposition[]): Omit<Effects, 'starts' | 'restarts' | 'introducedTo'> {
  const labels = (end: DiskDisposition['end']): readonly string[] =>
    disks.flatMap((disk) => (disk.end === end ? [disk.path === null ? rootDisk : diskLabel(disk)] : []));
  // Several retained disks can share a mount path, so the file is shown and hashed too.
  const attached = disks.flatMap((disk) =>
    disk.end === 'attached' ? [`${diskLabel(disk)} (${disk.file ?? ''})`] : [],
  );
  return {
    replaces: labels('replaced'),
    removes: labels('deleted'),
    keeps: labels('kept'),
    setsAside: labels('set_aside'),
    attaches: attached,
    makes: labels('made'),
  };
}

function destructionEffects(record: NodeRecord, spec: NodeSpec): Effects {
  const kept = spec.disks.filter((disk) => disk.persistent || isPersistentDisk(record, disk.id));
  return {
    ...noEffects,
    removes: [rootDisk, ...spec.disks.filter((disk) => !kept.includes(disk)).map(diskLabel)],
    keeps: kept.map(diskLabel),
  };
}

function diskLabel({ path }: Pick<DiskSpec, 'path'> | DiskDisposition): string {
  return `disk ${path ?? ''}`;
}

function driftCommand({
  outdatedNodes,
  blockedNodes,
}: Pick<LabPlan, 'outdatedNodes' | 'blockedNodes'>): PlanCommand | null {
  if (blockedNodes.length > 0) return null;
  return { verb: 'recreate', scope: outdatedNodes.length === 0 ? 'lab' : outdatedNodes };
}
