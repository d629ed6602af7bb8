// Compares a plan with the live VMs to decide what each node needs, and what the host must provide for it. Read-only.
import type { NodeName, Uuid } from '../../core/base/primitives.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { parseNamedNumber } from '../../core/guest/results.ts';
import { plannedLab } from '../../core/guest/setup.ts';
import type { Authorized, Grant } from '../../core/plan/actions.ts';
import { chooseRecreateMode, suspensionFailures } from '../../core/plan/blockers.ts';
import { hotplugLimits, chooseResizeMode } from '../../core/plan/diff.ts';
import { matchRetainedDisks, whenDeletable } from '../../core/plan/disks.ts';
import type { DesiredNode, Plan } from '../../core/plan/model.ts';
import { blockedBy } from '../../core/plan/planner.ts';
import {
  guestGrowthActions,
  possiblyRunningInstances,
  type OtherInstances,
  findOtherInstances,
} from '../../core/plan/step-sequences.ts';
import type { StepGrant } from '../../core/plan/steps.ts';
import { type Evidence, unknownVmFailure, needsReboot } from '../../core/recovery/evidence.ts';
import { launchedInstance, type LaunchedInstance } from '../../core/recovery/verdicts.ts';
import { type NodeSpec, sizesOf } from '../../core/spec/spec.ts';
import { reattachableDisks } from '../../core/state/disks.ts';
import type { NodeRecord, LabState } from '../../core/state/model.ts';
import { needsPowerReconciliation } from '../../core/state/power.ts';
import { formatForward, formatForwards, hostPortKey, activeForwards } from '../../core/state/queries.ts';
import { beginResize, isStartDue, observedSpec } from '../../core/state/resize.ts';
import { withShares } from '../../core/state/nodes.ts';
import type { Warning } from '../../core/warnings/catalog.ts';
import { type FilePorts, findUnresumableReplacements } from '../inspect/disks.ts';
import { closedForwards } from '../inspect/forwards.ts';
import { checkGuest, prefetchGuestProbes, type GuestProbes } from '../inspect/guests.ts';
import type { SourcePorts } from '../inspect/shares.ts';
import { observeNodes, runningVmWarnings, warnIfMonitorUnavailable } from '../inspect/vms.ts';
import type { PreflightResult, DiskToReattach, PreflightRequest } from '../preflight/findings.ts';
import type { ForwardRequest, PortConflicts } from '../preflight/forwards.ts';
import { checkShareOverlaps, checkShareSources } from '../preflight/preflight.ts';
import { checkNodeFiles, checkRetainedFile } from '../preflight/storage.ts';
import { guestTarget } from '../runtime/context.ts';
import type { EnginePorts, PlannedRequest } from '../runtime/ports.ts';
import { runWhenReady } from './access.ts';

/** An authorized plan and the state that it was made from. */
export interface ReviewedPlan {
  readonly state: LabState | null;
  readonly plan: Plan;
  readonly grants: readonly Authorized<Grant>[];
  readonly userData: PlannedRequest['userData'];
}

/** A plan that has passed every check. `findings` is null if no host preflight was needed. */
export interface PreparedPlan extends ReviewedPlan {
  readonly needs: readonly NodeNeed[];
  readonly findings: PreflightResult | null;
  readonly portConflicts: PortConflicts['byNode'];
}

/** The work that one node needs, given the observed state of its VM. */
export interface NodeNeed {
  readonly grant: Authorized<StepGrant>;
  readonly name: NodeName;
  readonly desired: DesiredNode;
  /** Null if the node does not exist yet. */
  readonly record: NodeRecord | null;
  /** Instances left by an interrupted recreate. `replace` resumes the replacement, or creates one if there is none. */
  readonly others: OtherInstances;
  /** `finish` means that the guest is ready and only the leftovers of a recreate must be removed. */
  readonly need: 'create' | 'start' | 'set_up' | 'forward' | 'restart' | 'resize' | 'replace' | 'finish' | 'nothing';
  /** A paused, halted or unrecorded VM counts as `not_running`, because the start step takes it over. */
  readonly vm: 'running' | 'not_running';
  /** The instance that has a QEMU process: the current one (`own`), one left by a recreate (`other`), or `none`. */
  readonly launched: LaunchedInstance;
  /** `differ` if the VM keeps running and its port forwards must change. */
  readonly forwards: 'differ' | 'agree';
  /** Warnings about the disks and shares of the current QEMU process. */
  readonly warnings: readonly Warning[];
}

export interface AssessContext {
  readonly state: LabState | null;
  /** Guest probes that are already in progress. */
  readonly probes: GuestProbes;
  readonly signal: AbortSignal;
}

interface PlannedNode extends Omit<NodeNeed, 'need' | 'vm' | 'launched' | 'forwards' | 'warnings'> {
  /** How a recreate would continue from an interrupted one. */
  readonly recreateMode: ReturnType<typeof chooseRecreateMode>;
  /** True if a recreate switched to the current instance, which now lacks files that it needs to start. */
  readonly hasMissingFiles: boolean;
}

type ObservedNode = PlannedNode & Pick<NodeNeed, 'vm' | 'forwards'>;

/** Decides what each node needs. Fails if the state of any VM is unknown, because it could be started twice. */
export async function assessPlan(
  ports: EnginePorts,
  reviewed: ReviewedPlan,
  context: AssessContext,
): Promise<Result<readonly NodeNeed[]>> {
  const nodes = plannedNodes(reviewed, context.state, await findUnresumableReplacements(ports, context.state));
  const instances = nodes.flatMap(({ record, others }) => [record ?? [], possiblyRunningInstances(others)].flat());
  // VMs and guests are probed concurrently.
  const pendingEvidence = observeNodes(ports, instances, { retry: true });
  const unprobed = nodes
    .flatMap(({ grant, record }) => (grant.kind === 'converge' ? (record ?? []) : []))
    .filter(({ uuid }) => !context.probes.has(uuid));
  const probes = new Map([...context.probes, ...prefetchGuestProbes(ports, unprobed)]);
  const evidence = await pendingEvidence;
  const failures: Failure[] = [];
  for (const { name, uuid } of instances) {
    const observed = evidence.get(uuid);
    if (observed?.kind === 'unknown') failures.push(unknownVmFailure(name, observed));
  }
  for (const node of nodes) {
    const isRunning = evidenceFor(node.record, evidence)?.kind === 'running';
    if (isRunning && needsUnapprovedRestart(node)) failures.push(failure('resize_needs_restart', { node: node.name }));
  }
  // Even a stopped node must not trade working shares for shares that keep it from starting.
  const reloaded = nodes.filter(({ grant }) => 'shares' in grant).map(({ desired }) => desired.spec);
  failures.push(...(await checkShareSources(ports, reloaded)));
  if (failures.length > 0) return fail(...failures);
  const needs = await Promise.all(
    nodes.map(async (node): Promise<readonly NodeNeed[]> => {
      const { grant, record, others } = node;
      const observed = evidenceFor(record, evidence);
      const isUnrecorded = grant.kind === 'converge' && record !== null && needsPowerReconciliation(record);
      const vm =
        observed?.kind === 'running' && !observed.paused && !isUnrecorded && !needsReboot(observed)
          ? 'running'
          : 'not_running';
      const launched = launchedInstance({ own: record, others }, evidence);
      const keepsProcess = launched === 'own' && grant.kind !== 'restart' && grant.kind !== 'recreate';
      const warnings = keepsProcess && record !== null ? await runningVmWarnings(ports, record) : [];
      warnIfMonitorUnavailable(ports, node.name, observed);
      const forwards = await compareForwards(ports, { ...node, vm });
      const need = await decideNeed(ports, { ...node, vm, forwards }, reviewed.plan, { ...context, probes });
      if (need.ok) return [{ ...node, vm, launched, forwards, warnings, ...need.value }];
      failures.push(...need.failures);
      return [];
    }),
  );
  return failures.length > 0 ? fail(...failures) : ok(needs.flat());
}

function plannedNodes(
  { plan, grants }: ReviewedPlan,
  state: LabState | null,
  unresumable: ReadonlySet<Uuid>,
): readonly PlannedNode[] {
  return grants.filter(isPlannedGrant).flatMap((grant) => {
    const planned = plan.nodes.find((node) => node.name === grant.node);
    if (planned === undefined || planned.desired === null) return [];
    const { name, desired } = planned;
    const stored = state?.nodes[name];
    const record = stored === undefined || stored.phase === 'destroyed' ? null : stored;
    const recreateMode = chooseRecreateMode(state, { desired, shared: plan, lost: unresumable });
    const hasMissingFiles = record !== null && unresumable.has(record.uuid);
    return [{ grant, name, desired, record, recreateMode, hasMissingFiles, others: findOtherInstances(state, name) }];
  });
}

const plannedGrantKinds = ['create', 'converge', 'restart', 'resize', 'recreate'] as const;
type PlannedGrant = Extract<Grant, { kind: (typeof plannedGrantKinds)[number] }>;

function isPlannedGrant(grant: Authorized<Grant>): grant is Authorized<PlannedGrant> {
  return plannedGrantKinds.some((kind) => kind === grant.kind);
}

function evidenceFor(record: NodeRecord | null, evidence: ReadonlyMap<Uuid, Evidence>): Evidence | undefined {
  return record === null ? undefined : evidence.get(record.uuid);
}

/** The plan may have assumed that a running VM is stopped, in which case the user has not approved a restart. */
function needsUnapprovedRestart({ grant, record, desired }: PlannedNode): boolean {
  if (grant.kind !== 'resize' || grant.allowRestart || record === null) return false;
  return chooseResizeMode(observedSpec(record), desired.spec, hotplugLimits(record)) === 'restart';
}

async function compareForwards(
  ports: EnginePorts,
  { record, desired, grant, vm }: PlannedNode & Pick<NodeNeed, 'vm'>,
): Promise<NodeNeed['forwards']> {
  if (record?.phase !== 'committed' || vm === 'not_running' || grant.kind !== 'converge') return 'agree';
  if (formatForwards(desired.ports).join() !== activeForwards(record).join()) return 'differ';
  return (await closedForwards(ports, record)).length > 0 ? 'differ' : 'agree';
}

async function decideNeed(
  ports: EnginePorts,
  node: ObservedNode,
  plan: Plan,
  context: AssessContext,
): Promise<Result<Pick<NodeNeed, 'need' | 'others'>>> {
  const { grant, record } = node;
  const { state, signal } = context;
  // If the current instance has lost its files, the superseded instances hold the only data and must be kept.
  const others = node.hasMissingFiles && grant.kind === 'converge' ? { ...node.others, superseded: [] } : node.others;
  if (record === null || state === null || record.phase === 'creating') return ok({ need: 'create', others });
  const isRunning = node.vm === 'running';
  if (grant.kind === 'resize' && isRunning && !grant.allowRestart) {
    const spare = await checkSpareMemory(ports, record, node.desired.spec, signal);
    if (!spare.ok) return spare;
  }
  if (grant.kind === 'restart' || grant.kind === 'resize') {
    const suspended = suspensionFailures(record);
    return suspended.length > 0 ? fail(...suspended) : ok({ need: grant.kind, others });
  }
  const query = { state, lab: plannedLab(plan, state), probe: context.probes.get(record.uuid) };
  const guest = isRunning ? await checkGuest(ports, record, query) : ok(null);
  const isReady = guest.ok && guest.value === 'nothing';

  if (grant.kind === 'recreate') {
    if (node.recreateMode === 'resume') return ok({ need: 'replace', others });
    // A guest that failed to come up is replaced instead of being waited for again.
    if (node.recreateMode === 'fresh' || (record.guestSetup.state === 'error' && !isReady)) {
      return ok({ need: 'replace', others: abandonReplacement(others) });
    }
  }
  if (!guest.ok) return guest;
  if (!isRunning) return ok({ need: 'start', others });
  // A guest that became ready late still needs the setup step, which records that it is ready.
  const isSetUp = record.guestSetup.state === 'complete';
  if (!isSetUp || !isReady || guestGrowthActions(record).length > 0) return ok({ need: 'set_up', others });
  if (others.replacement !== null || others.superseded.length > 0) return ok({ need: 'finish', others });
  return ok({ need: node.forwards === 'differ' ? 'forward' : 'nothing', others });
}

/** Adds an unfinished replacement to the instances that will be removed. */
function abandonReplacement({ replacement, superseded }: OtherInstances): OtherInstances {
  return { replacement: null, superseded: replacement === null ? superseded : [...superseded, replacement] };
}

const reportTimeoutMs = 10_000;
/**
 * Memory that must stay available for the SSH login that confirms the new size, and for allocations during the resize.
 * A mini guest shrinks successfully with 28 MiB to spare, and hangs if it is 72 MiB short.
 */
const reserveBytes = 64 * 2 ** 20;

/** Refuses to take more memory than a running guest can spare, because its kernel could kill sshd or init. */
async function checkSpareMemory(
  ports: Pick<EnginePorts, 'guest' | 'events'>,
  record: NodeRecord,
  desired: NodeSpec,
  signal: AbortSignal,
): Promise<Result<void>> {
  const takenBytes = observedSpec(record).memoryBytes - desired.memoryBytes;
  if (takenBytes <= 0) return ok(undefined);
  const target = guestTarget(record);
  if (!target.ok) return target;
  const report = await runWhenReady(ports, target.value, {
    script: 'report',
    arguments: [],
    timeoutMs: reportTimeoutMs,
    signal,
  });
  if (!report.ok) return report;
  const bytesOf = (name: string): number => (parseNamedNumber(report.value.stdout, name) ?? 0) * 1024;
  const availableBytes = bytesOf('available-kib');
  if (takenBytes <= availableBytes - reserveBytes) return ok(undefined);
  return fail(
    failure('memory_in_use', {
      node: record.name,
      memoryBytes: desired.memoryBytes,
      takenBytes,
      availableBytes,
      reserveBytes,
      usedBytes: bytesOf('memory-kib') - availableBytes,
    }),
  );
}

/** Returns the requirements for the host preflight, or null if no VM is started or resized. */
export function buildPreflightRequest(
  ports: EnginePorts,
  work: {
    readonly reviewed: ReviewedPlan;
    readonly needs: readonly NodeNeed[];
    readonly state: LabState | null;
  },
): Omit<PreflightRequest, 'portConflicts'> | null {
  const { starting, replacing, resuming, existing, resizing } = groupByNeed(work.needs);
  if (starting.length === 0 && resizing.length === 0) return null;
  const { envelope, runtime } = work.reviewed.plan;
  return {
    arch: envelope.arch === 'native' ? ports.resources.arch() : envelope.arch,
    labId: work.state?.lab?.id ?? null,
    runtime,
    loginUid: envelope.uid,
    userData: work.reviewed.userData,
    sharesByNode: work.reviewed.plan.nodes.flatMap(({ name, desired }) =>
      desired === null ? [] : [{ node: name, shares: desired.spec.shares }],
    ),
    creates: starting.filter(needsNewInstance).map((node) => node.desired.spec),
    replaces: replacing.flatMap(({ record: current, desired, launched }) =>
      current === null ? [] : [{ current, spec: desired.spec, launched: launched !== 'none' }],
    ),
    disksToReattach: starting
      .filter((node) => needsNewInstance(node) || node.need === 'replace')
      .flatMap(({ desired }) => disksToReattach(desired.spec, work.state)),
    resizes: resizing.map(({ record }) => record),
    starts: [...existing, ...resuming, ...resizing.filter(({ record }) => isStartDue(record))]
      .filter(({ launched }) => launched === 'none')
      .map(({ record }) => record),
    restarts: [...existing.filter(isStoppedFirst), ...resuming, ...resizing.filter(mayRestart)]
      .filter(({ launched }) => launched !== 'none')
      .map(({ record }) => record),
  };
}

function groupByNeed(needs: readonly NodeNeed[]) {
  const starting = needs.filter(({ need }) => startsVm[need]);
  const replacing = starting.filter(({ need }) => need === 'replace');
  return {
    starting,
    replacing,
    // An unfinished replacement is checked like a partly created node.
    resuming: replacing.flatMap(({ others, launched }) =>
      others.replacement === null ? [] : [{ record: others.replacement, launched }],
    ),
    existing: starting
      .filter(({ need }) => need !== 'replace')
      .flatMap(({ record, launched, need, grant }) =>
        record === null
          ? []
          : [{ record: 'shares' in grant ? withShares(record, grant.shares) : record, launched, need }],
      ),
    resizing: needs.flatMap((node) => {
      const record = recordWithPendingResize(node);
      return record === null ? [] : [{ record, launched: node.launched, grant: node.grant }];
    }),
  };
}

const startsVm = {
  create: true,
  start: true,
  restart: true,
  replace: true,
  resize: false,
  set_up: false,
  forward: false,
  finish: false,
  nothing: false,
} as const satisfies { readonly [N in NodeNeed['need']]: boolean };

export function needsNewInstance({ need, record, others }: NodeNeed): boolean {
  return need === 'replace' ? others.replacement === null : record === null;
}

function isStoppedFirst({ need, launched }: Pick<NodeNeed, 'need' | 'launched'>): boolean {
  return need === 'restart' || launched === 'other';
}

function mayRestart({ grant }: Pick<NodeNeed, 'grant'>): boolean {
  return grant.kind === 'resize' && grant.allowRestart;
}

/** Returns the node's record as it will be once its resize has begun, or null if it is not being resized. */
export function recordWithPendingResize({ need, record, desired, launched }: NodeNeed): NodeRecord | null {
  if (need !== 'resize' || record === null) return null;
  // A VM that an earlier attempt stopped must still be started.
  return beginResize(record, sizesOf(desired.spec), { startDue: launched === 'own' || isStartDue(record) });
}

/** Returns the forwards whose host ports must be free. A port that one of these VMs holds can pass to another. */
export function newForwards(needs: readonly NodeNeed[]): readonly ForwardRequest[] {
  const held = new Set(
    needs.flatMap(({ launched, record }) => (launched === 'own' && record !== null ? heldPorts(record) : [])),
  );
  const binding = needs.filter((node) => {
    const { need, forwards, launched } = node;
    // An instance left by a recreate holds the node's ports. It is stopped or resumed before they are needed.
    if (launched === 'other') return false;
    return (
      forwards === 'differ' ||
      need === 'restart' ||
      need === 'replace' ||
      (need === 'resize' && mayRestart(node)) ||
      (launched === 'none' && (need === 'create' || need === 'start'))
    );
  });
  return needs
    .filter(({ need }) => need !== 'nothing')
    .map((node) => ({
      node: node.name,
      forwards: binding.includes(node)
        ? node.desired.ports.filter((port) => !held.has(hostPortKey(formatForward(port))))
        : [],
      isDisruptive:
        node.need === 'replace' || node.need === 'resize' || (node.need === 'restart' && node.launched === 'own'),
    }));
}

/** Ignores the bind address, because a VM releases a port on one address before it binds it on another. */
function heldPorts(record: NodeRecord): readonly string[] {
  return activeForwards(record).map(hostPortKey);
}

/** Returns the retained disks that a node created from this spec would attach. */
function disksToReattach(spec: NodeSpec, state: LabState | null): readonly DiskToReattach[] {
  if (state === null) return [];
  return matchRetainedDisks(spec.disks, reattachableDisks(state, spec)).map(({ disk, wanted }) => ({
    disk,
    wanted,
    deletable: whenDeletable(state, disk),
  }));
}

export type FileCheckPorts = FilePorts & Pick<EnginePorts, 'layout'> & SourcePorts;

/**
 * Adds the blockers that `up` would find in node files, retained disks and shared directories. The ports are loaded
 * only if there is something to check, which keeps `plan` fast.
 */
export async function addFileBlockers(
  plan: Plan,
  state: LabState | null,
  loadPorts: () => Promise<FileCheckPorts>,
): Promise<Plan> {
  const starting = plan.nodes.flatMap(({ name, outcome, effects }) => {
    const record = outcome === 'unchanged' && effects.starts ? state?.nodes[name] : undefined;
    return record?.phase === 'committed' ? [record] : [];
  });
  const created = plan.nodes.flatMap(({ outcome, committed, desired }) =>
    outcome === 'create' && committed === null && desired !== null ? [desired.spec] : [],
  );
  const retained = created.flatMap((spec) => disksToReattach(spec, state));
  const sharing = [...created, ...starting.map(({ spec }) => spec)].filter(({ shares }) => shares.length > 0);
  if (starting.length + retained.length + sharing.length === 0) return plan;
  const ports = await loadPorts();
  const failures = await Promise.all([
    ...starting.map((record) => checkNodeFiles(ports, record)),
    ...retained.map((disk) => checkRetainedFile(ports, disk, null)),
    checkShares(ports, sharing, plan),
  ]);
  return { ...plan, blocked: [...plan.blocked, ...failures.flat().map(blockedBy)] };
}

async function checkShares(
  ports: FileCheckPorts,
  sharing: readonly NodeSpec[],
  plan: Plan,
): Promise<readonly Failure[]> {
  if (sharing.length === 0) return [];
  const specs = plan.nodes.flatMap(({ desired }) => desired?.spec ?? []);
  const allShares = specs.map(({ name: node, shares }) => ({ node, shares }));
  return [...(await checkShareSources(ports, sharing)), ...checkShareOverlaps(ports, allShares)];
}

/** True if `reload --shares` leaves size changes of this node for `resize` to apply. */
export function defersResize({ grant, name }: NodeNeed, plan: Plan): boolean {
  const changes = plan.nodes.find((node) => node.name === name)?.changes ?? [];
  return 'shares' in grant && changes.some(({ needs }) => needs === 'resize');
}
