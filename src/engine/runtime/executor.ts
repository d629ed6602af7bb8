// Executes an operation. Nodes run in parallel, and the steps of each node run in order.
import pLimit from 'p-limit';
import type { LimitFunction } from 'p-limit';
import type { NodeName, Uuid } from '../../core/base/primitives.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { type Failed, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { pendingGuestUpdates } from '../../core/guest/pending.ts';
import type { Action, ActionKind, ActionOf, Authorized } from '../../core/plan/actions.ts';
import { deletedPaths } from '../../core/plan/destroy.ts';
import { stepKinds } from '../../core/plan/step-kinds.ts';
import { reformatActions } from '../../core/plan/steps.ts';
import type { ReplacementInstance, LabRecord, NodeRecord, Operation, LabState } from '../../core/state/model.ts';
import { addSteps, closeOperation, openOperation, operationResult, createSteps } from '../../core/state/operations.ts';
import type { Running, Step } from '../../core/state/permits.ts';
import { findInstance } from '../../core/state/queries.ts';
import { labSnapshots, restorableNodes } from '../../core/state/snapshots.ts';
import { claimStep } from '../../core/state/steps.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { createEffects } from '../steps/create.ts';
import { diskEffects } from '../steps/disks.ts';
import { guestEffects } from '../steps/guest-setup.ts';
import { powerEffects } from '../steps/power.ts';
import { removeEffects } from '../steps/remove.ts';
import { resizeEffects } from '../steps/resize.ts';
import { shareEffects } from '../steps/shares.ts';
import { snapshotEffects } from '../steps/snapshots.ts';
import { suspendEffects } from '../steps/suspend.ts';
import { type Effect, type NodeContext, guardGuestWithLock } from './context.ts';
import type { StateSession } from './lock.ts';
import type { EnginePorts } from './ports.ts';
import { type StepUpdate, type RecordUpdate, runStep } from './step-runner.ts';

/** More nodes would only compete for the same cores and disk. */
export const maxParallelNodes = 4;
/** After these failures the state may not reflect what happened, so the node is left to recovery, not rolled back. */
const unknownOutcomeReasons: ReadonlySet<Failure['reason']> = new Set(['outcome_unrecorded', 'fenced']);

const effects = {
  ...createEffects,
  ...diskEffects,
  ...powerEffects,
  ...shareEffects,
  ...removeEffects,
  ...resizeEffects,
  ...suspendEffects,
  ...guestEffects,
  ...snapshotEffects,
} satisfies { readonly [K in ActionKind]: Effect<K> };

interface OperationWork {
  readonly operation: Operation;
  readonly lab: LabRecord | null;
  readonly created: readonly NodeRecord[];
  /** The new instances that a recreate builds to replace existing nodes. */
  readonly replacements?: readonly ReplacementInstance[];
  /** An extra state change to include in the commit that opens the operation. */
  readonly onOpen?: (state: LabState) => LabState;
  /** The resolved manifest, saved so that the operation can be repeated. Null without a manifest. */
  readonly savedManifest: string | null;
  readonly nodes: readonly NodeWork[];
  /** Runs the steps in its own order, instead of `nodes` and `labWide`. */
  readonly schedule?: () => Promise<ReadonlyMap<NodeName, NodeRun>>;
  /** Lab-wide work. It runs sequentially, and only after every node has succeeded. */
  readonly labWide?: readonly NodeWork[];
  /** Sends peer host keys to the control node at the end, even if other nodes failed. */
  readonly peerKeyUpdate?: NodeWork | null;
  /** An extra state change to include in the commit that closes the operation. */
  readonly onClose: (state: LabState, runs: ReadonlyMap<NodeName, NodeRun>) => LabState;
  readonly signal: AbortSignal;
}

export interface NodeWork {
  readonly context: NodeContext;
  readonly steps: readonly NodeStep[];
  /** A barrier: all nodes that set this wait for each other before the step at this index. */
  readonly barrierIndex?: number;
  readonly undo?: RollbackPlanner;
}

export type NodeStep = Step<Authorized<Action>>;

/** Returns the actions that roll back an unfinished run. An empty list keeps the partial result. */
type RollbackPlanner = (state: LabState, run: NodeRun) => readonly Authorized<Action>[];

export interface NodeRun {
  /** The kind of the step at which the run stopped, or null if every step completed. */
  readonly stage: string | null;
  readonly failures: readonly Failure[];
  /** True if the command was interrupted before the run finished. */
  readonly interrupted: boolean;
  /** True if the run was rolled back completely. */
  readonly rolledBack?: boolean;
  /** The kinds of the completed steps. */
  readonly done: readonly string[];
}

export interface OperationOutcome {
  readonly operation: Operation;
  readonly runs: ReadonlyMap<NodeName, NodeRun>;
}

/**
 * Opens the operation, runs its steps and closes it. After a crash, the open operation tells recovery how far each
 * step got. Step failures are returned in `runs`. The call itself fails only if the state cannot be written or if a
 * step would delete through a symlink.
 */
export async function executeOperation(
  ports: EnginePorts,
  session: StateSession,
  work: OperationWork,
): Promise<Result<OperationOutcome>> {
  const deleted = work.operation.steps.flatMap(({ action }) => deletedPaths(session.state, action));
  const checked = await ports.home.refuseSymlinks(deleted);
  if (!checked.ok) {
    await session.release();
    return markNothingChanged(checked);
  }
  const before = session.state;
  const opened = await session.commit((state) => {
    const withOperation = openOperation(state, work);
    return work.onOpen === undefined ? withOperation : work.onOpen(withOperation);
  });
  if (!opened.ok) {
    await session.release();
    return markNothingChanged(opened);
  }
  const { operation } = work;
  ports.events.emit({
    kind: 'operation_opened',
    operationId: operation.id,
    command: operation.command,
    nodes: operation.scope,
  });
  if (work.savedManifest !== null) {
    const saved = await ports.store.saveManifest(operation, { manifestText: work.savedManifest, owner: session.token });
    if (!saved.ok && !isFenced(saved))
      ports.events.emit({ kind: 'warning', node: null, warning: warning('manifest_not_saved', {}) });
  }
  const runs = await (work.schedule?.() ?? runNodes(work));
  const finished = await finishOperation(ports, session, work, runs);
  for (const snapshot of labSnapshots(before)) {
    const remaining = restorableNodes(session.state, snapshot);
    const lost = restorableNodes(before, snapshot).filter((name) => !remaining.includes(name));
    if (lost.length > 0)
      ports.events.emit({
        kind: 'warning',
        node: null,
        warning: warning('snapshot_lost_nodes', { snapshot: snapshot.name, nodes: lost }),
      });
  }
  return finished;
}

async function runNodes(work: OperationWork): Promise<ReadonlyMap<NodeName, NodeRun>> {
  const limit = pLimit(maxParallelNodes);
  const runs = new Map<NodeName, NodeRun>();
  const firstPhase = await runFirstPhase(work.nodes, limit);
  await Promise.all(work.nodes.map((node) => limit(() => runNode(node, runs, firstPhase.get(node.context.name)))));
  for (const node of work.labWide ?? []) {
    if ([...runs.values()].some((run) => run.stage !== null)) break;
    await runNode(node, runs);
  }
  if (work.peerKeyUpdate) await sendPeerKeys(work.peerKeyUpdate, runs);
  return runs;
}

/**
 * Runs the steps that must finish on all nodes before any node continues. Nodes without such steps are omitted.
 * - New nodes get their host keys before any guest is set up, so that the control node receives every key.
 * - Nodes that swap addresses all release their old address before the barrier. If one fails, none continues. They
 *   also all start before any rollback, because only then does the state show which old addresses are free.
 */
async function runFirstPhase(
  nodes: readonly NodeWork[],
  limit: LimitFunction,
): Promise<ReadonlyMap<NodeName, NodeRun>> {
  const execute = ({ context, steps }: NodeWork, start: number, end: number) =>
    limit(() => executeSteps(context, steps.slice(start, end)));
  const atBarrier = await Promise.all(
    nodes
      .filter((node) => firstPhaseLength(node) > 0)
      .map(async (node) => ({ node, run: await execute(node, 0, node.barrierIndex ?? firstPhaseLength(node)) })),
  );
  const isBlocked = atBarrier.some(({ node, run }) => node.barrierIndex !== undefined && run.stage !== null);
  const runs = atBarrier.map(async ({ node, run }): Promise<[NodeName, NodeRun]> => {
    const { context, steps, barrierIndex } = node;
    if (barrierIndex === undefined || run.stage !== null) return [context.name, run];
    if (isBlocked) return [context.name, { ...run, stage: steps[barrierIndex]?.action.kind ?? null }];
    return [context.name, await execute(node, barrierIndex, firstPhaseLength(node))];
  });
  return new Map(await Promise.all(runs));
}

function firstPhaseLength({ steps, barrierIndex }: NodeWork): number {
  // The first phase includes the step just after the barrier.
  if (barrierIndex !== undefined) return barrierIndex + 1;
  if (steps[0]?.action.kind !== 'write_node_record') return 0;
  return steps.findIndex((step) => step.action.kind === 'create_host_key') + 1;
}

/** Runs a node's remaining steps, then any reformat or rollback, and adds the result to `runs`. */
async function runNode(node: NodeWork, runs: Map<NodeName, NodeRun>, firstPhase?: NodeRun): Promise<void> {
  const { context, steps, undo } = node;
  const hasStopped = firstPhase !== undefined && firstPhase.stage !== null;
  const executed = hasStopped
    ? firstPhase
    : await executeSteps(context, steps.slice(firstPhase === undefined ? 0 : firstPhaseLength(node)));
  const run = await rollBack(context, await reformatDamagedDisks(context, executed, steps), undo);
  runs.set(context.name, run);
  reportNodeResult(node, run);
}

/** Stops at the first failure and leaves later steps pending. An interrupt lets the current step finish. */
export async function executeSteps(context: NodeContext, steps: readonly NodeStep[]): Promise<NodeRun> {
  const done: string[] = [];
  for (const step of steps) {
    const stage = step.action.kind;
    if (context.signal.aborted) return { stage, failures: [], interrupted: true, done };
    const failures = await executeStep(context, step);
    if (failures.length > 0) return { stage, failures, interrupted: context.signal.aborted, done };
    done.push(stage);
  }
  return { stage: null, failures: [], interrupted: false, done };
}

async function executeStep(context: NodeContext, step: NodeStep): Promise<readonly Failure[]> {
  const claimed = await context.session.commit((state) => claimStep(state, step.id));
  if (!claimed.ok) return claimed.failures;
  const { ports } = context;
  const result = await runStep(context.session, step, (running, record) => {
    const stepContext = {
      ...context,
      instanceUuid: step.action.uuid,
      ports: { ...ports, guest: guardGuestWithLock(ports.guest, running) },
    };
    // The table has the matching effect for every kind, but TypeScript cannot correlate the key with the argument.
    const effect = effects[running.kind] as AnyEffect;
    return effect(stepContext, running, record);
  });
  return result.ok ? [] : result.failures;
}

type AnyEffect = (context: NodeContext, running: Running<Action>, record: RecordUpdate) => Promise<Result<StepUpdate>>;

/** Adds and runs steps that reformat the data disks that guest setup proved to be corrupt. */
async function reformatDamagedDisks(context: NodeContext, run: NodeRun, steps: readonly NodeStep[]): Promise<NodeRun> {
  if (run.stage !== null || context.signal.aborted) return run;
  const { session, ports } = context;
  const setup = steps
    .map(({ action }) => action)
    .findLast((action): action is Authorized<ActionOf<'set_up_guest'>> => action.kind === 'set_up_guest');
  const record = setup === undefined ? undefined : findInstance(session.state, setup);
  if (setup === undefined || record === undefined) return run;
  const actions = reformatActions(setup, {
    record,
    at: ports.clock.now(),
    existingSnapshots: await listDamagedDiskSnapshots(context, record),
  });
  if (actions.length === 0) return run;
  const added = createSteps(actions, { part: 'reset' });
  const committed = await session.commit((state) => addSteps(state, added));
  if (!committed.ok) return { ...run, stage: 'reset_data_disk', failures: committed.failures };
  return executeSteps(context, added);
}

async function listDamagedDiskSnapshots(
  { ports }: NodeContext,
  { disks }: NodeRecord,
): Promise<ReadonlyMap<Uuid, readonly string[]>> {
  const entries = await Promise.all(
    disks.map(async ({ diskUuid, file, outputs }) => {
      if (typeof outputs.damage !== 'string') return [];
      const image = await ports.hypervisor.inspectImage(ports.layout.absolute(file));
      return [[diskUuid, image.ok ? image.value.snapshots.map(({ name }) => name) : []] as const];
    }),
  );
  return new Map(entries.flat());
}

/** Adds and runs the rollback steps for an unfinished run. Ignores interrupts, which would leave the old VM stopped. */
async function rollBack(context: NodeContext, run: NodeRun, undo: RollbackPlanner | undefined): Promise<NodeRun> {
  const { session, ports } = context;
  if (run.stage === null || undo === undefined) return run;
  if (run.failures.some(({ reason }) => unknownOutcomeReasons.has(reason))) return run;
  const steps = createSteps(undo(session.state, run), { part: 'undo' });
  if (steps.length === 0) return run;
  const added = await session.commit((state) => addSteps(state, steps));
  if (!added.ok) return { ...run, failures: [...run.failures, ...added.failures] };
  ports.events.emit({ kind: 'warning', node: context.name, warning: warning('rolling_back', {}) });
  const rollback = await executeSteps({ ...context, signal: new AbortController().signal }, steps);
  return { ...run, failures: [...run.failures, ...rollback.failures], rolledBack: rollback.stage === null };
}

function reportNodeResult({ context, steps }: NodeWork, run: NodeRun): void {
  const { events } = context.ports;
  for (const failure of run.failures) events.emit({ kind: 'node_failed', node: context.name, failure });
  const lastKind = steps.findLast(({ action }) => action.kind !== 'discard_memory')?.action.kind;
  const stepResult = lastKind === undefined || run.stage !== null ? undefined : stepKinds[lastKind].result;
  // Finishing the disk growth of an earlier command is not reported as a resize.
  const isLeftoverGrowth = stepResult === 'resized' && context.session.state.operation?.command !== 'resize';
  const result = isLeftoverGrowth ? 'ready' : stepResult;
  if (result !== undefined) events.emit({ kind: 'node_finished', node: context.name, result, detail: null });
}

/** Sends peer host keys to the control node, provided that its guest is set up. */
async function sendPeerKeys({ context, steps }: NodeWork, runs: Map<NodeName, NodeRun>): Promise<void> {
  const { session, name, ports } = context;
  const record = session.state.nodes[name];
  const isSetUp = record?.guestSetup.state === 'complete';
  if (!isSetUp || record.phase !== 'committed' || record.uuid !== steps[0]?.action.uuid) return;
  const run = await executeSteps(context, steps);
  const earlierRun = runs.get(name);
  if (run.stage !== null) {
    // An earlier failure of this node is the more useful one to report.
    if (earlierRun !== undefined && earlierRun.stage !== null) return;
    runs.set(name, run);
    for (const failure of run.failures) ports.events.emit({ kind: 'node_failed', node: name, failure });
  } else if (earlierRun === undefined) {
    // The node had no other work, so no result has been reported for it yet.
    const updated = session.state.nodes[name];
    const isPending = updated !== undefined && pendingGuestUpdates(updated, session.state).includes('peer_keys');
    const detail = isPending ? null : 'peer host keys are up to date';
    ports.events.emit({ kind: 'node_finished', node: name, result: 'unchanged', detail });
  }
}

async function finishOperation(
  ports: EnginePorts,
  session: StateSession,
  work: OperationWork,
  runs: ReadonlyMap<NodeName, NodeRun>,
): Promise<Result<OperationOutcome>> {
  const at = ports.clock.now();
  const open = session.state.operation ?? work.operation;
  const status = operationResult(open, { cancelled: [...runs.values()].some((run) => run.interrupted) });
  const closed: Operation = { ...open, status, endedAt: at };
  // Archive first, so that a crash between the two writes leaves the operation open instead of losing it.
  const archived = await ports.store.archive(closed, { whenFull: 'delete_old_versions', owner: session.token });
  if (!archived.ok && !isFenced(archived)) {
    ports.events.emit({ kind: 'warning', node: null, warning: warning('operation_not_archived', {}) });
  }
  // Both calls are made in the same tick, so closing the operation and releasing the lock share one commit.
  const [ended, released] = await Promise.all([
    session.commitOutcome((state) => closeOperation(work.onClose(state, runs), { status, at })),
    session.release(),
  ]);
  if (!ended.ok) return ended;
  ports.events.emit({ kind: 'operation_closed', operationId: open.id, status });
  return released.ok ? ok({ operation: closed, runs }) : released;
}

/** A lost lock needs no warning, because the next commit reports it. */
function isFenced({ failures }: Failed): boolean {
  return failures.some(({ reason }) => reason === 'fenced');
}
