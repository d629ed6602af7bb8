import fc from 'fast-check';
import { expect, test } from 'vitest';
import { wantedLeadMs } from '../../../../src/backends/service/watcher/clock.ts';

const sample = (hostMs, uptimeMs, leadMs, errorMs = 5) => ({
  hostMs,
  errorMs,
  uptimeMs,
  guestMs: hostMs + leadMs,
});
const day = 86_400_000;

test.each([
  ['a guest that has just started', null, sample(0, 0, -900), 75],
  ['a clock that was set before the watcher started', null, sample(0, 0, -day), null],
  ["the host's sleep", sample(0, 0, 75), sample(day, 3_000, 3_075 - day), 75],
  ['a pause after date -s', sample(0, 0, -day), sample(13_000, 3_000, -day - 10_000), -day],
  ['a pause after which setup has set the clock', sample(0, 0, -day), sample(13_000, 3_000, -700), 75],
  [
    'a pause before or after which the user has set the clock',
    sample(0, 0, 75),
    sample(13_000, 3_000, day),
    day + 10_000,
  ],
  ["the host's sleep after a small step", sample(0, 0, 75), sample(day, 3_000, 5_075 - day), 2_075],
  ['a slow reply', sample(0, 0, 75), sample(4_000, 3_000, -925, 1_000), null],
])('the lead after %s', (_name, previous, current, expected) => {
  expect(wantedLeadMs(previous, current)).toBe(expected);
});

test('while the guest runs, no step or slew by a user or a time service is answered', () => {
  const lead = fc.oneof(fc.integer({ min: -1_000, max: 1_000 }), fc.integer({ min: -day, max: day }));
  fc.assert(
    fc.property(lead, lead, fc.integer({ min: -240, max: 240 }), (beforeMs, afterMs, slewMs) => {
      expect(wantedLeadMs(sample(0, 0, beforeMs), sample(3_000, 3_000 + slewMs, afterMs))).toBeNull();
    }),
  );
});
