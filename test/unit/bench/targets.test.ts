import { expect, test } from 'vitest';
import { formatRow, ratioRow } from '../../../bench/rows.mjs';
import { exitCode, targets, verdict } from '../../../bench/targets.mjs';

const time = { goal: 2, limit: 4 };
const throughput = { goal: 0.6, limit: 0.4, higherIsBetter: true };

test.each([
  ['a time at its goal', 2, time, 'ok', 0],
  ['a time above its goal', 2.01, time, 'missed', 0],
  ['a time at its limit', 4, time, 'missed', 0],
  ['a time above its limit', 4.01, time, 'broken', 1],
  ['a throughput at its goal', 0.6, throughput, 'ok', 0],
  ['a throughput below its goal', 0.59, throughput, 'missed', 0],
  ['a throughput at its limit', 0.4, throughput, 'missed', 0],
  ['a throughput below its limit', 0.39, throughput, 'broken', 1],
  ['a time that is not a number', Number.NaN, time, 'broken', 1],
  ['a throughput that is not a number', Number.NaN, throughput, 'broken', 1],
  ['a row without a target', 100, undefined, 'info', 0],
])('the benchmark judges %s', (_name, value, target, expected, exit) => {
  const row = { name: 'row', value, target };
  const passing = { name: 'other', value: 1, target: time };
  expect(formatRow(row).split(' ')[0]).toBe(expected);
  expect(exitCode([passing, row, passing])).toBe(exit);
});

test.each(Object.entries(targets))('the goal of %s is stricter than its limit', (_name, target) => {
  expect(verdict({ value: target.goal, target })).toBe('ok');
  expect(verdict({ value: target.limit, target })).toBe('missed');
});

test.each([
  ['an odd number of rounds', [10, 60, 90], [10, 30, 10], 2],
  ['an even number of rounds', [10, 60], [10, 30], 1.5],
  ['no rounds', [], [], Number.NaN],
])('a result is the median of the ratios within each round, for %s', (_name, samples, baseline, value) => {
  expect(ratioRow('row', { samples, baseline }).value).toBe(value);
});
