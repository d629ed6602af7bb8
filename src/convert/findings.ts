// Collects what the conversion could not keep, and what the user should know about the result.
import { compareText, oneLine } from '../core/base/text.ts';
import type { NextCommand } from '../core/errors/classes.ts';
import { foldByKind } from '../core/report/fold.ts';
import type { FindingKind, FindingLevel } from '../core/report/reports.ts';
import type { Location } from './files.ts';

export interface Finding {
  readonly level: FindingLevel;
  readonly kind: FindingKind;
  /** As the source writes it. */
  readonly setting: string;
  readonly at: Location;
  /** Empty if the finding concerns the whole file. */
  readonly machines: readonly string[];
  /** The difference, then what to do. */
  readonly message: string;
  /** The Paddock command that is the whole remedy. */
  readonly next?: NextCommand;
  /** Joins findings whose messages differ only in names or numbers. */
  readonly topic?: string;
}

type Advice = string | Pick<Finding, 'message' | 'next' | 'topic'>;
type Report = (kind: FindingKind, setting: string, at: Location, advice: Advice) => void;
export type Reporter = Readonly<Record<FindingLevel, Report>>;

export class Findings {
  readonly #found = new Map<string, Finding>();

  /** A machine that does not start changes no behavior, so its findings are notes. */
  about(machine: { readonly name: string; readonly autostart: boolean } | null): Reporter {
    const report =
      (level: FindingLevel): Report =>
      (kind, setting, at, advice) => {
        const key = JSON.stringify([setting, at, advice]);
        const earlier = this.#found.get(key);
        const machines = [...new Set([...(earlier?.machines ?? []), ...(machine === null ? [] : [machine.name])])];
        const changesBehavior = earlier?.level === 'behavior' || (level === 'behavior' && machine?.autostart !== false);
        const finding = { kind, setting, at, machines, ...(typeof advice === 'string' ? { message: advice } : advice) };
        this.#found.set(key, { level: changesBehavior ? 'behavior' : 'note', ...finding });
      };
    return { behavior: report('behavior'), note: report('note') };
  }

  /** Changes of behavior come first, and among them the tasks that act on this computer. */
  list(): readonly Finding[] {
    return [...this.#found.values()].sort(
      (a, b) =>
        compareText(a.level, b.level) ||
        Number(b.kind === 'local_task') - Number(a.kind === 'local_task') ||
        compareText(a.at.file, b.at.file) ||
        a.at.line - b.at.line,
    );
  }
}

/** The findings of one level, as `init` prints them. */
export function findingLines(
  findings: readonly Finding[],
  level: FindingLevel,
  describe = describeFindings,
): readonly string[] {
  const lines = describe(findings.filter((finding) => finding.level === level));
  return lines.map((line) => `${level === 'note' ? 'note' : 'differs'}: ${oneLine(line)}`);
}

export function findingsJson(findings: readonly Finding[]): readonly object[] {
  return findings.map(({ at, next: _, topic: _topic, ...finding }) => ({
    ...finding,
    file: at.file,
    line: at.line || null,
  }));
}

/** One line for each message in a file: `FILE:LINES: SETTING: MESSAGE`, or `FILE: SETTING (LINES), …: MESSAGE`. */
export function describeFindings(findings: readonly Finding[]): readonly string[] {
  const groups = new Map<string, { file: string; message: string; lines: Map<string, number[]> }>();
  for (const { at, setting, message } of findings) {
    const key = JSON.stringify([at.file, message]);
    const group = groups.get(key) ?? { file: at.file, message, lines: new Map<string, number[]>() };
    groups.set(key, group);
    group.lines.set(setting, [...(group.lines.get(setting) ?? []), ...(at.line === 0 ? [] : [at.line])]);
  }
  return [...groups.values()].map(({ file, message, lines }) => {
    const settings = [...lines].map(([setting, numbers]) => {
      if (numbers.length === 0) return ` ${setting}`;
      return lines.size === 1 ? `${numbers.join(',')}: ${setting}` : ` ${setting} (line ${numbers.join(',')})`;
    });
    return `${file}:${settings.join(',')}: ${message}`;
  });
}

/** One line for each kind of finding. */
export function foldFindings(findings: readonly Finding[]): readonly string[] {
  return foldByKind(findings, {
    kindOf: ({ topic, message }) => topic ?? message,
    lineOf: (finding) => describeFindings([finding]).join(''),
    placeOf: ({ at: { file, line }, setting }, first) =>
      `${setting === first.setting ? '' : `${setting} in `}${file}${line === 0 ? '' : `:${line}`}`,
  });
}
