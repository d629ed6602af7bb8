// Tracks the consequences of loading a guest's saved memory: its random number generator repeats itself until it is
// reseeded, its 9p shares are unmounted, and its clock is behind until it is set. The user can choose to keep that clock.
import type { NodeRecord } from '../state/model.ts';
import type { GuestOutputs } from '../state/outputs.ts';
import { recordedPower } from '../state/power.ts';
import { withOutputs } from '../state/resources.ts';
import type { ObservedGuest } from './results.ts';

/** Commit this before the guest runs. Only setup clears the mark. */
export function withReseedDue(record: NodeRecord): NodeRecord {
  return withGuestOutputs(record, { reseedDue: true });
}

/** True if the VM runs from loaded memory, and no reseed has been recorded since. */
export function isReseedDue(record: NodeRecord): boolean {
  return record.guestSetup.outputs.reseedDue === true && recordedPower(record) !== 'stopped';
}

/** Set the mark before the shares are unmounted, or before a guest runs from memory without them. */
export function withRemountDue(record: NodeRecord, { isDue }: { readonly isDue: boolean }): NodeRecord {
  if (!isDue && record.guestSetup.outputs.remountDue !== true) return record;
  return withGuestOutputs(record, { remountDue: isDue ? true : null });
}

export function isRemountDue(record: NodeRecord): boolean {
  return record.guestSetup.outputs.remountDue === true && recordedPower(record) !== 'stopped';
}

/** Marks a guest that a restore booted without waiting for it. Only setup clears the mark. */
export function withSetupDue(record: NodeRecord): NodeRecord {
  return withGuestOutputs(record, { setupDue: true });
}

/** True for a copy until a setup has confirmed that its guest has its own keys. */
export function isRekeyDue(record: NodeRecord): boolean {
  return record.guestSetup.outputs.rekeyDue === true;
}

/** The keys of the source that a copy's memory may still use, or null. */
export function inheritedKeys(record: NodeRecord): { readonly loginKey: string; readonly hostKey: string } | null {
  return isRekeyDue(record) ? (record.origin?.memory ?? null) : null;
}

/** True if a save, restore, resume or clone left work that must precede a login. */
export function hasSkippedWork(record: NodeRecord): boolean {
  const { state, outputs } = record.guestSetup;
  const isRekeying = isRekeyDue(record) && recordedPower(record) === 'running';
  return (
    isReseedDue(record) || isRemountDue(record) || isRekeying || (outputs.setupDue === true && state === 'pending')
  );
}

/** Starts or stops keeping the guest's clock. The next setup ties a kept clock to the guest's current boot. */
export function withKeptClock(record: NodeRecord, { isKept }: { readonly isKept: boolean }): NodeRecord {
  if (!isKept && record.guestSetup.outputs.keepClock !== true) return record;
  return withGuestOutputs(record, { keepClock: isKept ? true : null, clockBootId: null });
}

/** A reboot from inside the guest ends a kept clock without Paddock's involvement, so the boot IDs must match. */
export function isClockKept(record: NodeRecord, { bootId }: Pick<ObservedGuest, 'bootId'>): boolean {
  const { keepClock, clockBootId = null } = record.guestSetup.outputs;
  return keepClock === true && (clockBootId === null || clockBootId === bootId);
}

/** Hides the offset of a kept clock, so that setup neither counts it as drift nor corrects it. */
export function ignoreKeptClock(record: NodeRecord, observed: ObservedGuest): ObservedGuest {
  return isClockKept(record, observed) ? { ...observed, clockAheadSeconds: 0 } : observed;
}

/** The outputs with which setup ties a kept clock to this boot, or ends it after a reboot. */
export function keptClockOutputs(record: NodeRecord, observed: ObservedGuest): GuestOutputs {
  if (record.guestSetup.outputs.keepClock !== true) return {};
  return isClockKept(record, observed)
    ? { clockBootId: observed.bootId ?? null }
    : { keepClock: null, clockBootId: null };
}

/** Returns the record itself if a boot has nothing to clear. */
export function withColdBoot(record: NodeRecord): NodeRecord {
  const { reseedDue } = record.guestSetup.outputs;
  const seeded = reseedDue === true ? withGuestOutputs(record, { reseedDue: null }) : record;
  return withKeptClock(withRemountDue(seeded, { isDue: false }), { isKept: false });
}

function withGuestOutputs(record: NodeRecord, outputs: GuestOutputs): NodeRecord {
  return { ...record, guestSetup: withOutputs(record.guestSetup, outputs) };
}
