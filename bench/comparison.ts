// Judges a row against its goal and against the other build.

export interface Row {
  readonly name: string;
  /** The name under which the subject records the samples. */
  readonly series: string;
  /** The series to divide by. If only this build records it, both builds use those samples. */
  readonly baseline?: string;
  /** Divides by the same series of the other build. The ratio and its goal apply only if that build has this commit. */
  readonly baselineCommit?: string;
  readonly target?: { readonly goal: number; readonly limit?: number };
  /** Defaults to `ms`. Higher is better only for `MiB/s`. */
  readonly unit?: 'ms' | 'MiB' | 'MiB/s' | 'count';
  /** A phase or a count, which explains the row above it and is not compared. */
  readonly isDetail?: boolean;
  /** Omits the row if neither build has a sample. */
  readonly isOptional?: boolean;
}

/** One build's samples of a row. */
export interface Samples {
  readonly values: readonly number[];
  readonly baseline?: readonly number[];
}

/** With fewer samples, the range is too often small by chance. */
export const minimumSamples = 5;
/** Two labs of the same build can differ by this share in every round. */
const minimumSpread = 0.05;

export type Verdict = 'same' | 'faster' | 'slower' | 'too few samples' | 'not compared' | 'over the limit' | 'invalid';

export function judge(row: Row, current: Samples, other?: Samples): Verdict {
  if (!isValid(current) || (other !== undefined && !isValid(other))) return 'invalid';
  if (resultOf(current) > (row.target?.limit ?? Infinity)) return 'over the limit';
  if (other === undefined || row.isDetail) return 'not compared';
  if (Math.min(current.values.length, other.values.length) < minimumSamples) return 'too few samples';
  const difference = median(current.values) - median(other.values);
  if (Math.abs(difference) <= spread(current.values, other.values)) return 'same';
  return difference > 0 === isHigherBetter(row) ? 'faster' : 'slower';
}

export function isFailure(verdict: Verdict): boolean {
  return ['slower', 'over the limit', 'invalid'].includes(verdict);
}

/**
 * The largest difference between the medians that counts as noise: the mean width of both builds' ranges, and at least
 * the difference at which the ranges no longer overlap.
 */
export function spread(current: readonly number[], other: readonly number[]): number {
  const [lower, higher] = [current, other].map(trimmedRange).toSorted((a, b) => a.middle - b.middle);
  const meanWidth = (lower.maximum - lower.minimum + higher.maximum - higher.minimum) / 2;
  const untilApart = lower.maximum - lower.middle + (higher.middle - higher.minimum);
  return Math.max(meanWidth, untilApart, minimumSpread * median(other));
}

export type GoalVerdict = 'met' | 'within the spread' | 'too few samples' | 'missed';

/** Judges a goal as if it were another build whose rounds vary as much. Returns null for a row that cannot have a verdict. */
export function judgeGoal(row: Row, samples: Samples): GoalVerdict | null {
  if (row.target === undefined || !isValid(samples)) return null;
  const results = resultsOfRounds(samples);
  const excess = median(results) - row.target.goal;
  if (isHigherBetter(row) ? excess >= 0 : excess <= 0) return 'met';
  if (results.length < minimumSamples) return 'too few samples';
  const atGoal = results.map((result) => result - excess);
  return Math.abs(excess) <= spread(results, atGoal) ? 'within the spread' : 'missed';
}

/** The figure to which the goal applies. */
export function resultOf(samples: Samples): number {
  return median(resultsOfRounds(samples));
}

/**
 * Each sample is divided by the baseline of its round, which cancels out changes in machine load, or by the median of a
 * baseline that did not run in every round.
 */
function resultsOfRounds({ values, baseline }: Samples): readonly number[] {
  if (baseline === undefined) return values;
  return values.map((value, round) => value / (baseline.length === values.length ? baseline[round] : median(baseline)));
}

export function isHigherBetter(row: Row): boolean {
  return row.unit === 'MiB/s';
}

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2;
}

/** Leaves out the highest and the lowest tenth, so that more rounds do not widen the range. */
function trimmedRange(values: readonly number[]): { minimum: number; middle: number; maximum: number } {
  const sorted = values.toSorted((a, b) => a - b);
  const trimmed = Math.floor(sorted.length / 10);
  return { minimum: sorted[trimmed], middle: median(values), maximum: sorted[sorted.length - 1 - trimmed] };
}

function isValid({ values, baseline = values }: Samples): boolean {
  return [values, baseline].every((series) => series.length > 0 && series.every(Number.isFinite));
}
