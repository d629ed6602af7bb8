// A guest's clock stops while the host sleeps, and a guest without internet access has no time server to correct it.
import { isClockOff } from '../../core/guest/results.ts';
import { isClockKept } from '../../core/guest/wake.ts';
import { storedWarning } from '../../core/guest/warnings.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { GuestInfo } from '../../ports/guest.ts';
import { guestTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

const timeoutMs = 30_000;

/** A clock that is ahead does not count: no pause explains it, so the user has set it. */
export function isClockBehind(record: NodeRecord, info: GuestInfo): boolean {
  return info.clockAheadSeconds < 0 && isClockOff(info) && !isClockKept(record, info);
}

/**
 * Advances a clock that is behind by at most `maxLagSeconds`, over a pooled connection. Returns false if the guest did
 * not answer or the correction failed. The caller's own login reports an unreachable guest.
 */
export async function catchUpClock(
  ports: Pick<EnginePorts, 'guest' | 'clock' | 'events'>,
  record: NodeRecord,
  { signal, maxLagSeconds = Infinity }: { readonly signal: AbortSignal; readonly maxLagSeconds?: number },
): Promise<boolean> {
  const target = guestTarget(record);
  if (!target.ok) return false;
  const info = await ports.guest.check(target.value, signal);
  if (!info.ok) return false;
  const lagSeconds = -info.value.clockAheadSeconds;
  if (!isClockBehind(record, info.value) || lagSeconds > maxLagSeconds) return true;
  const hostSeconds = Math.floor(Date.parse(ports.clock.now()) / 1000);
  return advanceClock(ports, record, { lagMs: lagSeconds * 1000, hostSeconds, signal });
}

/** Warns and returns false if the clock cannot be set. A clock that has about reached `hostSeconds` is left alone. */
export async function advanceClock(
  { guest, events }: Pick<EnginePorts, 'guest' | 'events'>,
  record: NodeRecord,
  {
    lagMs,
    hostSeconds,
    signal,
  }: { readonly lagMs: number; readonly hostSeconds?: number; readonly signal: AbortSignal },
): Promise<boolean> {
  const target = guestTarget(record);
  if (!target.ok) return false;
  const stepped = await guest.runScript(target.value, {
    script: 'step-clock',
    arguments: [String(lagMs), String(hostSeconds ?? '')],
    timeoutMs,
    signal,
  });
  if (stepped.ok && stepped.value.exitStatus === 0) return true;
  const detail = storedWarning('time', `the clock is ${Math.ceil(lagMs / 1000)} s behind and cannot be set`);
  if (!signal.aborted)
    events.emit({ kind: 'warning', node: record.name, warning: warning('guest_setup_limited', { detail }) });
  return false;
}
