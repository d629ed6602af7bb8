// The share of the machine that each test file needs.

/**
 * Every file has one core, even with several guests, so that no core idles between their peaks.
 * Each row applies to the paths that start with its key, and a later row overrides an earlier one.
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
  'test/wide/debian/': { debianGuests: 1 },
  'test/wide/debian/develop.': { debianGuests: 2 },
  'test/wide/debian/existing-inventory.': { debianGuests: 2 },
  'test/stock/': { needsOwnCores: true, debianGuests: 1, seconds: 500 },
  'test/kvm/': { needsOwnCores: true, debianGuests: 1, seconds: 500 },
};

export function weightOf(file, durations) {
  const weight = {};
  for (const [prefix, row] of Object.entries(weights)) if (file.startsWith(prefix)) Object.assign(weight, row);
  return { ...weight, seconds: durations[file] ?? weight.seconds };
}
