// The commands that work from the state alone, without a manifest, to start, stop, suspend and delete nodes.
import type { NodeName } from '../../core/base/primitives.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { withKeptClock } from '../../core/guest/wake.ts';
import type { Authorized, Grant } from '../../core/plan/actions.ts';
import { authorizeState, type StateCommand } from '../../core/plan/authorize-state.ts';
import { type Destruction, planDestruction } from '../../core/plan/destroy.ts';
import { discardedByGrants } from '../../core/plan/discarded-data.ts';
import { destructionHash, type CurrentPlan } from '../../core/plan/hash.ts';
import { stepActions, labCleanupActions } from '../../core/plan/steps.ts';
import type { NodeReport, OperationReport } from '../../core/report/reports.ts';
import type { NodeRecord, LabState } from '../../core/state/model.ts';
import { updateNode, markDestroying } from '../../core/state/nodes.ts';
import { newOperation, createSteps } from '../../core/state/operations.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import type { Confirmation } from '../../ports/host.ts';
import { preferOrphanFailure } from '../inspect/orphans.ts';
import type { PreflightResult } from '../preflight/findings.ts';
import { findPortConflicts, type PortConflicts } from '../preflight/forwards.ts';
import { requireUnchanged } from '../runtime/confirmation.ts';
import { requestedOptions } from '../runtime/context.ts';
import { type NodeRun, type NodeWork, executeOperation, type OperationOutcome } from '../runtime/executor.ts';
import type { StateSession } from '../runtime/lock.ts';
import { type Mutation, runMutation, verifyState } from '../runtime/mutation.ts';
import type { EnginePorts, StateRequest } from '../runtime/ports.ts';
import { nodeReport, operationReport, stopWarnings } from '../runtime/report.ts';
import { storeBaseImages, storeMissingBaseImages } from '../steps/base-images.ts';
import { tryEmergencyStop } from './emergency-stop.ts';
import {
  appliedForwards,
  assessLifecycleNeeds,
  checkLabContents,
  preflightStarts,
  preflightSuspends,
  type LifecycleNeed,
  withForcedSetup,
  withoutColdBoot,
} from './lifecycle-assess.ts';
import { withSwitchRepair } from './network.ts';

interface LifecycleChange {
  readonly command: StateCommand;
  readonly request: StateRequest;
  readonly clock?: ClockChoice | undefined;
  /** Builds the confirmation prompt. Null if the command never prompts. */
  readonly confirm: ((reviewed: ReviewedLifecycleChange) => Promise<Confirmation | null>) | null;
}

/** `keep` leaves the clocks of the resumed guests alone from now on. `set` ends that, also for running guests. */
type ClockChoice = 'keep' | 'set';

export interface ReviewedLifecycleChange {
  readonly state: LabState;
  readonly grants: readonly Authorized<Grant>[];
  /** The hash that the user approved, at the prompt or with `--expect-plan`. */
  readonly planHash: string | null;
}

interface PreparedLifecycleChange extends ReviewedLifecycleChange {
  readonly needs: readonly LifecycleNeed[];
  readonly findings: PreflightResult | null;
  readonly portConflicts: PortConflicts['byNode'];
}

/** Authorizes and checks a command, prompts if necessary, and runs it under the lock. */
export async function runLifecycleCommand(
  ports: EnginePorts,
  change: LifecycleChange,
): Promise<Result<OperationReport>> {
  const { command, request, confirm } = change;
  const stored = await ports.store.read();
  const emergencyStop = command === 'stop' ? await tryEmergencyStop(ports, request, stored) : null;
  if (emergencyStop !== null) return emergencyStop;
  const state = await verifyState(ports, stored);
  if (!state.ok) return state;
  if (state.value === null) return runWithoutState(ports, change);
  const initial = state.value;
  const mutation: Mutation<ReviewedLifecycleChange, PreparedLifecycleChange> = {
    command,
    lock: { command, signal: request.signal, whenFull: worksOnFullDisk[command] ? 'delete_old_versions' : 'fail' },
    review: (labState, confirmedHash) => {
      const grants = reviewLifecycleCommand(ports, change, labState);
      return grants.ok
        ? ok({ state: labState, grants: grants.value, planHash: confirmedHash ?? request.expectPlan })
        : grants;
    },
    discards: ({ state: labState, grants }) => discardedByGrants(labState, grants),
    prepare: (reviewed) => prepare(ports, change, reviewed),
    finishIfNoop: async (prepared, labState) => {
      if (!isNoop(prepared)) return null;
      if (keepsNodes(change)) await storeMissingBaseImages(ports, labState);
      return lifecycleReport(prepared, labState, null);
    },
    prompt:
      confirm === null || request.yes
        ? null
        : {
            question: confirm,
            fingerprint: ({ state: labState, grants }) =>
              destructionFingerprint(ports, change, planDestruction(labState, grants)),
          },
    execute: (prepared, session) => execute(ports, session, change, prepared),
  };
  const run = (): Promise<Result<OperationReport>> => runMutation(ports, initial, mutation);
  const startsNodes = command === 'start' || command === 'restart' || command === 'resume';
  return startsNodes ? withSwitchRepair(ports, mutation.lock, run) : run();
}

/** Starts stopped nodes with their applied settings. */
export function start(ports: EnginePorts, request: StateRequest): Promise<Result<OperationReport>> {
  return runLifecycleCommand(ports, { command: 'start', request, confirm: null });
}

/** Stops nodes. A VM counts as stopped only when its process is known to have exited. */
export function stop(ports: EnginePorts, request: StateRequest): Promise<Result<OperationReport>> {
  return runLifecycleCommand(ports, { command: 'stop', request, confirm: null });
}

/** Restarts nodes with the same UUIDs and disks. The requirements for starting are checked before anything stops. */
export function restart(ports: EnginePorts, request: StateRequest): Promise<Result<OperationReport>> {
  return runLifecycleCommand(ports, { command: 'restart', request, confirm: null });
}

/** Saves the memory of running nodes and ends their VMs. */
export function suspend(ports: EnginePorts, request: StateRequest): Promise<Result<OperationReport>> {
  return runLifecycleCommand(ports, { command: 'suspend', request, confirm: null });
}

/** Continues suspended and paused nodes. Stopped nodes stay stopped. */
export function resume(
  ports: EnginePorts,
  request: StateRequest,
  clock?: ClockChoice,
): Promise<Result<OperationReport>> {
  return runLifecycleCommand(ports, { command: 'resume', request, clock, confirm: null });
}

/** Users need these commands to free space, so they may delete old state versions in order to run. */
const worksOnFullDisk = {
  start: false,
  restart: false,
  suspend: false,
  resume: false,
  stop: true,
  destroy: true,
  purge: true,
} as const satisfies {
  readonly [C in StateCommand]: boolean;
};

function keepsNodes({ command }: LifecycleChange): boolean {
  return command !== 'destroy' && command !== 'purge';
}

/** Destroying a lab that does not exist succeeds, which suits cleanup scripts. The other commands fail. */
async function runWithoutState(ports: EnginePorts, change: LifecycleChange): Promise<Result<OperationReport>> {
  const grants = reviewLifecycleCommand(ports, change, null);
  if (!grants.ok) return preferOrphanFailure(ports, null, grants);
  const checked = await checkLabContents(ports, change, { state: null, grants: grants.value });
  if (!checked.ok) return markNothingChanged(checked);
  if (keepsNodes(change)) {
    return fail(failure('no_deployment', { command: change.command }));
  }
  return ok({ operationId: null, status: 'complete', nodes: [], steps: [], failures: [], retained: [] });
}

/** Authorizes the command and checks `--expect-plan`. Read-only. */
export function reviewLifecycleCommand(
  ports: Pick<EnginePorts, 'identifiers'>,
  { command, request }: Pick<LifecycleChange, 'command' | 'request'>,
  state: LabState | null,
): Result<readonly Authorized<Grant>[]> {
  const { scope, force, deletePersistent, expectPlan } = request;
  const grants = authorizeState({ command, state, scope, force, deletePersistent });
  if (!grants.ok || expectPlan === null) return grants;
  const current = destructionFingerprint(ports, { command, request }, planDestruction(state, grants.value));
  const unchanged = requireUnchanged(expectPlan, current);
  return unchanged.ok ? grants : unchanged;
}

function destructionFingerprint(
  { identifiers }: Pick<EnginePorts, 'identifiers'>,
  { command, request }: Pick<LifecycleChange, 'command' | 'request'>,
  destruction: Destruction,
): CurrentPlan {
  const options = request.deletePersistent && command === 'destroy' ? ['--delete-persistent'] : [];
  return {
    hash: destructionHash(destruction, identifiers.sha256),
    nodes: destruction.nodes.map(({ name, disks }) => ({ node: name, now: describeDestruction(disks), changes: [] })),
    shared: [],
    next: [command, '--dry-run', ...options, ...(request.scope ?? [])],
  };
}

function describeDestruction(disks: Destruction['nodes'][number]['disks']): string {
  const count = (end: 'deleted' | 'kept'): number => disks.filter((disk) => disk.end === end).length;
  const deleted = count('deleted');
  return `ended, ${deleted} ${deleted === 1 ? 'disk' : 'disks'} deleted and ${count('kept')} kept`;
}

/** Runs all read-only checks of the lab directory, the VMs and the host. */
async function prepare(
  ports: EnginePorts,
  change: LifecycleChange,
  reviewed: ReviewedLifecycleChange,
): Promise<Result<PreparedLifecycleChange>> {
  const { state, grants } = reviewed;
  const checked = await checkLabContents(ports, change, reviewed);
  if (!checked.ok) return checked;
  const assessed = await assessLifecycleNeeds(ports, grants, state);
  if (!assessed.ok) return assessed;
  const selected = change.command === 'resume' ? assessed.value.map(withoutColdBoot) : assessed.value;
  const needs = change.clock === 'set' ? selected.map(withForcedSetup) : selected;
  const keepsMemory = change.command === 'suspend' || change.command === 'resume';
  const halted = keepsMemory ? needs.flatMap(({ haltFailures }) => haltFailures) : [];
  if (halted.length > 0) return fail(...halted);
  const savable = await preflightSuspends(ports, needs);
  if (!savable.ok) return savable;
  const tools = needs.some((node) => node.need === 'set_up') ? ports.guest.requireTools() : ok(undefined);
  if (!tools.ok) return tools;
  const { fatal, byNode: portConflicts } = await findPortConflicts(ports, appliedForwards(state, needs));
  const findings = await preflightStarts(ports, state, needs, fatal);
  return findings.ok ? ok({ ...reviewed, needs, findings: findings.value, portConflicts }) : findings;
}

/** A grant without a node, such as purging the lab directory, always has work to do. */
function isNoop({ grants, needs }: PreparedLifecycleChange): boolean {
  return grants.every((grant) => grant.node !== null) && needs.every((node) => node.need === 'nothing');
}

async function execute(
  ports: EnginePorts,
  session: StateSession,
  change: LifecycleChange,
  prepared: PreparedLifecycleChange,
): Promise<Result<OperationReport>> {
  for (const { need, record, monitorWarnings } of prepared.needs) {
    if (need === 'nothing') continue;
    for (const each of monitorWarnings) ports.events.emit({ kind: 'warning', node: record.name, warning: each });
  }
  const pinned = await storeBaseImages(ports, prepared.findings);
  if (!pinned.ok) return markNothingChanged(pinned);
  if (keepsNodes(change)) await storeMissingBaseImages(ports, session.state);
  const result = await runOperation(ports, session, change, prepared);
  if (!result.ok) return result;
  if (change.command === 'purge' && result.value.operation.status === 'complete') {
    const discarded = await ports.store.discard(session.state);
    if (!discarded.ok) return discarded;
    await reportUnrelatedFiles(ports);
  }
  return ok(lifecycleReport(prepared, session.state, result.value));
}

/** Records and runs the steps of each node, followed by the lab-wide steps. The caller must hold the lock. */
function runOperation(
  ports: EnginePorts,
  session: StateSession,
  { command, request, clock }: LifecycleChange,
  { needs, grants, findings, planHash, portConflicts }: PreparedLifecycleChange,
): Promise<Result<OperationOutcome>> {
  const { lab, retained } = session.state;
  const { signal } = request;
  const uuid = lab?.id ?? ports.identifiers.uuid();
  const shared = { ports, session, instanceUuid: null, host: findings?.host ?? null, lab: null, signal };
  const nodeWork = (name: NodeName, steps: NodeWork['steps']): NodeWork => ({
    context: {
      ...shared,
      name,
      forwards: lab?.applied[name]?.ports ?? [],
      portConflicts: portConflicts.get(name),
      userData: new Map(),
    },
    steps,
  });
  const nodes = needs.map(({ need, grant, record, vm, guest, others }) =>
    nodeWork(record.name, createSteps(need === 'nothing' ? [] : stepActions(grant, { record, vm, guest, others }))),
  );
  const labActions = grants.filter(isLabGrant).flatMap((grant) => labCleanupActions(grant, { retained, uuid }));
  // Step IDs are assigned in one call so that they stay unique when two retained disks have the same path.
  const labWide = createSteps(labActions).map((step) => nodeWork(step.action.node, [step]));
  const toDestroy = needs.filter(({ need }) => need === 'destroy').map(({ record }) => record);
  const asked = requestedOptions(request);
  return executeOperation(ports, session, {
    operation: newOperation({
      id: ports.identifiers.uuid(),
      command,
      startedAt: ports.clock.now(),
      manifest: null,
      planHash,
      scope: needs.map(({ record }) => record.name),
      asked: clock === undefined ? asked : { ...asked, options: [...asked.options, `--${clock}-clock`] },
      steps: [...nodes, ...labWide].flatMap((node) => node.steps),
    }),
    lab: null,
    created: [],
    // Mark nodes before the first step, so that a partly destroyed node cannot be started.
    onOpen: (state) =>
      toDestroy.reduce((state, { name }) => markDestroying(state, name), recordClockChoice(state, needs, clock)),
    savedManifest: null,
    nodes,
    labWide,
    onClose: (state, runs) => unmarkIntactNodes(state, toDestroy, runs),
    signal,
  });
}

/** The choice is committed before any memory is loaded, so that it binds whichever command finishes the resume. */
function recordClockChoice(state: LabState, needs: readonly LifecycleNeed[], clock: ClockChoice | undefined): LabState {
  if (clock === undefined) return state;
  const choose = (record: NodeRecord): NodeRecord => withKeptClock(record, { isKept: clock === 'keep' });
  return needs
    .filter(({ need }) => need !== 'nothing')
    .reduce((state, { record }) => updateNode(record.name, choose)(state), state);
}

function isLabGrant(
  grant: Authorized<Grant>,
): grant is Authorized<Extract<Grant, { kind: 'purge' | 'delete_retained' }>> {
  return grant.kind === 'purge' || grant.kind === 'delete_retained';
}

/**
 * Restores the lifecycle phase of nodes whose destruction failed or was cancelled before anything was removed.
 * After a crash the mark stays, and only `destroy` can continue.
 */
function unmarkIntactNodes(
  state: LabState,
  originals: readonly NodeRecord[],
  runs: ReadonlyMap<NodeName, NodeRun>,
): LabState {
  return originals
    .filter(({ name }) => removedNothing(runs.get(name)))
    .reduce((state, { name, phase }) => updateNode(name, (record) => ({ ...record, phase }))(state), state);
}

function removedNothing(run: NodeRun | undefined): boolean {
  if (run === undefined || !run.done.every((kind) => kind === 'stop_vm')) return false;
  return run.stage === 'stop_vm' || (run.interrupted && run.failures.length === 0);
}

const maxListedFiles = 10;

async function reportUnrelatedFiles({ home, layout, events }: EnginePorts): Promise<void> {
  const names = await home.listUnknownFiles();
  if (names.length === 0) return;
  const more = names.length > maxListedFiles ? ` and ${names.length - maxListedFiles} more` : '';
  const text = `kept files in ${layout.home} that do not belong to the lab: ${names.slice(0, maxListedFiles).join(', ')}${more}`;
  events.emit({ kind: 'note', text });
}

const intendedActions = {
  start: 'started',
  set_up: 'none',
  stop: 'stopped',
  restart: 'restarted',
  suspend: 'suspended',
  destroy: 'destroyed',
  nothing: 'none',
} as const satisfies {
  readonly [N in LifecycleNeed['need']]: NodeReport['action'];
};

function lifecycleReport(
  prepared: PreparedLifecycleChange,
  state: LabState,
  result: OperationOutcome | null,
): OperationReport {
  const nodes = prepared.needs.flatMap((node) => {
    const record = state.nodes[node.record.name];
    if (record === undefined) return [];
    const run = result?.runs.get(record.name) ?? null;
    const report = nodeReport(record, {
      outcome: null,
      action: intendedActions[node.need],
      before: node.record,
      state,
      run,
    });
    const shutdownWarnings = attemptedShutdown(node, run) ? stopWarnings(record) : [];
    // For nodes with work to do, `execute` has already emitted this warning.
    const monitorWarnings = node.need === 'nothing' ? node.monitorWarnings : [];
    return [
      {
        ...report,
        warnings: [...report.warnings, ...shutdownWarnings, ...skipWarnings(node, report), ...monitorWarnings],
      },
    ];
  });
  return operationReport(state, result, nodes);
}

/** Explains why `stop` or `resume` left a node as it was. */
function skipWarnings({ grant, need }: LifecycleNeed, { name: node, state }: NodeReport): readonly Warning[] {
  if (grant.kind === 'stop' && state === 'suspended') return [warning('still_suspended', { node })];
  return grant.kind === 'start' && need === 'nothing' && state === 'stopped'
    ? [warning('not_suspended', { node })]
    : [];
}

/** True if the command stopped the VM without `--force`. Only then does an unclean shutdown deserve a warning. */
function attemptedShutdown({ grant, need, launched }: LifecycleNeed, run: NodeRun | null): boolean {
  return (
    need !== 'nothing' &&
    launched !== 'other' &&
    (grant.kind === 'restart' || ((grant.kind === 'stop' || grant.kind === 'destroy') && !grant.force)) &&
    run !== null &&
    run.stage !== 'stop_vm'
  );
}
