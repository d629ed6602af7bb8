// Converts operation reports to command outcomes, with the commands to suggest next.
import { lastManifestPath } from '../api/manifest.ts';
import type { Uuid } from '../core/base/primitives.ts';
import { describeFailure } from '../core/errors/catalog.ts';
import type { NextCommand } from '../core/errors/classes.ts';
import { failure, type Failure, type Reason, type Result } from '../core/errors/result.ts';
import type { OperationReport } from '../core/report/reports.ts';
import { type InvocationOptions, formatCommand, takesManifest } from '../ui/errors.ts';
import { operationJson, operationText } from '../ui/status.ts';
import { suggestedByWarnings } from '../ui/warnings.ts';
import { type Command, type CommandOutcome, type Invocation, success } from './command.ts';
import { reorderedSnapshotCommand } from './hints.ts';
import { fileOption } from './options.ts';

interface OperationContext extends Invocation {
  /** Returns the path of an operation's saved manifest. Set only by commands that read a manifest. */
  readonly savedManifest?: (operationId: Uuid) => string;
}

/** The flags that a retry repeats. `--yes` and `--expect-plan` are omitted, because they approve only one run. */
const retryFlags = {
  force: '--force',
  restart: '--restart',
  rollback: '--rollback',
  shares: '--shares',
  deletePersistent: '--delete-persistent',
  purge: '--purge',
  diskOnly: '--disk-only',
} as const;

/** Flags that cannot be combined with node names. */
const labWideFlags: readonly string[] = ['--delete-persistent', '--purge'];

const manualRepairReasons: ReadonlySet<Reason> = new Set<Reason>([
  'data_disk_broken',
  'image_chain_broken',
  'guest_identity',
  'disk_deleted',
  'guest_unwritten',
]);

/** Converts the result of a mutating operation to a command outcome, with a retry command if it is incomplete. */
export async function operationOutcome(
  command: string,
  result: Result<OperationReport>,
  context: OperationContext,
): Promise<CommandOutcome> {
  if (!result.ok) return refusedOutcome(command, result.failures, context);
  const report = result.value;
  const failures = report.failures.map((entry) => entry.failure);
  const suggestions = [
    ...suggestedByFailures(failures),
    ...suggestedByWarnings(report.nodes.flatMap(({ warnings }) => warnings)),
  ];
  const commandOptions =
    context.savedManifest === undefined ? await suggestionOptions(suggestions, context) : context.commandOptions;
  const output = {
    document: operationJson(report, commandOptions),
    text: operationText(command, report, commandOptions),
  };
  const { status } = report;
  if (status === 'complete' && report.nodes.length === 0 && (command === 'start' || command === 'restart')) {
    const up = formatCommand(['up'], await suggestionOptions([['up']], context));
    return success({
      document: { ...output.document, next: [up] },
      text: `${output.text}; the lab has no nodes\nnext: ${up}`,
    });
  }
  if (status === 'complete') return success(output);
  // Unfinished nodes are pending rather than failed, so an interrupted command may have no other failure.
  const all =
    status === 'cancelled' ? [...failures, failure('interrupted', { command, leaves: 'machines' })] : failures;
  // A retry would fail in the same way until the user has repaired the node.
  const retryArgs =
    failures.length > 0 && failures.every(needsManualRepair) ? null : retryCommand(command, report, context);
  const retry =
    retryArgs === null
      ? null
      : formatCommand(retryArgs, { ...context.commandOptions, file: retryManifest(report, context) });
  const failureNodes = report.failures.map(({ node }) => node);
  return { kind: 'failed', failures: all, report: { ...output, status, retry, failureNodes } };
}

async function refusedOutcome(
  command: string,
  failures: readonly Failure[],
  { arguments: args, options, commandOptions, readOnlyPorts }: Invocation,
): Promise<CommandOutcome> {
  const refused = { kind: 'failed', failures, report: null } as const;
  const ports = command.startsWith('snapshot ') ? readOnlyPorts() : null;
  const state = ports?.ok === true ? await ports.value.store.read() : null;
  if (state?.ok !== true) return refused;
  const reordered = reorderedSnapshotCommand(command, args, { failures, nodes: Object.keys(state.value?.nodes ?? {}) });
  if (reordered === null) return refused;
  return { ...refused, firstSuggestion: formatCommand([...reordered, ...repeatedFlags(options)], commandOptions) };
}

function repeatedFlags(options: Invocation['options']): readonly string[] {
  return Object.entries(retryFlags).flatMap(([name, flag]) => (options[name] === true ? [flag] : []));
}

/** Returns the command that resumes only the unfinished work, or null if the operation is complete. */
export function retryCommand(
  command: string,
  report: OperationReport,
  { arguments: names, options }: Pick<Invocation, 'arguments' | 'options'>,
): NextCommand | null {
  if (report.status === 'complete') return null;
  const flags = repeatedFlags(options);
  const args = [...command.split(' '), ...flags, ...(options['wait'] === false ? ['--no-wait'] : [])];
  if (command === 'purge' || flags.some((flag) => labWideFlags.includes(flag))) return args;
  // The nodes of a snapshot succeed or fail together.
  if (command.startsWith('snapshot ')) return [...args, ...names];
  const unfinished = unfinishedNodes(report);
  const originalScope = options['all'] === true ? ['--all'] : names;
  return [
    ...args,
    ...(unfinished.length === 0 || unfinished.length === report.nodes.length ? originalScope : unfinished),
  ];
}

/** Returns the options for suggested commands. If a suggestion reads a manifest, `-f` names the lab's manifest. */
export async function suggestionOptions(
  suggestions: readonly (NextCommand | null)[],
  { commandOptions, cwd, readOnlyPorts }: Invocation,
): Promise<InvocationOptions> {
  // The manifest of this lab is wrong for a command that creates another.
  if (!suggestions.some((next) => next !== null && takesManifest(next) && !next.includes('--lab')))
    return commandOptions;
  const ports = readOnlyPorts();
  return ports.ok ? { ...commandOptions, file: await lastManifestPath(ports.value, cwd) } : commandOptions;
}

/** Returns the options for the commands that an outcome suggests. */
export async function suggestionOptionsAfter(
  outcome: CommandOutcome,
  { command, invocation }: { readonly command: Command; readonly invocation: Invocation },
): Promise<InvocationOptions> {
  const hasManifest = invocation.commandOptions.file !== null || command.options.includes(fileOption);
  if (outcome.kind !== 'failed' || hasManifest) return invocation.commandOptions;
  return suggestionOptions(suggestedByFailures(outcome.failures), invocation);
}

function suggestedByFailures(failures: readonly Failure[]): readonly NextCommand[] {
  return failures.flatMap((each) => describeFailure(each).next);
}

function needsManualRepair(failure: Failure): boolean {
  return manualRepairReasons.has(failure.reason) || ('remedy' in failure && failure.remedy === null);
}

function unfinishedNodes({ nodes, failures }: OperationReport): readonly string[] {
  const failed = new Set<string | null>(failures.map(({ node }) => node));
  return nodes
    .filter(({ name, state }) => state === 'error' || state === 'pending' || failed.has(name))
    .map(({ name }) => name);
}

/** A retry cannot read stdin again, so it uses the saved manifest. */
function retryManifest(
  { operationId }: OperationReport,
  { commandOptions: { file }, savedManifest }: OperationContext,
): string | null {
  return file === '-' && operationId !== null && savedManifest !== undefined ? savedManifest(operationId) : file;
}
