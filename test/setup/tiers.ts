// Leaves cases to the full tier. The default tier does not declare them, because `verify` fails on a skipped test.
import { test } from 'vitest';
import { isFull, seed } from './sampling.ts';

/** Declares a test only in the full tier. Its file and its `describe` need another test. */
export const fullTest = isFull ? test : () => undefined;

/** Returns every row of a table in the full tier, and otherwise one row in `stride`. Seed 1 starts at the first row. */
export function sampleRows<Row>(stride: number, rows: readonly Row[]): readonly Row[] {
  return isFull ? rows : rows.filter((_, index) => (index + 1) % stride === seed % stride);
}
