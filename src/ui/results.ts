// Renders the results of the operations that both the CLI and the library offer, so that the two agree.
import type { SelectedLab } from '../api/environment.ts';
import type { Applied, Planned } from '../api/operations/apply.ts';
import type { ChangeResult } from '../api/operations/lifecycle.ts';
import type { Cloned } from '../api/operations/clone.ts';
import type { CommandRequest } from '../core/command-line.ts';
import { foldNotices, formatNotice, type Notice } from '../core/manifest/diagnostics.ts';
import type { StatusReport } from '../core/report/reports.ts';
import { formatCommand } from './errors.ts';
import {
  operationOutcome,
  type FinalOutcome,
  type Output,
  success,
  type SuggestionContext,
  suggestionOptions,
} from './outcomes.ts';
import { planJson, planText } from './plan.ts';
import { statusJson, statusText, operationText } from './status.ts';
import { suggestedByWarnings } from './warnings.ts';

interface PlanContext extends Pick<SuggestionContext, 'commandOptions'> {
  readonly color: boolean;
}

export function planOutcome(planned: Planned, { commandOptions, color }: PlanContext, verbose = false): FinalOutcome {
  const { plan, missingImages, note, notices, probed, cache, rebuild, avoidsCache, warnings, copy } = planned;
  const view = { probed, commandOptions, note, missingImages, cache, rebuild, avoidsCache, warnings, copy };
  return withNotices(
    success({ json: planJson(plan, view), text: planText(plan, { ...view, color }) }),
    notices,
    noticeLines(notices, verbose),
  );
}

export async function statusOutcome(report: StatusReport, context: SuggestionContext): Promise<FinalOutcome> {
  const suggestions = report.nodes.flatMap(({ resize, warnings, guest }) => [
    resize?.next ?? null,
    ...suggestedByWarnings([...warnings, ...(guest?.undone ?? [])]),
  ]);
  const options = await suggestionOptions(suggestions, context);
  return success({ json: statusJson(report, options), text: statusText(report, options) });
}

export async function changeOutcome(
  command: string,
  request: CommandRequest,
  change: ChangeResult | Applied,
  context: SuggestionContext,
): Promise<FinalOutcome> {
  const repeated = { ...context, arguments: change.scope ?? [], options: request };
  if (!('notices' in change)) return operationOutcome(command, change.report, repeated);
  const outcome = await operationOutcome(command, change.report, { ...repeated, savedManifest: change.savedManifest });
  // The notices were also events, so only the JSON needs them.
  return withNotices(outcome, change.notices, []);
}

/** The clone is whole, so every suggested command selects it, and a retry only starts it. */
export async function cloneOutcome(
  lab: string | null,
  cloned: Cloned,
  context: SuggestionContext,
): Promise<FinalOutcome> {
  const commandOptions = {
    file: null,
    lab,
    home: lab === null ? cloned.home : null,
    columns: context.commandOptions.columns,
  };
  const repeated = { ...context, commandOptions, arguments: [], options: {} };
  const outcome = await operationOutcome('start', cloned.report, repeated);
  if (outcome.kind === 'failed') return { ...outcome, commandOptions };
  const json = Object.assign({ lab, home: cloned.home }, outcome.json);
  return {
    ...outcome,
    json,
    text: `${operationText('clone', cloned.report, commandOptions)}\nUse the clone with: ${formatCommand(['status'], commandOptions)}`,
  };
}

export function noticeLines(notices: readonly Notice[], verbose: boolean): readonly string[] {
  return verbose ? notices.map(formatNotice) : foldNotices(notices);
}

/** Adds the manifest's notices to the JSON, and puts `lines` above the text. */
export function withNotices(outcome: FinalOutcome, notices: readonly Notice[], lines: readonly string[]): FinalOutcome {
  if (notices.length === 0) return outcome;
  const amended = <D extends Output>(output: D): D => ({
    ...output,
    json: Object.assign({}, output.json, { notices }),
    text: [...lines, output.text].join('\n'),
  });
  if (outcome.kind === 'result') return amended(outcome);
  return outcome.report === null ? outcome : { ...outcome, report: amended(outcome.report) };
}

/** Names the lab and its server in the JSON of `status` and `plan`. */
export function withLabDetails(outcome: FinalOutcome, command: string, lab: SelectedLab): FinalOutcome {
  if (outcome.kind === 'failed' || (command !== 'status' && command !== 'plan')) return outcome;
  const { name, remote } = lab;
  const place = { ...(name !== null && { lab: name }), ...(remote !== undefined && { server: remote.server }) };
  return { ...outcome, json: Object.assign(place, outcome.json) };
}
