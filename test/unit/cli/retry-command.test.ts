import { expect, test } from 'vitest';
import { retryCommands } from '../../../src/ui/outcomes.ts';

const silent = { reason: 'guest_not_ready', node: 'c', waitedMs: 1, lastError: 'refused' };

function node(name, state) {
  const rest = { outcome: null, ready: false, address: '', ssh: null, accelerator: null, warnings: [], repairs: [] };
  return { name: name, action: 'none', state, ...rest };
}

function report(status, states) {
  const nodes = states.map((state, index) => node(['a', 'b', 'c'][index] ?? '', state));
  return { operationId: null, status, nodes, steps: [], failures: [], retained: [] };
}

const typed = (names, options = {}) => ({ arguments: names, options });

test('suggests no retry for a finished command', () => {
  expect(retryCommands('up', report('complete', ['running']), typed([]))).toEqual([]);
});

test('retries only nodes that failed or were not attempted', () => {
  const partial = report('partial', ['running', 'error', 'pending']);
  expect(retryCommands('up', partial, typed([]))).toEqual([['up', 'b', 'c']]);
  const unready = {
    ...report('partial', ['running', 'running', 'running']),
    failures: [{ node: 'c', stage: 'set_up_guest', failure: silent }],
  };
  expect(retryCommands('up', unready, typed([]))).toEqual([['up', 'c']]);
});

test('keeps the original scope if every node failed', () => {
  expect(retryCommands('up', report('error', ['error', 'error']), typed([]))).toEqual([['up']]);
  expect(retryCommands('up', report('error', ['error', 'error']), typed(['a', 'b']))).toEqual([['up', 'a', 'b']]);
  expect(retryCommands('purge', report('error', []), typed([]))).toEqual([['purge']]);
  expect(retryCommands('resize', report('error', ['error']), typed([], { all: true }))).toEqual([['resize', '--all']]);
  const partial = report('partial', ['running', 'error']);
  expect(retryCommands('resize', partial, typed([], { all: true }))).toEqual([['resize', 'b']]);
});

test('repeats options that define the operation and drops single-run options', () => {
  const partial = report('partial', ['stopped', 'error']);
  expect(retryCommands('stop', partial, typed([], { force: true }))).toEqual([['stop', '--force', 'b']]);
  expect(retryCommands('up', partial, typed([], { wait: false, expectPlan: 'x' }))).toEqual([['up', '--no-wait', 'b']]);
  expect(retryCommands('destroy', partial, typed([], { yes: true }))).toEqual([['destroy', 'b']]);
});

test('adds no node names to a lab-wide command', () => {
  const partial = report('partial', ['destroyed', 'error']);
  expect(retryCommands('destroy', partial, typed([], { deletePersistent: true }))).toEqual([
    ['destroy', '--delete-persistent'],
  ]);
  expect(retryCommands('purge', partial, typed([]))).toEqual([['purge']]);
});

test('repeats --no-cache, and adds no flag that was not typed', () => {
  expect(retryCommands('up', report('error', []), typed([], { cache: false }))).toEqual([['up', '--no-cache']]);
  expect(retryCommands('up', report('error', []), typed([], { cache: undefined }))).toEqual([['up']]);
});

test('repeats --cache only for a lab that is still empty', () => {
  const cached = typed([], { cache: true });
  expect(retryCommands('up', report('error', ['running', 'running']), cached)).toEqual([['up']]);
  expect(retryCommands('up', report('cancelled', ['running', 'pending']), cached)).toEqual([['up', 'b']]);
  expect(retryCommands('up', report('error', ['destroyed']), cached)).toEqual([['up', '--cache']]);
  expect(retryCommands('up', report('error', []), cached)).toEqual([['up', '--cache']]);
});
