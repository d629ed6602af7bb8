import { isFull, seed } from '../setup/sampling.ts';

/**
 * Returns all items in the full tier, and otherwise one of every `stride`, but at least one. The seed and `offset`
 * select the first item.
 */
export function sample<T>(items: readonly T[], stride: number, offset = 0): readonly T[] {
  const step = isFull ? 1 : Math.min(stride, items.length);
  return items.filter((_, index) => index % step === (seed + offset) % step);
}

/** The numbers from 1 to `last`. */
export function upTo(last: number): readonly number[] {
  return Array.from({ length: last }, (_, index) => index + 1);
}
