import { seed } from '../setup/sampling.ts';
import { byTier } from '../setup/tiers.ts';

/**
 * Returns all items in the full tier, one of every `stride` in the release tier, and a third of those in the default tier,
 * but at least one. A stride of 1 keeps all items in every tier. The seed and `offset` select the first item.
 */
export function sample<T>(items: readonly T[], stride: number, offset = 0): readonly T[] {
  const step = stride === 1 ? 1 : Math.min(byTier({ quick: 3 * stride, release: stride, full: 1 }), items.length);
  return items.filter((_, index) => index % step === (seed + offset) % step);
}

/** The numbers from 1 to `last`. */
export function upTo(last: number): readonly number[] {
  return Array.from({ length: last }, (_, index) => index + 1);
}
