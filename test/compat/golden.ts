// The files below `golden/`. They hold the stored data of each release, and the results of opening it.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { releases, type Version } from './releases.ts';

export interface Fixture {
  readonly version: string;
  readonly text: string;
}

/** Stands for a version, and names the directory of the formats that no release has written yet. */
export const unreleased = 'unreleased';

export const fixturePath = (version: string, name: string) =>
  join(import.meta.dirname, 'golden', version === unreleased ? version : releases[version as Version].fixtures, name);

/** The fixtures of this name, oldest first, from every release or from those up to and including `last`. */
export function readFixtures(name: string, last?: string): Fixture[] {
  const all = [...Object.keys(releases), unreleased];
  const versions = last === undefined ? all : all.slice(0, all.indexOf(last) + 1);
  return versions
    .filter((version) => existsSync(fixturePath(version, name)))
    .map((version) => ({ version, text: readFileSync(fixturePath(version, name), 'utf8') }));
}

export const toText = (lines: readonly string[]) => `${[...new Set(lines)].join('\n')}\n`;

/** The lines of a fixture that no longer hold. */
export function missingLines(text: string, actual: readonly string[]): string[] {
  // A key that was null is recorded without a type, and may have any type now.
  const untyped = actual.map((line) => line.replace(/ (string|number|boolean|array|object)$/u, ''));
  const lines = new Set([...actual, ...untyped]);
  return text
    .trimEnd()
    .split('\n')
    .filter((line) => !lines.has(line));
}
