// Runs the phases of an operation in order. Within a phase, each node runs its own steps, independently of the others.
// The scheduler knows no step kind: a phase declares when it runs, and a task supplies its own rollback.
import type { NodeName } from '../../core/base/primitives.ts';
import { groupBy } from '../../core/base/primitives.ts';
import type { Failure } from '../../core/errors/result.ts';
import type { LabState } from '../../core/state/model.ts';
import { addSteps } from '../../core/state/operations.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { type Together, immediately } from '../../ports/backend.ts';
import type { OperationInputs, NodeContext } from './context.ts';
import { executeSteps, type NodeStep, type NodeRun } from './effects.ts';
import type { StateSession } from './state-session.ts';
import { runInParallel } from './parallel.ts';
import type { EnginePorts } from './ports.ts';

export interface Phase {
  /** At most one task per node. A node that has stopped skips its task. */
  readonly tasks: readonly Task[];
  /** If one of these nodes has stopped, the tasks are skipped and their nodes stop too. */
  readonly needs?: readonly NodeName[];
  /** Evaluated when the phase is due. If false, the phase is omitted and no node stops because of it. */
  readonly when?: (progress: Progress) => boolean;
  /** The tasks also run on nodes that have stopped. With `interrupt`, they also run after an interrupt. */
  readonly despite?: 'failure' | 'interrupt';
  /** The steps are not part of the operation until the phase runs. */
  readonly isAdded?: boolean;
  /** The steps wait for each other at `NodeContext.together`. */
  readonly together?: boolean;
}

export interface Task {
  readonly node: NodeName;
  readonly steps: readonly NodeStep[];
  /** Evaluated when the phase is due. If false, the task is omitted and its steps stay pending. */
  readonly when?: (state: LabState) => boolean;
  /** Returns further steps for a node that has completed its steps. */
  readonly followUp?: (state: LabState) => Promise<readonly NodeStep[]>;
  /** Returns the steps that undo the work of a node that has stopped. An empty list keeps the partial result. */
  readonly rollback?: (state: LabState, run: NodeRun) => readonly NodeStep[];
  /** Receives the node's run so far, as soon as this task has ended. */
  readonly onEnd?: (run: NodeRun, state: LabState) => void;
}

export interface Progress {
  readonly state: LabState;
  readonly runs: ReadonlyMap<NodeName, NodeRun>;
}

export interface Schedule {
  readonly phases: readonly Phase[];
  readonly inputs: OperationInputs;
  /** The number of nodes that may work at the same time. */
  readonly parallel: (phase: Phase) => number;
  readonly signal: AbortSignal;
}

/** Step failures are returned in the runs. Precondition: the operation is open. */
export async function runSchedule(
  ports: EnginePorts,
  session: StateSession,
  schedule: Schedule,
): Promise<ReadonlyMap<NodeName, NodeRun>> {
  const scheduler = new Scheduler(ports, session, schedule);
  for (const phase of schedule.phases) await scheduler.runPhase(phase);
  return scheduler.runs;
}

/** Groups steps into one task per node. */
export function tasksOf(steps: readonly NodeStep[]): readonly Task[] {
  const byNode = groupBy(steps, ({ action }) => action.node);
  return [...byNode].map(([node, ownSteps]) => ({ node, steps: ownSteps }));
}

export function stepsOf({ tasks }: Phase): readonly NodeStep[] {
  return tasks.flatMap(({ steps }) => steps);
}

export function hasNoneStopped({ runs }: Pick<Progress, 'runs'>): boolean {
  return [...runs.values()].every(({ stage }) => stage === null);
}

/** After these failures the state may not reflect what happened, so the node is left to recovery, not rolled back. */
const unknownOutcomeReasons: ReadonlySet<Failure['reason']> = new Set(['outcome_unrecorded', 'fenced']);
const emptyRun: NodeRun = { stage: null, failures: [], interrupted: false, done: [] };
const neverAborted = new AbortController().signal;

class Scheduler {
  readonly runs = new Map<NodeName, NodeRun>();
  readonly #ports: EnginePorts;
  readonly #session: StateSession;
  readonly #schedule: Schedule;

  constructor(ports: EnginePorts, session: StateSession, schedule: Schedule) {
    this.#ports = ports;
    this.#session = session;
    this.#schedule = schedule;
  }

  async runPhase(phase: Phase): Promise<void> {
    const { needs = [], despite } = phase;
    const tasks = phase.tasks.filter(({ when }) => when?.(this.#session.state) !== false);
    if (phase.when?.({ state: this.#session.state, runs: this.runs }) === false) return;
    if (phase.isAdded === true) {
      const added = await this.#session.commit((state) => addSteps(state, stepsOf(phase)));
      if (!added.ok) return;
    }
    const isBlocked = needs.some((node) => this.#hasStopped(node));
    const signal = despite === 'interrupt' ? neverAborted : this.#schedule.signal;
    await runInParallel(tasks, this.#schedule.parallel(phase), async (task, together) => {
      const context = this.#context(task.node, signal, phase.together === true ? together : immediately);
      if (isBlocked) this.#record(task.node, { ...emptyRun, stage: task.steps[0]?.action.kind ?? null });
      else if (despite !== undefined || !this.#hasStopped(task.node))
        this.#record(task.node, await executeSteps(context, task.steps));
      await this.#finish(task, context);
    });
  }

  async #finish({ node, followUp, rollback, onEnd }: Task, context: NodeContext): Promise<void> {
    if (followUp !== undefined && !this.#hasStopped(node) && !context.signal.aborted)
      this.#record(node, await this.#addAndRun(context, await followUp(this.#session.state)));
    const run = this.#runOf(node);
    const mayRollBack = run.stage !== null && !run.failures.some(({ reason }) => unknownOutcomeReasons.has(reason));
    const steps = rollback !== undefined && mayRollBack ? rollback(this.#session.state, run) : [];
    if (steps.length > 0) {
      this.#ports.events.emit({ kind: 'warning', node, warning: warning('rolling_back', {}) });
      // An interrupted rollback would leave the old VM stopped.
      const { stage, failures } = await this.#addAndRun({ ...context, signal: neverAborted }, steps);
      this.runs.set(node, { ...run, failures: [...run.failures, ...failures], rolledBack: stage === null });
    }
    onEnd?.(this.#runOf(node), this.#session.state);
  }

  async #addAndRun(context: NodeContext, steps: readonly NodeStep[]): Promise<NodeRun> {
    const [first] = steps;
    if (first === undefined) return emptyRun;
    const added = await this.#session.commit((state) => addSteps(state, steps));
    return added.ok
      ? executeSteps(context, steps)
      : { ...emptyRun, stage: first.action.kind, failures: added.failures };
  }

  #context(name: NodeName, signal: AbortSignal, together: Together): NodeContext {
    const { host = null, lab = null, userData = new Map(), forwards, portConflicts } = this.#schedule.inputs;
    return {
      ports: this.#ports,
      session: this.#session,
      name,
      instanceUuid: null,
      host,
      lab,
      userData,
      forwards: forwards?.get(name) ?? [],
      plannedForwards: forwards ?? new Map(),
      portConflicts: portConflicts?.get(name),
      freezing: this.#schedule.inputs.freezing,
      together,
      signal,
    };
  }

  /** Keeps the first stage at which the node stopped, and reports a lasting problem only once. */
  #record(node: NodeName, run: NodeRun): void {
    const earlier = this.#runOf(node);
    const newFailures = run.failures.filter(({ reason }) => earlier.failures.every((each) => each.reason !== reason));
    this.runs.set(node, {
      ...earlier,
      stage: earlier.stage ?? run.stage,
      failures: [...earlier.failures, ...newFailures],
      interrupted: earlier.interrupted || run.interrupted,
      done: [...earlier.done, ...run.done],
    });
  }

  #runOf(node: NodeName): NodeRun {
    return this.runs.get(node) ?? emptyRun;
  }

  #hasStopped(node: NodeName): boolean {
    return this.#runOf(node).stage !== null;
  }
}
