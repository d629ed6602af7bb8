// Turns an empty lab into a copy of a frozen lab.
import type { NodeName, Uuid } from '../../core/base/primitives.ts';
import { mapValues } from '../../core/base/schema.ts';
import { frozenFiles, type FrozenLab } from '../../core/copy/model.ts';
import { copiedNodeRecord } from '../../core/copy/records.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import { withMovedDirs, withSourceCheckouts } from '../../core/guest/pending.ts';
import { withKeptClock } from '../../core/guest/wake.ts';
import type { MutatingCommand } from '../../core/plan/actions.ts';
import { authorizeCopy, copyActions, type CopyGrant, isUnfinishedCopy } from '../../core/plan/authorize-copy.ts';
import type { NodeFailure, OperationReport } from '../../core/report/reports.ts';
import type { AppliedNode, LabRecord, LabState, NodeRecord } from '../../core/state/model.ts';
import { markStopped, updateNode } from '../../core/state/nodes.ts';
import { reassignHostPorts } from '../assess/host-ports.ts';
import { withEarlierHostLink } from '../inspect/network.ts';
import { requireDisksRegistered, requireRegistered } from '../inspect/orphans.ts';
import { runLifecycleCommand, start } from '../lifecycle/lifecycle.ts';
import { runMutation, verifyState } from '../runtime/mutation.ts';
import type { EnginePorts, RunOptions, StateRequest } from '../runtime/ports.ts';
import type { StateSession } from '../runtime/state-session.ts';
import { completeSnapshotWork, requireComplete } from '../snapshots/operation.ts';
import { baseImagePath, frozenPath } from '../steps/base-images.ts';

export interface LabCopyRequest extends RunOptions {
  readonly command: MutatingCommand;
  readonly frozen: FrozenLab;
  /** Holds the files of `frozen`. */
  readonly directory: string;
  /** Leaves the clocks of guests with memory at the frozen instant. */
  readonly keepClock?: boolean;
  /** The result of `movedGuestDirs`. */
  readonly movedDirs?: ReadonlyMap<NodeName, readonly string[]>;
  /** The result of `movedCheckouts`. */
  readonly sourceCheckouts?: ReadonlyMap<NodeName, readonly string[]>;
  /** Copies other files of the source. It runs under the lock of the empty lab, so that no node exists without them. */
  readonly copyFiles?: (() => Promise<Result<void>>) | undefined;
}

/**
 * Creates all nodes or none, with new UUIDs, keys and ports. Nodes with memory are left suspended, and the others
 * stopped. After a crash, `up` finishes the nodes, and another copy replaces them.
 */
export async function createCopy(ports: EnginePorts, request: LabCopyRequest): Promise<Result<OperationReport>> {
  const { command, signal } = request;
  const state = await prepareTarget(ports, request);
  if (!state.ok) return state;
  return runMutation<CopyGrant, CopyGrant, LabState | null>(ports, state.value, {
    command,
    lock: { command, signal, whenFull: 'delete_old_versions' },
    review: (labState) => authorizeCopy(labState, labName(ports)),
    async prepare(grant) {
      const names = request.frozen.nodes.map(({ applied }) => applied.spec.name);
      const registered = await requireRegistered(ports, grant.state, 'all');
      const checked = registered.ok ? await requireDisksRegistered(ports, grant.state, names) : registered;
      return checked.ok ? ok(grant) : checked;
    },
    prompt: null,
    execute: (grant, session) => execute(ports, session, request, grant),
  });
}

/** Fails unless `createCopy` would accept the lab. Call it before slow work. Changes nothing. */
export async function requireCopyTarget(ports: EnginePorts): Promise<Result<unknown>> {
  const state = await verifyState(ports, await ports.store.read());
  return state.ok && !isUnfinishedCopy(state.value) ? authorizeCopy(state.value, labName(ports)) : state;
}

/** Starts these nodes of a new copy, and adds the result to the report of its creation. The copy stays after a failure. */
export async function startCopy(
  ports: EnginePorts,
  created: OperationReport,
  { scope, ...options }: RunOptions & { readonly scope: readonly string[] },
): Promise<OperationReport> {
  if (scope.length === 0) return created;
  const started = await start(ports, stateRequest(scope, options));
  if (!started.ok || started.value.status !== 'complete')
    ports.events.emit({
      kind: 'note',
      text: `lab ${labName(ports)} was created, but not all of its nodes have started`,
    });
  if (!started.ok) {
    const failures = started.failures.map(
      (each): NodeFailure => ({ node: null, stage: 'preflight', failure: { ...each, left: 'known' } }),
    );
    return { ...created, status: 'error', failures };
  }
  const nodes = created.nodes.map((node) => ({
    ...(started.value.nodes.find(({ name }) => name === node.name) ?? node),
    action: node.action,
  }));
  return { ...started.value, nodes, steps: [...created.steps, ...started.value.steps] };
}

/** Deletes the state and keys that a failed copy left. Returns false if the lab has data, which it keeps. */
export async function removeIfEmpty(ports: EnginePorts): Promise<boolean> {
  // The failure may have been an interrupt.
  return (await destroyUnused(ports, 'purge', { signal: new AbortController().signal })).ok;
}

function labName({ layout }: EnginePorts): string {
  return layout.name ?? layout.home;
}

function stateRequest(scope: StateRequest['scope'], { signal, parallel }: RunOptions): StateRequest {
  return { scope, force: false, yes: true, deletePersistent: false, expectPlan: null, signal, parallel };
}

/** Rolls back an interrupted copy, and returns the state. */
async function prepareTarget(ports: EnginePorts, options: RunOptions): Promise<Result<LabState | null>> {
  const state = await verifyState(ports, await ports.store.read());
  if (!state.ok || !isUnfinishedCopy(state.value)) return state;
  const destroyed = await destroyUnused(ports, 'destroy', options);
  return destroyed.ok ? ports.store.read() : destroyed;
}

/** Deletes only an unfinished copy. That is checked again under the lock, whose owner may be finishing the copy. */
async function destroyUnused(
  ports: EnginePorts,
  command: 'destroy' | 'purge',
  options: RunOptions,
): Promise<Result<unknown>> {
  const precondition = (state: LabState): Result<unknown> =>
    isUnfinishedCopy(state) ? ok(undefined) : authorizeCopy(state, labName(ports));
  const request = { ...stateRequest(null, options), deletePersistent: command === 'destroy', ignoresProtection: true };
  const change = { command, request, confirm: null, precondition };
  const events = { emit: () => undefined };
  return requireComplete(command, await runLifecycleCommand({ ...ports, events }, change));
}

async function execute(
  ports: EnginePorts,
  session: StateSession,
  request: LabCopyRequest,
  grant: CopyGrant,
): Promise<Result<OperationReport>> {
  const { command, frozen, directory } = request;
  const copied = (await request.copyFiles?.()) ?? ok(undefined);
  if (!copied.ok) return markNothingChanged(copied);
  for (const name of frozenFiles(frozen)) {
    const linked = await ports.frozen.link(`${directory}/${name}`, frozenPath(ports, name));
    if (!linked.ok) return markNothingChanged(linked);
  }
  const allocated = await allocate(ports, request);
  if (!allocated.ok) return markNothingChanged(allocated);
  const { created } = allocated.value;
  const lab = await withEarlierHostLink(ports, allocated.value.lab, session.state.lab);
  const { create, undo } = copyActions(grant, created);
  const scope = created.map(({ name }) => name);
  // Protection applies only to a whole copy, so that it cannot prevent the rollback of an interrupted one.
  const unprotected = mapValues(lab.applied, (node) => ({ ...node, protect: false }));
  const complete = (state: LabState): LabState =>
    scope.reduce<LabState>((next, name) => updateNode(name, markComplete)(next), { ...state, lab });
  const done = await completeSnapshotWork(
    ports,
    session,
    {
      header: { command, scope },
      additions: { lab: { ...lab, applied: unprotected }, created },
      phases: [{ actions: create }],
      rollback: [{ actions: undo }],
      onClose: (state, outcome) => (outcome === 'complete' ? complete(state) : state),
      reportedAction: 'created',
    },
    request,
  );
  return done.ok ? ok(done.value.report) : done;
}

function markComplete(record: NodeRecord): NodeRecord {
  return { ...markStopped(record), phase: 'committed' };
}

async function allocate(
  ports: EnginePorts,
  { command, frozen, keepClock = false, movedDirs, sourceCheckouts }: LabCopyRequest,
): Promise<Result<{ readonly lab: LabRecord; readonly created: readonly NodeRecord[] }>> {
  const newUuid = (): Uuid => ports.identifiers.uuid();
  const { nodes, macSeed, ...settings } = frozen;
  const createdAt = ports.clock.now();
  const reserved = nodes.flatMap((node) => node.applied.ports.map(({ hostPort }) => hostPort));
  const applied: Record<string, AppliedNode> = {};
  const created: NodeRecord[] = [];
  for (const node of nodes) {
    const moved = await reassignHostPorts(ports, node.applied, reserved);
    if (!moved.ok) return moved;
    const sshPort = await ports.resources.freeLoopbackPort(reserved);
    if (!sshPort.ok) return sshPort;
    reserved.push(sshPort.value);
    const imagePath = baseImagePath(ports, node.image.digest);
    const record = copiedNodeRecord(node, { newUuid, createdAt, sshPort: sshPort.value, macSeed, imagePath });
    applied[record.name] = moved.value;
    const withDirs = withMovedDirs(record, movedDirs?.get(record.name) ?? []);
    const marked = withSourceCheckouts(withDirs, sourceCheckouts?.get(record.name) ?? []);
    created.push(withKeptClock(marked, { isKept: keepClock && node.memory !== null }));
  }
  const controlKey = frozen.control === null ? null : newUuid();
  const origin = command === 'clone' ? { isClone: true as const } : {};
  return ok({ lab: { ...settings, ...origin, id: newUuid(), createdAt, controlKey, applied }, created });
}
