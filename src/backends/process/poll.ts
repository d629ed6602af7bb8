// Waits for another process to become ready.
import { setTimeout as sleep } from 'node:timers/promises';

const pollMs = 15;

/** Repeats an attempt until its result is truthy. Returns false on timeout, or when a retry is pointless. */
export async function poll(
  attempt: () => Promise<unknown>,
  timeoutMs: number,
  shouldRetry = (): boolean => true,
): Promise<boolean> {
  const deadline = performance.now() + timeoutMs;
  while (!(await attempt())) {
    if (performance.now() >= deadline || !shouldRetry()) return false;
    await sleep(pollMs);
  }
  return true;
}
