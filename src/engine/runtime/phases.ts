// Executes an operation whose nodes succeed or fail together. All nodes finish one phase before any begins the next.
import pLimit from 'p-limit';
import type { NodeName } from '../../core/base/primitives.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { Action, Authorized, MutatingCommand } from '../../core/plan/actions.ts';
import type { NodeReport, OperationReport } from '../../core/report/reports.ts';
import type { CommandArguments, LabState } from '../../core/state/model.ts';
import { addSteps, createSteps, newOperation } from '../../core/state/operations.ts';
import type { HostPreflight, NodeContext } from './context.ts';
import { executeOperation, executeSteps, maxParallelNodes, type NodeRun, type NodeStep } from './executor.ts';
import type { StateSession, Transition } from './lock.ts';
import type { EnginePorts } from './ports.ts';
import { nodeReport, operationReport } from './report.ts';

type Actions = readonly Authorized<Action>[];
type PhasedOutcome = 'complete' | 'rolled_back' | 'unfinished';

interface PhasedWork {
  readonly command: MutatingCommand;
  /** The command's arguments, stored with the operation so that the command can be repeated. */
  readonly asked: CommandArguments;
  readonly scope: readonly NodeName[];
  /** A failure or an interrupt skips the later phases on every node. */
  readonly phases: readonly Actions[];
  /** A last phase that runs even after a failure or an interrupt. */
  readonly always?: Actions;
  /** Phases that are added if the operation does not complete. Each runs even if an earlier phase fails. */
  readonly rollback?: readonly Actions[];
  readonly host?: HostPreflight | undefined;
  readonly onOpen?: Transition;
  readonly onClose?: (state: LabState, outcome: PhasedOutcome) => LabState;
  readonly reportedAction: NodeReport['action'];
  readonly signal: AbortSignal;
}

/** Records and runs the operation. Step failures are returned in the report. The caller must hold the lock. */
export async function executePhases(
  ports: EnginePorts,
  session: StateSession,
  work: PhasedWork,
): Promise<Result<OperationReport>> {
  const { command, asked, scope, signal } = work;
  const runner = new PhaseRunner(ports, session, work);
  const result = await executeOperation(ports, session, {
    operation: newOperation({
      id: ports.identifiers.uuid(),
      command,
      asked,
      scope,
      startedAt: ports.clock.now(),
      manifest: null,
      planHash: null,
      steps: createSteps([...work.phases.flat(), ...(work.always ?? [])]),
    }),
    lab: null,
    created: [],
    savedManifest: null,
    nodes: [],
    schedule: () => runner.run(),
    onOpen: (state) => work.onOpen?.(state) ?? state,
    onClose: (state) => work.onClose?.(state, runner.outcome) ?? state,
    signal,
  });
  if (!result.ok) return result;
  const { state } = session;
  const isUndone = runner.outcome !== 'complete' && work.rollback !== undefined;
  const nodes = scope
    .flatMap((name) => state.nodes[name] ?? [])
    .map((record) => {
      const run = result.value.runs.get(record.name);
      return nodeReport(record, {
        outcome: null,
        before: null,
        action: isUndone ? 'none' : work.reportedAction,
        state,
        run: run === undefined ? null : { ...run, rolledBack: runner.outcome === 'rolled_back' },
      });
    });
  const report = operationReport(state, result.value, nodes);
  return ok({ ...report, status: isUndone && report.status === 'partial' ? 'error' : report.status, retained: [] });
}

const emptyRun: NodeRun = { stage: null, failures: [], interrupted: false, done: [] };

class PhaseRunner {
  outcome: PhasedOutcome = 'unfinished';
  readonly #runs = new Map<NodeName, NodeRun>();
  readonly #limit = pLimit(maxParallelNodes);
  readonly #neverAborted = new AbortController().signal;
  readonly #ports: EnginePorts;
  readonly #session: StateSession;
  readonly #work: PhasedWork;

  constructor(ports: EnginePorts, session: StateSession, work: PhasedWork) {
    this.#ports = ports;
    this.#session = session;
    this.#work = work;
  }

  async run(): Promise<ReadonlyMap<NodeName, NodeRun>> {
    const { phases, always = [], rollback, signal } = this.#work;
    let succeeded = true;
    for (const actions of phases) {
      if (succeeded) succeeded = await this.#runPhase(createSteps(actions), signal);
      else for (const { node, kind } of actions) this.#addRun(node, { ...emptyRun, stage: kind });
    }
    const finished = await this.#runPhase(createSteps(always), this.#neverAborted);
    if (succeeded && finished) this.outcome = 'complete';
    else if (rollback !== undefined && (await this.#rollBack(rollback))) this.outcome = 'rolled_back';
    for (const [node, run] of this.#runs) this.#announce(node, run);
    return this.#runs;
  }

  /** Returns true if every step completed. */
  async #runPhase(steps: readonly NodeStep[], signal: AbortSignal): Promise<boolean> {
    const runNode = async (name: NodeName): Promise<boolean> => {
      const ownSteps = steps.filter(({ action }) => action.node === name);
      const run = await executeSteps(this.#context(name, signal), ownSteps);
      this.#addRun(name, run);
      return run.stage === null;
    };
    const names = [...new Set(steps.map(({ action }) => action.node))];
    return !(await Promise.all(names.map((name) => this.#limit(runNode, name)))).includes(false);
  }

  async #rollBack(rollback: readonly Actions[]): Promise<boolean> {
    const phases = rollback.map((actions) => createSteps(actions, { part: 'undo' }));
    const added = await this.#session.commit((state) => addSteps(state, phases.flat()));
    if (!added.ok) return false;
    const results: boolean[] = [];
    for (const steps of phases) results.push(await this.#runPhase(steps, this.#neverAborted));
    return !results.includes(false);
  }

  #context(name: NodeName, signal: AbortSignal): NodeContext {
    const session = this.#session;
    const forwards = session.state.lab?.applied[name]?.ports ?? [];
    const host = this.#work.host ?? null;
    return {
      ports: this.#ports,
      session,
      name,
      instanceUuid: null,
      host,
      lab: null,
      forwards,
      userData: new Map(),
      signal,
    };
  }

  #addRun(name: NodeName, run: NodeRun): void {
    const earlier = this.#runs.get(name) ?? emptyRun;
    const newFailures = run.failures.filter(({ reason }) => earlier.failures.every((each) => each.reason !== reason));
    this.#runs.set(name, {
      stage: earlier.stage ?? run.stage,
      failures: [...earlier.failures, ...newFailures],
      interrupted: earlier.interrupted || run.interrupted,
      done: [...earlier.done, ...run.done],
    });
  }

  #announce(node: NodeName, { failures }: NodeRun): void {
    const { events } = this.#ports;
    for (const failure of failures) events.emit({ kind: 'node_failed', node, failure });
    if (this.outcome === 'complete') events.emit({ kind: 'node_finished', node, result: 'done', detail: null });
  }
}
