// The times of test files: the checked-in seconds of each file, and the totals of a run.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../lib/checkout.mjs';
import { hasPassed } from './results.mjs';

export const durationsFile = 'scripts/verify/durations.json';
const checkedIn = join(root, durationsFile);

export const readDurations = (path = checkedIn) => JSON.parse(readFileSync(path, 'utf8'));

/** Updates the files that have passed, and drops those that no longer exist. Returns the number of updated files. */
export function saveDurations(files, results, path = checkedIn) {
  const durations = readDurations(path);
  const passed = files
    .map((file) => ({ file, result: results.read(file) }))
    .filter(({ result }) => isWholePass(result) && isTimed(result));
  if (passed.length === 0) return 0;
  for (const { file, result } of passed) durations[file] = Math.ceil(elapsedSeconds([result]));
  const kept = Object.keys(durations).filter((file) => existsSync(join(root, file)));
  writeFileSync(path, `${JSON.stringify(durations, kept.sort(), 2)}\n`);
  return passed.length;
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
