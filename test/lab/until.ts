import { setTimeout as sleep } from 'node:timers/promises';

/** Polls until the condition holds. The timeout error includes `what`. */
export async function until(what: string, condition: () => boolean, limitMs = 180_000): Promise<void> {
  const deadline = performance.now() + limitMs;
  while (!condition()) {
    if (performance.now() > deadline) throw new Error(`timed out after ${limitMs} ms waiting for ${what}`);
    await sleep(20);
  }
}
