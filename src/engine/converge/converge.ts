// The commands that apply a manifest: `up`, `reload`, `resize` and `recreate`.
import type { NodeName } from '../../core/base/primitives.ts';
import { confirmedCommandLine, discardingCommandLine } from '../../core/commands/lines.ts';
import type { FrozenLab } from '../../core/copy/model.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { imageArgument } from '../../core/manifest/image-override.ts';
import { defaultRouteWarnings } from '../../core/network/internet.ts';
import type { ActionKind } from '../../core/plan/actions.ts';
import { authorizeDeletion } from '../../core/plan/authorize-persistent.ts';
import { authorize, formattedDisks } from '../../core/plan/authorize.ts';
import { hasChange } from '../../core/plan/changes.ts';
import { replacementLines } from '../../core/plan/describe.ts';
import { appliedDiffers, commitApplied, effectiveControlNode } from '../../core/plan/desired.ts';
import { affectedByPlan, erasedNodes } from '../../core/plan/discarded-data.ts';
import { unusedDiskWarnings } from '../../core/plan/effects.ts';
import type { CurrentPlan } from '../../core/plan/hash.ts';
import { droppedOverrideNotices, recordImageOverride } from '../../core/plan/image-override.ts';
import type { Plan, PlannedCommand } from '../../core/plan/model.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import { recordBootTimeouts } from '../../core/state/boot-timeout.ts';
import { acceptLoopbackPorts } from '../../core/state/loopback-ports.ts';
import type { LabState } from '../../core/state/model.ts';
import { assignControlRole, updateNode } from '../../core/state/nodes.ts';
import { allInstances } from '../../core/state/queries.ts';
import { commitResize } from '../../core/state/resize.ts';
import { allDisks } from '../../core/state/resources.ts';
import { acceptServerAddresses } from '../../core/state/server-addresses.ts';
import { withSshPort } from '../../core/state/ssh-ports.ts';
import { storedArguments } from '../../core/state/stored-arguments.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { Confirmation } from '../../ports/host.ts';
import { assess, type AssessmentRequest, executeAssessment, reportIfNoop } from '../assess/assessment.ts';
import type { Assessment } from '../assess/host.ts';
import { type NodeNeed, type Probing, recordWithPendingResize, type Review } from '../assess/needs.ts';
import { assessedReport } from '../assess/outcome.ts';
import { requireCopyable } from '../checkouts/copyable.ts';
import { WorkGuard } from '../checkouts/guard.ts';
import { findUnresumableReplacements, readModificationTimes } from '../inspect/disks.ts';
import { type GuestProbes, prefetchGuestProbes } from '../inspect/guests.ts';
import { findDiskFailures } from '../inspect/mounts.ts';
import { requireDisksRegistered, requireRegistered } from '../inspect/orphans.ts';
import { withSwitchRepair } from '../network/switch-repair.ts';
import type { PreflightResult } from '../preflight/findings.ts';
import { withLabImages } from '../preflight/lab-images.ts';
import { finishFirstBoots } from '../provision/cloud-init.ts';
import { expectedAnswer, requireUnchanged } from '../runtime/confirmation.ts';
import type { NodeRun } from '../runtime/effects.ts';
import { isIdle, type Mutation, type Preview, previewMutation, runMutation, verifyState } from '../runtime/mutation.ts';
import type { EnginePorts, PlannedRequest } from '../runtime/ports.ts';
import { warnAboutAffectedNodes, withNodeFailures } from '../runtime/report.ts';
import type { StateSession } from '../runtime/state-session.ts';
import { computePlan, suggestStart, withExitedVms } from './compute-plan.ts';
import { checkPlannedSteps, provisionAfter } from './provision.ts';

interface ReviewedPlan extends Review {
  readonly plan: Plan;
  readonly userData: PlannedRequest['userData'];
}

export type PreparedPlan = ReviewedPlan & Assessment;

interface ConvergeRequest extends PlannedRequest {
  /** Called under the lock, after every check. Links the files of the new nodes that are to be copies, and returns those. */
  readonly chooseTemplate?: (prepared: PreparedPlan) => Promise<Result<FrozenLab | null>>;
}

/** Plans the change, checks it against the VMs and the host, fetches missing images, applies it under the lock, and provisions. */
export async function converge(
  labPorts: EnginePorts,
  request: ConvergeRequest,
  prefetched?: Prefetch,
): Promise<Result<OperationReport>> {
  const { state: stored, probes } = prefetched ?? (await startPrefetch(labPorts, request));
  const state = await verifyState(labPorts, stored);
  if (!state.ok) return state;
  const ports = { ...labPorts, images: withLabImages(labPorts, state.value) };
  const mutation = planMutation(ports, request, probes);
  const report = await withSwitchRepair(ports, mutation.lock, () => runMutation(ports, state.value, mutation));
  if (!report.ok) return report;
  const unmounted = !request.wait ? ok([]) : await findDiskFailures(ports, report.value, request.signal);
  if (!unmounted.ok) return unmounted;
  if (Object.values(state.value?.nodes ?? {}).some(({ spec }) => spec.checkouts !== undefined)) {
    const { refreshGitSettings } = await import('../checkouts/copy.ts');
    await refreshGitSettings(ports, report.value, request.signal);
  }
  // As after any failure of a node, no step runs. The guest settings are still applied, because a repair may need them.
  const allowed = unmounted.value.length === 0 ? request : { ...request, provision: false, betweenSteps: undefined };
  const provisioned = await provisionAfter(ports, allowed, report.value);
  if (!provisioned.ok || !request.wait) return provisioned;
  return ok(withNodeFailures(await finishFirstBoots(ports, provisioned.value, request.signal), unmounted.value));
}

/** Implements `recreate --dry-run`. Fetches no image. */
export async function previewRecreate(
  labPorts: EnginePorts,
  request: PlannedRequest,
  prefetched: Prefetch,
): Promise<Result<Preview>> {
  const state = await verifyState(labPorts, prefetched.state);
  if (!state.ok) return state;
  const ports = { ...labPorts, images: withLabImages(labPorts, state.value) };
  return previewMutation(ports, state.value, planMutation(ports, request, prefetched.probes, { isPreview: true }));
}

function planMutation(
  ports: EnginePorts,
  request: ConvergeRequest,
  probes: GuestProbes,
  { isPreview = false } = {},
): Mutation<ReviewedPlan, PreparedPlan, LabState | null> {
  const { command, signal } = request;
  const guard = new WorkGuard(ports, { ...request, isPreview, override: discardingCommandLine(command, request) });
  return {
    command,
    lock: { command, signal },
    async review(labState, confirmedHash) {
      const reviewed = reviewPlan(ports, { ...request, expectPlan: confirmedHash ?? request.expectPlan }, labState);
      if (!reviewed.ok) return reviewed;
      const guarded = await guard.check(erasedNodes(labState, reviewed.value.grants));
      if (!guarded.ok) return guarded;
      const { mayAffect } = request;
      if (mayAffect === undefined) return reviewed;
      const isAllowed = affectedByPlan(reviewed.value).every((uuid) => mayAffect.includes(uuid));
      return isAllowed ? reviewed : fail(failure('state_stale', { version: labState?.version ?? 0 }));
    },
    prepare: async (reviewed, lock) => {
      const steps = await checkPlannedSteps(ports, request, reviewed);
      if (!steps.ok) return steps;
      const created = reviewed.plan.nodes.filter(({ action }) => action === 'create' || command === 'recreate');
      const copyable = await requireCopyable(
        ports,
        created.flatMap(({ desired }) => desired?.spec ?? []),
      );
      if (!copyable.ok) return copyable;
      return lock.isHeld ? prepareWithImages(ports, reviewed, signal) : prepare(ports, reviewed, { probes, signal });
    },
    finishIfNoop: async (prepared, current) => {
      // `resize` applies only sizes, so it ignores other differences from the manifest.
      const isApplied = command === 'resize' || !appliedDiffers(current, prepared.plan);
      const hasSameTimeouts = recordBootTimeouts(current, request.desired) === current;
      return isApplied && hasSameTimeouts ? reportIfNoop(ports, prepared, current) : null;
    },
    prompt:
      (command === 'recreate' || request.resetCorruptDisks === true) && (isPreview || !request.yes)
        ? {
            question: async (reviewed) =>
              command === 'recreate'
                ? guard.addTo(await recreateQuestion(ports, request, reviewed))
                : resetQuestion(request, reviewed),
            fingerprint: ({ plan }) => planFingerprint(plan),
          }
        : null,
    beforeLock: async (prepared) => {
      const missing = missingImagesOf(ok(prepared));
      const fetched = await fetchImages(ports, missing, signal);
      return fetched.ok ? ok(missing.length === 0 ? 'current' : 'outdated') : fetched;
    },
    execute: (prepared, session) => execute(ports, session, request, prepared),
  };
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
    resetCorruptDisks: request.resetCorruptDisks ?? false,
  });
  if (!grants.ok) {
    const { failures } = grants;
    return fail(
      ...(request.command === 'up' ? suggestStart(failures, plan.value, withExitedVms(ports, state)) : failures),
    );
  }
  const reviewed = { state, plan: plan.value, userData: request.userData };
  return ok({ ...reviewed, grants: authorizeDeletion(grants.value, reviewed, request.deletePersistent) });
}

export function planFingerprint({ planHash, nodes, drift, scope }: Plan): CurrentPlan {
  return {
    hash: planHash,
    nodes: nodes.map(({ name, action, changes }) => ({ node: name, now: action, changes })),
    shared: drift,
    next: ['plan', ...(scope ?? [])],
  };
}

/** Runs all read-only checks of the VMs, the lab directory and the host. */
function prepare(ports: EnginePorts, reviewed: ReviewedPlan, probing: Probing): Promise<Result<PreparedPlan>> {
  const adjust: AssessmentRequest['adjust'] = async (needs) => {
    const registered = await requireNoOrphans(ports, reviewed.state, needs);
    return registered.ok ? ok(needs) : registered;
  };
  return assess(ports, reviewed, { ...probing, userData: reviewed.userData, adjust });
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
  const extended = needs.filter(({ grant }) => 'disks' in grant).map(({ name }) => name);
  return registered.ok ? requireDisksRegistered(ports, state, [...created, ...extended]) : registered;
}

async function execute(
  ports: EnginePorts,
  session: StateSession,
  request: ConvergeRequest,
  prepared: PreparedPlan,
): Promise<Result<OperationReport>> {
  const template = (await request.chooseTemplate?.(prepared)) ?? ok(null);
  if (!template.ok) return markNothingChanged(template);
  const before = session.state;
  for (const node of prepared.plan.nodes) {
    if (request.command !== 'resize' && hasChange(node, 'internet_opened'))
      ports.events.emit({ kind: 'warning', node: node.name, warning: warning('node_opened', {}) });
    if (request.command !== 'recreate' && hasChange(node, 'checkout_moved'))
      ports.events.emit({
        kind: 'note',
        text: `${node.name}: keeps the files of its private checkout. Only recreate makes a new copy`,
      });
  }
  for (const unused of request.deletePersistent ? [] : unusedDiskWarnings(before, prepared.plan.nodes))
    ports.events.emit({ kind: 'warning', node: null, warning: unused });
  for (const ignored of defaultRouteWarnings(prepared.plan))
    ports.events.emit({ kind: 'warning', node: null, warning: ignored });
  const { source, planHash } = prepared.plan;
  const override = request.desired?.imageOverride;
  const image = override !== undefined && { image: imageArgument(override) };
  const result = await executeAssessment(ports, session, prepared, {
    ...request,
    template: template.value,
    header: {
      command: request.command,
      asked: storedArguments(request),
      manifest:
        source.kind === 'applied'
          ? null
          : { path: source.kind === 'file' ? source.path : '-', sha256: source.sha256, ...image },
      planHash: request.expectPlan ?? planHash,
    },
    onOpen: initialUpdate(ports, request, prepared),
    onClose: (state, runs) => finalUpdate(ports, state, { request, prepared }, runs),
  });
  const after = session.state;
  warnAboutAffectedNodes(ports, { before, after, scope: prepared.needs.map(({ name }) => name) });
  return result.ok ? ok(assessedReport(prepared, after, result.value)) : result;
}

/** Like `prepare`, but also fetches missing images. */
async function prepareWithImages(
  ports: EnginePorts,
  reviewed: ReviewedPlan,
  signal: AbortSignal,
): Promise<Result<PreparedPlan>> {
  const prepared = await prepare(ports, reviewed, { signal });
  if (missingImagesOf(prepared).length === 0) return prepared;
  const fetched = await fetchImages(ports, missingImagesOf(prepared), signal);
  if (!fetched.ok) return fetched;
  const rechecked = await prepare(ports, reviewed, { signal });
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
  request: PlannedRequest,
  { state, plan, grants }: ReviewedPlan,
): Promise<Confirmation | null> {
  if (grants.length === 0) return null;
  const { command, scope, desired } = request;
  const modificationTimes = await readModificationTimes(ports, state === null ? [] : diskFiles(state));
  const lines = replacementLines(state, plan, {
    grants,
    written: modificationTimes,
    lost: await findUnresumableReplacements(ports, state),
  });
  return {
    command,
    lines:
      plan.source.kind === 'applied'
        ? [...lines, 'no provisioning step will run, because there is no manifest']
        : [...lines, ...droppedOverrideNotices(state, desired, scope).map(({ message }) => `warning: ${message}`)],
    expected: expectedAnswer(command, grants),
    nonInteractiveCommand: confirmedCommandLine(command, request),
  };
}

/** Lists every disk that may be reformatted, because only a running guest can tell which are corrupt. */
function resetQuestion(request: PlannedRequest, { plan, grants }: ReviewedPlan): Confirmation | null {
  const disks = plan.nodes.flatMap((node) => formattedDisks(node).map(({ path }) => `  ${node.name}: ${path}`));
  if (disks.length === 0) return null;
  return {
    command: 'up --reset-corrupt-disks',
    lines: ['Each of these disks that proves to be corrupt will be saved as a snapshot, then reformatted:', ...disks],
    expected: expectedAnswer('reset', grants),
    nonInteractiveCommand: confirmedCommandLine(request.command, request),
  };
}

function diskFiles(state: LabState): readonly string[] {
  const disks = allInstances(state).flatMap(allDisks);
  return [...disks, ...state.retained].flatMap(({ file }) => file ?? []);
}

/**
 * Records the control node, the name of its key, pending resizes, SSH ports, boot timeouts and server addresses before
 * any guest is changed.
 */
function initialUpdate(
  ports: EnginePorts,
  { command, desired }: PlannedRequest,
  { plan, needs }: PreparedPlan,
): (state: LabState) => LabState {
  const controlKey = ports.identifiers.uuid();
  return (state) => {
    const withControl = assignControlRole(state, {
      control: effectiveControlNode(plan, state.lab),
      controlKey,
    });
    const resizing = needs.flatMap((node) => recordWithPendingResize(node) ?? []);
    let next = resizing.reduce((state, record) => updateNode(record.name, () => record)(state), withControl);
    for (const { name, need, desired: node } of needs) {
      if (node !== null && need !== 'resize') next = updateNode(name, (record) => withSshPort(record, node.spec))(next);
    }
    if (command !== 'resize') next = acceptLoopbackPorts(acceptServerAddresses(next, plan.serverAddresses), plan);
    const names = needs.map(({ name }) => name);
    return recordBootTimeouts(recordImageOverride(next, desired, names), desired);
  };
}

/** Records which specs or sizes the operation applied. */
function finalUpdate(
  ports: EnginePorts,
  state: LabState,
  { request, prepared }: { readonly request: PlannedRequest; readonly prepared: PreparedPlan },
  runs: ReadonlyMap<NodeName, NodeRun>,
): LabState {
  if (request.command !== 'resize') {
    const applied = appliedNodeNames(state, prepared);
    const reloaded = applied.filter((name) =>
      prepared.grants.some((grant) => grant.node === name && 'resizes' in grant),
    );
    return commitApplied(commitResize(state, reloaded, ports.identifiers.sha256), prepared.plan, applied);
  }
  const resized = prepared.needs.map((node) => node.name).filter((name) => runs.get(name)?.stage === null);
  return commitResize(state, resized, ports.identifiers.sha256);
}

/**
 * A spec counts as applied once the VM has run with it, even if the guest is not ready. A recreate that was rolled back
 * or has not switched instances applies nothing.
 */
function appliedNodeNames(state: LabState, { needs, inputs }: PreparedPlan): readonly NodeName[] {
  return needs
    .filter((node) => inputs.portConflicts?.has(node.name) !== true && !hasUnappliedChange(state, node))
    .filter(({ name, need, desired }) => {
      if (state.nodes[name]?.phase !== 'committed') return false;
      return need !== 'replace' || state.lab?.applied[name]?.specHash === desired?.specHash;
    })
    .map(({ name }) => name);
}

/** True if a step that changes the node's port forwards, devices or sizes did not complete. */
function hasUnappliedChange({ operation }: LabState, { name, grant }: NodeNeed): boolean {
  const kinds: ActionKind[] = ['forward_ports', 'set_shares', 'set_nics', 'set_destinations', 'set_disks'];
  // The disks grow before the stop, and the next start uses the other sizes.
  if ('resizes' in grant) kinds.push('stop_vm');
  return (operation?.steps ?? []).some(
    ({ action, state }) => kinds.includes(action.kind) && action.node === name && state !== 'complete',
  );
}
