// Runs a single step between two commits, so that the state always shows which steps may have had an effect.
import { fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import type { Action, Authorized } from '../../core/plan/actions.ts';
import { findOtherInstances } from '../../core/plan/step-sequences.ts';
import type { LabState } from '../../core/state/model.ts';
import type { Running, OperationStep } from '../../core/state/permits.ts';
import type { Resource } from '../../core/state/resources.ts';
import type { StepError, StepState } from '../../core/state/step-status.ts';
import { completeStep, failStep, deferStep, recordOutputs, startStep, toStepError } from '../../core/state/steps.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { StateSession, Transition } from './state-session.ts';

/** State changes that an effect produces. */
export interface StepUpdate {
  /** Merged into the outputs of the resource that the step acts on. */
  readonly outputs?: Resource['outputs'];
  /** Any other state change, such as the node's process or lifecycle phase. */
  readonly change?: Transition;
}

/** Commits an intermediate update while the effect is running. Resolves once the update is durable. */
export type RecordUpdate = (update: StepUpdate) => Promise<Result<void>>;

/**
 * Commits the step as `running`, calls the effect and commits the outcome. If the first commit fails, the effect is
 * not called. If a success cannot be committed, the result is `outcome_unrecorded` and the step is left to recovery,
 * as after a crash. An exception is recorded as a step error and rethrown.
 */
export async function runStep<A extends Action, T extends StepUpdate>(
  session: StateSession,
  step: OperationStep<Authorized<A>>,
  effect: (permit: Running<A>, record: RecordUpdate) => Promise<Result<T>>,
): Promise<Result<T>> {
  const recorder = new StepRecorder(session, step);
  const started = await recorder.start();
  if (!started.ok) return started;
  try {
    const permit = { ...step.action, stillOwned: () => session.stillOwned() } as unknown as Running<A>;
    const result = await effect(permit, (update) => recorder.record(update));
    return result.ok ? await recorder.complete(result.value) : await recorder.fail(result);
  } catch (bug) {
    await recorder.recordBug(bug);
    throw bug;
  }
}

/** Permits a stop while the state is unusable. Precondition: the operation has been durably written to the archive. */
export function permitArchivedStop<A extends Extract<Action, { readonly kind: 'stop_vm' }>>(
  action: Authorized<A>,
): Running<A> {
  // Without a state there is no lock to lose.
  return { ...action, stillOwned: () => Promise.resolve(ok(undefined)) } as unknown as Running<A>;
}

/** Commits the progress of one step and emits an event for each change of its status. */
class StepRecorder {
  readonly #session: StateSession;
  readonly #step: { readonly id: string; readonly action: Action };

  constructor(session: StateSession, step: { readonly id: string; readonly action: Action }) {
    this.#session = session;
    this.#step = step;
  }

  start(): Promise<Result<void>> {
    const at = { step: this.#step.id, at: this.#session.clock.now() };
    return this.#commit('running', (state) => startStep(state, at));
  }

  record(update: StepUpdate): Promise<Result<void>> {
    return this.#commit(null, this.#toTransition(update));
  }

  async complete<T extends StepUpdate>(update: T): Promise<Result<T>> {
    const at = { step: this.#step.id, at: this.#session.clock.now() };
    const apply = this.#toTransition(update);
    const committed = await this.#commit('complete', (state) => completeStep(apply(state), at));
    if (committed.ok) return ok(update);
    if (committed.failures.every(({ reason }) => reason === 'state_not_durable')) {
      // The commit is visible, and the next commit either makes it durable or fails. If power is lost before then,
      // recovery evaluates the step again.
      const notDurable = warning('state_not_durable', { causes: committed.failures });
      this.#session.events.emit({ kind: 'warning', node: this.#step.action.node, warning: notDurable });
      this.#emit('complete');
      return ok(update);
    }
    return fail(...committed.failures, failure('outcome_unrecorded', { step: this.#step.id }));
  }

  /** Records the failure and returns it, together with any failure to record it. */
  async fail(failed: Failed): Promise<Failed> {
    const [first] = failed.failures;
    // Another command owns the state now.
    if (first?.reason === 'fenced') return failed;
    if (first === undefined) throw new Error(`step ${this.#step.id} failed without a failure`);
    const committed = this.#canReturnToPending(failed)
      ? await this.#commit('pending', (state) => deferStep(state, this.#step.id))
      : await this.#commitError(toStepError(first));
    return committed.ok ? failed : fail(...failed.failures, ...committed.failures);
  }

  /** Guest setup tracks its own progress inside the guest, so an interrupted run can simply be repeated. */
  #canReturnToPending(failed: Failed): boolean {
    const interrupted = failed.failures.every((each) => each.reason === 'interrupted');
    const { kind } = this.#step.action;
    return interrupted && (kind === 'set_up_guest' || kind === 'introduce_peers');
  }

  async recordBug(bug: unknown): Promise<void> {
    await this.#commitError({ reason: 'internal_error', message: String(bug), command: null });
  }

  #commitError(error: StepError): Promise<Result<void>> {
    const at = { step: this.#step.id, at: this.#session.clock.now() };
    return this.#commit('error', (state) => failStep(state, at, error));
  }

  #toTransition(update: StepUpdate): Transition {
    return (state) => {
      const withOutputs = recordOutputs(state, this.#step.id, update.outputs ?? {});
      return update.change?.(withOutputs) ?? withOutputs;
    };
  }

  async #commit(state: StepState | null, transition: Transition): Promise<Result<void>> {
    const committed = await (state === 'running'
      ? this.#session.commit(transition)
      : this.#session.commitOutcome(transition));
    if (!committed.ok) return committed;
    if (state !== null) this.#emit(state);
    return ok(undefined);
  }

  #emit(state: StepState): void {
    const { action } = this.#step;
    this.#session.events.emit({
      kind: 'step_changed',
      node: action.node,
      action: action.kind,
      disk: 'disk' in action ? action.disk : null,
      ...(deletesUnusedDisk(this.#session.state, action) && { isUnused: true }),
      state,
    });
  }
}

/** A replacement that a later recreate has abandoned is among the superseded instances, and never had a VM. */
function deletesUnusedDisk(state: LabState, { kind, node, uuid }: Action): boolean {
  if (kind !== 'remove_root_disk' && kind !== 'remove_data_disk') return false;
  const { replacement, superseded } = findOtherInstances(state, node);
  const abandoned = superseded.filter(({ process, guest }) => process === null && guest === null);
  return [replacement, ...abandoned].some((record) => record?.uuid === uuid);
}
