// Decides how to step a guest's clock. The host stamps the files of a share, so a guest that is behind sees them in the
// future. The clock is therefore kept slightly ahead.

const targetLeadMs = 75;
const maxLeadMs = 150;
/** A smaller lead is corrected. A time service in the guest removes the lead, and must not be fought for that. */
const minLeadsMs: Readonly<Record<ClockMode, number>> = { exact: 65, after_step: 45, tolerant: -5 };

export interface ClockSample {
  /** The host's time before the request and after the reply. The guest read its clock in between. */
  readonly sentMs: number;
  readonly receivedMs: number;
  readonly guestMs: number;
}

/** With `exact`, a clock that is not measurably behind gets its lead too. `after_step` follows a step at once. */
export type ClockMode = 'exact' | 'tolerant' | 'after_step';

/** Returns the step to make, or 0. Only an error that the sample proves counts, so a slow reply cannot spoil a good clock. */
export function clockStepMs({ sentMs, receivedMs, guestMs }: ClockSample, mode: ClockMode): number {
  const [leastLeadMs, mostLeadMs] = [guestMs - receivedMs, guestMs - sentMs];
  if (leastLeadMs > maxLeadMs) return targetLeadMs - leastLeadMs;
  if (mostLeadMs >= minLeadsMs[mode]) return 0;
  const errorMs = targetLeadMs - mostLeadMs;
  // A guest that sets its clock with a program is late by the program's start, and will be as late again.
  return mode === 'after_step' ? errorMs + Math.min(errorMs, maxLeadMs - targetLeadMs) : errorMs;
}
