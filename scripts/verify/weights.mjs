// The share of the machine that each test file needs.

/**
 * Each row applies to the paths that start with its key, and a later row overrides an earlier one.
 * - `cores`: the cores that the file keeps busy.
 * - `debianGuests`: the most Debian guests, tuned or stock, that it runs at once.
 * - `seconds`: an estimate for the queue and the shards while durations.json lacks the file.
 * - `needsOwnCores`: its guests time out under load, so it never runs beside a file that `hasLoadPeaks` above its cores.
 */
export const weights = {
  '': { cores: 1, debianGuests: 0, seconds: 60 },
  'test/unit/': { seconds: 1 },
  'test/compat/': { seconds: 20 },
  'test/contract/': { seconds: 10 },
  'test/smoke/': { hasLoadPeaks: true },
  'test/real/': { hasLoadPeaks: true, seconds: 70 },
  'test/wide/': { hasLoadPeaks: true, seconds: 150 },
  'test/wide/commands/': { cores: 2 },
  'test/wide/commands/archive.': { cores: 1 },
  'test/wide/debian/': { debianGuests: 1 },
  'test/wide/debian/develop.': { debianGuests: 2 },
  'test/wide/debian/existing-inventory.': { cores: 2, debianGuests: 2 },
  'test/wide/library/': { cores: 2 },
  'test/stock/': { needsOwnCores: true, debianGuests: 1, seconds: 500 },
  'test/kvm/': { needsOwnCores: true, debianGuests: 1, seconds: 500 },
};

export function weightOf(file, durations) {
  const weight = {};
  for (const [prefix, row] of Object.entries(weights)) if (file.startsWith(prefix)) Object.assign(weight, row);
  return { ...weight, seconds: durations[file] ?? weight.seconds };
}

/** The durations are those of a host with two cores. All machines must agree on the shards, so this host's do not count. */
export function coreSecondsOf(file, durations) {
  const { seconds, cores } = weightOf(file, durations);
  return seconds * Math.min(cores, 2);
}
