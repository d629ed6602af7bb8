import { oneLine } from '../../core/base/text.ts';
import { failure } from '../../core/errors/result.ts';
import { adoptedNothing } from '../../core/report/reports.ts';
import { formatCommand } from '../../ui/errors.ts';
import { success, suggestionOptions } from '../../ui/outcomes.ts';
import { statusJson, statusText } from '../../ui/status.ts';
import { suggestedByWarnings } from '../../ui/warnings.ts';
import { findingsExit, type Views, withText } from '../render.ts';
import { adoptText, historyText, operationHistoryText, recoverJson, recoverText } from './history-view.ts';

export const views: Views = {
  async status(report, { exitCode }, context) {
    const suggestions = report.nodes.flatMap(({ resize, warnings, guest }) => [
      resize?.next ?? null,
      ...suggestedByWarnings([...warnings, ...(guest?.undone ?? [])]),
    ]);
    const options = await suggestionOptions(suggestions, context);
    const outcome = success({ json: statusJson(report, options), text: statusText(report, options) });
    const isHealthy = report.nodes.length > 0 && report.nodes.every(({ healthy }) => healthy === true);
    return exitCode && !isHealthy ? { ...outcome, exit: findingsExit } : outcome;
  },
  async changes(report, { exitCode, patch, showPrivate }, context) {
    const { changesText } = await import('./changes-view.ts');
    const outcome = success({
      json: report,
      text: changesText(report, context),
      ...((patch || showPrivate) && { verbatim: true }),
    });
    return exitCode && report.nodes.some(({ status }) => status !== 'unchanged')
      ? { ...outcome, exit: findingsExit }
      : outcome;
  },
  logs: async (read, _request, { color }) => success((await import('./log-view.ts')).logOutput(read, color)),
  groups(groups) {
    const lines = groups.map(({ name, nodes }) => `${oneLine(name)}: ${nodes.join(' ')}`);
    return success({ json: { groups }, text: lines.length === 0 ? 'the lab has no nodes' : lines.join('\n') });
  },
  history: withText((report, _request, { commandOptions }) => historyText(report, commandOptions)),
  'history show'(found, _request, context) {
    const commandOptions = { ...context.commandOptions, file: null };
    // `again` is the command that repeats the operation.
    const again = found.again === null ? null : formatCommand(found.again, commandOptions);
    return success({ json: { ...found, again }, text: operationHistoryText(found, commandOptions) });
  },
  adopt({ report, failures }, request, { commandOptions }) {
    const output = { json: report, text: adoptText(report, request, commandOptions) };
    if (failures.length === 0) return success(output);
    return { kind: 'failed', failures, report: { ...output, status: adoptedNothing(report) ? 'error' : 'partial' } };
  },
  async recover(report, _request, context) {
    const steps = report.operations.flatMap((operation) => operation.steps);
    const commandOptions = await suggestionOptions(
      [...steps.map(({ next }) => next), ...report.operations.flatMap(({ next = [] }) => next)],
      context,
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
  },
};
