// Collects the errors, warnings and notes about a manifest, with limits and without duplicates.
import { formatPosition, type Position } from '../base/primitives.ts';
import { compareText } from '../base/text.ts';
import { failure, type Failure } from '../errors/result.ts';
import { foldByKind } from '../report/fold.ts';
import type { NoticeReason } from '../report/notice-explanations.ts';
import type { WarningReason } from '../warnings/catalog.ts';

const maxErrors = 200;

/** Includes duplicates. Allows for 200 hosts that share an anchor with 20 errors. */
const maxReports = 4000;

interface Collected<T> {
  /** Null if validation stopped at a limit. */
  readonly value: T | null;
  /** Sorted by position. An error that several hosts reach through one anchor appears once. */
  readonly errors: readonly Failure[];
}

/**
 * Runs `validate` and adds the errors that it reports to those of earlier stages. At a limit, `report` throws to
 * stop the validation, which bounds the time spent on a badly broken file. A final error then marks that
 * position.
 */
export function collectErrors<T>(
  earlier: readonly Failure[],
  validate: (report: (error: Failure) => void) => T,
): Collected<T> {
  const distinct = new Map<string, Failure>(earlier.map((error) => [deduplicationKey(error), error]));
  let reports = 0;
  const report = (error: Failure): void => {
    reports += 1;
    const key = deduplicationKey(error);
    const isOverLimit = distinct.size >= maxErrors && !distinct.has(key);
    if (isOverLimit || reports > maxReports) throw new TooManyErrors(positionOf(error));
    if (!distinct.has(key)) distinct.set(key, error);
  };
  try {
    const value = validate(report);
    return { value, errors: sortByPosition(distinct.values()) };
  } catch (error) {
    if (!(error instanceof TooManyErrors)) throw error;
    const errors = sortByPosition(distinct.values());
    const { at } = error;
    return { value: null, errors: [...errors, failure('complaints_cut_short', { at, count: errors.length })] };
  }
}

/** Never escapes this module. */
class TooManyErrors extends Error {
  readonly at: Position;

  constructor(at: Position) {
    super('too many errors');
    this.at = at;
  }
}

/** Identifies duplicates. The key omits the host, because hosts can share a value. */
function deduplicationKey(error: Failure): string {
  const fields = error as unknown as Record<string, unknown>;
  const { file, line, column } = positionOf(error);
  const details = ['variable', 'shown', 'field', 'name', 'key'].map((field) => fields[field] ?? null);
  return JSON.stringify([error.reason, file, line, column, ...details]);
}

function positionOf(error: Failure): Position {
  return 'at' in error ? error.at : { file: '', line: 0, column: 0 };
}

/** Sorts by file, line and column. Errors at one position keep their order. */
function sortByPosition(errors: Iterable<Failure>): readonly Failure[] {
  return [...errors].sort((left, right) => {
    const [a, b] = [positionOf(left), positionOf(right)];
    return compareText(a.file, b.file) || a.line - b.line || a.column - b.column;
  });
}

/** A finding about a manifest that does not stop the command. It never quotes a variable that could hold a secret. */
export interface Notice {
  /** A warning is probably a mistake. A note is information. */
  readonly level: 'warning' | 'note';
  /** A stable snake_case code for scripts. */
  readonly reason: NoticeReason | WarningReason;
  readonly at: Position;
  /** Without the level and the position. */
  readonly message: string;
}

export type Notify = (notice: Notice) => void;

const noticeLimit = 200;

/** Collects notices up to a limit. A notice that several hosts reach through one anchor is kept once. */
export function collectNotices(earlier: readonly Notice[] = []): { notify: Notify; notices: () => readonly Notice[] } {
  const distinct = new Map<string, Notice>();
  const notify: Notify = (notice) => {
    const key = `${notice.reason} ${formatPosition(notice.at)}`;
    if (distinct.size < noticeLimit && !distinct.has(key)) distinct.set(key, notice);
  };
  earlier.forEach(notify);
  return { notify, notices: () => [...distinct.values()] };
}

/** For example `warning: paddock.yml:7:3: ...`. */
export function formatNotice({ level, at, message }: Notice): string {
  return `${level}: ${formatPosition(at)}: ${message}`;
}

/** The notes with one reason become one line. Each warning keeps its line, because it needs an edit of its own. */
export function foldNotices(notices: readonly Notice[]): readonly string[] {
  return foldByKind(notices, {
    kindOf: (notice) => (notice.level === 'note' ? notice.reason : notice),
    lineOf: formatNotice,
    placeOf: ({ at }) => formatPosition(at),
  });
}
