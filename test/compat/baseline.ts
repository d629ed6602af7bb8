// The interface of the last release, in `baseline/`. A change that has an upgrade step in the changelog edits these files.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { checkout } from '../lab/checkout.ts';
import { missingLines, toText } from './golden.ts';
import { expectPortable, isRecording, packageRoot } from './released.ts';

/** Reads a file of the baseline. The recording of a release first replaces it with `actual`. */
export function readBaseline(name: string, actual: string): string {
  const file = join(import.meta.dirname, 'baseline', name);
  if (isRecording && packageRoot !== checkout) {
    expectPortable(name, actual);
    writeFileSync(file, actual);
  }
  return readFileSync(file, 'utf8');
}

/** Requires every line of the baseline among `actual`: additions pass, removals and changes fail. */
export function expectBaseline(name: string, actual: readonly string[]): void {
  const text = readBaseline(name, toText(actual.toSorted()));
  expect.soft(missingLines(text, actual), `lines of baseline/${name} that no longer hold`).toEqual([]);
}
