// Renders the result of a command that acts on several labs.
import { displaySize } from '../../core/base/text.ts';
import { failure } from '../../core/errors/result.ts';
import { formatTable, type Terminal } from '../../ui/format.ts';
import { type FinalOutcome, success } from '../../ui/outcomes.ts';
import type { Views } from '../render.ts';
import type { LabOutcome, LabsResult } from './all-labs.ts';

export const views: Views = {
  'stop --all-labs': (result, _request, { commandOptions }) => labsOutcome('stop', result, commandOptions),
  'purge --missing': (result, _request, { commandOptions }) => labsOutcome('purge', result, commandOptions),
};

function labsOutcome(command: 'stop' | 'purge', result: LabsResult, terminal: Terminal): FinalOutcome {
  const { labs, lines = tableLines(labs, terminal), dryRun } = result;
  const empty = command === 'stop' ? 'no local lab has nodes' : 'no lab has a missing project';
  const summary = labs.length === 0 ? [empty] : dryRun ? [`${command}: dry run, nothing was changed`] : [];
  const output = { json: { dryRun, labs }, text: [...lines, ...summary].join('\n') };
  const failed = labs.filter(({ outcome }) => outcome === 'failed');
  if (failed.length === 0) return success(output);
  const failures = failed.map(({ name, home, message }) => failure('lab_failed', { command, name, home, message }));
  const status = failed.some(({ reason }) => reason === 'interrupted') ? 'cancelled' : 'partial';
  // Each suggestion names its own lab.
  const commandOptions = { file: null, home: null, columns: terminal.columns };
  return { kind: 'failed', failures, report: { ...output, status }, commandOptions };
}

function tableLines(labs: readonly LabOutcome[], terminal: Terminal): readonly string[] {
  if (labs.length === 0) return [];
  const rows = labs.map((lab) => [lab.name ?? lab.home, lab.outcome, displaySize(lab.diskBytes), lab.project ?? '-']);
  const notes = labs.flatMap(({ name, home, outcome, message }) =>
    message === null || outcome === 'failed' ? [] : [`note: ${name ?? home}: ${message}`],
  );
  return [...formatTable(['LAB', 'RESULT', 'DISK', 'PROJECT'], rows, terminal), ...notes];
}
