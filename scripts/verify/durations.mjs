// The times of test files: the checked-in seconds of each long file, which order the queue and balance the shards, and the
// totals of a run.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { root } from '../lib/checkout.mjs';
import { hasPassed } from './results.mjs';

export const durationsFile = 'scripts/verify/durations.json';
const checkedIn = join(root, durationsFile);

export const readDurations = (path = checkedIn) => JSON.parse(readFileSync(path, 'utf8'));

/**
 * Updates the records of the passed files that have their own process, and drops those of deleted files. Returns the
 * number of updated records.
 */
export function saveDurations(suites, results, path = checkedIn) {
  const durations = readDurations(path);
  const longFiles = suites.filter(({ hasShortFiles }) => !hasShortFiles).flatMap(({ files }) => files);
  const passed = longFiles.filter((file) => isWholePass(results.read(file)) && isTimed(results.read(file)));
  for (const file of passed) durations[file] = Math.ceil(elapsedSeconds([results.read(file)]));
  const kept = Object.keys(durations).filter((file) => existsSync(join(root, file)));
  if (passed.length > 0) writeFileSync(path, `${JSON.stringify(durations, kept.sort(), 2)}\n`);
  return passed.length;
}

/** The measured cost of a suite. Short files share a process on all cores, and any other file has one core. */
export function coreSeconds({ hasShortFiles }, results) {
  if (hasShortFiles) return elapsedSeconds(results) * availableParallelism();
  return results.reduce((sum, result) => sum + elapsedSeconds([result]), 0);
}

/** The time during which at least one of these files ran. It excludes the pauses between resumed runs. */
export function elapsedSeconds(results) {
  let totalMs = 0;
  let countedUntilMs = 0;
  for (const { startedMs, endedMs } of results.filter(isTimed).sort((a, b) => a.startedMs - b.startedMs)) {
    totalMs += Math.max(0, endedMs - Math.max(startedMs, countedUntilMs));
    countedUntilMs = Math.max(countedUntilMs, endedMs);
  }
  return totalMs / 1000;
}

export const formatSeconds = (seconds) =>
  seconds < 600 ? `${seconds.toFixed(1)} s` : `${(seconds / 60).toFixed(1)} min`;

const isTimed = (result) => result?.endedMs !== undefined;

/** Root skips only optional tests, but an ordinary user can skip a whole file. */
const isWholePass = (result) => hasPassed(result) && (process.getuid() === 0 || result.skipReasons.length === 0);
