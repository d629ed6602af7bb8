// Builds the final report and warnings of a command that changed the lab.
import type { NodeName } from '../../core/base/primitives.ts';
import type { Failure } from '../../core/errors/result.ts';
import { pendingGuestUpdates } from '../../core/guest/pending.ts';
import { staleHostsWarnings } from '../../core/guest/setup.ts';
import { guestWarnings } from '../../core/guest/warnings.ts';
import { noNode } from '../../core/plan/actions.ts';
import type { Outcome } from '../../core/plan/model.ts';
import { recreateWarnings } from '../../core/report/history.ts';
import type { NodeFailure, NodeReport, OperationReport } from '../../core/report/reports.ts';
import { findRecreateRemainder } from '../../core/report/unfinished-recreate.ts';
import type { NodeRecord, Operation, LabState } from '../../core/state/model.ts';
import { activeFaults, faultNodes } from '../../core/state/network-faults.ts';
import { recordedPower } from '../../core/state/power.ts';
import { activeForwards } from '../../core/state/queries.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import type { NodeRun } from './effects.ts';
import type { OperationOutcome } from './operation.ts';
import type { EnginePorts } from './ports.ts';

/** Builds a command's report. `outcome` is null if no operation was needed. */
export function operationReport(
  state: LabState,
  outcome: OperationOutcome | null,
  nodes: readonly NodeReport[],
): OperationReport {
  const summary =
    outcome === null
      ? ({ operationId: null, status: 'complete', steps: [], failures: [] } as const)
      : summarizeOperation(outcome.operation, outcome.runs);
  const remainder = outcome?.operation.command === 'recreate' && findRecreateRemainder(outcome.operation, state);
  return { ...summary, nodes, retained: state.retained, ...(remainder !== false && { remainder }) };
}

/** Adds failures that were found after the operation had closed. */
export function withNodeFailures(report: OperationReport, added: readonly NodeFailure[]): OperationReport {
  if (added.length === 0) return report;
  const isPartial = report.nodes.some(({ name }) => added.every(({ node }) => node !== name));
  const status = isPartial ? 'partial' : 'error';
  return {
    ...report,
    status: report.status === 'complete' ? status : report.status,
    failures: [...report.failures, ...added],
  };
}

function summarizeOperation(
  operation: Operation,
  runs: ReadonlyMap<NodeName, NodeRun>,
): Pick<OperationReport, 'operationId' | 'status' | 'steps' | 'failures'> {
  // Order failures by the operation's scope, with lab-wide work last.
  const names = new Set<NodeName>([...operation.scope, ...runs.keys()]);
  const failures = [...names].flatMap((name): readonly NodeFailure[] => {
    const run = runs.get(name);
    return run?.failures.map((failure) => ({ node: nodeOrNull(name), stage: run.stage ?? 'unknown', failure })) ?? [];
  });
  const { status } = operation;
  return {
    operationId: operation.id,
    status: status === 'complete' || status === 'partial' || status === 'cancelled' ? status : 'error',
    steps: operation.steps.map(({ action, state }) => ({ node: nodeOrNull(action.node), kind: action.kind, state })),
    failures,
  };
}

function nodeOrNull(name: NodeName): NodeName | null {
  return name === noNode ? null : name;
}

/** Describes one node from its state after the command. */
export function nodeReport(
  record: NodeRecord,
  details: {
    readonly outcome: Outcome | null;
    /** The intended action. It is reported only if it was performed. */
    readonly action: NodeReport['action'];
    /** The node's state before the command. Null for a new node. */
    readonly before: NodeRecord | null;
    readonly state: Pick<LabState, 'lab' | 'nodes' | 'replacements'>;
    readonly run: NodeRun | null;
  },
): NodeReport {
  const { state, run, before } = details;
  const user = state.lab === null ? undefined : record.labSettings.envelope.user;
  const ports = isRunning(record) ? activeForwards(record) : [];
  return {
    name: record.name,
    outcome: details.outcome,
    action: performedAction(details.action === 'started' ? startAction(before, record) : details.action, run),
    state: reportedState(record, run),
    ready: isReady(record, run),
    address: record.address,
    ssh:
      user === undefined || record.sshPort === null || !isRunning(record)
        ? null
        : { host: '127.0.0.1', port: record.sshPort, user },
    ...(ports.length === 0 ? {} : { ports }),
    accelerator:
      record.machine === null ? null : { name: record.machine.accelerator, reason: record.machine.acceleratorReason },
    warnings: [
      ...guestWarnings(record, state),
      ...recreateWarnings(state, record.name),
      ...faultWarnings(record, state),
    ],
    // Do not repeat the repairs of an earlier command.
    repairs: run?.done.includes('set_up_guest') === true ? (record.guest?.repairs ?? []) : [],
  };
}

/** Network faults outlast a VM, so a node can be ready and still be cut off from its peers. */
function faultWarnings(record: NodeRecord, { lab }: Pick<LabState, 'lab'>): readonly Warning[] {
  if (!isRunning(record)) return [];
  return activeFaults(lab)
    .filter((fault) => faultNodes(fault).includes(record.name))
    .map((fault) => warning('network_fault', { fault }));
}

function startAction(before: NodeRecord | null, after: NodeRecord): NodeReport['action'] {
  if (before?.suspended !== undefined) return 'resumed';
  // A VM that was paused, or that ignored a shutdown request, keeps its process and does not count as started.
  return before !== null && before.process?.pid === after.process?.pid ? 'none' : 'started';
}

function performedAction(intended: NodeReport['action'], run: NodeRun | null): NodeReport['action'] {
  if (run === null) return 'none';
  // A VM counts as created or started even if guest setup fails, but a resize needs the guest's confirmation.
  if (run.stage === null || (run.stage === 'set_up_guest' && intended !== 'resized')) return intended;
  return run.failures.length > 0 ? 'failed' : 'none';
}

function reportedState(record: NodeRecord, run: NodeRun | null): NodeReport['state'] {
  if (record.phase === 'destroyed') return 'destroyed';
  if (run?.rolledBack === true) return reportedPower(record);
  if (run !== null && run.stage !== null && run.failures.length === 0) return 'pending';
  if (run !== null && run.failures.length > 0 && run.stage !== 'set_up_guest') return 'error';
  return reportedPower(record);
}

function isRunning(record: NodeRecord): boolean {
  return reportedPower(record) === 'running';
}

function reportedPower(record: NodeRecord): 'running' | 'stopped' | 'suspended' | 'unknown' {
  if (record.suspended !== undefined) return 'suspended';
  const power = recordedPower(record);
  return power === 'launched' ? 'unknown' : power;
}

/** After a start or a failed step, a guest is not ready until it has responded again. */
function isReady(record: NodeRecord, run: NodeRun | null): boolean {
  if (record.guest === null || !isRunning(record) || (run !== null && run.stage !== null)) return false;
  const isSetUp = record.guestSetup.state === 'complete';
  const startedWithoutLogin = run?.done.includes('start_vm') === true && !run.done.includes('set_up_guest');
  return isSetUp && !startedWithoutLogin;
}

/**
 * Warns about guest updates that the command made necessary on nodes outside its scope, for example by
 * moving the control role. Updates that were already pending are left to `status`, and peer host keys have their own
 * warning.
 */
export function warnAboutAffectedNodes(
  { events, identifiers: { sha256 } }: Pick<EnginePorts, 'events' | 'identifiers'>,
  change: { readonly before: LabState; readonly after: LabState; readonly scope: readonly NodeName[] },
): void {
  const pendingUpdates = (state: LabState, name: NodeName): readonly Warning[] => {
    const record = state.nodes[name];
    if (record === undefined) return [];
    const revoke = pendingGuestUpdates(record, state).includes('control_revoke')
      ? [warning('control_key_outdated', { node: name })]
      : [];
    return [...revoke, ...staleHostsWarnings(record, { state, sha256 })];
  };
  for (const { name } of Object.values(change.after.nodes)) {
    if (change.scope.includes(name)) continue;
    const alreadyPending = pendingUpdates(change.before, name).map(({ reason }) => reason);
    for (const each of pendingUpdates(change.after, name)) {
      if (!alreadyPending.includes(each.reason)) events.emit({ kind: 'warning', node: name, warning: each });
    }
  }
}

export function announceFailures(
  { events }: Pick<EnginePorts, 'events'>,
  node: NodeName,
  failures: readonly Failure[],
): void {
  for (const failure of failures) events.emit({ kind: 'node_failed', node, failure });
}

/** Returns a warning if the VM was stopped without a clean shutdown. */
export function stopWarnings(record: NodeRecord): readonly Warning[] {
  const { stoppedBy } = record.vm.outputs;
  if (stoppedBy === 'signal') return [warning('stopped_by_signal', {})];
  if (stoppedBy === 'quit') return [warning('stopped_by_quit', {})];
  return [];
}
