import { seed } from '../setup/sampling.ts';
import { byTier } from '../setup/tiers.ts';

/**
 * Returns one of every `stride` items in the release tier, and a third of those in the quick tier, but at least one.
 * A stride of 1 keeps all items in both tiers. The seed and `offset` select the first item.
 */
export function sample<T>(items: readonly T[], stride: number, offset = 0): readonly T[] {
  const step = stride === 1 ? 1 : Math.min(byTier({ quick: 3 * stride, release: stride }), items.length);
  return items.filter((_, index) => index % step === (seed + offset) % step);
}

/** The numbers from 1 to `last`. */
export function upTo(last: number): readonly number[] {
  return Array.from({ length: last }, (_, index) => index + 1);
}
