import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { parse } from 'yaml';
import { elapsedSeconds, readDurations } from '../../../scripts/verify/durations.mjs';
import { parseOptions } from '../../../scripts/verify/options.mjs';
import { runQueue } from '../../../scripts/verify/queue.mjs';
import { selectSuites } from '../../../scripts/verify/selection.mjs';
import { weightOf, weights } from '../../../scripts/verify/weights.mjs';
import { checkout } from '../../lab/checkout.ts';

const { suites: allSuites } = selectSuites(parseOptions(['--release']));
const files = allSuites.flatMap((suite) => (suite.hasShortFiles ? [] : suite.files));
const task = (seconds, weight = {}) => ({ seconds, cores: 1, debianGuests: 0, ...weight });

/** Returns the second at which each task starts, and the second at which the queue ends. */
async function simulate(tasks, cores, abortAtSeconds = 1e6) {
  vi.useFakeTimers({ now: 0 });
  onTestFinished(() => void vi.useRealTimers());
  const interruption = new AbortController();
  setTimeout(() => interruption.abort(), abortAtSeconds * 1000);
  const starts = tasks.map(() => null);
  const ended = runQueue(tasks, { cores, signal: interruption.signal }, (started) => {
    starts[tasks.indexOf(started)] = Date.now() / 1000;
    return new Promise((resolve) => setTimeout(resolve, started.seconds * 1000));
  }).then(() => Date.now() / 1000);
  await vi.runAllTimersAsync();
  return { starts, end: await ended };
}

test.each([
  ['the longest task starts first', 2, [task(1), task(2), task(3)], [2, 0, 0]],
  [
    'tasks that fill the machine run first',
    2,
    [task(9), task(1, { cores: Infinity }), task(2, { cores: 2 })],
    [3, 0, 1],
  ],
  ['a shorter task takes a free core', 3, [task(9, { cores: 2 }), task(8, { cores: 2 }), task(1)], [0, 9, 0]],
  ['a fifth guest waits', 8, [3, 2, 1].map((count) => task(count, { debianGuests: count })), [0, 3, 0]],
  [
    'a load peak waits for a stock guest',
    2,
    [task(9, { needsOwnCores: true }), task(8, { hasLoadPeaks: true }), task(1)],
    [0, 9, 0],
  ],
])('%s', async (_, cores, tasks, starts) => {
  expect(await simulate(tasks, cores)).toMatchObject({ starts });
});

test('after an abort, the queue starts nothing and waits for the running tasks', async () => {
  expect(await simulate([task(5), task(3), task(2)], 2, 1)).toEqual({ starts: [0, 0, null], end: 5 });
});

test.each([1, 2, 4, 64])('on %i cores, every file runs within the limits', async (cores) => {
  const tasks = files.map((file) => weightOf(file, {}));
  const { starts } = await simulate(tasks, cores);
  expect(starts).not.toContain(null);
  for (const now of new Set(starts)) {
    const running = tasks.filter(({ seconds }, index) => starts[index] <= now && now < starts[index] + seconds);
    expect(running.reduce((sum, each) => sum + each.debianGuests, 0)).toBeLessThanOrEqual(4);
    expect(running.reduce((sum, each) => sum + Math.min(each.cores, cores), 0)).toBeLessThanOrEqual(cores);
  }
});

test('on two cores, each weekly shard leaves an hour for the setup', async () => {
  const { tests } = parse(readFileSync(join(checkout, '.github/workflows/release-tier.yml'), 'utf8')).jobs;
  const { SHARD } = tests.steps.find(({ env }) => env?.SHARD).env;
  const shards = tests.strategy.matrix.shard.map((index) => SHARD.replace('${{ matrix.shard }}', index));
  expect(shards).toEqual(shards.map((_, index) => `${index + 1}/${shards.length}`));
  const durations = readDurations();
  for (const shard of shards) {
    const { suites } = selectSuites(parseOptions(['--release', '--shard', shard]));
    const { end } = await simulate(
      suites.flatMap((suite) => suite.files.map((file) => weightOf(file, durations))),
      2,
    );
    expect(end / 60, shard).toBeLessThan(tests['timeout-minutes'] - 60);
  }
});

test('every weight applies to a file, and every file with Debian guests counts them', () => {
  const allFiles = allSuites.flatMap((suite) => suite.files);
  expect(Object.keys(weights).filter((prefix) => !allFiles.some((file) => file.startsWith(prefix)))).toEqual([]);
  const bootsDebian = /prepareDebianImage|openDebianLab|openExampleLab|openMoleculeExample/u;
  const uncounted = files.filter((file) => weightOf(file, {}).debianGuests === 0);
  expect(uncounted.filter((file) => bootsDebian.test(readFileSync(join(checkout, file), 'utf8')))).toEqual([]);
});

test("a recorded duration replaces the suite's rank", () => {
  const durations = { 'test/stock/a.test.ts': 7 };
  expect(weightOf('test/stock/a.test.ts', durations).seconds).toBe(7);
  expect(weightOf('test/stock/b.test.ts', durations).seconds).toBe(weights['test/stock/'].seconds);
});

test('elapsed time counts overlaps once, and no pause between runs', () => {
  const span = (from, to) => ({ startedMs: from * 1000, endedMs: to * 1000 });
  expect(elapsedSeconds([span(100, 105), span(1, 10), null, span(2, 3), span(8, 12)])).toBe(16);
});
