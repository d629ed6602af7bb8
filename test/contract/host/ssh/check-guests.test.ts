import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { createGuest } from '../../../../src/host/ssh/guest.ts';
import { createClock } from '../../../../src/host/system/clock-ids.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';

const targets = Array.from({ length: 30 }, (_, index) => ({
  name: `n${index}`,
  uuid: `0b9c1c7e-1111-4222-8333-4444555566${10 + index}`,
  user: 'dba',
  port: 2200 + index,
}));
const guestWith = (run) =>
  createGuest({ programs: { run }, clock: createClock(), keysDirectory: '/keys', scriptsDirectory: '/' });
const replyFrom = ({ uuid }) => ok({ exitStatus: 0, stdout: `${uuid}\n1\n`, stderr: '' });

it('reports a separate result for each concurrent check', async () => {
  const command = { name: 'ssh', argv: ['ssh'], exitStatus: null, signal: 'SIGTERM', timedOut: true, stderr: '' };
  const replies = [replyFrom(targets[0]), fail(failure('command_failed', { command })), replyFrom(targets[0])];
  const guest = guestWith(() => Promise.resolve(replies.shift()));
  expect(await Promise.all(targets.slice(0, 3).map((target) => guest.check(target)))).toMatchObject([
    { ok: true, value: { instanceId: targets[0].uuid } },
    { ok: false, failures: [{ reason: 'guest_not_ready', node: 'n1', lastError: 'ssh did not finish in time' }] },
    { ok: false, failures: [{ reason: 'guest_identity', node: 'n2' }] },
  ]);
});

it('checks 30 guests with 20 ssh processes at a time', async () => {
  let active = 0;
  let peak = 0;
  const guest = guestWith(async (request) => {
    peak = Math.max(peak, ++active);
    await nextTurn();
    active--;
    return replyFrom(targets.find(({ port }) => request.arguments.includes(String(port))));
  });
  const results = await Promise.all(targets.map((target) => guest.check(target)));
  expect(results.map((result) => result.value.instanceId)).toEqual(targets.map(({ uuid }) => uuid));
  expect(peak).toBe(20);
});

it('interrupts running and queued checks', async () => {
  const programs = createPrograms();
  const guest = guestWith((request) => programs.run({ ...request, executable: 'sleep', arguments: ['20'], cwd: '/' }));
  const controller = new AbortController();
  const results = Promise.all(targets.map((target) => guest.check(target, controller.signal)));
  await nextTurn();
  controller.abort();
  expect((await results).map((result) => result.failures[0].reason)).toEqual(targets.map(() => 'interrupted'));
});
