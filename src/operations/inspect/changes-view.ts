// Renders the report of `paddock changes`. Every name and detail comes from a guest, and is escaped before it is colored.
import { oneLine } from '../../core/base/text.ts';
import {
  type ChangesReport,
  type NodeChanges,
  type ReportedChange,
  type Section,
  sections,
} from '../../core/changes/report.ts';
import { failureWords } from '../../core/changes/services.ts';
import { unitLogCommand } from '../../core/guest/failed-units.ts';
import { formatCommand, type InvocationOptions } from '../../ui/errors.ts';
import { colorize, escapeForTerminal, formatTime, type Style } from '../../ui/format.ts';

interface View {
  readonly color: boolean;
  readonly commandOptions: InvocationOptions;
}

const signs: Record<ReportedChange['kind'], readonly [string, Style]> = {
  added: ['+', 'green'],
  removed: ['-', 'red'],
  modified: ['~', 'yellow'],
  failed: ['!', 'red'],
};
const patchStyles: Record<string, Style> = { '+': 'green', '-': 'red', '@': 'cyan' };
const separators: Partial<Record<Section, string>> = { packages: ' ', services: ', ', accounts: ', ', firewall: ': ' };
const labelWidth = 10;
const maxListedPackages = 30;

export function changesText(report: ChangesReport, view: View): string {
  const blocks = new Map<string, readonly string[]>();
  for (const node of report.nodes) {
    const block = [verdict(node, report), ...nodeLines(node, view.color)].join('\n');
    blocks.set(block, [...(blocks.get(block) ?? []), node.name]);
  }
  const lines = [...blocks].map(([block, names]) => colorize(names.join(', '), 'bold', view.color) + block);
  if (lines.length > 0) lines.push('', ...footer(report, view));
  if (report.saved !== null) lines.push(`Saved the record ${report.saved.name} of ${report.saved.nodes.join(', ')}.`);
  return lines.join('\n');
}

function verdict({ status, since, event, unread }: NodeChanges, { until }: ChangesReport): string {
  if (event === 'absent')
    return until === null ? ': no longer exists' : `: not compared, because the record ${until} lacks it`;
  if (since === null) return ': not compared, because the earlier record lacks it';
  if (status === 'changed') return event === null ? '' : `: ${event}`;
  return `: ${event === null ? 'no' : `${event}, no other`} changes${unread.length > 0 ? ' in the sections that were read' : ''}`;
}

function nodeLines({ changes, failedUnits, unread }: NodeChanges, color: boolean): readonly string[] {
  const earlierFailures = failedUnits
    .filter(({ unit }) => !changes.some(({ name }) => name === unit))
    .map(
      ({ unit, state }): ReportedChange => ({
        section: 'services',
        kind: 'failed',
        name: unit,
        details: [`${failureWords[state]} (not counted as a change)`],
      }),
    );
  return sections.flatMap((section) =>
    [
      ...[...changes, ...earlierFailures]
        .filter((each) => each.section === section)
        .flatMap((each) => changeLines(each, color)),
      ...unread.filter((each) => each.section === section).map(({ problem }) => `? not read: ${oneLine(problem)}`),
    ].map((line, index) => `  ${(index === 0 ? section : '').padEnd(labelWidth)}${line}`),
  );
}

function changeLines(
  { section, kind, name, details, folded, noise, patch }: ReportedChange,
  color: boolean,
): readonly string[] {
  const isPackageList = section === 'packages' && folded !== undefined;
  const separator = isPackageList ? ': ' : (separators[section] ?? '  ');
  const text = oneLine(
    details.length === 0 ? name : name + separator + (isPackageList ? packageList(details) : details.join(', ')),
  );
  const patchLines = (patch?.split('\n') ?? []).map(
    (line) => `    ${colorize(escapeForTerminal(line), patchStyles[line.charAt(0)] ?? 'faint', color)}`,
  );
  return [`${colorize(...signs[kind], color)} ${text}${noise ? ' (noise)' : ''}`, ...patchLines];
}

/** Libraries are usually dependencies, so a long list only counts them. */
function packageList(names: readonly string[]): string {
  const programs = names.filter((name) => !name.startsWith('lib'));
  const shown = (names.length > maxListedPackages && programs.length > 0 ? programs : names).slice(
    0,
    maxListedPackages,
  );
  return shown.join(', ') + (shown.length < names.length ? ` and ${names.length - shown.length} more` : '');
}

function footer({ nodes, until, unreadDirectories }: ChangesReport, { commandOptions }: View): readonly string[] {
  const records = new Set(
    nodes.flatMap(({ since }) => (since === null ? [] : `${since.name} (${formatTime(since.savedAt)})`)),
  );
  if (records.size === 0) return [];
  const hidden = nodes.reduce((sum, node) => sum + node.hidden, 0);
  const isHidden = hidden > 0 && !nodes.some(({ changes }) => changes.some(({ noise }) => noise));
  const noise = isHidden ? ` Hidden as noise: ${hidden} (see --all).` : '';
  const unread = new Set([...unreadDirectories, ...nodes.flatMap(({ unreadMounts }) => unreadMounts)]);
  const lines = [`Since the record ${[...records].join(', ')}.${noise}`, `Not read: ${oneLine([...unread].join(' '))}`];
  const advised = new Set<string>();
  for (const { name, failedUnits } of until === null ? nodes : []) {
    const units = failedUnits.filter(({ unit }) => !advised.has(unit));
    for (const { unit } of units) advised.add(unit);
    if (units.length > 0) lines.push(`next: ${formatCommand(unitLogCommand(name, units), commandOptions)}`);
  }
  return lines;
}
