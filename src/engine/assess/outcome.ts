// Reports what an assessed command did to each node.
import { findCreatingOperation } from '../../core/plan/blockers.ts';
import type { OperationReport, NodeReport } from '../../core/report/reports.ts';
import { leavesNoData } from '../../core/state/disks.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { warning, type Warning } from '../../core/warnings/catalog.ts';
import { monitorWarnings } from '../inspect/vms.ts';
import type { NodeRun } from '../runtime/effects.ts';
import type { OperationOutcome } from '../runtime/operation.ts';
import { nodeReport, operationReport, stopWarnings } from '../runtime/report.ts';
import type { Assessment } from './host.ts';
import type { NodeNeed, Need } from './needs.ts';

/** `outcome` is null if no operation was needed. */
export function assessedReport(
  { needs, plan }: Assessment,
  state: LabState,
  outcome: OperationOutcome | null,
): OperationReport {
  const plannedNodes = new Map(plan?.nodes.map((node) => [node.name, node]));
  const nodes: NodeReport[] = [];
  for (const node of needs) {
    const record = state.nodes[node.name];
    if (record === undefined) continue;
    const planned = plannedNodes.get(node.name);
    const run = outcome?.runs.get(node.name) ?? null;
    const report = nodeReport(record, {
      outcome: planned?.outcome ?? null,
      action: intendedAction(node),
      before: node.record,
      state,
      run,
    });
    const warnings = [...report.warnings, ...processWarnings(node, record, run), ...skipWarnings(node, report)];
    if (plan === null && node.need === 'nothing') warnings.push(...monitorWarnings(node.evidence));
    const variables = node.grant.kind === 'resize' ? (planned?.leaves ?? []) : [];
    if (variables.length > 0) warnings.push(warning('variables_not_applied', { node: node.name, variables }));
    // A guest that needed setup is ready only if the command waited for that step.
    const ready = report.ready && (node.need !== 'set_up' || run?.done.includes('set_up_guest') === true);
    const cleanup = plan !== null && run?.stage === null ? describeRecreateCleanup(node, state) : [];
    // `up` applies names, persistence and protection without a step of their own.
    const isUpdated =
      node.grant.kind === 'converge' && outcome?.operation.status === 'complete' && (planned?.changes.length ?? 0) > 0;
    const action = report.action === 'none' && isUpdated ? 'updated' : report.action;
    nodes.push({ ...report, action, ready, warnings, repairs: [...cleanup, ...report.repairs] });
  }
  return operationReport(state, outcome, nodes);
}

function processWarnings(node: NodeNeed, record: NodeRecord, run: NodeRun | null): readonly Warning[] {
  const { need } = node;
  // A new QEMU process reopens its disks and shares, so warnings about the old process no longer apply.
  const mayBeNew = need === 'restart' || need === 'resize' || need === 'replace';
  const isNew = mayBeNew && node.record?.process?.pid !== record.process?.pid;
  return [...(isNew ? [] : node.warnings), ...(attemptedShutdown(node, run) ? stopWarnings(record) : [])];
}

/** Explains why `stop` or `resume` left a node as it was. */
function skipWarnings({ grant, need }: NodeNeed, { name: node, state }: NodeReport): readonly Warning[] {
  if (grant.kind === 'stop' && state === 'suspended') return [warning('still_suspended', { node })];
  return grant.kind === 'start' && need === 'nothing' && state === 'stopped'
    ? [warning('not_suspended', { node })]
    : [];
}

/** True if the command asked the guest to shut down. Only then does an unclean shutdown deserve a warning. */
function attemptedShutdown({ grant, need, launched, record }: NodeNeed, run: NodeRun | null): boolean {
  if (grant.kind === 'destroy' && record !== null && leavesNoData(record, grant)) return false;
  return (
    need !== 'nothing' &&
    launched !== 'other' &&
    (grant.kind === 'restart' || ((grant.kind === 'stop' || grant.kind === 'destroy') && !grant.force)) &&
    run !== null &&
    run.stage !== 'stop_vm'
  );
}

const reportedActions = {
  create: 'created',
  start: 'started',
  restart: 'restarted',
  resize: 'resized',
  replace: 'recreated',
  finish: 'none',
  set_up: 'none',
  forward: 'updated',
  stop: 'stopped',
  suspend: 'suspended',
  destroy: 'destroyed',
  nothing: 'none',
} as const satisfies Record<Need, NodeReport['action']>;

function intendedAction(node: NodeNeed): NodeReport['action'] {
  if (node.changesForwards || node.need === 'forward') return 'updated';
  // A resumed recreate reports `recreated` even if it only had to remove the superseded instance.
  return node.grant.kind === 'recreate' && node.need !== 'create' ? 'recreated' : reportedActions[node.need];
}

/** Describes how the command rolled back or completed an interrupted recreate. */
function describeRecreateCleanup({ name, need, others, grant }: NodeNeed, state: LabState): readonly string[] {
  if (need === 'replace') return [];
  const operation = findCreatingOperation(state, name);
  const recreate = operation === null ? 'an earlier recreate' : `recreate (operation ${operation})`;
  if (others.replacement !== null && grant.kind === 'converge') {
    return [`${recreate} was rolled back: the replacement was removed, and ${name} keeps its original instance`];
  }
  const isPending = state.replacements[name] !== undefined;
  return others.superseded.length === 0 || isPending
    ? []
    : [`${recreate} was finished: the superseded instance was removed`];
}
