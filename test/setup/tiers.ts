// Leaves cases to the release tier. The quick tier does not declare them, because `verify` fails on a skipped test.
import { test } from 'vitest';
import { isRelease, seed } from './sampling.ts';

/** Declares a test only in the release tier. Its file and its `describe` need another test. */
export const releaseTest = isRelease ? test : () => undefined;

/** Returns the value for the running tier. */
export function byTier<T>(values: { quick: T; release: T }): T {
  return isRelease ? values.release : values.quick;
}

/** Returns every row of a table in the release tier, and the first rows in the quick tier. */
export function firstRows<Row>(count: number, rows: readonly Row[]): readonly Row[] {
  return isRelease ? rows : rows.slice(0, count);
}

/** Returns every row of a table in the release tier, and otherwise one row in `stride`. Seed 1 starts at the first row. */
export function sampleRows<Row>(stride: number, rows: readonly Row[]): readonly Row[] {
  return isRelease ? rows : rows.filter((_, index) => (index + 1) % stride === seed % stride);
}
