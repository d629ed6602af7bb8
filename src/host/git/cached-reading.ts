// Keeps an answer of Git for as long as the files that decide it are unchanged.
import { statSync } from 'node:fs';
import { attempt } from '../../core/base/primitives.ts';
import type { Sourced } from './files.ts';

/** File systems stamp files with a coarse clock. */
export const stampMarginMs = 20;
/** Git may have failed only because the host was busy. */
const failureLifetimeMs = 10_000;

export class CachedReading<T> {
  #last: (Sourced<T> & { readonly key: string; readonly expiresMs: number }) | null = null;

  /** Reads again only if the input or the status of a source has changed, or Git has failed a while ago. */
  get(input: string, read: () => Sourced<T>): T {
    const last = this.#last;
    if (last !== null && Date.now() < last.expiresMs && last.key === [input, last.sources.map(stampOf)].join())
      return last.value;
    const startedMs = Date.now();
    const reading = read();
    const stamps = reading.sources.map(stampOf);
    // A source that has changed during the reading may have been read too early.
    const isSettled = stamps.every(
      ([changedMs = 0]) => Math.abs(startedMs - changedMs) > stampMarginMs + Date.now() - startedMs,
    );
    const expiresMs = reading.hasFailed ? Date.now() + failureLifetimeMs : Infinity;
    this.#last = isSettled ? { ...reading, key: [input, stamps].join(), expiresMs } : null;
    return reading.value;
  }
}

/** Follows links, because the user's configuration is often one. */
function stampOf(path: string): readonly number[] {
  const stats = attempt(() => statSync(path, { throwIfNoEntry: false }));
  return stats ? [stats.ctimeMs, stats.ino] : [];
}
