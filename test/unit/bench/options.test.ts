import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { chooseCommit, parseOptions, UsageError } from '../../../bench/options.ts';
import { allGroups, selectSuites } from '../../../bench/suites.ts';

const suitesOf = (args, env = {}) =>
  selectSuites(parseOptions(args, env, allGroups)).map((suite) => suite.map(({ rows }) => rows[0].name));

test.each([
  [['nothing'], {}],
  [['--nothing'], {}],
  [['--against'], {}],
  [['--against', 'HEAD', '--alone'], {}],
  [['--all', 'plan'], {}],
  [[], { BENCH_ROUNDS: '0' }],
  [[], { BENCH_GUESTS: 'two' }],
])('%j with %j is a usage error', (args, env) => {
  expect(() => parseOptions(args, env, allGroups)).toThrow(UsageError);
});

test('a commit that the history lacks is an error only if the user named it', () => {
  const repository = mkdtempSync(join(tmpdir(), 'paddock-history-'));
  onTestFinished(() => rmSync(repository, { recursive: true }));
  execFileSync('git', ['init', '--quiet', repository]);
  expect(chooseCommit({}, repository)).toEqual({ commit: null, message: expect.stringContaining('lacks release') });
  expect(() => chooseCommit({ against: 'HEAD' }, repository)).toThrow(UsageError);
});

test('BENCH_GUEST_ROUNDS=0 leaves only the measurements without guests', () => {
  expect(suitesOf([], { BENCH_GUEST_ROUNDS: '0' })).toEqual([['plan of 3 nodes']]);
});

test.each([
  [[], 'recreate --cache of one of two Debian nodes'],
  [['default', 'vagrant'], 'Vagrant: up of a running node'],
])('with the groups %j, the clone shares the guests of "%s"', (groups, name) => {
  const suite = suitesOf(groups).find((names) => names.includes('clone of a Debian node'));
  expect(suite).toEqual(expect.arrayContaining(['First up of a Debian node', name]));
});
