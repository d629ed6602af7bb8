import { expect, test } from 'vitest';
import { judge, judgeGoal, resultOf } from '../../../bench/comparison.ts';
import { countGuestWork } from '../../../bench/copy.ts';

const time = { name: 'row', series: 'row', target: { goal: 2 } };
const throughput = { ...time, unit: 'MiB/s' };
const memory = { ...time, unit: 'MiB', target: { goal: 100, limit: 150 } };
const around = (middle) => [middle - 5, middle, middle, middle, middle + 5];
const steady = (value) => Array(10).fill(value);
const seed = 1;

test.each([
  ['a time at the spread', time, around(110), around(100), 'same'],
  ['a time beyond the spread', time, around(111), around(100), 'slower'],
  ['ranges that overlap', time, [104, 130, 130, 130, 130], around(100), 'same'],
  ['a half longer time with one slow round', time, [175, 180, 189, 195, 247], [113, 118, 122, 128, 133], 'slower'],
  ['a shorter time', time, around(79), around(100), 'faster'],
  ['a lower throughput', throughput, around(79), around(100), 'slower'],
  ['a higher throughput', throughput, around(121), around(100), 'faster'],
  ['a steady difference of 4%', time, steady(104), steady(100), 'same'],
  ['a slowdown with one outlier in many rounds', time, [...steady(110), 900], steady(100), 'slower'],
  ['four samples', time, [900, 900, 900, 900], around(100), 'too few samples'],
  ['a phase', { ...time, isDetail: true }, around(900), around(100), 'not compared'],
  ['a single build', time, around(900), undefined, 'not compared'],
  ['no samples', time, [], undefined, 'invalid'],
  ['no samples of the other build', time, around(100), [], 'invalid'],
  ['a sample that is not a number', time, [...around(100), Number.NaN], around(100), 'invalid'],
  ['an infinite throughput', throughput, [Infinity], undefined, 'invalid'],
  ['memory at its limit', memory, [150], undefined, 'not compared'],
  ['memory above its limit', memory, [151], [151], 'over the limit'],
])('the benchmark judges %s', (_name, row, values, other, verdict) => {
  expect(judge(row, { values }, other && { values: other })).toBe(verdict);
});

test('a row whose baseline has no samples is invalid', () => {
  expect(judge(time, { values: [1], baseline: [] })).toBe('invalid');
});

test.each([0.01, 0.03, 0.1])(`equal builds fail less than 1 of 200 rows, with noise %f (seed ${seed})`, (noise) => {
  const rounds = noisyRounds(noise);
  expect(shareOf(() => judge(time, rounds(8000), rounds(8000)) === 'slower')).toBeLessThan(1 / 200);
});

test.each([
  [2000, 8000, 0.05],
  [1000, 8000, 0.025],
  [1000, 700, 0.1],
])(`a delay of %i ms in an up of %i ms fails, with noise %f (seed ${seed})`, (delayMs, upMs, noise) => {
  const rounds = noisyRounds(noise);
  expect(shareOf(() => judge(time, rounds(upMs, delayMs), rounds(upMs)) === 'slower')).toBeGreaterThan(0.98);
});

test.each([
  ['the median ratio within each round', [10, 60, 90], [10, 30, 10], 2],
  ['the ratio to a baseline that ran once', [10, 30], [100], 0.2],
  ['the median without a baseline', [1, 9, 2], undefined, 2],
])('a result is %s', (_name, values, baseline, result) => {
  expect(resultOf({ values, baseline })).toBe(result);
});

test.each([
  ['a time at its goal', time, steady(2), undefined, 'met'],
  ['a longer time', time, steady(2.2), undefined, 'missed'],
  ['a steady excess of 4%', time, steady(2.08), undefined, 'within the spread'],
  ['a throughput at its goal', throughput, steady(2), undefined, 'met'],
  ['a higher throughput', throughput, steady(3), undefined, 'met'],
  ['a lower throughput', throughput, steady(1.8), undefined, 'missed'],
  ['an excess at the spread', memory, around(110), undefined, 'within the spread'],
  ['an excess beyond the spread', memory, around(111), undefined, 'missed'],
  ['an excess with one outlier in many rounds', memory, [...steady(110), 900], undefined, 'missed'],
  ['a steady ratio on a host whose load varies', time, [3, 30, 6, 60, 9], [1, 10, 2, 20, 3], 'missed'],
  ['four samples', time, [9, 9, 9, 9], undefined, 'too few samples'],
  ['an invalid sample', time, [Number.NaN], undefined, null],
  ['a row without a goal', { ...time, target: undefined }, steady(9), undefined, null],
])('the goal judges %s', (_name, row, values, baseline, verdict) => {
  expect(judgeGoal(row, { values, baseline })).toBe(verdict);
});

test.each([0.01, 0.03, 0.1])(
  `a build at its goal fails less than 1 of 100 runs, with noise %f (seed ${seed})`,
  (noise) => {
    const rounds = noisyRounds(noise);
    expect(shareOf(() => judgeGoal(time, rounds(time.target.goal)) === 'missed')).toBeLessThan(1 / 100);
  },
);

test('the counts of a copy cover only the logins between the load and the answer', () => {
  const login = (seconds, pid) => `[  ${seconds}.000000] meta sshd[${pid}]: Accepted publickey for dba from 10.0.2.2\n`;
  const before = login(100, 400) + login(151, 500);
  const closed = '[  150.000000] meta sshd[400]: Connection reset by 10.0.2.2 port 50046\n';
  const after =
    login(100, 400) + closed + closed.replace('[400]', '[498]') + login(152, 500) + login(155, 530) + login(160, 560);
  expect(countGuestWork(before, after, 549)).toEqual({ logins: 2, abandoned: 1, processes: 50 });
  expect(countGuestWork(before, before, 549).processes).toBeNaN();
});

/** Draws five rounds with log-normal noise, whose standard deviation is about `noise` times the median. */
function noisyRounds(noise) {
  let state = seed;
  const uniform = () => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647;
  const normal = () => Math.sqrt(-2 * Math.log(uniform())) * Math.cos(2 * Math.PI * uniform());
  return (medianMs, delayMs = 0) => ({
    values: Array.from({ length: 5 }, () => medianMs * Math.exp(noise * normal()) + delayMs),
  });
}

function shareOf(trial) {
  return Array.from({ length: 20_000 }, trial).filter(Boolean).length / 20_000;
}
