// The outcome of a call in the forms that the CLI and the library present, with the commands to suggest next.
import {
  commandLine,
  type CommandRequest,
  type RepeatableCommand,
  takesManifest,
  withoutApproval,
} from '../core/commands/lines.ts';
import { needsAnotherDisk } from '../core/errors/boot.ts';
import { describeFailure } from '../core/errors/catalog.ts';
import type { NextCommand } from '../core/errors/classes.ts';
import { type Failed, failure, type Failure, type Reason } from '../core/errors/result.ts';
import { lockoutOf } from '../core/guest/lockout.ts';
import type { ManifestOptions } from '../core/manifest/loaded.ts';
import type { OperationReport } from '../core/report/reports.ts';
import { finishRecreateCommands, finishWithUp } from '../core/report/unfinished-recreate.ts';
import type { SelectedLab } from '../lab/environment.ts';
import { commandFailureJson, type CommandFailureJson, formatCommand, type InvocationOptions } from './errors.ts';
import { operationJson, operationText } from './status.ts';
import { suggestedByWarnings } from './warnings.ts';

export interface Output {
  /** Printed for `--json` and `--yaml`. */
  readonly json: unknown;
  /** The human-readable form, without a trailing newline. */
  readonly text: string;
  /** The text is the contents of a file or a log, and is never wrapped. */
  readonly verbatim?: true;
}

export interface FailedReport extends Output {
  readonly status: 'error' | 'partial' | 'cancelled';
  /** The command lines that resume the unfinished work, in order. */
  readonly retry?: readonly string[];
  /** The node on which each of the outcome's failures occurred, in the same order. */
  readonly failureNodes?: readonly (string | null)[];
}

export type FinalOutcome = ResultOutcome | FailedOutcome;

interface ResultOutcome extends Output {
  readonly kind: 'result';
  readonly exit: number;
  /** Printed on stderr before the result, in every format. */
  readonly warnings?: readonly string[];
}

export interface FailedOutcome {
  readonly kind: 'failed';
  readonly failures: readonly Failure[];
  /** Describes the work that was done. Null if the operation never started. */
  readonly report: FailedReport | null;
  /** The exit status of another program, which overrides the status of the error class. */
  readonly exit?: number;
  /** Selects the lab for the suggested commands, if that is not the caller's lab. */
  readonly commandOptions?: InvocationOptions;
  /** A command line to suggest before those of the failures. */
  readonly firstSuggestion?: string;
}

export interface SuggestionContext {
  readonly commandOptions: InvocationOptions;
  /** Finds the lab's manifest. Called only if a suggested command reads a manifest. */
  readonly findManifest: () => Promise<ManifestOptions>;
}

/** The parts of a request that a retry repeats. */
interface Repeated {
  /** The node names, or all arguments of a `disk` command. */
  readonly arguments: readonly string[];
  readonly options: CommandRequest;
}

interface ReportContext extends SuggestionContext, Repeated {
  /** The path of the operation's saved manifest. Present only for commands that read a manifest. */
  readonly savedManifest?: string | null;
}

const manualRepairReasons: ReadonlySet<Reason> = new Set<Reason>([
  'data_disk_broken',
  'disk_not_mounted',
  'image_chain_broken',
  'guest_identity',
  'disk_deleted',
  'guest_unwritten',
  'saved_memory_unusable',
  'share_not_protected',
  'share_source',
  'step_outcome_unknown',
  'user_data_failed',
]);

export function success(output: Output): FinalOutcome {
  return { kind: 'result', exit: 0, ...output };
}

export function failedOutcome({ failures }: Pick<Failed, 'failures'>): FailedOutcome {
  return { kind: 'failed', failures, report: null };
}

/** Describes a failed command for the CLI and the library, including the failed nodes and the command to retry. */
export function failedOutcomeJson(outcome: FailedOutcome, options: InvocationOptions): CommandFailureJson {
  const { report, firstSuggestion = null } = outcome;
  const failed = commandFailureJson(outcome.failures, options);
  const failures = failed.failures.map((each, index) => {
    const node = report?.failureNodes?.[index] ?? null;
    return node === null || each.nodes.length > 0 ? each : { ...each, nodes: [node] };
  });
  const retry = report?.retry ?? [];
  // A sequence keeps its order, and may delete two retained disks with the same line.
  const sequence = retry.length > 1 ? retry : [];
  const lines = [...new Set([firstSuggestion, ...failed.next, ...retry])].filter((line) => line !== null);
  return { ...failed, failures, next: [...lines.filter((line) => !sequence.includes(line)), ...sequence] };
}

/** Converts the report of a change to an outcome, with a retry command if it is incomplete. */
export async function operationOutcome(
  command: RepeatableCommand,
  report: OperationReport,
  context: ReportContext,
): Promise<FinalOutcome> {
  const failures = report.failures.map((entry) => entry.failure);
  const suggestions = [
    ...suggestedByFailures(failures),
    ...suggestedByWarnings(report.nodes.flatMap(({ warnings }) => warnings)),
  ];
  const commandOptions =
    context.savedManifest === undefined ? await suggestionOptions(suggestions, context) : context.commandOptions;
  const output = {
    json: operationJson(report, commandOptions),
    text: operationText(command, report, commandOptions),
  };
  const { status } = report;
  if (status === 'complete' && report.nodes.length === 0 && (command === 'start' || command === 'restart')) {
    const up = formatCommand(['up'], await suggestionOptions([['up']], context));
    return success({
      json: { ...output.json, next: [up] },
      text: `${output.text}; the lab has no nodes\nnext: ${up}`,
    });
  }
  if (status === 'complete') return success(output);
  // Unfinished nodes are pending rather than failed, so an interrupted command may have no other failure.
  const isReported = failures.some((each) => each.reason === 'interrupted' && each.command === command);
  const hasStoppedVm = report.steps.some(({ kind, state }) => kind === 'stop_vm' && state !== 'pending');
  const all =
    status === 'cancelled' && !isReported
      ? [...failures, failure('interrupted', hasStoppedVm ? { command } : { command, leaves: 'machines' })]
      : failures;
  // A retry would fail in the same way until the user has repaired the node.
  const retryArgs =
    failures.length > 0 && failures.every(needsManualRepair) ? [] : retryCommands(command, report, context);
  const retry = retryArgs.map((args) =>
    formatCommand(args, { ...context.commandOptions, file: retryManifest(context) }),
  );
  const failureNodes = report.failures.map(({ node }) => node);
  return {
    kind: 'failed',
    failures: all,
    report: { ...output, status, retry, failureNodes },
  };
}

/** Returns the commands that resume only the unfinished work, in order. */
export function retryCommands(
  command: RepeatableCommand,
  report: OperationReport,
  repeated: Repeated,
): readonly NextCommand[] {
  if (report.status === 'complete') return [];
  // Repeating the restore would undo the repair of a lock-out.
  const isLockedOut = lockoutOf(report.failures.map((each) => each.failure)) !== undefined;
  if (command === 'snapshot restore' && isLockedOut) return [];
  if (report.cache?.rebuildCommand !== undefined) return [report.cache.rebuildCommand];
  const options = withoutApproval(repeated.options);
  if (command.startsWith('disk ')) return [commandLine(command, { ...options, operands: repeated.arguments })];
  const request = { ...options, scope: repeated.arguments };
  if (report.remainder === undefined) return [retryCommand(command, report, request)];
  return finishRecreateCommands(report.remainder, request, { mayHaveSteps: report.provisioning !== undefined });
}

function retryCommand(command: RepeatableCommand, report: OperationReport, asked: CommandRequest): NextCommand {
  // For `up`, the cache serves only an empty lab.
  const isTooLate = command === 'up' && report.nodes.some(({ state }) => state !== 'destroyed');
  const request = asked.cache === true && isTooLate ? { ...asked, cache: undefined } : asked;
  // The nodes of a snapshot succeed or fail together, and Ansible's arguments apply to one run on all named nodes.
  if (command.startsWith('snapshot ') || (request.args ?? []).length > 0) return commandLine(command, request);
  // The remaining steps must run in order on all nodes. After a step has failed, repeating `recreate` or `reload` would
  // replace or restart nodes for nothing.
  if (report.provisioning !== undefined && (command === 'up' || hasCompleteSteps(report)))
    return command === 'up' || command === 'provision' ? commandLine(command, request) : finishWithUp(request);

  const unfinished = unfinishedNodes(report);
  const isWhole = unfinished.length === 0 || unfinished.length === report.nodes.length;
  return commandLine(command, isWhole ? request : { ...request, scope: unfinished });
}

/** Returns the options for suggested commands. If a suggestion reads a manifest, `-f` names the lab's manifest. */
export async function suggestionOptions(
  suggestions: readonly (NextCommand | null)[],
  { commandOptions, findManifest }: SuggestionContext,
): Promise<InvocationOptions> {
  // The manifest of this lab is wrong for a command that creates another.
  if (!suggestions.some((next) => next !== null && takesManifest(next) && !next.includes('--lab')))
    return commandOptions;
  return { ...commandOptions, ...(await findManifest()) };
}

/** Returns the options for the commands that failures suggest. */
export async function failureOptions(
  failures: readonly Failure[],
  context: SuggestionContext & { readonly readsManifest: boolean },
): Promise<InvocationOptions> {
  if (context.readsManifest || context.commandOptions.file !== null) return context.commandOptions;
  return suggestionOptions(suggestedByFailures(failures), context);
}

function suggestedByFailures(failures: readonly Failure[]): readonly NextCommand[] {
  const quoted: NextCommand[] = [];
  const collect = (command: NextCommand): string => {
    quoted.push(command);
    return '';
  };
  const listed = failures.flatMap((each) => describeFailure(each, collect).next);
  return [...listed, ...quoted];
}

function needsManualRepair(failure: Failure): boolean {
  if (failure.reason === 'share_not_mounted') return failure.repair !== undefined;
  if ('deadEnd' in failure) return needsAnotherDisk(failure.deadEnd);
  return manualRepairReasons.has(failure.reason) || ('remedy' in failure && failure.remedy === null);
}

function hasCompleteSteps({ steps }: OperationReport): boolean {
  return steps.every(({ state }) => state === 'complete');
}

/** After a rollback, only its steps show that a node is unfinished. */
function unfinishedNodes({ nodes, failures, steps }: OperationReport): readonly string[] {
  const due = steps.filter(({ state, kind }) => state !== 'complete' && kind !== 'introduce_peers');
  const unfinished = new Set<string | null>([...failures, ...due].map(({ node }) => node));
  return nodes
    .filter(({ name, state }) => state === 'error' || state === 'pending' || unfinished.has(name))
    .map(({ name }) => name);
}

/** A retry cannot read stdin again, so it uses the saved manifest. */
function retryManifest({ commandOptions: { file }, savedManifest }: ReportContext): string | null {
  return file === '-' ? (savedManifest ?? file) : file;
}

/** Names the lab and its server in the JSON of `status` and `plan`. */
export function withLabDetails(outcome: FinalOutcome, command: string, lab: SelectedLab): FinalOutcome {
  if (outcome.kind === 'failed' || (command !== 'status' && command !== 'plan')) return outcome;
  const { name, remote } = lab;
  const place = { ...(name !== null && { lab: name }), ...(remote !== undefined && { server: remote.server }) };
  return { ...outcome, json: Object.assign(place, outcome.json) };
}
