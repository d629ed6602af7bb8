import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { budgetCoreSeconds, costOf } from '../../../scripts/verify/budget.mjs';
import { readDurations } from '../../../scripts/verify/durations.mjs';
import { parseOptions } from '../../../scripts/verify/options.mjs';
import { selectSuites } from '../../../scripts/verify/selection.mjs';
import { checkout } from '../../lab/checkout.ts';

const { suites } = selectSuites(parseOptions(['--release']));

test('the recorded durations of the release tier fit its budget', () => {
  const durations = readDurations();
  const total = suites.reduce((sum, suite) => sum + costOf(suite, durations), 0);
  expect(total, 'share a lab, or move cases to a lower level').toBeLessThanOrEqual(budgetCoreSeconds);
});

test('every file of the release tier has a recorded duration', () => {
  const durations = readDurations();
  const files = suites.flatMap(({ name, files }) => (`test/${name}` in durations ? [] : files));
  const missing = files.filter((file) => !(file in durations));
  expect(missing, 'run them with verify --release PATH, and then verify --save-durations COMMIT').toEqual([]);
});

test('a suite costs the seconds of its files, or of its own record', () => {
  const files = ['test/wide/commands/recorded.test.ts', 'test/real/new.test.ts'];
  expect(costOf({ name: 'real', files }, { [files[0]]: 10 })).toBe(10);
  expect(costOf({ name: 'unit', files }, { 'test/unit': 7 })).toBe(7);
});

test('every test file is in the release tier', () => {
  const files = ['test', 'src', 'bench', 'scripts'].flatMap((directory) =>
    readdirSync(join(checkout, directory), { recursive: true }).map((name) => `${directory}/${name}`),
  );
  const tests = files.filter((file) => /\.(?:test|spec)\.[cm]?[jt]sx?$/u.test(file));
  expect(suites.flatMap((suite) => suite.files).sort()).toEqual(tests.sort());
});
