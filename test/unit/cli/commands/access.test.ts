import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { commands } from '../../../../src/cli/command-table.ts';
import { parseCommandLine } from '../../../../src/cli/parse.ts';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { startedLab, twoNodes } from '../../engine/lab.ts';
import { modelCli } from '../model-cli.ts';

async function running(guest = {}) {
  const model = await startedLab(twoNodes);
  return modelCli({ ...model, ports: { ...model.ports, guest: { ...model.ports.guest, ...guest } } });
}

test.each([
  ['ssh -L 1:a:2 meta -AL 3:b:4 ls -L', 'meta ls -L', { local: ['1:a:2', '3:b:4'], forwardAgent: true }],
  ['ssh -D1080 -R1:a:2 meta ls -R', 'meta ls -R', { dynamic: ['1080'], remoteForward: ['1:a:2'] }],
  ['exec --all --parallel 2 uname -v', 'uname -v', { all: true, parallel: '2' }],
  ['exec meta ls --all', 'meta ls --all', {}],
  ['logs -f meta', 'meta', { follow: true }],
  ['destroy -y meta', 'meta', { yes: true }],
])('parses %s', (line, operands, options) => {
  const parsed = parseCommandLine(line.split(' '), commands);
  expect(parsed.kind).toBe('run');
  expect([parsed.input.arguments, parsed.input.options]).toEqual([operands.split(' '), options]);
});

test.each([
  ['exec --all', 'missing'],
  ['exec meta', 'missing'],
  ['exec --parallel 2 meta true', '--all'],
  ['exec --all --parallel 0 true', '--parallel 0'],
  ['provision --script - --parallel meta', '--parallel meta'],
  ['ssh -N meta true', '-N'],
  ['ssh -L ./db.sock:/run/db.sock', './db.sock'],
])('rejects %s', async (line, mention) => {
  const { answer } = await modelCli().run(line);
  expect(answer.reason).toBe('usage_error');
  expect(answer.message).toContain(mention);
});

test('exec --all returns the highest status and reports every node', async () => {
  const cli = await running({ capture: ({ name }) => Promise.resolve(ok(name === 'meta' ? 3 : 7)) });
  expect(await cli.run('exec --all check')).toMatchObject({
    exit: 7,
    answer: {
      reason: 'exec_failed',
      nodes: [
        { name: 'meta', exitStatus: 3 },
        { name: 'node-1', exitStatus: 7 },
      ],
    },
  });
});

test('exec --all continues after an unreachable node', async () => {
  const cli = await running({
    capture: ({ name }) => Promise.resolve(ok(name === 'meta' ? 255 : 0)),
    check: () => Promise.resolve(fail(failure('guest_not_ready', { node: 'meta', waitedMs: 0, lastError: 'refused' }))),
  });
  expect(await cli.run('exec --all --parallel 1 true')).toMatchObject({
    exit: 255,
    answer: { status: 'partial', nodes: [{ exitStatus: null, reason: 'guest_not_ready' }, { exitStatus: 0 }] },
  });
});

test.each([
  ['', '+meta +node-1 -meta -node-1'],
  ['--parallel 1', '+meta -meta +node-1 -node-1'],
])('exec --all %s runs in the order %s', async (option, expected) => {
  const events = [];
  const cli = await running({
    async capture({ name }) {
      events.push(`+${name}`);
      await setImmediate();
      events.push(`-${name}`);
      return ok(0);
    },
  });
  await cli.run(`exec --all ${option} true`);
  expect(events.join(' ')).toBe(expected);
});

test.each([
  ['exec -- uname -a', ['meta: uname -a']],
  ['exec -- uptime', ['meta: uptime']],
  ['exec -- git log -- file', ['meta: git log -- file']],
  ['exec -- node-1 uptime', ['meta: node-1 uptime']],
  ['exec -- all uptime', ['meta: all uptime']],
  ['exec all -- uptime', ['meta: uptime', 'node-1: uptime']],
  ['exec meta -- node-1', ['meta: node-1']],
  ['exec -- node-1', ['meta: node-1']],
  ['exec node-9 -- uptime', []],
  ['exec node-9 uptime', []],
])('%s runs %j', async (line, expected) => {
  const ran = [];
  const cli = await running({
    capture({ name }, { command }) {
      ran.push(`${name}: ${command.join(' ')}`);
      return Promise.resolve(ok(0));
    },
  });
  expect((await cli.run(line)).exit).toBe(expected.length > 0 ? 0 : 255);
  expect(ran).toEqual(expected);
});
