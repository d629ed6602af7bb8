// Gives a guest's clock the time that it has lost while the VM did not run. Otherwise the clock is the guest's own, so
// neither a time service nor a user's `date -s` is undone.
import type { GuestSession } from './guest-session.ts';

/** The host stamps the files of a share, so a guest that is behind sees them in the future. */
const leadMs = 75;
/** Guest setup leaves a smaller error than this. A larger one is intended. */
const maxSetupErrorMs = 5_000;
const minLostMs = 250;
const toleranceMs = 40;
/** A reply that took longer says little about the clock, so the check is repeated. */
const maxRoundTripMs = 60;
const maxChecks = 5;

export interface ClockSample {
  /** The guest has read its clock within `errorMs` of this time of the host. */
  readonly hostMs: number;
  readonly errorMs: number;
  readonly guestMs: number;
  readonly uptimeMs: number;
}

/** The lead that the guest's clock must get, or null to leave it. `previous` is null for a guest that has just started. */
export function wantedLeadMs(previous: ClockSample | null, sample: ClockSample): number | null {
  const afterSetup = Math.abs(sample.guestMs - sample.hostMs) < maxSetupErrorMs ? leadMs : null;
  if (previous === null) return afterSetup;
  const ranMs = sample.uptimeMs - previous.uptimeMs;
  const lostMs = sample.hostMs - previous.hostMs - ranMs;
  if (Math.abs(lostMs) < minLostMs + previous.errorMs + sample.errorMs) return null;
  const wasSet = Math.abs(sample.guestMs - previous.guestMs - ranMs) > minLostMs;
  // A clock that was set at some time since the last sample may have been set before the loss.
  return wasSet ? (afterSetup ?? sample.guestMs - sample.hostMs + lostMs) : previous.guestMs - previous.hostMs;
}

/**
 * Returns a function that tells whether the host has slept, or its clock was set, since the last call. Calls must follow
 * each other within `intervalMs`, because on some hosts the monotonic clock also counts the sleep.
 */
export function sleepDetector(intervalMs: number): () => boolean {
  let [wallMs, monotonicMs] = [Date.now(), performance.now()];
  return () => {
    const [wallGapMs, gapMs] = [Date.now() - wallMs, performance.now() - monotonicMs];
    [wallMs, monotonicMs] = [wallMs + wallGapMs, monotonicMs + gapMs];
    return Math.abs(wallGapMs - gapMs) > minLostMs || gapMs > intervalMs + minLostMs;
  };
}

/** Returns the sample for the next check, or null if the session has ended. */
export async function checkClock(
  session: GuestSession,
  previous: ClockSample | null,
  { seenUntilMs, isKept }: { readonly seenUntilMs: number | null; readonly isKept: boolean },
): Promise<ClockSample | null> {
  let sample = await takeSample(session, seenUntilMs);
  const wantedMs = sample === null || isKept ? null : wantedLeadMs(previous, sample);
  // The program that sets the clock is late by the time of its start, and will be as late again.
  let lateMs = 0;
  for (let count = 0; count < maxChecks && sample !== null && wantedMs !== null; count += 1) {
    const stepMs = wantedMs - (sample.guestMs - sample.hostMs);
    if (Math.abs(stepMs) <= toleranceMs + sample.errorMs) break;
    if (count > 0) lateMs += stepMs;
    await session.run(`step_clock ${Math.round(stepMs + lateMs)}`);
    sample = await takeSample(session, seenUntilMs);
  }
  return sample;
}

async function takeSample(session: GuestSession, seenUntilMs: number | null): Promise<ClockSample | null> {
  for (let count = 1; ; count += 1) {
    const sentMs = Date.now();
    const reading = await session.readClock(seenUntilMs);
    const errorMs = (Date.now() - sentMs) / 2;
    if (reading === null) return null;
    if (2 * errorMs <= maxRoundTripMs || count === maxChecks) return { ...reading, hostMs: sentMs + errorMs, errorMs };
  }
}
