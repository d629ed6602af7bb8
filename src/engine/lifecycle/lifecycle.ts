// The commands that work from the state alone, without a manifest, to start, stop, suspend and delete nodes.
import type { NodeName } from '../../core/base/primitives.ts';
import { listFirst } from '../../core/base/text.ts';
import { commandLine, withoutApproval, discardingCommandLine } from '../../core/commands/lines.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { withKeptClock } from '../../core/guest/wake.ts';
import type { Authorized, Grant } from '../../core/plan/actions.ts';
import { authorizeState, type StateCommand } from '../../core/plan/authorize-state.ts';
import { type Destruction, planDestruction } from '../../core/plan/destroy.ts';
import { erasedNodes } from '../../core/plan/discarded-data.ts';
import { type CurrentPlan, destructionHash } from '../../core/plan/hash.ts';
import { vmRefusals } from '../../core/plan/vm-conditions.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import { withPersistenceOf } from '../../core/state/disks.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { markDestroying, updateNode } from '../../core/state/nodes.ts';
import { storedArguments } from '../../core/state/stored-arguments.ts';
import type { Confirmation } from '../../ports/host.ts';
import { assess, executeAssessment, reportIfNoop } from '../assess/assessment.ts';
import type { Assessment } from '../assess/host.ts';
import { decideNeeds, type Need, type NodeNeed, type Review } from '../assess/needs.ts';
import { assessedReport } from '../assess/outcome.ts';
import { WorkGuard } from '../checkouts/guard.ts';
import { checkLabContents } from '../inspect/lab-contents.ts';
import { requireMounts } from '../inspect/mounts.ts';
import { preferOrphanFailure } from '../inspect/orphans.ts';
import { repairSwitch, withSwitchRepair } from '../network/switch-repair.ts';
import { checkMemorySavable } from '../preflight/saved-vm.ts';
import { requireUnchanged } from '../runtime/confirmation.ts';
import type { NodeRun } from '../runtime/effects.ts';
import { type Mutation, runMutation, verifyState } from '../runtime/mutation.ts';
import type { EnginePorts, StateRequest } from '../runtime/ports.ts';
import type { StateSession } from '../runtime/state-session.ts';
import { tryEmergencyStop } from './emergency-stop.ts';

interface LifecycleChange {
  readonly command: StateCommand;
  readonly request: StateRequest;
  /** `resume` only: finishes the setup of running guests, and leaves every other node as it is. */
  readonly onlySetup?: boolean;
  /** Must hold for the state, also under the lock. */
  readonly precondition?: (state: LabState) => Result<unknown>;
  /** Builds the confirmation prompt. Null if the command never prompts. */
  readonly confirm: ((reviewed: ReviewedLifecycleChange) => Promise<Confirmation | null>) | null;
}

export interface ReviewedLifecycleChange extends Review {
  readonly state: LabState;
  /** The hash that the user approved, at the prompt or with `--expect-plan`. */
  readonly planHash: string | null;
}

type PreparedLifecycleChange = ReviewedLifecycleChange & Assessment;

/** Authorizes and checks a command, prompts if necessary, and runs it under the lock. */
export async function runLifecycleCommand(
  ports: EnginePorts,
  change: LifecycleChange,
): Promise<Result<OperationReport>> {
  const { command, request, confirm } = change;
  const read = await ports.store.read();
  const emergencyStop = command === 'stop' ? await tryEmergencyStop(ports, request, read) : null;
  if (emergencyStop !== null) return emergencyStop;
  const state = await verifyState(ports, read);
  if (!state.ok) return state;
  if (state.value === null) return runWithoutState(ports, change);
  const initial = state.value;
  const guard = new WorkGuard(ports, { ...request, command, override: discardingCommandLine(command, request) });
  const mutation: Mutation<ReviewedLifecycleChange, PreparedLifecycleChange> = {
    command,
    lock: { command, signal: request.signal, whenFull: worksOnFullDisk[command] ? 'delete_old_versions' : 'fail' },
    review: async (stored, confirmedHash) => {
      const allowed = change.precondition?.(stored);
      if (allowed?.ok === false) return allowed;
      const labState = withPersistenceOf(stored, request.manifestNodes);
      const grants = reviewLifecycleCommand(ports, change, labState);
      if (!grants.ok) return grants;
      const guarded = await guard.check(erasedNodes(labState, grants.value));
      if (!guarded.ok) return guarded;
      return ok({ state: labState, grants: grants.value, plan: null, planHash: confirmedHash ?? request.expectPlan });
    },
    prepare: (reviewed) => prepare(ports, change, reviewed),
    finishIfNoop: (prepared, current) => reportIfNoop(ports, prepared, current),
    prompt:
      confirm === null || request.yes
        ? null
        : {
            question: async (reviewed) => guard.addTo(await confirm(reviewed)),
            fingerprint: ({ state: labState, grants }) =>
              destructionFingerprint(ports, change, planDestruction(labState, grants)),
          },
    execute: (prepared, session) => execute(ports, session, change, prepared),
  };
  const run = (): Promise<Result<OperationReport>> => runMutation(ports, initial, mutation);
  const startsNodes = command === 'start' || command === 'restart' || command === 'resume';
  if (startsNodes) return withSwitchRepair(ports, mutation.lock, run);
  const report = await run();
  // A node's network faults end with it, which changes the ports of its peers. `status` reports a failed update.
  const endsFaults = command === 'destroy' && initial.lab?.networkFaults !== undefined;
  if (endsFaults && report.ok && !request.signal.aborted) await repairSwitch(ports, mutation.lock);
  return report;
}

/** Starts stopped nodes with their applied settings. */
export function start(ports: EnginePorts, request: StateRequest): Promise<Result<OperationReport>> {
  return bringUp(ports, 'start', request);
}

/** Stops nodes. A VM counts as stopped only when its process is known to have exited. */
export function stop(ports: EnginePorts, request: StateRequest): Promise<Result<OperationReport>> {
  return runLifecycleCommand(ports, { command: 'stop', request, confirm: null });
}

/** Restarts nodes with the same UUIDs and disks. The requirements for starting are checked before anything stops. */
export function restart(ports: EnginePorts, request: StateRequest): Promise<Result<OperationReport>> {
  return bringUp(ports, 'restart', request);
}

/** Saves the memory of running nodes and ends their VMs. */
export function suspend(ports: EnginePorts, request: StateRequest): Promise<Result<OperationReport>> {
  return runLifecycleCommand(ports, { command: 'suspend', request, confirm: null });
}

/** Continues suspended and paused nodes. Stopped nodes stay stopped. */
export function resume(ports: EnginePorts, request: StateRequest): Promise<Result<OperationReport>> {
  return bringUp(ports, 'resume', request);
}

async function bringUp(
  ports: EnginePorts,
  command: StateCommand,
  request: StateRequest,
): Promise<Result<OperationReport>> {
  const report = await runLifecycleCommand(ports, { command, request, confirm: null });
  return request.wait === false ? report : requireMounts(ports, report, request.signal);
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

/** Destroying a lab that does not exist succeeds, which suits cleanup scripts. The other commands fail. */
async function runWithoutState(ports: EnginePorts, change: LifecycleChange): Promise<Result<OperationReport>> {
  const grants = reviewLifecycleCommand(ports, change, null);
  if (!grants.ok) return preferOrphanFailure(ports, null, grants);
  const checked = await checkLabContents(ports, change, { state: null, grants: grants.value });
  if (!checked.ok) return markNothingChanged(checked);
  const { command } = change;
  if (command !== 'destroy' && command !== 'purge') return fail(failure('no_deployment', { command }));
  return ok({ operationId: null, status: 'complete', nodes: [], steps: [], failures: [], retained: [] });
}

/** Authorizes the command and checks `--expect-plan`. Read-only. */
export function reviewLifecycleCommand(
  ports: Pick<EnginePorts, 'identifiers'>,
  { command, request }: Pick<LifecycleChange, 'command' | 'request'>,
  state: LabState | null,
): Result<readonly Authorized<Grant>[]> {
  const { scope, force, deletePersistent, expectPlan, protectedNodes = [] } = request;
  const grants = authorizeState({ command, state, scope, force, deletePersistent, protectedNodes });
  if (!grants.ok || expectPlan === null) return grants;
  const current = destructionFingerprint(ports, { command, request }, planDestruction(state, grants.value));
  const unchanged = requireUnchanged(expectPlan, current);
  return unchanged.ok ? grants : unchanged;
}

/** The checks of a dry run: those of the lab directory and the VMs, but not those of the host. */
export async function previewNeeds(
  ports: EnginePorts,
  change: Pick<LifecycleChange, 'command' | 'request'>,
  reviewed: Omit<Review, 'plan'>,
): Promise<Result<readonly NodeNeed[]>> {
  const checked = await checkLabContents(ports, change, reviewed);
  return checked.ok ? decideNeeds(ports, { ...reviewed, plan: null }, change.request) : checked;
}

function destructionFingerprint(
  { identifiers }: Pick<EnginePorts, 'identifiers'>,
  { command, request }: Pick<LifecycleChange, 'command' | 'request'>,
  destruction: Destruction,
): CurrentPlan {
  return {
    hash: destructionHash(destruction, identifiers.sha256),
    nodes: destruction.nodes.map(({ name, disks }) => ({ node: name, now: describeDestruction(disks), changes: [] })),
    shared: [],
    next: commandLine(command, { ...withoutApproval(request), dryRun: true }),
  };
}

function describeDestruction(disks: Destruction['nodes'][number]['disks']): string {
  const count = (end: 'deleted' | 'kept'): number => disks.filter((disk) => disk.end === end).length;
  const deleted = count('deleted');
  return `to be destroyed, with ${deleted} ${deleted === 1 ? 'disk' : 'disks'} to delete and ${count('kept')} to keep`;
}

/** Runs all read-only checks of the lab directory, the VMs and the host. */
async function prepare(
  ports: EnginePorts,
  change: LifecycleChange,
  reviewed: ReviewedLifecycleChange,
): Promise<Result<PreparedLifecycleChange>> {
  const checked = await checkLabContents(ports, change, reviewed);
  if (!checked.ok) return checked;
  return assess(ports, reviewed, {
    signal: change.request.signal,
    adjust: (needs) => adjustNeeds(ports, change, needs),
  });
}

async function adjustNeeds(
  ports: EnginePorts,
  change: LifecycleChange,
  needs: readonly NodeNeed[],
): Promise<Result<readonly NodeNeed[]>> {
  const { command } = change;
  if (command !== 'suspend' && command !== 'resume') return ok(needs);
  const halted = needs.flatMap(({ record, evidence }) =>
    record === null ? [] : vmRefusals({ record, evidence }, 'save'),
  );
  if (halted.length > 0) return fail(...halted);
  if (command === 'resume') return ok(needs.map((node) => ({ ...node, need: needToResume(node, change) })));
  const saving = needs.flatMap(({ need, record }) =>
    need === 'suspend' && record?.suspended === undefined ? (record ?? []) : [],
  );
  const savable = await checkMemorySavable(ports, saving, 'suspend');
  return savable.ok ? ok(needs) : savable;
}

function needToResume({ need, vm, launched, record }: NodeNeed, { request, onlySetup }: LifecycleChange): Need {
  if (onlySetup === true) return need === 'set_up' ? need : 'nothing';
  // Unlike `start`, `resume` boots no guest.
  if (launched !== 'own' && record?.suspended === undefined) return 'nothing';
  // Setup corrects the clock, even of a guest that is ready.
  return request.setClock === true && vm === 'running' ? 'set_up' : need;
}

async function execute(
  ports: EnginePorts,
  session: StateSession,
  { command, request }: LifecycleChange,
  prepared: PreparedLifecycleChange,
): Promise<Result<OperationReport>> {
  const { needs, planHash } = prepared;
  const toDestroy = needs.flatMap(({ need, record }) => (need === 'destroy' ? (record ?? []) : []));
  const originals = toDestroy.flatMap(({ name }) => session.state.nodes[name] ?? []);
  const result = await executeAssessment(ports, session, prepared, {
    ...request,
    header: { command, planHash, asked: storedArguments(request) },
    // Mark nodes before the first step, so that a partly destroyed node cannot be started and keeps the reviewed disks.
    onOpen: (state) =>
      toDestroy.reduce(
        (next, { name, spec }) => markDestroying(withPersistenceOf(next, [spec]), name),
        recordClockChoice(state, needs, request),
      ),
    onClose: (state, runs) => unmarkIntactNodes(state, originals, runs),
  });
  if (!result.ok) return result;
  if (command === 'purge' && result.value.operation.status === 'complete') {
    const discarded = await ports.store.discard(session.state);
    if (!discarded.ok) return discarded;
    await reportUnrelatedFiles(ports);
  }
  return ok(assessedReport(prepared, session.state, result.value));
}

/** The choice is committed before any memory is loaded, so that it binds whichever command finishes the resume. */
function recordClockChoice(state: LabState, needs: readonly NodeNeed[], request: StateRequest): LabState {
  const { keepClock = false, setClock = false } = request;
  if (!keepClock && !setClock) return state;
  const choose = (record: NodeRecord): NodeRecord => withKeptClock(record, { isKept: keepClock });
  return needs
    .filter(({ need }) => need !== 'nothing')
    .reduce((state, { name }) => updateNode(name, choose)(state), state);
}

/**
 * Restores the lifecycle phase and the spec of nodes whose destruction failed or was cancelled before anything was removed.
 * After a crash the mark stays, and only `destroy` can continue.
 */
function unmarkIntactNodes(
  state: LabState,
  originals: readonly NodeRecord[],
  runs: ReadonlyMap<NodeName, NodeRun>,
): LabState {
  return originals
    .filter(({ name }) => removedNothing(runs.get(name)))
    .reduce((state, { name, phase, spec }) => updateNode(name, (record) => ({ ...record, phase, spec }))(state), state);
}

function removedNothing(run: NodeRun | undefined): boolean {
  if (run === undefined || !run.done.every((kind) => kind === 'stop_vm')) return false;
  return run.stage === 'stop_vm' || (run.interrupted && run.failures.length === 0);
}

const maxListedFiles = 10;

async function reportUnrelatedFiles({ home, layout, events }: EnginePorts): Promise<void> {
  const names = await home.listUnknownFiles();
  if (names.length === 0) return;
  const text = `kept files in ${layout.home} that do not belong to the lab: ${listFirst(names, maxListedFiles)}`;
  events.emit({ kind: 'note', text });
}
