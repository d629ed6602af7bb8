// Output of `history` and `recover`: past operations, and the recovery of interrupted operations.
import {
  adoptedNothing,
  type AdoptReport,
  type HistoryReport,
  type OperationHistory,
  type PastOperation,
  type PastStep,
  type RecoveredStep,
  type RecoverReport,
} from '../../core/report/reports.ts';
import type { RecoverDocument } from '../../core/report/schemas.ts';
import { formatCommand, type InvocationOptions, stderrLines } from '../../ui/errors.ts';
import { columnWidths, formatDuration, formatTable, formatTime, type Terminal } from '../../ui/format.ts';

/** Renders a table with one row per operation. */
export function historyText({ note, operations, damaged }: HistoryReport, terminal: Terminal): string {
  const header = ['ID', 'STARTED (UTC)', 'TIME', 'COMMAND', 'STATUS', 'STEPS', 'NODES'];
  const rows = operations.map((operation) => [
    operation.id.slice(0, 8),
    formatTime(operation.startedAt),
    formatDuration(operation.durationMs),
    commandLabel(operation),
    operation.status,
    `${operation.steps.complete}/${operation.steps.all}`,
    operation.nodes.join(', ') || '-',
  ]);
  return [
    ...(note === null ? [] : [`note: ${note}`]),
    ...(rows.length === 0 ? ['no operations recorded'] : formatTable(header, rows, terminal)),
    ...damaged.map(({ file, problem }) => `warning: cannot read ${file} (${problem})`),
  ].join('\n');
}

function commandLabel({ command, snapshot }: Pick<PastOperation, 'command' | 'snapshot'>): string {
  return snapshot === undefined ? command : `${command} ${snapshot}`;
}

/** Renders one operation: its inputs, a timeline of its steps, any failures, and the command that repeats it. */
export function operationHistoryText(operation: OperationHistory, options: InvocationOptions): string {
  const { id, status, durationMs, steps, failedCommand, again } = operation;
  const duration = durationMs === null ? '' : `, ${formatDuration(durationMs)}`;
  const hasLostSteps = steps.some(({ state }) => state === 'lost');
  return [
    `operation ${id}: ${commandLabel(operation)}, ${status}${duration}`,
    ...operationFields(operation),
    '',
    ...stepTimeline(operation, options),
    ...(hasLostSteps ? ['lost: the command was interrupted during this step, so its result is unknown'] : []),
    ...steps.flatMap((step) => (step.error === null ? [] : [`failed: ${step.id}: ${step.error.message}`])),
    ...(failedCommand === null ? [] : failedProgramLines(failedCommand)),
    ...(again === null ? [] : [`rerun: ${formatCommand(again, { ...options, file: null })}`]),
  ].join('\n');
}

function operationFields(operation: OperationHistory): readonly string[] {
  const { startedAt, endedAt, status, nodes, manifest, inputs, planHash } = operation;
  return [
    `started   ${startedAt}`,
    `ended     ${endedAt ?? explainMissingEndTime(status)}`,
    `nodes     ${nodes.join(', ') || '-'}`,
    ...(manifest === null ? [] : [`manifest  ${manifest.path}`, `sha256    ${manifest.sha256}`]),
    ...(inputs === null ? [] : [`inputs    ${inputs}`]),
    ...(planHash === null ? [] : [`plan      ${planHash}`]),
  ];
}

function explainMissingEndTime(status: PastOperation['status']): string {
  if (status === 'open') return 'not yet';
  const cause = 'unknown: killed or host went down';
  if (status === 'complete') return `${cause}; all steps had finished`;
  return status === 'superseded' ? `${cause}; the next command took over` : `${cause}; recovered later`;
}

function failedProgramLines(command: NonNullable<OperationHistory['failedCommand']>): readonly string[] {
  const exit = command.timedOut ? 'timed out' : (command.signal ?? `status ${String(command.exitStatus)}`);
  return [`command: ${[command.name, ...command.argv].join(' ')} (${exit})`, ...stderrLines(command.stderr)];
}

const chartWidth = 80;
const minBarWidth = 12;
const maxBarWidth = 40;

/** Renders the steps as a Gantt chart. The bars use the remaining width, and are omitted if too little remains. */
export function stepTimeline(
  operation: Pick<OperationHistory, 'startedAt' | 'endedAt' | 'steps'>,
  terminal: Terminal,
): readonly string[] {
  const { startedAt, endedAt, steps } = operation;
  if (steps.length === 0) return [];
  const header = ['NODE', 'STEP', 'STATE', 'TIME'];
  const cells = (step: PastStep): readonly string[] => [
    step.node ?? '-',
    step.disk === null ? step.kind : `${step.kind} (${step.disk})`,
    step.state,
    formatDuration(step.durationMs),
  ];
  const usedWidth = columnWidths(header, steps.map(cells)).reduce((sum, column) => sum + column + 2, 0);
  const width = Math.min(maxBarWidth, Math.min(chartWidth, terminal.columns ?? chartWidth) - usedWidth - '?'.length);
  if (width < minBarWidth) return formatTable(header, steps.map(cells), terminal);

  const times = [endedAt, ...steps.flatMap((step) => [step.startedAt, step.endedAt])].filter((time) => time !== null);
  const startMs = Date.parse(startedAt);
  const totalMs = Math.max(1, ...times.map((time) => Date.parse(time) - startMs));
  const columnAt = (time: string): number =>
    Math.min(width - 1, Math.max(0, Math.floor(((Date.parse(time) - startMs) / totalMs) * width)));
  const axis = `0${(endedAt === null ? '?' : formatDuration(totalMs)).padStart(width)}`;
  return formatTable(
    [...header, axis],
    steps.map((step) => [...cells(step), timelineBar(step, columnAt)]),
    terminal,
  );
}

/** Draws `·` until the step starts, `█` while it runs, and `?` if its end time is unknown. */
function timelineBar({ startedAt, endedAt }: PastStep, columnAt: (time: string) => number): string {
  if (startedAt === null) return '';
  const start = columnAt(startedAt);
  // A step can end before it starts if the host clock was set back.
  const bar = endedAt === null ? '█?' : '█'.repeat(Math.max(1, columnAt(endedAt) - start + 1));
  return '·'.repeat(start) + bar;
}

/** Renders the unfinished steps of each interrupted operation, with the evidence and verdict for each step. */
export function recoverText({ dryRun, operations, accepted }: RecoverReport, options: InvocationOptions): string {
  if (operations.length === 0 && accepted === undefined) return 'nothing to recover';
  if (accepted?.length === 0) return 'nothing to recover, and no VM needs --accept';
  const verb = dryRun ? 'would be' : 'is';
  return [
    ...operations.flatMap(({ id, command, status, steps, next = [] }) => [
      `operation ${id} (${command})`,
      ...recoveredStepLines(steps, options, { showsNext: next.length === 0 }),
      `the operation ${verb} ${status === 'closed' ? 'recovered' : 'left open'}`,
      ...next.map((each) => `next: ${formatCommand(each, options)}`),
    ]),
    ...(accepted ?? []).map(({ node }) => `${node}: the VM ${verb} recorded as stopped`),
  ].join('\n');
}

function recoveredStepLines(
  steps: readonly RecoveredStep[],
  options: InvocationOptions,
  { showsNext }: { readonly showsNext: boolean },
): readonly string[] {
  if (steps.length === 0) return [];
  const rows = steps.map((step) => [
    step.node ?? '-',
    step.kind,
    step.recorded,
    describeEvidence(step),
    step.accepted ? `${step.verdict} (accepted)` : step.verdict,
    ...(showsNext ? [step.next === null ? '' : formatCommand(step.next, options)] : []),
  ]);
  return [
    ...formatTable(['NODE', 'STEP', 'RECORDED', 'OBSERVED', 'VERDICT', ...(showsNext ? ['NEXT'] : [])], rows, options),
    ...steps.flatMap(({ id, check }) => (check === null ? [] : [`check: ${id}: ${check}`])),
  ];
}

function describeEvidence({ evidence }: RecoveredStep): string {
  const { seen } = evidence;
  if (evidence.about === 'nothing') return '-';
  if ('why' in seen) return `${seen.kind}: ${seen.why}`;
  return `${evidence.about} ${seen.kind}${seen.kind === 'running' && seen.paused ? ' (paused)' : ''}`;
}

export function recoverJson(
  { dryRun, operations, accepted }: RecoverReport,
  options: InvocationOptions,
): RecoverDocument {
  return {
    dryRun,
    operations: operations.map(({ next, ...operation }) => ({
      ...operation,
      ...(next && { next: next.map((each) => formatCommand(each, options)) }),
      steps: operation.steps.map((step) => ({
        ...step,
        next: step.next === null ? null : formatCommand(step.next, options),
      })),
    })),
    ...(accepted === undefined ? {} : { accepted }),
  };
}

/** Renders the orphaned nodes and disks that `recover --adopt` adds to the state. */
export function adoptText(report: AdoptReport, { dryRun }: { readonly dryRun: boolean }, terminal: Terminal): string {
  const { damaged, adopted, retained, leftAlone: skipped } = report;
  const header = [dryRun ? 'WOULD ADOPT' : 'ADOPTED', 'ADDRESS', 'STATE', 'PID', 'DIRECTORY'];
  const rows = adopted.map((node) => [node.name, node.address, node.state, String(node.pid ?? '-'), node.folder]);
  const lines = [
    ...(damaged === null
      ? []
      : [`cannot read ${damaged}; a new state version ${dryRun ? 'would supersede' : 'supersedes'} it`]),
    ...(rows.length === 0 ? [] : formatTable(header, rows, terminal)),
    ...retained.map(({ node, disk, file }) => `retained disk: ${disk} of ${node}, ${file}`),
    ...skipped.map(({ path, problem }) => `skipped: ${path}: ${problem}`),
  ];
  if (adoptedNothing(report))
    lines.push(skipped.length === 0 ? 'no orphaned nodes or disks found' : 'nothing was adopted');
  else if (dryRun) lines.push('nothing was changed; to update the state, repeat the command without --dry-run');
  return lines.join('\n');
}
