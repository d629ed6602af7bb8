// Leaves cases to the higher tiers. A lower tier does not declare them, because `verify` fails on a skipped test.
import { test } from 'vitest';
import { isDefaultTier, isFull, seed } from './sampling.ts';

/** Declares a test only in the full tier. Its file and its `describe` need another test. */
export const fullTest = isFull ? test : () => undefined;

/** Like `fullTest`, for the release tier and the full tier. */
export const releaseTest = isDefaultTier ? () => undefined : test;

/** Returns the value for the running tier. */
export function byTier<T>(values: { default: T; release: T; full?: T }): T {
  if (isDefaultTier) return values.default;
  return isFull ? (values.full ?? values.release) : values.release;
}

/** Returns every row of a table in the higher tiers, and the first rows in the default tier. */
export function firstRows<Row>(count: number, rows: readonly Row[]): readonly Row[] {
  return isDefaultTier ? rows.slice(0, count) : rows;
}

/** Returns every row of a table in the full tier, and otherwise one row in `stride`. Seed 1 starts at the first row. */
export function sampleRows<Row>(stride: number, rows: readonly Row[]): readonly Row[] {
  return isFull ? rows : rows.filter((_, index) => (index + 1) % stride === seed % stride);
}
