// Recovers an interrupted operation: classifies each unfinished step from evidence, and then records the verdicts.
// Recovery changes only the state, never a VM or its files.
import { type Instant, unreachable, type Uuid } from '../base/primitives.ts';
import { historyTraits } from '../commands/traits.ts';
import type { UnknownStatusReason } from '../errors/engine.ts';
import type { ActionKind, MutatingCommand } from '../plan/actions.ts';
import { type RecoveryRule, stepKinds } from '../plan/step-kinds.ts';
import { type OtherInstances, possiblyRunningInstances } from '../plan/step-sequences.ts';
import { type LabState, type NodeRecord, type Operation, recordEvent, type StepRecord } from '../state/model.ts';
import { applyRemoval, promoteReplacement, updateInstance } from '../state/nodes.ts';
import { closeOperation } from '../state/operations.ts';
import type { ProcessIdentity } from '../state/process-identity.ts';
import { findInstance } from '../state/queries.ts';
import { mapResources, type Resource } from '../state/resources.ts';
import { isActionTarget, stateAfterFailure, stateAfterSuccess } from '../state/steps.ts';
import type { Evidence, FileEvidence, StepEvidence } from './evidence.ts';

/**
 * The outcome of an interrupted step:
 * - `resolved`: its command is still running, so there is nothing to recover.
 * - `stays`: it was not in progress.
 * - `complete`: its effect took place.
 * - `adopt`: it started a VM, which is now recorded.
 * - `lost`: its effect did not take place, or is safe to repeat.
 * - `retry`: probe again later, or repeat the command.
 * - `rollback_due`: it left a partial file, which the next creation deletes.
 * - `manual`: the user must decide.
 */
export type Verdict = 'resolved' | 'stays' | 'complete' | 'adopt' | 'lost' | 'retry' | 'rollback_due' | 'manual';

/** Whether the node was being stopped or destroyed. If so, a running VM is not adopted. */
export type Intent = 'none' | 'stop' | 'destroy';

export interface InterruptedOperation {
  readonly operation: Operation;
  /** The claimed and running steps. */
  readonly open: readonly StepRecord[];
}

/** Returns the open operation, if any. Does not check whether its command is still running. */
export function findInterruptedOperation(state: LabState | null): InterruptedOperation | null {
  const operation = state?.operation ?? null;
  if (operation === null) return null;
  return { operation, open: operation.steps.filter((step) => step.state === 'claimed' || step.state === 'running') };
}

export function intentOf(state: LabState, operation: Operation, step: StepRecord): Intent {
  const record = findInstance(state, step.action);
  const { command } = operation;
  if (record?.phase === 'destroying' || command === 'destroy' || command === 'purge') return 'destroy';
  return command === 'stop' ? 'stop' : 'none';
}

/** The probe that is needed to classify a step. */
export function evidenceNeeded(step: Pick<StepRecord, 'action' | 'state'>): 'vm' | 'file' | 'nothing' {
  if (step.state !== 'running') return 'nothing';
  switch (stepKinds[step.action.kind].recovery) {
    case 'starts_vm':
    case 'stops_vm':
    case 'works_in_vm':
      return 'vm';
    case 'makes_file':
    case 'removes_file':
      return 'file';
    case 'repeatable':
      return 'nothing';
  }
}

interface VerdictInput {
  readonly evidence: StepEvidence;
  readonly intent: Intent;
}

/** Returns a verdict for every combination of step kind, state, evidence and intent. */
export function classifyStep(
  step: { readonly kind: ActionKind; readonly state: StepRecord['state'] },
  input: VerdictInput,
): Verdict {
  switch (step.state) {
    case 'pending':
    case 'complete':
    case 'error':
    case 'lost':
      return 'stays';
    case 'claimed':
      // The effect never started.
      return input.evidence.about === 'owner' ? 'resolved' : 'lost';
    case 'running':
      return classifyRunningStep(stepKinds[step.kind].recovery, input);
    default:
      return unreachable(step.state);
  }
}

function classifyRunningStep(rule: RecoveryRule, { evidence, intent }: VerdictInput): Verdict {
  switch (evidence.about) {
    case 'owner':
      return 'resolved';
    case 'nothing':
      return rule === 'repeatable' ? 'lost' : 'manual';
    case 'vm':
      return classifyByVm(rule, evidence.seen, intent);
    case 'file':
      return classifyByFile(rule, evidence.seen);
    default:
      return unreachable(evidence);
  }
}

function classifyByVm(rule: RecoveryRule, evidence: Evidence, intent: Intent): Verdict {
  if (rule === 'makes_file' || rule === 'removes_file') return 'manual';
  switch (evidence.kind) {
    case 'not_running':
      return rule === 'stops_vm' ? 'complete' : 'lost';
    case 'running':
      return rule === 'starts_vm' && intent === 'none' ? 'adopt' : 'retry';
    case 'unknown':
      return classifyUnknown(evidence.why);
    default:
      return unreachable(evidence);
  }
}

function classifyByFile(rule: RecoveryRule, evidence: FileEvidence): Verdict {
  if (rule !== 'makes_file' && rule !== 'removes_file') return 'manual';
  const creates = rule === 'makes_file';
  switch (evidence.kind) {
    case 'right':
      // Recovery never deletes a file, so the command has to be repeated.
      return creates ? 'complete' : 'retry';
    case 'absent':
      return creates ? 'lost' : 'complete';
    case 'wrong':
      if (!creates) return 'retry';
      return evidence.madeBy === 'this_creation' ? 'rollback_due' : 'manual';
    case 'unknown':
      return classifyUnknown(evidence.why);
    default:
      return unreachable(evidence);
  }
}

function classifyUnknown(why: UnknownStatusReason): Verdict {
  // A VM of another lab directory stops being a blocker once that lab stops it.
  return why === 'probe_unavailable' || why === 'other_home' ? 'retry' : 'manual';
}

export interface ClassifiedStep {
  readonly step: StepRecord;
  readonly evidence: StepEvidence;
  readonly verdict: Verdict;
  /** The VM that was found, for `adopt`. */
  readonly found: { readonly identity: ProcessIdentity; readonly paused: boolean } | null;
  /** The user resolved a `manual` verdict by confirming that the step left nothing behind. */
  readonly accepted: boolean;
}

interface RecoveryResult {
  readonly state: LabState;
  /** The finished operation, to be archived. Null if a step keeps it open. */
  readonly closed: Operation | null;
}

interface RecoveryInput extends Pick<ClosingCommands, 'by'> {
  readonly judged: readonly ClassifiedStep[];
  readonly at: Instant;
  /** The archived copy, if the command was interrupted between archiving and closing the operation. */
  readonly archived: Operation | null;
}

/**
 * Applies each verdict to its step and node, records an event for it, and closes the operation. A blocking step gets
 * only the event, and keeps the operation open.
 */
export function recoverOperation(state: LabState, input: RecoveryInput): RecoveryResult {
  const { operation } = state;
  if (operation === null) return { state, closed: null };
  const { judged, at, by, archived } = input;
  const commands = { by, interrupted: operation.command };
  const isOpen = blockingSteps(judged, commands).length > 0;
  const finalStates = new Map(
    judged.map((each) => [each.step.id, finalStepState(each.verdict, isOpen ? 'stays_open' : 'closes')]),
  );
  let next = state;
  for (const each of judged)
    next = recordVerdict(next, { ...each, at, operation, end: finalStates.get(each.step.id) ?? null });
  const steps = operation.steps.map((step) => {
    const end = finalStates.get(step.id) ?? null;
    // `endedAt` stays null because the end was not observed.
    return end === null ? step : { ...step, state: end };
  });
  if (isOpen) return { state: { ...next, operation: { ...operation, steps } }, closed: null };
  // Prefer the archived copy, which was written by the command that saw the result.
  const closed = archived ?? { ...operation, steps, ...finalOperationStatus(steps, judged) };
  return { state: closeOperation(next, { status: closed.status, at }), closed };
}

interface ClosingCommands {
  /** The command that is performing the recovery. `recover` itself retries no steps. */
  readonly by: MutatingCommand | 'recover';
  /** The command that was interrupted. */
  readonly interrupted: MutatingCommand;
}

/** True if the verdict allows the recovering command to close the operation and open its own. */
function mayClose({ step, verdict, evidence }: ClassifiedStep, { by, interrupted }: ClosingCommands): boolean {
  switch (verdict) {
    case 'resolved':
    case 'manual':
      return false;
    case 'retry': {
      if (by === 'recover' || evidence.seen.kind === 'unknown') return false;
      // The guest may be shutting down right now. A start would see it running and wrongly succeed.
      const { recovery } = stepKinds[step.action.kind];
      const mayBeStopping = recovery === 'stops_vm' || recovery === 'starts_vm';
      return !mayBeStopping || historyTraits[by].stopsVms || by === interrupted;
    }
    default:
      return true;
  }
}

/** The steps that keep the operation open. */
export function blockingSteps<S extends ClassifiedStep>(
  classified: readonly S[],
  commands: ClosingCommands,
): readonly S[] {
  return classified.filter((each) => !mayClose(each, commands));
}

/** If every step completed, the operation is complete and ended with its last step. */
function finalOperationStatus(
  steps: readonly StepRecord[],
  classified: readonly ClassifiedStep[],
): Pick<Operation, 'status' | 'endedAt'> {
  if (steps.every(({ state }) => state === 'complete')) {
    const endTimes = steps.map(({ endedAt }) => endedAt);
    return { status: 'complete', endedAt: endTimes.includes(null) ? null : (endTimes.sort().at(-1) ?? null) };
  }
  return { status: classified.some(({ verdict }) => verdict === 'retry') ? 'superseded' : 'lost', endedAt: null };
}

/** Returns null if the step keeps its current state. */
function finalStepState(verdict: Verdict, operation: 'stays_open' | 'closes'): 'complete' | 'lost' | null {
  switch (verdict) {
    case 'complete':
    case 'adopt':
      return 'complete';
    case 'lost':
    case 'rollback_due':
      return 'lost';
    case 'retry':
      return operation === 'closes' ? 'lost' : null;
    default:
      return null;
  }
}

interface RecoveredStep extends ClassifiedStep {
  readonly at: Instant;
  readonly operation: Operation;
  /** The final state of the step, or null if it stays open. */
  readonly end: 'complete' | 'lost' | null;
}

function recordVerdict(state: LabState, recovered: RecoveredStep): LabState {
  const { step, operation, at, verdict, end } = recovered;
  if (verdict === 'stays' || verdict === 'resolved') return state;
  const kind = eventKind(recovered);
  const changed = end === null ? state : applyToNode(state, recovered, end);
  return recordEvent(changed, {
    key: `${operation.id}/${step.id}/${kind}`,
    at,
    kind,
    // The final steps of a purge belong to no existing node.
    node: state.nodes[step.action.node] === undefined ? null : step.action.node,
    operationId: operation.id,
    text: `${step.action.kind} was ${step.state} when ${operation.command} was interrupted: ${verdict}${recovered.accepted ? ", on the user's confirmation" : ''}`,
  });
}

function eventKind({ verdict, end, accepted }: RecoveredStep): string {
  if (accepted) return 'step.accepted';
  if (verdict === 'adopt') return 'step.adopted';
  return `step.${end ?? verdict}`;
}

function applyToNode(state: LabState, recovered: RecoveredStep, end: 'complete' | 'lost'): LabState {
  const { step, found } = recovered;
  const changed = updateInstance(step.action, (record) => applyToInstance(record, recovered, end))(state);
  // A replacement becomes the current instance once its guest has run.
  if (found !== null && !found.paused) return promoteReplacement(changed, step.action, recovered.at);
  return end === 'complete' ? applyRemoval(changed, step.action) : changed;
}

function applyToInstance(record: NodeRecord, recovered: RecoveredStep, end: 'complete' | 'lost'): NodeRecord {
  const { found, accepted, step } = recovered;
  const stepKind = stepKinds[step.action.kind];
  const state = end === 'complete' ? stateAfterSuccess[stepKind.effect] : stateAfterFailure(step.action.kind, 'lost');
  const updated = mapResources(record, (resource): Resource => {
    if (isActionTarget(resource, step.action))
      return { ...resource, state, outputs: { ...resource.outputs, ...recoveredOutputs(recovered) } };
    return state === 'destroyed' && stepKind.children?.includes(resource.kind) === true
      ? { ...resource, state }
      : resource;
  });
  // Forget a process whose exit the user confirmed, so that recovery does not ask again.
  const process = accepted ? null : (found?.identity ?? record.process);
  // A guest that has run may have written data, so it must never be rolled back.
  const phase = found !== null && !found.paused && record.phase === 'creating' ? 'committed' : record.phase;
  return { ...updated, process, phase };
}

function recoveredOutputs({ verdict, step, found, evidence }: RecoveredStep): Resource['outputs'] {
  if (found !== null) return { power: found.paused ? 'launched' : 'running', pid: found.identity.pid };
  if (verdict === 'rollback_due') return { rollback: 'due' };
  if (verdict !== 'complete') return {};
  if (step.action.kind === 'stop_vm') return { power: 'stopped' };
  return evidence.about === 'file' && evidence.seen.kind === 'right' ? evidence.seen.outputs : {};
}

/**
 * Which instance has a QEMU process, and so holds the node's ports and persistent disks: the current instance (`own`),
 * or an instance left by a recreate (`other`).
 */
export type LaunchedInstance = 'own' | 'other' | 'none';

export function launchedInstance(
  { own, others }: { readonly own: NodeRecord | null; readonly others: OtherInstances },
  evidence: ReadonlyMap<Uuid, Evidence>,
): LaunchedInstance {
  const isRunning = ({ uuid }: NodeRecord): boolean => evidence.get(uuid)?.kind === 'running';
  if (own !== null && isRunning(own)) return 'own';
  return possiblyRunningInstances(others).some(isRunning) ? 'other' : 'none';
}
