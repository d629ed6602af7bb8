// Commands that inspect or repair the state: `status`, `history` and `recover`.
import type { LabPorts } from '../../api/environment.ts';
import { failure, ok } from '../../core/errors/result.ts';
import { type RecoverReport, adoptedNothing } from '../../core/report/reports.ts';
import { formatCommand } from '../../ui/errors.ts';
import { adoptText, historyText, operationHistoryText, recoverJson, recoverText } from '../../ui/history.ts';
import { statusJson, statusText } from '../../ui/status.ts';
import { suggestedByWarnings } from '../../ui/warnings.ts';
import { type Command, type CommandResult, type Invocation, success, usageError, withPorts } from '../command.ts';
import { nodesArgument, selectedNodes, yesOption } from '../options.ts';
import { suggestionOptions } from '../outcomes.ts';

export const statusCommand: Command = {
  name: 'status',
  summary: 'Show the status of each node',
  arguments: [nodesArgument],
  options: [{ flags: '--check', description: 'Also log in to each running node and correct its clock' }],
  examples: ['paddock status', 'paddock status --check', 'paddock status meta --json'],
  run: withPorts(async (ports, invocation) => {
    const { status } = await import('../../engine/commands/status.ts');
    const report = await status(ports, {
      scope: selectedNodes(invocation),
      ...(invocation.options['check'] === true ? { guestProbe: { signal: invocation.signal } } : {}),
    });
    if (!report.ok) return report;
    const commandOptions = await suggestionOptions(
      report.value.nodes.flatMap(({ resize, warnings, guest }) => [
        resize?.next ?? null,
        ...suggestedByWarnings([...warnings, ...(guest?.undone ?? [])]),
      ]),
      invocation,
    );
    return success({
      document: statusJson(report.value, commandOptions),
      text: statusText(report.value, commandOptions),
    });
  }),
};

export const historyCommand: Command = {
  name: 'history',
  summary: 'List past operations, newest first',
  arguments: [],
  options: [],
  examples: ['paddock history', 'paddock history --json'],
  async run(invocation) {
    const ports = invocation.readOnlyPorts();
    if (!ports.ok) return ports;
    const { history } = await import('../../engine/commands/history.ts');
    const report = await history(ports.value);
    if (!report.ok) return report;
    return success({ document: report.value, text: historyText(report.value) });
  },
};

export const historyShowCommand: Command = {
  name: 'history show',
  summary: 'Show the inputs, steps and failures of an operation',
  arguments: [{ name: 'id', required: true, variadic: false, description: 'Operation UUID or a prefix of it' }],
  options: [],
  examples: ['paddock history show 1f0c9a4e'],
  async run(invocation) {
    const ports = invocation.readOnlyPorts();
    if (!ports.ok) return ports;
    const { operationDetails } = await import('../../engine/commands/history.ts');
    const found = await operationDetails(ports.value, invocation.arguments[0] ?? '');
    if (!found.ok) return found;
    const commandOptions = { ...invocation.commandOptions, file: null };
    // `again` is the command that repeats the operation.
    const { again } = found.value;
    return success({
      document: { ...found.value, again: again === null ? null : formatCommand(again, commandOptions) },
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
    const ports = await invocation.ports();
    if (!ports.ok) return ports;
    if (shouldAdopt) return runAdopt(ports.value, invocation);
    const { recover } = await import('../../engine/commands/recover.ts');
    const report = await recover(ports.value, {
      dryRun: invocation.options['dryRun'] === true,
      accept: accepted ? { nodes } : null,
      yes: invocation.options['yes'] === true,
      signal: invocation.signal,
    });
    if (!report.ok) return report;
    return recoverOutcome(report.value, invocation);
  },
};

async function runAdopt(ports: LabPorts, { options, signal }: Invocation): Promise<CommandResult> {
  const { adopt, requireAdopted } = await import('../../engine/commands/adopt.ts');
  const dryRun = options['dryRun'] === true;
  const report = await adopt(ports, { yes: options['yes'] === true, dryRun, signal });
  if (!report.ok) return report;
  const output = { document: report.value, text: adoptText(report.value, { dryRun }) };
  const verified = dryRun ? ok(undefined) : await requireAdopted(ports);
  if (verified.ok) return success(output);
  const status = adoptedNothing(report.value) ? 'error' : 'partial';
  return { kind: 'failed', failures: verified.failures, report: { ...output, status } };
}

async function recoverOutcome(report: RecoverReport, invocation: Invocation): Promise<CommandResult> {
  const steps = report.operations.flatMap((operation) => operation.steps);
  const commandOptions = await suggestionOptions(
    steps.map(({ next }) => next),
    invocation,
  );
  const output = { document: recoverJson(report, commandOptions), text: recoverText(report, commandOptions) };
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
