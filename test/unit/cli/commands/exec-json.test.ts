import { expect, test } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { captureCommand } from '../../../../src/engine/guests/scripts.ts';
import { uuidOf } from '../../core/plan/model-lab.ts';
import { twoNodes } from '../../engine/lab.ts';
import { cliAfter } from '../model-cli.ts';

const running = () => cliAfter(twoNodes, 'up');

test('exec prints one document with the tail of the output', async () => {
  const cli = await running();
  expect(await cli.run('exec meta -- uname -a')).toEqual({
    exit: 0,
    answer: { node: 'meta', argv: ['uname', '-a'], exitStatus: 0, stdout: 'uname -a\n', stderr: '', truncated: false },
    stderr: '',
  });
});

test.each([3, 255])('exec returns and reports exit status %i', async (exitStatus) => {
  const cli = await running();
  expect(await cli.run(`exec meta -- exit ${exitStatus}`)).toMatchObject({
    exit: exitStatus,
    answer: { exitStatus },
  });
});

test('exec reports an unreachable guest as a failure, not as a guest exit status', async () => {
  const { ports } = await running();
  const lost = fail({ reason: 'guest_not_ready', node: 'meta', waitedMs: 0, lastError: 'connection refused' });
  const guest = { ...ports.guest, check: () => Promise.resolve(lost) };
  const target = { name: 'meta', uuid: uuidOf('meta'), user: 'dba', port: 1 };
  const run = (status) =>
    captureCommand({ guest }, target, { argv: ['exit', status], signal: new AbortController().signal });
  expect(await run('255')).toMatchObject({
    failures: [{ reason: 'guest_not_ready', connectionLost: true, left: 'unknown' }],
  });
  expect(await run('254')).toMatchObject({ ok: true, value: { exitStatus: 254 } });
});

test.each([
  ['no_login', false, 'known'],
  ['lost', false, 'unknown'],
  ['lost', true, 'unknown'],
])('exec after %s, with a reachable guest: %s, leaves %s changes', async (kind, isReachable, left) => {
  const cli = await running();
  cli.ports.guest.capture = async (_target, { onConnectionFailure }) => {
    onConnectionFailure(kind);
    return ok(255);
  };
  const silent = failure('guest_not_ready', { node: 'meta', waitedMs: null, lastError: 'connection refused' });
  if (!isReachable) cli.ports.guest.check = async () => fail(silent);
  expect((await cli.run('exec meta -- true')).answer).toMatchObject({ reason: 'guest_not_ready', left });
});

test.each([
  ['ssh meta', 255],
  ['ssh meta -- true', 255],
  ['console meta', 2],
])('%s rejects structured output with a failure document', async (line, exit) => {
  const cli = await running();
  const ended = await cli.run(line);
  expect([ended.exit, ended.answer.reason]).toEqual([exit, 'usage_error']);
  expect(ended.answer.message).toContain('is interactive');
  const [command = ''] = line.split(' ');
  const unknown = await cli.run(`${command} nobody`);
  expect(unknown.answer.reason).toBe('unknown_node');
});
