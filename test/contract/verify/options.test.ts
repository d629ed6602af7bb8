import { expect, test } from 'vitest';
import { parseOptions, UsageError } from '../../../scripts/verify/options.mjs';
import { selectSuites } from '../../../scripts/verify/selection.mjs';
import { releaseAdditions } from '../../../scripts/verify/tiers.mjs';

const select = (...args) => selectSuites(parseOptions(args));
const filesOf = ({ suites }) => suites.flatMap(({ files }) => files);

test('the shards run each file and the static checks exactly once', () => {
  const shards = ['1/3', '2/3', '3/3'].map((shard) => select('--full', '--shard', shard));
  expect(shards.flatMap(filesOf).sort()).toEqual(filesOf(select('--full')).sort());
  expect(shards.map(({ hasStaticChecks }) => hasStaticChecks)).toEqual([true, false, false]);
});

test('the release tier adds exactly its listed files to the default tier', () => {
  expect(filesOf(select('--release')).sort()).toEqual([...filesOf(select()), ...releaseAdditions].sort());
});

test('a path also selects the files of higher tiers', () => {
  expect(filesOf(select('test/crash'))).toEqual(filesOf(select('--full', '--suite=crash')));
});

test.each([
  [[], 'static unit compat contract sequence crash smoke'],
  [['--full'], 'static unit+ compat+ contract+ sequence+ crash+ smoke+ real+ wide+ stock+ kvm+'],
  [['--release'], 'static unit* compat* contract* sequence* crash* smoke* real* wide* stock*'],
  [['--job', 'main'], 'static unit+ compat+ contract+ sequence+ crash+ smoke+ real+ wide+'],
  [['--full', '--job=platforms'], 'stock+ kvm+'],
  [['--suite', 'real,crash', '--suite=static'], 'static crash real+'],
  [['--full', './test/crash/'], 'crash+'],
])('%j selects %s', (args, expected) => {
  const { suites, hasStaticChecks } = select(...args);
  const names = suites.map(({ name, tier }) => name + { default: '', release: '*', full: '+' }[tier]);
  expect([...(hasStaticChecks ? ['static'] : []), ...names].join(' ')).toBe(expected);
});

test.each([
  '--suite=reall',
  '--suite=',
  '--shard=0/2',
  '--shard=3/2',
  '--shard=2',
  '--fast',
  '--release --full',
  '--job=stock',
  '--job=main test/kvm',
  'test/none',
])('%s is refused', (arg) => {
  expect(() => select(...arg.split(' '))).toThrow(UsageError);
});

test.each(['--release --suite kvm', 'test/real/mini.test.ts --shard 2/2'])('%s selects nothing, and fails', (line) => {
  expect(() => selectSuites(parseOptions(line.split(' ')))).toThrow('no test file');
});
