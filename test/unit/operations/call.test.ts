import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { openChannel } from '../../../src/host/remote/channel.ts';
import { operations } from '../../../src/operations/call.ts';
import { serveClient } from '../../../src/worker/serve-client.ts';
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

test('a server refuses an operation that runs only on the client', async () => {
  const [up, down] = [
    Object.assign(new PassThrough(), { ref: () => undefined, unref: () => undefined }),
    new PassThrough(),
  ];
  const served = serveClient(up, down, new AbortController());
  // The ready line is no message of the channel.
  await once(down, 'data');
  const server = openChannel(() => undefined, { input: down, output: up });
  const call = { lab: 'web', operation: 'version', request: {}, cwd: null, env: {}, transfer: null };
  const { answer } = await server.call('run', call);
  up.end();
  await served;
  expect(answer.failures).toEqual([{ reason: 'internal_error', problem: 'version runs only on the client' }]);
});
