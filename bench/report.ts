// Turns the samples of a row into its verdict and its text.
import {
  type GoalVerdict,
  isFailure,
  isHigherBetter,
  judge,
  judgeGoal,
  median,
  minimumSamples,
  resultOf,
  type Row,
  type Samples,
  spread,
  type Verdict,
} from './comparison.ts';
import type { Subject } from './subject.ts';

interface BuildSamples extends Samples {
  readonly name: string;
}

const goalWords: Record<GoalVerdict, string> = {
  met: 'met',
  'within the spread': 'missed within the spread',
  'too few samples': `missed, but not judged (fewer than ${minimumSamples} samples)`,
  missed: 'MISSED',
};

/** `subjects` starts with this build. Returns null for an optional row without samples. */
export function reportRow(declared: Row, subjects: readonly Subject[]) {
  const lacksBaseline = declared.baselineCommit !== undefined && declared.baselineCommit !== subjects[1]?.build.commit;
  const row = lacksBaseline ? { ...declared, baselineCommit: undefined, target: undefined } : declared;
  const builds = subjects
    .map((subject) => samplesOf(row, subject, subjects))
    .filter(({ values }) => !row.isOptional || values.length > 0);
  if (builds.length === 0) return null;
  const verdict = judge(row, builds[0], builds[1]);
  const goal = reportGoal(row, builds[0]);
  if (row.isDetail) {
    const figures = builds.map(({ name, values }) => `${name}: ${quantity(row, median(values))}`.padEnd(22));
    return { verdict, goal, text: `    ${row.name.padEnd(36)}${figures.join('')}`.trimEnd() };
  }
  const heading = [`${row.name}: ${describeVerdict(row, verdict, builds)}`];
  if (goal !== null) heading.push(goal.text);
  if (row.target?.limit !== undefined) heading.push(`limit ${quantity(row, row.target.limit)}`);
  const lines = builds.map((samples) => `  ${samples.name.padEnd(12)}${describeSamples(row, samples)}`);
  return { verdict, goal, text: [heading.join('; '), ...lines].join('\n') };
}

function reportGoal(row: Row, samples: Samples) {
  const verdict = judgeGoal(row, samples);
  if (verdict === null) return null;
  const figure = (value: number) => (samples.baseline === undefined ? quantity(row, value) : `${rounded(value)}×`);
  const goal = `${isHigherBetter(row) ? 'at least ' : ''}${figure(row.target.goal)}`;
  return { verdict, text: `result ${figure(resultOf(samples))}, goal of ${goal} ${goalWords[verdict]}` };
}

function samplesOf(row: Row, { build, samples }: Subject, [current, other]: readonly Subject[]): BuildSamples {
  const own = { name: build.name, values: samples[row.series] ?? [] };
  if (row.baselineCommit !== undefined && build.isCurrent) return { ...own, baseline: other.samples[row.series] ?? [] };
  if (row.baseline === undefined) return own;
  return { ...own, baseline: samples[row.baseline] ?? current.samples[row.baseline] ?? [] };
}

function describeVerdict(row: Row, verdict: Verdict, [current, other]: readonly Samples[]): string {
  if (verdict === 'too few samples') return `not judged (fewer than ${minimumSamples} samples)`;
  if (verdict === 'invalid') return 'INVALID (a sample is missing or not a number)';
  const word = isFailure(verdict) ? verdict.toUpperCase() : verdict;
  if (verdict === 'not compared' || verdict === 'over the limit') return word;
  const difference = median(current.values) - median(other.values);
  const noise = quantity(row, spread(current.values, other.values));
  return `${word} (${difference > 0 ? '+' : ''}${quantity(row, difference)}, spread ${noise})`;
}

function describeSamples(row: Row, samples: Samples): string {
  const { values, baseline } = samples;
  if (values.length === 0) return 'no samples';
  const range = `${quantity(row, Math.min(...values))} to ${quantity(row, Math.max(...values))}`;
  const absolute = `${quantity(row, median(values))} (${range}, n=${values.length})`;
  if (baseline === undefined) return absolute;
  return `${absolute.padEnd(44)} ${rounded(resultOf(samples))}× of ${quantity(row, median(baseline))}`;
}

function quantity({ unit = 'ms' }: Row, value: number): string {
  if (unit === 'count') return String(value);
  return unit === 'ms' && Math.abs(value) >= 1000 ? `${rounded(value / 1000)} s` : `${rounded(value)} ${unit}`;
}

function rounded(value: number): number {
  return Number(value.toPrecision(3));
}
