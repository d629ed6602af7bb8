// Compares the lines of a changed file. This is the only code that puts the contents of a file into a report.
import { structuredPatch } from 'diff';
import { describeUnreadContents } from './files.ts';
import { type SystemRecord, parseEntry } from './record.ts';
import type { ReportedChange } from './report.ts';

const maxEditLength = 4000;

export interface PatchOptions {
  readonly patch?: boolean | undefined;
  /** Also shows the lines of files that other users cannot read. */
  readonly showPrivate?: boolean | undefined;
}

export function withLines(
  change: ReportedChange,
  records: readonly [SystemRecord, SystemRecord],
  { patch, showPrivate }: PatchOptions,
): ReportedChange {
  const showsPatch = patch === true || showPrivate === true;
  if (change.kind !== 'modified' && !showsPatch) return change;
  const path = change.name;
  const entries = records.map(({ files }) => parseEntry(files.get(path) ?? ''));
  const [old, current] = entries.map(({ mode, digest }, side) =>
    mode.startsWith('-') ? records[side]?.texts.get(digest) : '',
  );
  const hunks =
    old === undefined || current === undefined
      ? undefined
      : structuredPatch('', '', old, current, '', '', { context: 3, maxEditLength })?.hunks;
  const details = [...change.details];
  if (hunks === undefined) {
    if (change.kind === 'modified' && entries[0] && entries[1])
      details.unshift(describeUnreadContents(entries[0], entries[1]));
    return { ...change, details: showsPatch ? [...details, 'no patch available'] : details };
  }
  const lines = hunks.flatMap(({ oldStart, oldLines, newStart, newLines, lines: body }) => [
    `@@ -${range(oldStart, oldLines)} +${range(newStart, newLines)} @@`,
    ...body,
  ]);
  const count = (sign: string): string => `${sign}${lines.filter((line) => line.startsWith(sign)).length}`;
  if (change.kind === 'modified') details.unshift(`${count('+')} ${count('-')}`);
  if (!showsPatch || lines.length === 0) return { ...change, details };
  if (showPrivate !== true && records.some((record) => isPrivate(record, path)))
    return { ...change, details: [...details, 'needs --show-private'] };
  return { ...change, details, patch: lines.join('\n') };
}

/** An empty range names the line before it. */
function range(start: number, length: number): string {
  return `${length === 0 ? start - 1 : start},${length}`;
}

/** A closed directory also keeps other users from the readable files below it. */
function isPrivate({ files }: SystemRecord, path: string): boolean {
  const modeOf = (name: string): string => parseEntry(files.get(name) ?? '').mode;
  if (!files.has(path)) return false;
  const directories = [...path.matchAll(/\//gu)].map(({ index }) => path.slice(0, index) || '/');
  return modeOf(path)[7] !== 'r' || directories.some((directory) => !/[xt]$/u.test(modeOf(directory)));
}
