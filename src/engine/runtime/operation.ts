// Records an operation in the state, has the scheduler run its phases, and closes it.
import type { NodeName } from '../../core/base/primitives.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { type Result, ok, type Failed } from '../../core/errors/result.ts';
import { deletedPaths } from '../../core/plan/destroy.ts';
import type { Operation, LabState, NodeRecord } from '../../core/state/model.ts';
import {
  type Additions,
  newOperation,
  openOperation,
  operationResult,
  closeOperation,
} from '../../core/state/operations.ts';
import { labSnapshots, restorableNodes } from '../../core/state/snapshots.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { requiresStop } from '../inspect/network.ts';
import {
  awaitAutoPorts,
  claimHostPorts,
  holdWatchers,
  reportMovedPorts,
  startWatchers,
  stopUnusedWatchers,
} from '../shares/watchers.ts';
import type { OperationInputs } from './context.ts';
import type { NodeStep, NodeRun } from './effects.ts';
import { defaultParallel } from './parallel.ts';
import type { EnginePorts, RunOptions } from './ports.ts';
import { runSchedule, type Phase, stepsOf } from './scheduler.ts';
import { updateGateway, warnAboutBypass } from './server-addresses.ts';
import { restoreService } from './service-repair.ts';
import type { Transition, StateSession } from './state-session.ts';

export interface OperationPlan {
  /** What the state records about the command. */
  readonly header: Pick<Operation, 'command' | 'scope' | 'asked'> & Partial<Pick<Operation, 'manifest' | 'planHash'>>;
  readonly phases: readonly Phase[];
  /** The steps of the phases in the order in which they are listed. Defaults to the order of the phases. */
  readonly steps?: readonly NodeStep[];
  readonly inputs?: OperationInputs;
  /** The lab and the instances that the operation creates. */
  readonly additions?: Additions;
  /** The resolved manifest, saved so that the operation can be repeated. */
  readonly savedManifest?: string | null;
  /** An extra state change to include in the commit that opens the operation. */
  readonly onOpen?: Transition;
  /** Called after the last phase, before the operation closes. */
  readonly onEnd?: (runs: ReadonlyMap<NodeName, NodeRun>) => void;
  /** An extra state change to include in the commit that closes the operation. */
  readonly onClose?: (state: LabState, runs: ReadonlyMap<NodeName, NodeRun>) => LabState;
}

export interface OperationOutcome {
  readonly operation: Operation;
  readonly runs: ReadonlyMap<NodeName, NodeRun>;
}

export interface FinishedOperation extends OperationOutcome {
  /** The state after the last step, without the change of `onClose`. */
  readonly stateAfterSteps: LabState;
}

/**
 * Opens the operation, runs its steps and closes it. After a crash, the open operation tells recovery how far each
 * step got. Step failures are returned in `runs`. The call itself fails only if the state cannot be written or if a
 * step would delete through a symlink.
 */
export async function executeOperation(
  ports: EnginePorts,
  session: StateSession,
  plan: OperationPlan,
  { parallel, signal }: RunOptions,
): Promise<Result<FinishedOperation>> {
  const { header, phases, inputs = {}, savedManifest = null } = plan;
  const before = session.state;
  const operation = newOperation({
    id: ports.identifiers.uuid(),
    startedAt: ports.clock.now(),
    manifest: null,
    planHash: null,
    ...header,
    steps: plan.steps ?? phases.filter(({ isAdded }) => isAdded !== true).flatMap(stepsOf),
  });
  // A failure must not keep a node from being stopped. The step that needs the service reports it.
  const served = await restoreService(ports, session);
  const isRefused = requiresStop(served) && !['stop', 'destroy', 'purge'].includes(header.command);
  const servedAt = ports.clock.now();
  const held = isRefused ? served : await holdWatchers(ports, before, operation);
  const opened = held.ok ? await open(ports, session, plan, operation) : held;
  if (!opened.ok) {
    if (!isRefused) await startWatchers(ports, before);
    await session.release();
    return markNothingChanged(opened);
  }
  ports.events.emit({
    kind: 'operation_opened',
    operationId: operation.id,
    command: header.command,
    nodes: header.scope,
  });
  await updateGateway(ports, session, before);
  if (savedManifest !== null) {
    const saved = await ports.store.saveManifest(operation, { manifestText: savedManifest, owner: session.token });
    if (!saved.ok && !isFenced(saved))
      ports.events.emit({ kind: 'warning', node: null, warning: warning('manifest_not_saved', {}) });
  }
  const accelerators = inputs.host
    ? [inputs.host.accelerator.accelerator]
    : header.scope.map((name) => before.nodes[name]?.machine?.accelerator);
  const isEmulated = accelerators.includes('tcg');
  const runs = await runSchedule(ports, session, {
    phases,
    inputs,
    parallel: (phase) => parallel ?? defaultParallel(ports.resources.cpus(), { isEmulated, boots: bootsGuests(phase) }),
    signal,
  });
  plan.onEnd?.(runs);
  const after = plan.onClose?.(session.state, runs) ?? session.state;
  await stopUnusedWatchers(ports, before, after);
  await claimHostPorts(ports, after);
  await startWatchers(ports, after, session);
  await awaitAutoPorts(ports, after, returningNodes(before, session.state, phases), signal);
  await reportMovedPorts(ports, after, servedAt);
  const finished = await close(ports, session, plan, { operation, runs, stateAfterSteps: session.state });
  if (header.command !== 'purge') warnAboutLostSnapshots(ports, before, session.state);
  warnAboutBypass(ports, before, session.state);
  return finished;
}

/** Guests that start together continue from memory. */
function bootsGuests(phase: Phase): boolean {
  return phase.together !== true && stepsOf(phase).some(({ action }) => action.kind === 'start_vm');
}

/** The guests that have been set up, and may have programs from an earlier run: in their memory, or as containers. */
function returningNodes(before: LabState, { nodes, operation }: LabState, phases: readonly Phase[]): NodeRecord[] {
  const loads = phases.filter(({ together }) => together === true).flatMap(stepsOf);
  const hasRun = (name: NodeName): boolean =>
    before.nodes[name]?.uuid === nodes[name]?.uuid ||
    loads.some(({ action }) => action.kind === 'start_vm' && action.node === name);
  return (operation?.steps ?? [])
    .filter(({ action, state }) => action.kind === 'set_up_guest' && state === 'complete' && hasRun(action.node))
    .flatMap(({ action }) => nodes[action.node] ?? []);
}

async function open(
  ports: EnginePorts,
  session: StateSession,
  { additions, onOpen }: OperationPlan,
  operation: Operation,
): Promise<Result<unknown>> {
  const deleted = operation.steps.flatMap(({ action }) => deletedPaths(session.state, action));
  const checked = await ports.home.refuseSymlinks(deleted);
  if (!checked.ok) return checked;
  return session.commit((state) => {
    const opened = openOperation(state, { lab: null, created: [], ...additions, operation });
    return onOpen?.(opened) ?? opened;
  });
}

function warnAboutLostSnapshots({ events }: EnginePorts, before: LabState, after: LabState): void {
  for (const snapshot of labSnapshots(before)) {
    const remaining = restorableNodes(after, snapshot);
    const nodes = restorableNodes(before, snapshot).filter((name) => !remaining.includes(name));
    if (nodes.length > 0)
      events.emit({
        kind: 'warning',
        node: null,
        warning: warning('snapshot_lost_nodes', { snapshot: snapshot.name, nodes }),
      });
  }
}

async function close(
  ports: EnginePorts,
  session: StateSession,
  { onClose }: OperationPlan,
  { operation, runs, stateAfterSteps }: FinishedOperation,
): Promise<Result<FinishedOperation>> {
  const at = ports.clock.now();
  const current = session.state.operation ?? operation;
  const status = operationResult(current, { cancelled: [...runs.values()].some((run) => run.interrupted) });
  const closed: Operation = { ...current, status, endedAt: at };
  // Archive first, so that a crash between the two writes leaves the operation open instead of losing it.
  const archived = await ports.store.archive(closed, { whenFull: 'delete_old_versions', owner: session.token });
  if (!archived.ok && !isFenced(archived)) {
    ports.events.emit({ kind: 'warning', node: null, warning: warning('operation_not_archived', {}) });
  }
  // Both calls are made in the same tick, so closing the operation and releasing the lock share one commit.
  const [ended, released] = await Promise.all([
    session.commitOutcome((state) => closeOperation(onClose?.(state, runs) ?? state, { status, at })),
    session.release(),
  ]);
  if (!ended.ok) return ended;
  ports.events.emit({ kind: 'operation_closed', operationId: current.id, status });
  return released.ok ? ok({ operation: closed, runs, stateAfterSteps }) : released;
}

/** A lost lock needs no warning, because the next commit reports it. */
function isFenced({ failures }: Failed): boolean {
  return failures.some(({ reason }) => reason === 'fenced');
}
