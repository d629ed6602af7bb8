import { verdict } from './targets.mjs';

/** Divides each sample by the baseline from the same round, which cancels out changes in machine load. */
export function ratioRow(name, { samples, baseline, target, unit = 'ms' }) {
  const value = median(samples.map((sample, round) => sample / baseline[round]));
  return { name, value, target, detail: `${describe(samples, unit)} against ${median(baseline).toFixed(1)} ${unit}` };
}

/** A time that has no baseline. */
export function timeRow(name, samples) {
  return { name, detail: describe(samples, 'ms') };
}

export function formatRow(row) {
  const { name, value, target, detail = '' } = row;
  const unit = target?.unit === undefined ? '' : ` ${target.unit}`;
  const result = value === undefined ? '' : `${value.toPrecision(3)}${unit}`;
  const atLeast = target?.higherIsBetter ? 'at least ' : '';
  const bounds = target === undefined ? '' : `goal ${atLeast}${target.goal}, limit ${target.limit}`;
  return [verdict(row).padEnd(6), name.padEnd(40), result.padStart(8), bounds.padEnd(22), detail].join('  ').trimEnd();
}

export function median(samples) {
  const sorted = samples.toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2;
}

function describe(samples, unit) {
  const range = `${Math.min(...samples).toFixed(1)} to ${Math.max(...samples).toFixed(1)}`;
  return `${median(samples).toFixed(1)} ${unit} (${range}, n=${samples.length})`;
}
