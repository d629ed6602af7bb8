// The time that the release tier may take, so that every test keeps running before each release.
import { coreSecondsOf } from './weights.mjs';

export const budgetCoreSeconds = 6 * 3600;

/** The recorded core-seconds of a suite. A suite whose files share a process has one record, named after its directory. */
export function costOf({ name, files }, durations) {
  const recorded = files.filter((file) => file in durations);
  return durations[`test/${name}`] ?? recorded.reduce((sum, file) => sum + coreSecondsOf(file, durations), 0);
}

export const formatCoreHours = (coreSeconds) => `${(coreSeconds / 3600).toFixed(2)} core-hours`;
