import fc from 'fast-check';
import { expect, test } from 'vitest';
import { clockStepMs } from '../../../../src/backends/shares/watcher/clock.ts';

const sample = (leadMs: number, thereMs: number, backMs: number) => ({
  sentMs: 0,
  guestMs: thereMs + leadMs,
  receivedMs: thereMs + backMs,
});

test.each([
  [-28_800_000, 'tolerant', 28_800_075],
  [-20, 'tolerant', 95],
  [20, 'after_step', 110],
  [0, 'tolerant', 0],
  [0, 'exact', 75],
  [150, 'exact', 0],
  [400, 'tolerant', -325],
] as const)('a lead of %i ms in the mode %s gives a step of %i ms', (leadMs, mode, stepMs) => {
  expect(clockStepMs(sample(leadMs, 0, 0), mode)).toBe(stepMs);
});

test('however slow the reply, a step never takes the clock further from its lead', () => {
  const delay = fc.nat(100_000);
  const modes = fc.constantFrom('exact', 'tolerant');
  fc.assert(
    fc.property(fc.integer({ min: -200_000, max: 200_000 }), delay, delay, modes, (leadMs, thereMs, backMs, mode) => {
      const stepMs = clockStepMs(sample(leadMs, thereMs, backMs), mode);
      expect(Math.abs(leadMs + stepMs - 75)).toBeLessThanOrEqual(Math.abs(leadMs - 75));
    }),
  );
});
