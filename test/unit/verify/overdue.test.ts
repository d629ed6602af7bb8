import { expect, test } from 'vitest';
import { parseOptions, UsageError } from '../../../scripts/verify/options.mjs';
import { chooseOverdue } from '../../../scripts/verify/overdue.mjs';
import { fullTierOnlyFiles, selectSuites } from '../../../scripts/verify/selection.mjs';

const choose = (durations, minutes, cores) =>
  chooseOverdue(Object.keys(durations), { durations, history: ['head', 'recent', 'old'], minutes, cores });

const durations = {
  current: { seconds: 1, passedAt: 'head' },
  recent: { seconds: 60, passedAt: 'recent' },
  old: { seconds: 60, passedAt: 'old' },
  long: { seconds: 600 },
  rebased: { seconds: 60, passedAt: 'unknown' },
};

test.each([
  [1, 1, ['rebased']],
  [1, 2, ['rebased', 'old']],
  [9, 8, ['rebased', 'old', 'recent']],
  [11, 1, ['rebased', 'long']],
  [99, 1, ['rebased', 'long', 'old', 'recent']],
])('%i minutes on %i cores run %j', (minutes, cores, files) => {
  expect(choose(durations, minutes, cores)).toEqual(files);
});

test('files that cannot run side by side need the sum of their times', () => {
  const apart = { 'test/real/a.test.ts': { seconds: 60 }, 'test/stock/a.test.ts': { seconds: 60 } };
  expect([1, 2].map((minutes) => choose(apart, minutes, 2).length)).toEqual([1, 2]);
});

test('the option selects only files of the named suite that no other tier has', () => {
  const { suites, hasStaticChecks } = selectSuites(parseOptions(['--overdue', '5', '--suite', 'real']));
  expect([hasStaticChecks, suites]).toMatchObject([false, [{ name: 'real', tier: 'full' }]]);
  expect(fullTierOnlyFiles()).toEqual(expect.arrayContaining(suites[0].files));
  expect(fullTierOnlyFiles()).not.toContain('test/real/manual.test.ts');
});

test.each(['0', 'soon', '5 --release', '5 --shard 1/2', '5 --save-durations HEAD'])(
  '--overdue %s is refused',
  (words) => {
    expect(() => parseOptions(['--overdue', ...words.split(' ')])).toThrow(UsageError);
  },
);
