import { expect, test } from 'vitest';
import { operations } from '../../../src/operations/call.ts';
import { cliAfter, contextOf } from '../cli/model-cli.ts';
import { twoNodes } from '../engine/lab.ts';

const throughJson = (value) => JSON.parse(JSON.stringify(value));

const lifeCycle = [
  ['validate', {}],
  ['plan', {}],
  ['up', { parallel: 2 }],
  ['plan', { nodes: ['meta'] }],
  ['status', { check: true }],
  ['groups', {}],
  ['hosts', {}],
  ['inventory', {}],
  ['network partition', { nodes: ['meta'] }],
  ['network delay', { node: 'meta', delayMs: 100 }],
  ['network heal', {}],
  ['snapshot save', { name: 'base' }],
  ['snapshot list', {}],
  ['snapshot restore', { name: 'base', yes: true, wait: false }],
  ['snapshot delete', { name: 'base', yes: true }],
  ['suspend', {}],
  ['resume', {}],
  ['recreate', { nodes: ['node-1'], yes: true }],
  ['stop preview', { force: true }],
  ['stop', {}],
  ['disk list', {}],
  ['history', {}],
  ['recover', { dryRun: true, accept: false }],
  ['destroy preview', {}],
  ['destroy', { yes: true }],
  ['purge', { yes: true }],
];

test('the results, failures and events of a life cycle survive JSON', async () => {
  const cli = await cliAfter(twoNodes);
  for (const [name, request] of lifeCycle) {
    const result = await operations[name](request, contextOf(cli));
    expect(result, name).toMatchObject({ ok: true });
    expect.soft(throughJson(result), name).toEqual(result);
  }
  const refused = await operations.start({ nodes: ['absent'] }, contextOf(cli));
  expect(refused.ok).toBe(false);
  expect(throughJson(refused)).toEqual(refused);
  expect(cli.ports.seen.length).toBeGreaterThan(lifeCycle.length);
  expect(throughJson(cli.ports.seen)).toEqual(cli.ports.seen);
});
