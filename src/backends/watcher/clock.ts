// Decides how to step a guest's clock. The host stamps the files of a share, so a guest that is behind sees them in the
// future. The clock is therefore kept slightly ahead.

const targetLeadMs = 50;
const maxLeadMs = 150;
/** A time service in the guest removes the lead, and must not be fought for that. */
const toleratedLagMs = 5;
const minStepMs = 10;

export interface ClockSample {
  /** The host's time before the request and after the reply. The guest read its clock in between. */
  readonly sentMs: number;
  readonly receivedMs: number;
  readonly guestMs: number;
}

/**
 * Returns the step to make, or 0. A step corrects only the error that the sample proves, so a slow reply cannot spoil a
 * good clock. With `exact`, a clock that is not measurably behind gets its lead too.
 */
export function clockStepMs({ sentMs, receivedMs, guestMs }: ClockSample, mode: 'exact' | 'tolerant'): number {
  const [leastLeadMs, mostLeadMs] = [guestMs - receivedMs, guestMs - sentMs];
  if (leastLeadMs > maxLeadMs) return targetLeadMs - leastLeadMs;
  const isBehind = mostLeadMs < (mode === 'exact' ? targetLeadMs - minStepMs : -toleratedLagMs);
  return isBehind ? targetLeadMs - mostLeadMs : 0;
}
