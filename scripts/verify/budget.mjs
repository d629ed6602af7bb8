// The time that the release tier may take, so that every test keeps running before each release.

export const budgetCoreSeconds = 8 * 3600;

/** The recorded core-seconds of a suite. A suite whose files share a process has one record, named after its directory. */
export function costOf({ name, files }, durations) {
  return durations[`test/${name}`] ?? files.reduce((sum, file) => sum + (durations[file] ?? 0), 0);
}

export const formatCoreHours = (coreSeconds) => `${(coreSeconds / 3600).toFixed(2)} core-hours`;
