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
  [1, 1, ['long']],
  [10, 2, ['long', 'rebased', 'old', 'recent']],
  [11, 1, ['long', 'rebased']],
  [99, 1, ['long', 'rebased', 'old', 'recent']],
])('%i minutes on %i cores run %j', (minutes, cores, files) => {
  expect(choose(durations, minutes, cores)).toEqual(files);
});

test('short runs reach every file, however long it takes', () => {
  const records = structuredClone(durations);
  const history = ['head', 'recent', 'old'];
  for (const commit of ['a', 'b', 'c', 'd', 'e']) {
    history.unshift(commit);
    for (const file of chooseOverdue(Object.keys(records), { durations: records, history, minutes: 1, cores: 1 }))
      records[file].passedAt = commit;
  }
  expect(Object.values(records).map(({ passedAt }) => passedAt)).toEqual(['e', 'd', 'c', 'a', 'b']);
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
