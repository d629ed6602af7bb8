import { beforeEach, expect, test, vi } from 'vitest';
import { modelCli } from './model-cli.ts';

const { requests, record } = vi.hoisted(() => {
  const requests = [];
  const record = (_ports, request) => {
    requests.push(request);
    return Promise.resolve({ ok: false, failures: [{ reason: 'usage_error', problem: 'recorded' }] });
  };
  return { requests, record };
});

vi.mock('../../../src/engine/commands/apply.ts', async (original) => ({ ...(await original()), converge: record }));
vi.mock('../../../src/engine/commands/lifecycle.ts', async (original) => ({
  ...(await original()),
  start: record,
  stop: record,
  restart: record,
  suspend: record,
  resume: record,
}));
vi.mock('../../../src/engine/commands/destroy.ts', async (original) => ({
  ...(await original()),
  destroy: record,
  purge: record,
}));
vi.mock('../../../src/engine/commands/snapshot.ts', async (original) => ({
  ...(await original()),
  deleteSnapshot: record,
}));
vi.mock('../../../src/engine/commands/snapshot-save.ts', async (original) => ({
  ...(await original()),
  saveSnapshot: record,
}));
vi.mock('../../../src/engine/commands/snapshot-restore.ts', async (original) => ({
  ...(await original()),
  restoreSnapshot: record,
}));

beforeEach(() => {
  requests.length = 0;
});

function run(line) {
  const cli = modelCli();
  cli.manifests.set('paddock.yml', 'all: { hosts: { 10.10.10.10: { nodename: db } } }');
  return cli.run(line);
}

test.each([
  ...'up reload recreate start stop restart suspend resume destroy purge'.split(' '),
  'resize --all',
  'snapshot save a',
  'snapshot restore a',
  'snapshot delete a',
])('%s passes a valid --parallel to the engine', async (line) => {
  for (const count of ['0', '1.5', 'many'])
    expect((await run(`${line} --parallel ${count}`)).answer.reason).toBe('usage_error');
  expect(requests).toEqual([]);
  await run(`${line} --parallel 3`);
  await run(line);
  expect(requests.map(({ parallel }) => parallel)).toEqual([3, undefined]);
});

test.each(['resume', 'snapshot restore a'])('%s passes --no-wait to the engine', async (line) => {
  await run(`${line} --no-wait`);
  await run(line);
  expect(requests.map(({ wait }) => wait)).toEqual(['running', 'ready']);
});

test('resume cannot set the clocks without waiting for the guests', async () => {
  expect((await run('resume --no-wait --set-clock')).answer.reason).toBe('usage_error');
  expect(requests).toEqual([]);
});
