// The commands that apply a manifest: `up`, `reload`, `resize` and `recreate`.
import type { NodeName } from '../../core/base/primitives.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { authorize } from '../../core/plan/authorize.ts';
import { findCreatingOperation } from '../../core/plan/blockers.ts';
import { replacementLines } from '../../core/plan/describe.ts';
import { appliedDiffers } from '../../core/plan/desired.ts';
import { discardedByGrants } from '../../core/plan/discarded-data.ts';
import type { CurrentPlan } from '../../core/plan/hash.ts';
import type { Plan, PlannedCommand } from '../../core/plan/model.ts';
import { makePlan, type PlanRequest } from '../../core/plan/planner.ts';
import type { NodeReport, OperationReport } from '../../core/report/reports.ts';
import { type LabState } from '../../core/state/model.ts';
import { markExitedVms } from '../../core/state/nodes.ts';
import { recordedPower } from '../../core/state/power.ts';
import { allInstances } from '../../core/state/queries.ts';
import { allDisks } from '../../core/state/resources.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { Confirmation, Identifiers, Processes } from '../../ports/host.ts';
import { readModificationTimes, findUnresumableReplacements } from '../inspect/disks.ts';
import { prefetchGuestProbes, type GuestProbes } from '../inspect/guests.ts';
import { requireDisksRegistered, requireRegistered } from '../inspect/orphans.ts';
import type { PreflightResult } from '../preflight/findings.ts';
import { findPortConflicts } from '../preflight/forwards.ts';
import { preflight } from '../preflight/preflight.ts';
import { expectedAnswer, requireUnchanged } from '../runtime/confirmation.ts';
import type { NodeRun } from '../runtime/executor.ts';
import { isIdle, type Mutation, runMutation, verifyState } from '../runtime/mutation.ts';
import type { EnginePorts, PlannedRequest } from '../runtime/ports.ts';
import { nodeReport, operationReport, stopWarnings, warnAboutAffectedNodes } from '../runtime/report.ts';
import { storeBaseImages, storeMissingBaseImages } from '../steps/base-images.ts';
import {
  assessPlan,
  defersResize,
  newForwards,
  type NodeNeed,
  buildPreflightRequest,
  type PreparedPlan,
  type ReviewedPlan,
  type AssessContext,
} from './apply-assess.ts';
import { runPlan } from './apply-steps.ts';
import { withSwitchRepair } from './network.ts';

/** Plans the change, checks it against the VMs and the host, fetches missing images, and applies it under the lock. */
export async function converge(
  ports: EnginePorts,
  request: PlannedRequest,
  prefetched?: Prefetch,
): Promise<Result<OperationReport>> {
  const { state: stored, probes } = prefetched ?? (await startPrefetch(ports, request));
  const state = await verifyState(ports, stored);
  if (!state.ok) return state;
  const { command, signal } = request;
  const mutation: Mutation<ReviewedPlan, PreparedPlan, LabState | null> = {
    command,
    lock: { command, signal },
    review: (labState, confirmedHash) =>
      reviewPlan(ports, { ...request, expectPlan: confirmedHash ?? request.expectPlan }, labState),
    discards: ({ state: labState, grants }) => discardedByGrants(labState, grants),
    prepare: (reviewed, lock) =>
      lock === 'held'
        ? prepareWithImages(ports, reviewed, signal)
        : prepare(ports, reviewed, { state: reviewed.state, probes, signal }),
    finishIfNoop: async (prepared, labState) => {
      if (!isNoop(request, prepared, labState)) return null;
      await storeMissingBaseImages(ports, labState);
      return operationReport(labState, null, nodeReports(prepared, labState, new Map()));
    },
    prompt:
      command === 'recreate' && !request.yes
        ? {
            question: (reviewed) => recreateQuestion(ports, request, reviewed),
            fingerprint: ({ plan }) => planFingerprint(plan),
          }
        : null,
    beforeLock: async (prepared) => {
      const missing = missingImagesOf(ok(prepared));
      const fetched = await fetchImages(ports, missing, signal);
      return fetched.ok ? ok(missing.length === 0 ? prepared : null) : fetched;
    },
    execute: async (prepared, session) => {
      const pinned = await storeBaseImages(ports, prepared.findings);
      if (!pinned.ok) return markNothingChanged(pinned);
      const before = session.state;
      await storeMissingBaseImages(ports, before);
      const result = await runPlan(ports, session, { request, prepared });
      const after = session.state;
      warnAboutAffectedNodes(ports, { before, after, scope: prepared.needs.map(({ name }) => name) });
      return result.ok
        ? ok(operationReport(after, result.value, nodeReports(prepared, after, result.value.runs)))
        : result;
    },
  };
  return withSwitchRepair(ports, mutation.lock, () => runMutation(ports, state.value, mutation));
}

/** Work that starts while the manifest is loading, because guests are slow to respond. */
export interface Prefetch {
  readonly state: Result<LabState | null>;
  /** Guest probes, valid only for this version of the state. */
  readonly probes: GuestProbes;
  /** Cancels the probes that are still running. */
  readonly cancel: () => void;
}

/** Reads the state and, for `up`, starts probing the selected guests. */
export async function startPrefetch(
  ports: EnginePorts,
  { command, scope }: { readonly command: PlannedCommand; readonly scope: readonly string[] | null },
): Promise<Prefetch> {
  const state = await ports.store.read();
  const controller = new AbortController();
  const cancel = () => {
    controller.abort();
  };
  if (command !== 'up' || !state.ok || !isIdle(state.value)) return { state, probes: new Map(), cancel };
  const records = Object.values(state.value?.nodes ?? {});
  const selected = records.filter(({ name }) => scope === null || scope.includes(name));
  return { state, probes: prefetchGuestProbes(ports, selected, controller.signal), cancel };
}

interface PlanningPorts {
  readonly identifiers: Pick<Identifiers, 'sha256'>;
  readonly processes: Pick<Processes, 'checkLiveness'>;
}

/** Computes the plan without contacting QEMU. `plan` and the applying commands all use it, so their hashes match. */
export function computePlan(ports: PlanningPorts, request: Omit<PlanRequest, 'sha256'>): Result<Plan> {
  return makePlan({ ...request, state: withExitedVms(ports, request.state), sha256: ports.identifiers.sha256 });
}

function withExitedVms({ processes }: PlanningPorts, state: LabState | null): LabState | null {
  return state && markExitedVms(state, (process) => processes.checkLiveness(process) === 'gone');
}

/** Computes and authorizes the plan, or returns all of its blockers. */
function reviewPlan(ports: EnginePorts, request: PlannedRequest, state: LabState | null): Result<ReviewedPlan> {
  const plan = computePlan(ports, { ...request, state });
  if (!plan.ok) return plan;
  const unchanged = requireUnchanged(request.expectPlan, planFingerprint(plan.value));
  if (!unchanged.ok) return unchanged;
  const grants = authorize({
    command: request.command,
    plan: plan.value,
    restart: request.restart ?? false,
    shares: request.shares ?? false,
  });
  if (!grants.ok) {
    const { failures } = grants;
    return fail(
      ...(request.command === 'up' ? suggestStart(failures, plan.value, withExitedVms(ports, state)) : failures),
    );
  }
  return ok({ state, plan: plan.value, grants: grants.value, userData: request.userData });
}

const driftReasons = new Set<Failure['reason']>([
  'resize_required',
  'recreate_required',
  'nodes_removed',
  'envelope_changed',
]);

/** If selected nodes are stopped, adds `start` to the last drift failure, because `start` ignores the manifest. */
function suggestStart(
  failures: readonly Failure[],
  { nodes, scope }: Plan,
  state: LabState | null,
): readonly Failure[] {
  const records = nodes.flatMap(({ name, committed }) => (committed === null ? [] : (state?.nodes[name] ?? [])));
  const stopped = records.filter((record) => record.phase === 'committed' && recordedPower(record) === 'stopped');
  if (stopped.length === 0) return failures;
  const isWholeLab = scope === null && stopped.length === records.length;
  const start = ['start', ...(isWholeLab ? [] : stopped.map(({ name }) => name))];
  const last = failures.findLast(({ reason }) => driftReasons.has(reason));
  return failures.map((each) => (each === last ? { ...each, start } : each));
}

function planFingerprint({ planHash, nodes, drift, scope }: Plan): CurrentPlan {
  return {
    hash: planHash,
    nodes: nodes.map(({ name, outcome, changes }) => ({ node: name, now: outcome, changes })),
    shared: drift,
    next: ['plan', ...(scope ?? [])],
  };
}

/** Runs all read-only checks of the VMs, the lab directory and the host. */
async function prepare(
  ports: EnginePorts,
  reviewed: ReviewedPlan,
  context: AssessContext,
): Promise<Result<PreparedPlan>> {
  const { state } = context;
  const needs = await assessPlan(ports, reviewed, context);
  if (!needs.ok) return needs;
  const registered = await requireNoOrphans(ports, state, needs.value);
  if (!registered.ok) return registered;
  const { fatal, byNode: portConflicts } = await findPortConflicts(ports, newForwards(needs.value));
  const hostNeeds = buildPreflightRequest(ports, { reviewed, needs: needs.value, state });
  if (hostNeeds === null) {
    // No VM starts, so only the SSH tools and the new port forwards need checking.
    const tools = needs.value.some((node) => node.need === 'set_up') ? ports.guest.requireTools() : ok(undefined);
    if (!tools.ok || fatal.length > 0) return fail(...(tools.ok ? [] : tools.failures), ...fatal);
    return ok({ ...reviewed, needs: needs.value, findings: null, portConflicts });
  }
  const findings = await preflight(ports, { ...hostNeeds, portConflicts: fatal });
  return findings.ok ? ok({ ...reviewed, needs: needs.value, findings: findings.value, portConflicts }) : findings;
}

/** A new node could duplicate any orphan. An existing node can only be confused with an orphan of the same name. */
async function requireNoOrphans(
  ports: EnginePorts,
  state: LabState | null,
  needs: readonly NodeNeed[],
): Promise<Result<void>> {
  const changed = needs.filter(({ need }) => need !== 'nothing').map(({ name }) => name);
  const created = needs.filter(({ record }) => record === null).map(({ name }) => name);
  if (changed.length === 0) return ok(undefined);
  const registered = await requireRegistered(ports, state, created.length > 0 ? 'all' : changed);
  return registered.ok ? requireDisksRegistered(ports, state, created) : registered;
}

/** `resize` applies only sizes, so it ignores other differences from the manifest. */
function isNoop({ command }: PlannedRequest, prepared: PreparedPlan, state: LabState): boolean {
  const isApplied = command === 'resize' || !appliedDiffers(state, prepared.plan);
  return isApplied && prepared.needs.every((node) => node.need === 'nothing');
}

/** Like `prepare`, but also fetches missing images. */
async function prepareWithImages(
  ports: EnginePorts,
  reviewed: ReviewedPlan,
  signal: AbortSignal,
): Promise<Result<PreparedPlan>> {
  const context: AssessContext = { state: reviewed.state, probes: new Map(), signal };
  const prepared = await prepare(ports, reviewed, context);
  if (missingImagesOf(prepared).length === 0) return prepared;
  const fetched = await fetchImages(ports, missingImagesOf(prepared), context.signal);
  if (!fetched.ok) return fetched;
  const rechecked = await prepare(ports, reviewed, context);
  // Another command can remove an image right after it was fetched.
  const removed = missingImagesOf(rechecked).map(({ selector }) => failure('image_absent', { selector, recipe: null }));
  return removed.length === 0 ? rechecked : fail(...removed);
}

function missingImagesOf(prepared: Result<PreparedPlan>): PreflightResult['missingImages'] {
  return prepared.ok ? (prepared.value.findings?.missingImages ?? []) : [];
}

async function fetchImages(
  { images, events }: EnginePorts,
  missing: PreflightResult['missingImages'],
  signal: AbortSignal,
): Promise<Result<void>> {
  for (const { selector, arch } of missing) {
    const fetched = await images.ensure(selector, arch, {
      signal,
      onProgress: (progress) => {
        events.emit({ kind: 'download', progress });
      },
      onLine: (text) => {
        events.emit({ kind: 'note', text });
      },
    });
    if (!fetched.ok) return fetched;
  }
  return ok(undefined);
}

/** `recreate` also prompts if it would only create nodes, because the user may have selected the wrong lab. */
async function recreateQuestion(
  ports: EnginePorts,
  { command, expectPlan, wait, scope }: PlannedRequest,
  { state, plan, grants }: ReviewedPlan,
): Promise<Confirmation | null> {
  if (grants.length === 0) return null;
  const modificationTimes = await readModificationTimes(ports, state === null ? [] : diskFiles(state));
  const lines = replacementLines(state, plan, {
    grants,
    written: modificationTimes,
    lost: await findUnresumableReplacements(ports, state),
  });
  const expectPlanArgs = expectPlan === null ? [] : ['--expect-plan', expectPlan];
  return {
    command,
    lines,
    expected: expectedAnswer(command, grants),
    nonInteractiveCommand: [
      command,
      '--yes',
      ...expectPlanArgs,
      ...(wait === 'ready' ? [] : ['--no-wait']),
      ...(scope ?? []),
    ],
  };
}

function diskFiles(state: LabState): readonly string[] {
  const disks = allInstances(state).flatMap(allDisks);
  return [...disks, ...state.retained].flatMap(({ file }) => file ?? []);
}

function nodeReports(
  { needs, plan }: PreparedPlan,
  state: LabState,
  runs: ReadonlyMap<NodeName, NodeRun>,
): readonly NodeReport[] {
  return needs.flatMap((node) => {
    const record = state.nodes[node.name];
    if (record === undefined) return [];
    const planned = plan.nodes.find(({ name }) => name === node.name);
    const outcome = planned?.outcome ?? null;
    const run = runs.get(node.name) ?? null;
    const report = nodeReport(record, { outcome, action: intendedAction(node), before: node.record, state, run });
    const warnings = [...report.warnings];
    // A new QEMU process reopens its disks and shares, so warnings about the old process no longer apply.
    const hasNewProcess = mayReplaceProcess.has(node.need) && node.record?.process?.pid !== record.process?.pid;
    if (!hasNewProcess) warnings.push(...node.warnings);
    if (node.need === 'restart' && run !== null && run.stage !== 'stop_vm') warnings.push(...stopWarnings(record));
    const unapplied = planned?.leaves ?? [];
    if (unapplied.length > 0) {
      warnings.push(warning('variables_not_applied', { node: node.name, variables: unapplied }));
    }
    if (defersResize(node, plan)) warnings.push(warning('size_not_applied', { node: node.name }));
    // A guest that needed setup is ready only if the command waited for that step.
    const ready = report.ready && (node.need !== 'set_up' || run?.done.includes('set_up_guest') === true);
    const cleanup = run?.stage === null ? describeRecreateCleanup(node, state) : [];
    return [{ ...report, ready, warnings, repairs: [...cleanup, ...report.repairs] }];
  });
}

const mayReplaceProcess: ReadonlySet<NodeNeed['need']> = new Set(['restart', 'resize', 'replace']);

const reportedActions = {
  create: 'created',
  start: 'started',
  restart: 'restarted',
  resize: 'resized',
  replace: 'recreated',
  finish: 'none',
  set_up: 'none',
  forward: 'updated',
  nothing: 'none',
} as const satisfies { readonly [N in NodeNeed['need']]: NodeReport['action'] };

function intendedAction(node: NodeNeed): NodeReport['action'] {
  if (node.forwards === 'differ') return 'updated';
  // A resumed recreate reports `recreated` even if it only had to remove the superseded instance.
  return node.grant.kind === 'recreate' && node.need !== 'create' ? 'recreated' : reportedActions[node.need];
}

/** Describes how the command rolled back or completed an interrupted recreate. */
function describeRecreateCleanup({ name, need, others, grant }: NodeNeed, state: LabState): readonly string[] {
  if (need === 'replace') return [];
  const operation = findCreatingOperation(state, name);
  const recreate = operation === null ? 'an earlier recreate' : `recreate (operation ${operation})`;
  if (others.replacement !== null && grant.kind === 'converge') {
    return [`${recreate} was rolled back: the replacement was removed, and ${name} keeps its original instance`];
  }
  const isPending = state.replacements[name] !== undefined;
  return others.superseded.length === 0 || isPending
    ? []
    : [`${recreate} was finished: the superseded instance was removed`];
}
