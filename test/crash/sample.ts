import { isRelease, seed } from '../setup/sampling.ts';

/**
 * Returns one of every `stride` items in the release tier, and a third of those in the quick tier, but at least one.
 * A stride of 1 keeps all items in both tiers. The seed and `offset` select the first item.
 */
export function sample<T>(items: readonly T[], stride: number, offset = 0): readonly T[] {
  return sampleOfRun({ seed, isRelease }, items, stride, offset);
}

/** The sample that a run with another seed or tier takes. */
export function sampleOfRun<T>(
  run: { seed: number; isRelease: boolean },
  items: readonly T[],
  stride: number,
  offset = 0,
): readonly T[] {
  const step = stride === 1 ? 1 : Math.min(run.isRelease ? stride : 3 * stride, items.length);
  return items.filter((_, index) => index % step === (run.seed + offset) % step);
}

/** The numbers from 1 to `last`. */
export function upTo(last: number): readonly number[] {
  return Array.from({ length: last }, (_, index) => index + 1);
}
