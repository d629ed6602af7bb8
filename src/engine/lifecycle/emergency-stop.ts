// Stops VMs when the state is missing, damaged or outdated. `stop` is the only command that may run without a state
// commit, because it deletes nothing and verifies the identity of each process itself.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { Action, Authorized } from '../../core/plan/actions.ts';
import { authorizeState } from '../../core/plan/authorize-state.ts';
import { stepActions, stopOrphanAction } from '../../core/plan/steps.ts';
import type { NodeFailure, NodeReport, OperationReport } from '../../core/report/reports.ts';
import type { LabState, NodeRecord, Operation, StepRecord } from '../../core/state/model.ts';
import { createSteps, newOperation } from '../../core/state/operations.ts';
import { labPaths } from '../../core/state/paths.ts';
import { settledPower } from '../../core/state/power.ts';
import { nonCurrentInstances } from '../../core/state/queries.ts';
import { toStepError } from '../../core/state/steps.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { VmTarget } from '../../ports/backend.ts';
import { requireNoDiskLoss } from '../inspect/disks.ts';
import { findOrphanedVms, type LabVm, requireCurrentState } from '../inspect/orphans.ts';
import { readBestEffortState } from '../inspect/state.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts, StateRequest } from '../runtime/ports.ts';
import { permitArchivedStop } from '../runtime/step-runner.ts';
import { shutDownGuest } from '../steps/power.ts';

type StopAction = Authorized<Extract<Action, { readonly kind: 'stop_vm' }>>;

interface VmStop {
  readonly step: StepRecord;
  readonly target: VmTarget;
  readonly address: string;
  readonly action: StopAction;
  /** Null for an orphaned VM, whose guest cannot be reached. */
  readonly record: NodeRecord | null;
}

/** The nodes of a stored or reconstructed state, and the VMs that it does not list. */
interface StopTargets {
  readonly state: LabState | null;
  /** Null selects all nodes in the state. */
  readonly scope: readonly string[] | null;
  readonly orphans: readonly LabVm[];
}

/** Stops the requested VMs without updating the state. Returns null if a normal stop can handle the request. */
export async function tryEmergencyStop(
  ports: EnginePorts,
  request: StateRequest,
  stored: Result<LabState | null>,
): Promise<Result<OperationReport> | null> {
  const { scope } = request;
  const usable = await readBestEffortState(ports);
  const known = usable.ok ? usable.value : { state: null, fromDirectories: [], note: null };
  const isSelected = (name: string): boolean => scope?.includes(name) ?? true;
  const orphans = findOrphanedVms(ports, known.state).filter(({ name }) => isSelected(name));
  const names = orphans.map(({ name }) => name).join(', ');
  const hasState = stored.ok && stored.value !== null;
  const targetsOrphans = orphans.length > 0 && (!hasState || scope !== null);
  const isStateUnusable = known.state !== null && (!stored.ok || (await isStateOutdated(ports, stored.value)));
  if (!isStateUnusable && !targetsOrphans && !known.fromDirectories.some(isSelected)) {
    for (const { name: node, pid } of orphans) {
      ports.events.emit({ kind: 'warning', node, warning: warning('vm_not_in_state', { node, pid }) });
    }
    return null;
  }
  const nodes = known.state?.nodes ?? {};
  const trackedScope = scope?.filter((name) => name in nodes || !orphans.some((vm) => vm.name === name)) ?? null;
  const reason = known.note ?? `the state does not list the VM of ${names}`;
  ports.events.emit({ kind: 'warning', node: null, warning: warning('state_not_updated', { problem: reason }) });
  return stopWithoutCommit(ports, request, { state: known.state, scope: trackedScope, orphans });
}

/** Outdated state must not be written until the user has chosen what to keep, which may require stopping VMs first. */
async function isStateOutdated(ports: EnginePorts, state: LabState | null): Promise<boolean> {
  const verified = await requireCurrentState(ports, state);
  return !verified.ok && verified.failures.some(({ reason }) => reason === 'state_outdated');
}

/** Archives the operation before it acts, in place of the usual state commit. `status` observes the result later. */
async function stopWithoutCommit(
  ports: EnginePorts,
  request: StateRequest,
  targets: StopTargets,
): Promise<Result<OperationReport>> {
  const tracked = nodeStops(ports, targets, request);
  if (!tracked.ok) return tracked;
  const stops = [...tracked.value, ...targets.orphans.map((vm) => orphanStop(ports, vm, request))];
  const operation = { ...stopOperation(ports, stops), steps: stops.map(({ step }) => step) };
  const archiveOptions = { owner: null, whenFull: 'delete_reserve' } as const;
  const archived = await ports.store.archive(operation, archiveOptions);
  if (!archived.ok) return archived;
  const failures: NodeFailure[] = [];
  const steps: StepRecord[] = [];
  const reports: NodeReport[] = [];
  for (const stop of stops) {
    const result = await stopVm(ports, stop, targets.state, request.signal);
    const [cause] = result.ok ? [] : result.failures;
    if (cause !== undefined) failures.push({ node: stop.action.node, stage: 'stop_vm', failure: cause });
    const error = cause === undefined ? null : toStepError(cause);
    steps.push({ ...stop.step, endedAt: ports.clock.now(), error, state: error === null ? 'complete' : 'error' });
    reports.push(stopReport(stop, result.ok ? result.value : 'failed'));
  }
  const status = failures.length === 0 ? 'complete' : failures.length === stops.length ? 'error' : 'partial';
  await ports.store.archive({ ...operation, steps, status, endedAt: ports.clock.now() }, archiveOptions);
  return ok({
    operationId: operation.id,
    status,
    nodes: oneReportPerNode(reports),
    steps: steps.map(({ action, state }) => ({ node: action.node, kind: action.kind, state })),
    failures,
    retained: targets.state?.retained ?? [],
  });
}

async function stopVm(
  ports: EnginePorts,
  stop: VmStop,
  state: LabState | null,
  signal: AbortSignal,
): Promise<Result<'stopped' | 'none'>> {
  const { action, target, record } = stop;
  const safe = action.force ? ok(undefined) : checkNoDataLoss(ports, stop);
  if (!safe.ok) return safe;
  const guest = state === null || record === null ? null : { state, record, signal };
  const options = guest === null ? {} : { shutDown: () => shutDownGuest(ports.guest, guest) };
  const stopped = await ports.hypervisor.stop(permitArchivedStop(action), target, {
    ...options,
    onTimeout: 'keep_running',
  });
  return stopped.ok ? ok(stopped.value.how === 'already_gone' ? 'none' : 'stopped') : stopped;
}

/** Fails if the VM holds a deleted disk open. The disks of an orphaned VM are read from its command line. */
function checkNoDataLoss(ports: EnginePorts, { record, target }: VmStop): Result<void> {
  if (record !== null) return requireNoDiskLoss(ports, record, 'all');
  const deleted = ports.hypervisor.replacedDisks(target, null);
  const failures = deleted.map((file) =>
    failure('disk_deleted', { node: target.name, disk: 'disk', file, remedy: 'force' }),
  );
  return failures.length === 0 ? ok(undefined) : fail(...failures);
}

function nodeStops(
  ports: EnginePorts,
  { state, scope }: StopTargets,
  { force }: Pick<StateRequest, 'force'>,
): Result<readonly VmStop[]> {
  if (scope === null ? state === null : scope.length === 0) return ok([]);
  const granted = authorizeState({ command: 'stop', state, scope, force, deletePersistent: false });
  if (!granted.ok) return granted;
  const stops = granted.value.flatMap((grant): readonly VmStop[] => {
    const record = grant.node === null ? undefined : state?.nodes[grant.node];
    if (grant.kind !== 'stop' || record === undefined) return [];
    const actions = stepActions(grant, { record, vm: 'unknown', guest: 'not_asked' }).filter(isStop);
    const current = actions.map((action) => ({ action, instance: record }));
    // Older state may not show that a recreate started its replacement VM, so stop those instances too.
    const others =
      state === null
        ? []
        : nonCurrentInstances(state, record.name).filter((instance) => settledPower(instance) !== 'stopped');
    const leftovers = others.map((instance) => ({ action: stopOrphanAction(instance, { force }), instance }));
    return [...leftovers, ...current].map(({ action, instance }) => {
      const target = vmTarget(ports.layout, instance);
      return { step: runningStep(ports, action), target, address: record.address, action, record: instance };
    });
  });
  return ok(stops);
}

function orphanStop(ports: EnginePorts, vm: LabVm, options: Pick<StateRequest, 'force'>): VmStop {
  const { name, uuid, identity } = vm;
  const action = stopOrphanAction(vm, options);
  const rootDisk = ports.layout.absolute(labPaths.rootDisk(labPaths.nodeFolder(name, uuid)));
  const target = { name, uuid, sockets: ports.layout.sockets(uuid), process: identity, rootDisk };
  // The address of an orphaned VM is unknown.
  return { step: runningStep(ports, action), target, address: '', action, record: null };
}

function isStop(action: Authorized<Action>): action is StopAction {
  return action.kind === 'stop_vm';
}

function runningStep(ports: EnginePorts, action: StopAction): StepRecord {
  const [step] = createSteps([action]);
  return { id: step?.id ?? '', action, state: 'running', startedAt: ports.clock.now(), endedAt: null, error: null };
}

function stopOperation(ports: EnginePorts, stops: readonly VmStop[]): Operation {
  return newOperation({
    id: ports.identifiers.uuid(),
    command: 'stop',
    startedAt: ports.clock.now(),
    manifest: null,
    planHash: null,
    scope: stops.map(({ action }) => action.node),
    steps: stops.flatMap(({ action }) => createSteps([action])),
  });
}

function stopReport({ action: { node }, address }: VmStop, action: 'stopped' | 'none' | 'failed'): NodeReport {
  return {
    name: node,
    outcome: null,
    action,
    state: action === 'failed' ? 'error' : 'stopped',
    ready: false,
    address,
    ssh: null,
    accelerator: null,
    warnings: [],
    repairs: [],
  };
}

/** A node can have one VM per instance. Keeps the most significant result for each node. */
function oneReportPerNode(reports: readonly NodeReport[]): readonly NodeReport[] {
  const ranked = ['failed', 'stopped', 'none'].flatMap((outcome) => reports.filter(({ action }) => action === outcome));
  return [...new Set(reports.map(({ name }) => name))].flatMap(
    (name) => ranked.find((node) => node.name === name) ?? [],
  );
}
