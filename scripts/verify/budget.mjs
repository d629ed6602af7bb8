// The time that the release tier may take, so that every test keeps running before each release.
import { coreSecondsOf } from './weights.mjs';

export const budgetCoreSeconds = 6 * 3600;

/**
 * The core-seconds of a suite. A suite whose files share a process has one record, under the name of its directory.
 * A file without a record counts with its estimate.
 */
export function costOf({ name, files }, durations) {
  return durations[`test/${name}`] ?? files.reduce((sum, file) => sum + coreSecondsOf(file, durations), 0);
}

export const formatCoreHours = (coreSeconds) => `${(coreSeconds / 3600).toFixed(2)} core-hours`;
