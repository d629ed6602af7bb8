// Reduces contention for the state lock: waiting commands compete for one ticket per lock epoch.
// A ticket is only an optimization. The fence (the lock record in the state) decides which command holds the lock.
import { readdir, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { labDirectories } from '../../core/state/paths.ts';
import type { Layout, QueueTicket, LockQueue } from '../../ports/state.ts';
import { ensureDirectory } from '../files/atomic-write.ts';
import { limitHeapGrowth } from '../system/resources.ts';

/** The shortest refresh interval that proper-lockfile allows. */
const refreshMs = 1000;

let hasRequested = false;

/** Such a process must exit after its command, because only that frees a lock whose release has failed. */
export function hasRequestedLock(): boolean {
  return hasRequested;
}

export function createWaitQueue(layout: Pick<Layout, 'absolute'>): LockQueue {
  const directory = layout.absolute(labDirectories.waiting);
  return {
    async tryEnter(epoch) {
      hasRequested = true;
      // A command that asks for the lock changes the lab and may run for a long time, so cap its memory from here on.
      limitHeapGrowth();
      try {
        if (!(await ensureDirectory(directory)).ok) return null;
        await removeExpiredTickets(directory, epoch);
        return await acquireTicket(directory, epoch);
      } catch {
        // The ticket is taken or the disk is full. The fence works without a ticket.
        return null;
      }
    },
  };
}

async function acquireTicket(directory: string, epoch: number): Promise<QueueTicket> {
  const { lock } = await import('proper-lockfile');
  let compromised = false;
  const release = await lock(join(directory, String(epoch)), {
    realpath: false,
    lockfilePath: join(directory, `${epoch}.lock`),
    // Tickets never expire by age, so a suspended command keeps its ticket.
    stale: Number.POSITIVE_INFINITY,
    update: refreshMs,
    retries: 0,
    onCompromised: () => {
      compromised = true;
    },
  });
  return {
    epoch,
    compromised: () => compromised,
    async leave() {
      // This rejects only if the ticket is already gone.
      await release().catch(() => undefined);
    },
  };
}

/**
 * Deletes the tickets that dead commands left. The previous epoch's ticket is kept, because the command that took the
 * lock with it may still be running. A live command that loses its ticket just checks the fence again.
 */
async function removeExpiredTickets(directory: string, epoch: number): Promise<void> {
  const expired = (await readdir(directory)).filter(
    (name) => isTicketName(name) && Number.parseInt(name, 10) < epoch - 1,
  );
  await Promise.all(expired.map((name) => rmdir(join(directory, name)).catch(() => undefined)));
}

export function isTicketName(name: string): boolean {
  return /^\d+\.lock$/.test(name);
}
