import { expect, test } from 'vitest';
import { parseOptions, UsageError } from '../../../scripts/verify/options.mjs';
import { selectSuites } from '../../../scripts/verify/selection.mjs';
import { releaseOnly } from '../../../scripts/verify/tiers.mjs';

const select = (...args) => selectSuites(parseOptions(args));
const filesOf = ({ suites }) => suites.flatMap(({ files }) => files);

test('the shards run each file and the static checks exactly once', () => {
  const shards = ['1/3', '2/3', '3/3'].map((shard) => select('--release', '--shard', shard));
  expect(shards.flatMap(filesOf).sort()).toEqual(filesOf(select('--release')).sort());
  expect(shards.map(({ hasStaticChecks }) => hasStaticChecks)).toEqual([true, false, false]);
});

test('of the fast suites, the quick tier omits exactly the listed files', () => {
  const fast = select('--release', '--suite=unit,compat,contract,sequence,crash,smoke');
  expect([...filesOf(select()), ...releaseOnly].sort()).toEqual(filesOf(fast).sort());
});

test('a path also selects the files of the release tier', () => {
  expect(filesOf(select('test/crash'))).toEqual(filesOf(select('--release', '--suite=crash')));
});

test.each([
  [[], 'static unit compat contract sequence crash smoke'],
  [['--release'], 'static unit+ compat+ contract+ sequence+ crash+ smoke+ real+ wide+ stock+ kvm+'],
  [['--suite', 'real,crash', '--suite=static'], 'static crash real+'],
  [['--release', './test/crash/'], 'crash+'],
])('%j selects %s', (args, expected) => {
  const { suites, hasStaticChecks } = select(...args);
  const names = suites.map(({ name, tier }) => name + { quick: '', release: '+' }[tier]);
  expect([...(hasStaticChecks ? ['static'] : []), ...names].join(' ')).toBe(expected);
});

test.each(['--suite=reall', '--suite=', '--shard=0/2', '--shard=3/2', '--shard=2', '--fast', 'test/none'])(
  '%s is refused',
  (arg) => {
    expect(() => select(...arg.split(' '))).toThrow(UsageError);
  },
);

test('a shard without files fails', () => {
  expect(() => select('test/contract/verify/options.test.ts', '--shard', '2/2')).toThrow('no test file');
});
