// Runs the operation of a snapshot or copy command, whose nodes succeed or fail together.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { Action, Authorized } from '../../core/plan/actions.ts';
import type { NodeReport, OperationReport } from '../../core/report/reports.ts';
import type { LabState, Operation } from '../../core/state/model.ts';
import { createSteps } from '../../core/state/operations.ts';
import {
  executeOperation,
  type FinishedOperation,
  type OperationOutcome,
  type OperationPlan,
} from '../runtime/operation.ts';
import type { EnginePorts, RunOptions } from '../runtime/ports.ts';
import { announceFailures, nodeReport, operationReport } from '../runtime/report.ts';
import { hasNoneStopped, type Phase, type Progress, stepsOf, tasksOf } from '../runtime/scheduler.ts';
import type { StateSession } from '../runtime/state-session.ts';

type OperationEnd = 'complete' | 'rolled_back' | 'unfinished';

/** The actions of one phase. */
export interface SnapshotPhase {
  readonly actions: readonly Authorized<Action>[];
  readonly together?: boolean;
}

export interface SnapshotWork extends Pick<OperationPlan, 'header' | 'inputs' | 'onOpen' | 'additions'> {
  /** A failure or an interrupt skips the later phases on every node. */
  readonly phases: readonly SnapshotPhase[];
  /** Follows `phases`, even after a failure or an interrupt. */
  readonly always?: SnapshotPhase;
  /** Like `phases`, but after `always`. */
  readonly later?: readonly SnapshotPhase[];
  /** Phases that are added if the operation does not complete. Each runs even if an earlier phase fails. */
  readonly rollback?: readonly SnapshotPhase[];
  readonly onClose?: (state: LabState, outcome: OperationEnd) => LabState;
  readonly reportedAction: NodeReport['action'];
}

/** Step failures are returned in the report. The caller must hold the lock. */
export async function executeSnapshotWork(
  ports: EnginePorts,
  session: StateSession,
  work: SnapshotWork,
  options: RunOptions,
): Promise<Result<OperationReport>> {
  const done = await execute(ports, session, { ...work, finishesNodes: true }, options);
  return done.ok ? ok(done.value.report) : done;
}

interface FinishedWork extends Pick<FinishedOperation, 'stateAfterSteps'> {
  readonly report: OperationReport;
}

/** For work that is only a part of its command: it announces no node as finished, and fails unless it completes. */
export async function completeSnapshotWork(
  ports: EnginePorts,
  session: StateSession,
  work: SnapshotWork,
  options: RunOptions,
): Promise<Result<FinishedWork>> {
  const done = await execute(ports, session, { ...work, finishesNodes: false }, options);
  if (!done.ok) return done;
  const complete = requireComplete(work.header.command, ok(done.value.report));
  return complete.ok ? done : complete;
}

async function execute(
  ports: EnginePorts,
  session: StateSession,
  work: SnapshotWork & { readonly finishesNodes: boolean },
  options: RunOptions,
): Promise<Result<FinishedWork>> {
  const { phases, always = { actions: [] }, later = [], rollback = [] } = work;
  const everyNode = [...new Set(phases.flatMap(({ actions }) => actions.map(({ node }) => node)))];
  const rollbackPhases = rollback.map(
    (phase): Phase => ({
      ...toPhase(phase, 'undo'),
      when: (progress) => !hasNoneStopped(progress),
      despite: 'interrupt',
      isAdded: true,
    }),
  );
  const outcomeOf = (operation: Operation | null, runs: Progress['runs']): OperationEnd => {
    if (hasNoneStopped({ runs })) return 'complete';
    const completed = new Set(operation?.steps.filter(({ state }) => state === 'complete').map(({ id }) => id));
    const undoSteps = rollbackPhases.flatMap(stepsOf);
    return rollback.length > 0 && undoSteps.every(({ id }) => completed.has(id)) ? 'rolled_back' : 'unfinished';
  };
  const plan: OperationPlan = {
    ...work,
    phases: [
      ...phases.map((phase) => ({ ...toPhase(phase, null), needs: everyNode })),
      { ...toPhase(always, null), despite: 'interrupt' },
      ...later.map((phase) => ({ ...toPhase(phase, null), needs: everyNode })),
      ...rollbackPhases,
    ],
    onEnd: (runs) => {
      announce(ports, runs, work.finishesNodes && hasNoneStopped({ runs }));
    },
    onClose: (state, runs) => work.onClose?.(state, outcomeOf(state.operation, runs)) ?? state,
  };
  const result = await executeOperation(ports, session, plan, options);
  if (!result.ok) return result;
  const { operation, runs, stateAfterSteps } = result.value;
  return ok({ report: snapshotReport(session.state, work, result.value, outcomeOf(operation, runs)), stateAfterSteps });
}

function toPhase({ actions, together = false }: SnapshotPhase, part: 'undo' | null): Phase {
  return { tasks: tasksOf(createSteps(actions, { part })), together };
}

function announce(ports: EnginePorts, runs: Progress['runs'], isFinished: boolean): void {
  for (const [node, { failures }] of runs) {
    announceFailures(ports, node, failures);
    if (isFinished) ports.events.emit({ kind: 'node_finished', node, result: 'done', detail: null });
  }
}

function snapshotReport(
  state: LabState,
  work: SnapshotWork,
  result: OperationOutcome,
  outcome: OperationEnd,
): OperationReport {
  const isUndone = outcome !== 'complete' && work.rollback !== undefined;
  const action = isUndone ? 'none' : work.reportedAction;
  const nodes: NodeReport[] = [];
  for (const name of work.header.scope) {
    const record = state.nodes[name];
    const ownRun = result.runs.get(name);
    const run = ownRun === undefined ? null : { ...ownRun, rolledBack: outcome === 'rolled_back' };
    if (record !== undefined) nodes.push(nodeReport(record, { outcome: null, before: null, action, state, run }));
  }
  const report = operationReport(state, result, nodes);
  return { ...report, status: isUndone && report.status === 'partial' ? 'error' : report.status, retained: [] };
}

/** Turns the report of an operation that did not complete into its failures. */
export function requireComplete(command: string, report: Result<OperationReport>): Result<OperationReport> {
  if (!report.ok || report.value.status === 'complete') return report;
  const failures = report.value.failures.map((each) => each.failure);
  return fail(...(failures.length > 0 ? failures : [failure('interrupted', { command })]));
}
