import { expect, test } from 'vitest';
import { minimumSamples } from '../../../bench/comparison.ts';
import { parseOptions } from '../../../bench/options.ts';
import { allGroups, selectSuites } from '../../../bench/suites.ts';
import { targets } from '../../../bench/targets.mjs';

test('every goal has a row, with enough rounds to fail the run', () => {
  const measurements = selectSuites(parseOptions(['--all'], {}, allGroups)).flat();
  const judged = measurements.filter(({ rounds }) => rounds >= minimumSamples).flatMap(({ rows }) => rows);
  expect(Object.keys(targets).filter((name) => !judged.some(({ target }) => target === targets[name]))).toEqual([]);
});
