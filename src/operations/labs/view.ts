import { displaySize } from '../../core/base/text.ts';
import { plainCommand } from '../../core/errors/catalog.ts';
import { failure } from '../../core/errors/result.ts';
import { remoteLabsDirectory } from '../../core/remote/record.ts';
import { formatTable, type Terminal } from '../../ui/format.ts';
import { type FinalOutcome, success } from '../../ui/outcomes.ts';
import { type Views, withText } from '../render.ts';
import type { LabOutcome, LabsResult } from './all-labs.ts';
import type { LabSummary } from './list.ts';

export const views: Views = {
  list({ labs, server }, _request, { commandOptions }) {
    const lines = [listText(labs, commandOptions)];
    if (server !== null)
      lines.push(
        `note: this list has only the labs that this machine knows. Those of ${server} are the directories in its ~/${remoteLabsDirectory}`,
      );
    return success({ json: { labs }, text: lines.join('\n') });
  },
  attach: withText(({ lab, project, previous, moved, switchedFrom }) => {
    const change = previous === null || previous === project ? '' : ` (was ${previous})`;
    const lines = [`attached lab ${lab} to ${project}${change}`];
    if (moved.length > 0) lines.push(`also attached the project's other labs: ${moved.join(', ')}`);
    if (switchedFrom !== null) lines.push(`commands there now use lab ${lab} instead of lab ${switchedFrom}`);
    return lines.join('\n');
  }),
  forget({ isKnown, attach }, { lab }) {
    const lines = [isKnown ? `removed lab ${lab} from the list` : `no lab is named ${lab}, so the name is free`];
    if (attach !== null) lines.push(`It stays on its server. To use it again, run: ${plainCommand(attach)}`);
    return success({ json: { lab }, text: lines.join('\n') });
  },
  'stop --all-labs': (result, _request, { commandOptions }) => labsOutcome('stop', result, commandOptions),
  'purge --missing': (result, _request, { commandOptions }) => labsOutcome('purge', result, commandOptions),
};

function listText(labs: readonly LabSummary[], terminal: Terminal): string {
  if (labs.length === 0) return 'this machine knows no labs; run paddock init and paddock up to create one';
  const hasServers = labs.some(({ server }) => server !== undefined);
  const rows = labs.map((lab) => [
    `${lab.selected ? '*' : ' '} ${lab.name ?? lab.home}`,
    ...(hasServers ? [lab.server ?? '-'] : []),
    `${lab.state}${lab.isWorkUnknown ? ', work unknown' : lab.hasUnfetchedWork ? ', unfetched work' : ''}`,
    ...(lab.server !== undefined && lab.state === 'unknown' && lab.nodes.length === 0
      ? ['-', '-']
      : [String(lab.nodes.length), displaySize(lab.diskBytes)]),
    `${lab.project ?? '-'}${lab.projectMissing ? ' (missing)' : ''}`,
  ]);
  const notes = labs.flatMap(({ name, home, note }) => (note === null ? [] : [`note: ${name ?? home}: ${note}`]));
  return [
    ...formatTable(['  LAB', ...(hasServers ? ['SERVER'] : []), 'STATE', 'NODES', 'DISK', 'PROJECT'], rows, terminal),
    ...notes,
  ].join('\n');
}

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
