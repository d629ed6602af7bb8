// State transitions of a step: pending, claimed, running, and then complete or error. Each transition also updates the
// resource that the step acts on.
import type { Instant } from '../base/primitives.ts';
import { stderrTail } from '../base/text.ts';
import { describeFailure } from '../errors/catalog.ts';
import type { Failure } from '../errors/result.ts';
import type { Action, ActionKind } from '../plan/actions.ts';
import { type StepKind, stepKinds } from '../plan/step-kinds.ts';
import { recordEvent, type LabState, type StepRecord } from './model.ts';
import { updateInstance } from './nodes.ts';
import { type Resource, type ResourceState, mapResources } from './resources.ts';
import type { FailedCommand, StepError, StepState } from './step-status.ts';

interface StepAt {
  /** StepRecord.id */
  readonly step: string;
  readonly at: Instant;
}

/** Marks a step as selected to run. Its effect has not started. */
export function claimStep(state: LabState, step: string): LabState {
  return updateStep(state, step, ['pending', 'claimed'], { state: 'claimed' });
}

/** Once this is committed, recovery must assume that the effect may have started. */
export function startStep(state: LabState, { step, at }: StepAt): LabState {
  const { action } = findStep(state, step);
  const started = updateStep(state, step, ['pending', 'claimed', 'error', 'lost'], {
    state: 'running',
    startedAt: at,
    endedAt: null,
    error: null,
  });
  const running = updateTarget(started, action, { state: 'running', error: null });
  if (action.kind !== 'start_vm') return running;
  // After each boot, the guest is not ready until setup has checked it again.
  return updateResources(running, action, (resource) =>
    resource.kind === 'guest' && resource.state === 'complete' ? { ...resource, state: 'pending' } : resource,
  );
}

/** Merges the outputs of a running effect into its resource. */
export function recordOutputs(state: LabState, step: string, outputs: Resource['outputs']): LabState {
  const { action } = findStep(state, step);
  return updateResources(state, action, (resource) =>
    isActionTarget(resource, action) ? { ...resource, outputs: { ...resource.outputs, ...outputs } } : resource,
  );
}

/** Records success. Removing a resource also removes its child resources. */
export function completeStep(state: LabState, { step, at }: StepAt): LabState {
  const { action } = findStep(state, step);
  const { effect, children } = stepKinds[action.kind];
  let next = updateStep(state, step, ['running'], { state: 'complete', endedAt: at });
  next = updateTarget(next, action, { state: stateAfterSuccess[effect], error: null });
  if (effect === 'remove') {
    next = updateResources(next, action, (resource) =>
      children?.includes(resource.kind) === true ? { ...resource, state: 'destroyed' } : resource,
    );
  }
  return recordStepEvent(next, { step, at }, null);
}

/** Records a failure. Outputs are kept, because a later cleanup needs them. */
export function failStep(state: LabState, { step, at }: StepAt, error: StepError): LabState {
  const { action } = findStep(state, step);
  const failed = updateStep(state, step, ['running'], { state: 'error', endedAt: at, error });
  const next = updateTarget(failed, action, { state: stateAfterFailure(action.kind, 'error'), error });
  return recordStepEvent(next, { step, at }, error);
}

/** Returns a step to `pending` after it was cancelled while it was only waiting. Outputs are kept. */
export function deferStep(state: LabState, step: string): LabState {
  const { action } = findStep(state, step);
  const deferred = updateStep(state, step, ['running'], {
    state: 'pending',
    startedAt: null,
    endedAt: null,
    error: null,
  });
  const isIntact = stepKinds[action.kind].effect === 'change';
  return updateTarget(deferred, action, { state: isIntact ? 'complete' : 'pending', error: null });
}

function findStep(state: LabState, step: string): StepRecord {
  const found = state.operation?.steps.find((each) => each.id === step);
  if (found === undefined) throw new Error(`the open operation has no step ${step}`);
  return found;
}

/** Throws unless the step is in one of the `from` states. */
function updateStep(state: LabState, step: string, from: readonly StepState[], changes: Partial<StepRecord>): LabState {
  const found = findStep(state, step);
  if (!from.includes(found.state)) throw new Error(`step ${step} is ${found.state}`);
  if (state.operation === null) return state;
  const steps = state.operation.steps.map((each) => (each === found ? { ...each, ...changes } : each));
  return { ...state, operation: { ...state.operation, steps } };
}

function updateTarget(state: LabState, action: Action, changes: Partial<Resource>): LabState {
  return updateResources(state, action, (resource) =>
    isActionTarget(resource, action) ? { ...resource, ...changes } : resource,
  );
}

/** Affects only the instance that the action names. */
function updateResources(state: LabState, action: Action, change: (resource: Resource) => Resource): LabState {
  return updateInstance(action, (record) => mapResources(record, change))(state);
}

/** True if the action operates on this resource. */
export function isActionTarget(resource: Resource, action: Action): boolean {
  if (resource.kind !== stepKinds[action.kind].resource) return false;
  return !('diskUuid' in action) || resource.diskUuid === action.diskUuid;
}

/** The state of a resource after its step completes, by type of effect. */
export const stateAfterSuccess = {
  make: 'complete',
  use: 'complete',
  change: 'complete',
  remove: 'destroyed',
  retain: 'retained',
} as const satisfies { readonly [E in StepKind['effect']]: ResourceState };

/** The state of a resource after its step fails or is lost. A failed modification leaves the resource usable. */
export function stateAfterFailure(action: ActionKind, state: 'error' | 'lost'): ResourceState {
  const { effect } = stepKinds[action];
  return effect === 'change' ? 'complete' : state;
}

/** Records every failure, and the success of step kinds that define an event text. */
function recordStepEvent(state: LabState, { step, at }: StepAt, error: StepError | null): LabState {
  const { operation } = state;
  const { action } = findStep(state, step);
  const { event } = stepKinds[action.kind];
  if (operation === null || action.kind === 'erase_home' || (error === null && event === undefined)) return state;
  const disk = 'disk' in action ? ` (${action.disk})` : '';
  const kind = error === null ? 'step.complete' : 'step.error';
  return recordEvent(state, {
    key: `${operation.id}/${step}/${kind}`,
    at,
    kind,
    node: action.node,
    operationId: operation.id,
    text: error === null ? `${String(event)}${disk}` : `${action.kind}${disk} failed: ${error.message}`,
  });
}

/** Converts a failure to its stored form, which keeps only the end of a program's stderr. */
export function toStepError(failure: Failure): StepError {
  const { reason, message } = describeFailure(failure);
  return { reason, message, command: failedCommand(failure) };
}

function failedCommand(failure: Failure): FailedCommand | null {
  if (!('command' in failure) || typeof failure.command === 'string') return null;
  return { ...failure.command, stderr: stderrTail(failure.command.stderr) };
}
