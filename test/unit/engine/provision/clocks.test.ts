import { expect, test, vi } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { lab } from '../lab.ts';
import { apply, provision, withSteps } from './steps-lab.ts';

/** Runs steps on db-1. The host sleeps for an hour in the step `sleep`, and `rewind` sets the guest back by a day. */
async function run(names, { aheadSeconds = 0, exitStatus = 0 } = {}) {
  const { ports } = lab();
  await apply(ports, withSteps([]));
  const guest = { aheadSeconds, nowMs: Date.parse(ports.clock.now()) };
  const seen = [];
  const check = vi.fn(async (target) =>
    ok({ ...(await ports.guest.check(target)).value, clockAheadSeconds: guest.aheadSeconds }),
  );
  const runScript = async (_target, { arguments: [milliseconds] }) => {
    if (exitStatus === 0) guest.aheadSeconds += Number(milliseconds) / 1000;
    return ok({ exitStatus, stdout: '', stderr: '' });
  };
  const runStep = (target, request) => {
    seen.push(guest.aheadSeconds);
    const name = request.work.variables.PADDOCK_STEP;
    guest.nowMs += { sleep: 3_600_000, rewind: 60_000 }[name] ?? 1000;
    guest.aheadSeconds -= { sleep: 3600, rewind: 86_400 }[name] ?? 0;
    return ports.guest.runStep(target, request);
  };
  const clock = { ...ports.clock, now: () => new Date(guest.nowMs).toISOString() };
  const emit = vi.fn();
  const report = await provision(
    { ...ports, clock, events: { emit }, guest: { ...ports.guest, check, runScript, runStep } },
    withSteps(names.map((name) => `name: ${name}, run: ${name}, hosts: db`)),
  );
  expect(report).toMatchObject({ value: { status: 'complete' } });
  const warnings = emit.mock.calls.flatMap(([event]) => event.warning?.reason ?? []);
  return { seen, checks: check.mock.calls.length, warnings };
}

test.each([
  ['is advanced before the first step', ['a', 'b'], -600, [0, 0]],
  ['is advanced after the host has slept during a step', ['sleep', 'b'], 0, [0, 0]],
  ['stays ahead', ['a', 'b'], 600, [600, 600]],
  ['stays where a step has set it', ['rewind', 'b'], 0, [0, -86_400]],
])('the clock %s', async (_name, steps, aheadSeconds, seen) => {
  expect(await run(steps, { aheadSeconds })).toMatchObject({ seen, warnings: [] });
});

test('short steps share one check', async () => {
  expect((await run(['a', 'b', 'c'])).checks).toBe(1);
});

test('a clock that cannot be set is a warning', async () => {
  const result = await run(['a'], { aheadSeconds: -600, exitStatus: 1 });
  expect(result).toMatchObject({ seen: [-600], warnings: ['guest_setup_limited'] });
});
