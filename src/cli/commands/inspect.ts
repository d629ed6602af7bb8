// Commands that inspect or repair the state: `status`, `history` and `recover`.
import { operations, type RequestOf } from '../../api/operations.ts';
import { failure, usageError } from '../../core/errors/result.ts';
import { type RecoverReport, adoptedNothing } from '../../core/report/reports.ts';
import { formatCommand } from '../../ui/errors.ts';
import { adoptText, historyText, operationHistoryText, recoverJson, recoverText } from '../../ui/history.ts';
import { success, suggestionOptions } from '../../ui/outcomes.ts';
import { statusOutcome } from '../../ui/results.ts';
import { type Command, type CommandResult, type Invocation, suggestionContext } from '../command.ts';
import { flag, nodesArgument, selectedNodes, yesOption } from '../options.ts';

/** The exit status of `status --check --exit-code` for an unhealthy node. */
const unhealthyExit = 10;

export const statusCommand: Command = {
  name: 'status',
  summary: 'Show the status of each node',
  arguments: [nodesArgument],
  options: [
    { flags: '--check', description: 'Also log in to each running node, correct its clock and name its failed units' },
    { flags: '--exit-code', description: 'With --check, exit with status 10 unless all are healthy' },
  ],
  examples: ['paddock status', 'paddock status --check', 'paddock status meta --json'],
  async run(invocation) {
    const setsExit = flag(invocation, 'exitCode');
    if (setsExit && !flag(invocation, 'check')) return usageError('--exit-code requires --check');
    const report = await operations.status(
      { nodes: selectedNodes(invocation), check: flag(invocation, 'check') },
      invocation,
    );
    if (!report.ok) return report;
    const outcome = await statusOutcome(report.value, suggestionContext(invocation));
    const { nodes } = report.value;
    const isHealthy = nodes.length > 0 && nodes.every(({ healthy }) => healthy === true);
    return setsExit && !isHealthy ? { ...outcome, exit: unhealthyExit } : outcome;
  },
};

export const historyCommand: Command = {
  name: 'history',
  summary: 'List past operations, newest first',
  arguments: [],
  options: [],
  examples: ['paddock history', 'paddock history --json'],
  async run(invocation) {
    const report = await operations.history({}, invocation);
    if (!report.ok) return report;
    return success({ json: report.value, text: historyText(report.value, invocation.commandOptions) });
  },
};

export const historyShowCommand: Command = {
  name: 'history show',
  summary: 'Show the inputs, steps and failures of an operation',
  arguments: [{ name: 'id', required: true, variadic: false, description: 'Operation UUID or a prefix of it' }],
  options: [],
  examples: ['paddock history show 1f0c9a4e'],
  async run(invocation) {
    const found = await operations['history show']({ id: invocation.arguments[0] ?? '' }, invocation);
    if (!found.ok) return found;
    const commandOptions = { ...invocation.commandOptions, file: null };
    // `again` is the command that repeats the operation.
    const { again } = found.value;
    return success({
      json: { ...found.value, again: again === null ? null : formatCommand(again, commandOptions) },
      text: operationHistoryText(found.value, commandOptions),
    });
  },
};

export const recoverCommand: Command = {
  name: 'recover',
  summary: 'Reconcile the state after an interrupted command',
  details: 'Does not start, stop or delete anything.',
  arguments: [nodesArgument],
  options: [
    { flags: '--dry-run', description: 'Show the findings without updating the state' },
    { flags: '--adopt', description: 'Rebuild lost or damaged state from existing VMs and disks, after confirmation' },
    yesOption,
    { flags: '--accept', description: 'Confirm that unverifiable steps left nothing behind' },
  ],
  examples: [
    'paddock recover --dry-run',
    'paddock recover',
    'paddock recover --accept node-1',
    'paddock recover --adopt',
  ],
  async run(invocation) {
    const accepted = invocation.options['accept'] === true;
    const nodes = selectedNodes(invocation);
    if (nodes !== null && !accepted) return usageError('node names can only be used with --accept');
    const shouldAdopt = invocation.options['adopt'] === true;
    if (shouldAdopt && accepted) return usageError('--adopt cannot be used with --accept');
    const request = { dryRun: flag(invocation, 'dryRun'), yes: flag(invocation, 'yes') };
    if (shouldAdopt) return runAdopt(request, invocation);
    const report = await operations.recover({ ...request, nodes, accept: accepted }, invocation);
    if (!report.ok) return report;
    return recoverOutcome(report.value, invocation);
  },
};

async function runAdopt(request: RequestOf<'adopt'>, invocation: Invocation): Promise<CommandResult> {
  const adopted = await operations.adopt(request, invocation);
  if (!adopted.ok) return adopted;
  const { report, failures } = adopted.value;
  const output = { json: report, text: adoptText(report, request, invocation.commandOptions) };
  if (failures.length === 0) return success(output);
  return { kind: 'failed', failures, report: { ...output, status: adoptedNothing(report) ? 'error' : 'partial' } };
}

async function recoverOutcome(report: RecoverReport, invocation: Invocation): Promise<CommandResult> {
  const steps = report.operations.flatMap((operation) => operation.steps);
  const commandOptions = await suggestionOptions(
    [...steps.map(({ next }) => next), ...report.operations.flatMap(({ next = [] }) => next)],
    suggestionContext(invocation),
  );
  const output = { json: recoverJson(report, commandOptions), text: recoverText(report, commandOptions) };
  const undecided = report.operations.filter((operation) =>
    operation.steps.some(
      ({ verdict, evidence }) => verdict === 'manual' || (verdict === 'retry' && evidence.seen.kind === 'unknown'),
    ),
  );
  if (undecided.length === 0 || report.dryRun) return success(output);
  const failures = undecided.map(({ id, command, steps }) =>
    failure('recovery_undecided', {
      operationId: id,
      command,
      evidence: steps.flatMap((step) => step.check ?? []),
      manual: steps.some(({ verdict }) => verdict === 'manual'),
    }),
  );
  return { kind: 'failed', failures, report: { ...output, status: 'error' } };
}
