// Ends a call on a lab that is about to be purged. Its next safe point may be minutes away, as in a guest's shutdown.

/** The abort reason, which also reaches the worker on a server. */
export const abandoned = 'abandoned';

const graceMs = 1500;

/** If the call does not stop in time, the purge recovers as it does after a crash. */
export function abandonCall(stop: AbortController): void {
  stop.abort(abandoned);
  setTimeout(() => process.exit(1), graceMs).unref();
}
