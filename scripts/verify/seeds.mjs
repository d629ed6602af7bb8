// The seed of each tier. The release tier takes another sample with each commit, so that no crash point is always skipped.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { revisionDirectory } from './results.mjs';

/** A seed of 20 bits stays a 32-bit integer in the tests that multiply it by 1,000. */
const seedDigits = 5;

const inheritedSeedFile = (checkout, revision) => join(revisionDirectory(checkout, revision), 'seed');

/** The value of `PADDOCK_TEST_SEED` for the tests. Uncommitted changes do not change it. */
export function seedOf(checkout, revision, tier, env) {
  if (env.PADDOCK_TEST_SEED) return env.PADDOCK_TEST_SEED;
  if (tier === 'quick') return '1';
  const inherited = inheritedSeedFile(checkout, revision);
  if (existsSync(inherited)) return readFileSync(inherited, 'utf8');
  return String(Number.parseInt(revision.slice(0, seedDigits), 16));
}

/**
 * Gives a revision the release seed of an earlier one, for this run and every later run. The earlier results then count,
 * and a fix meets the sample that failed.
 */
export function inheritSeed(checkout, revision, earlierRevision) {
  const seed = seedOf(checkout, earlierRevision, 'release', {});
  const file = inheritedSeedFile(checkout, revision);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, seed);
}
