// Replaces long runs of related differences with one line each.
import type { ReportedChange, Difference, Section } from './report.ts';

type Line = Difference & Pick<ReportedChange, 'folded'>;

/** The most lines that a group keeps. */
const maxGroupLines: Partial<Record<Section, number>> = { packages: 10, kernel: 3, firewall: 30 };
const maxDirectoryLines = 12;
/** Services create such directories below /var for their temporary data. */
const maxEmptyDirectories = 3;
/** Reviewers care most about the configuration. */
const maxConfigurationLines = 40;
/** One package can register dozens. */
const maxAlternatives = 6;
/** These hold unrelated things, so they fold only if they would flood the report. */
const generalDirectory = /^\/(?:etc|home|opt|srv|usr(?:\/(?:local|lib|share))?|var(?:\/lib)?)\/$/u;
const maxGeneralLines = 400;

export function foldGroups(section: Section, differences: readonly Difference[]): readonly Line[] {
  const groups = new Map<string | Difference, Difference[]>();
  for (const each of differences) {
    const key = each.kind === 'failed' ? each : (each.group ?? each);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key)?.push(each);
  }
  return [...groups].flatMap(([group, members]) => {
    if (typeof group !== 'string' || members.length <= (maxGroupLines[section] ?? Infinity)) return members;
    const line = summarize(group, members);
    return section === 'packages'
      ? { ...line, name: `${members.length} packages`, details: members.map(({ name }) => name) }
      : line;
  });
}

/** `files` are sorted by name, and are all that differ in `directory`. The deepest large directories fold first. */
export function foldDirectory<T extends Difference>(files: readonly T[], directory = '/'): readonly (T | Line)[] {
  const own = files[0]?.name === directory ? files[0] : undefined;
  const lines: (T | Line)[] = [];
  for (let start = own ? 1 : 0, end = start + 1; start < files.length; start = end, end += 1) {
    const name = files[start]?.name ?? '';
    const child = name.slice(0, name.indexOf('/', directory.length) + 1);
    while (child !== '' && files[end]?.name.startsWith(child) === true) end += 1;
    const members = files.slice(start, end);
    lines.push(...(child === '' ? members : foldDirectory(members, child)));
  }
  if (lines.length > lineLimit(directory)) {
    const line = summarize(directory, own ? files.slice(1) : files);
    const { length } = files.filter((file) => file !== own && file.hasNotablePermissions === true);
    const notable = length > 0 ? [`${length} with changed or special permissions`] : [];
    return [
      { ...line, kind: own?.kind ?? 'modified', details: [...line.details, ...notable, ...(own?.details ?? [])] },
    ];
  }
  const [first] = /^\/var\/\w+\/./u.test(directory) ? lines : [];
  if (
    first !== undefined &&
    lines.length > maxEmptyDirectories &&
    lines.every((line) => isEqualDirectory(line, first))
  ) {
    const details = [`${lines.length} directories`, ...first.details];
    lines.splice(0, Infinity, { kind: first.kind, name: `${directory}*/`, details, folded: lines.length });
  }
  // Its files imply an ordinary directory.
  return own && (own.details.length > 0 || lines.length === 0) ? [own, ...lines] : lines;
}

function isEqualDirectory({ kind, name, details, folded }: Line, other: Line): boolean {
  return kind === 'added' && name.endsWith('/') && folded === undefined && details.join() === other.details.join();
}

function lineLimit(directory: string): number {
  if (directory === '/') return Infinity;
  if (directory === '/etc/alternatives/') return maxAlternatives;
  if (generalDirectory.test(directory)) return maxGeneralLines;
  return directory.startsWith('/etc/') ? maxConfigurationLines : maxDirectoryLines;
}

function summarize(name: string, members: readonly Difference[]): Line {
  const counts = new Map<Difference['kind'], number>();
  for (const { kind } of members) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  const [kind = 'modified'] = counts.size === 1 ? counts.keys() : [];
  return { kind, name, details: [...counts].map(([each, count]) => `${count} ${each}`), folded: members.length };
}
