// Replaces long runs of related differences with one line each.
import type { ReportedChange, Difference, Section } from './report.ts';

export type Line = Difference & Pick<ReportedChange, 'folded'>;

/** The most lines that a group keeps. */
const maxGroupLines: Partial<Record<Section, number>> = { packages: 10, kernel: 3, firewall: 30 };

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

export function summarize(name: string, members: readonly Difference[]): Line {
  const counts = new Map<Difference['kind'], number>();
  for (const { kind } of members) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  const [kind = 'modified'] = counts.size === 1 ? counts.keys() : [];
  return { kind, name, details: [...counts].map(([each, count]) => `${count} ${each}`), folded: members.length };
}
