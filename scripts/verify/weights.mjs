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
  'test/real/': { hasLoadPeaks: true, seconds: 120 },
  'test/real/commands/provision/large-copy.': { seconds: 1500 },
  'test/real/remote/large-copy.': { seconds: 1200 },
  'test/real/guest/checkout.': { seconds: 400 },
  'test/real/guest/connections.': { debianGuests: 2 },
  'test/real/guest/exact-checkout.': { seconds: 3000 },
  'test/real/guest/like-host.': { seconds: 600 },
  'test/wide/': { hasLoadPeaks: true, cores: 2, seconds: 600 },
  'test/wide/commands/archive.': { cores: 1 },
  'test/wide/commands/plan.': { cores: 1 },
  'test/wide/github-actions.': { cores: 1 },
  'test/wide/debian/': { cores: 1, debianGuests: 2 },
  'test/wide/debian/checkout.': { debianGuests: 1, seconds: 900 },
  'test/wide/debian/existing-inventory.': { cores: 2, seconds: 200 },
  'test/wide/debian/kubernetes.': { cores: 3, needsOwnCores: true, seconds: 3000 },
  'test/wide/debian/like-host.': { debianGuests: 1, seconds: 1800 },
  'test/wide/debian/patroni.': { cores: 3, debianGuests: 3 },
  'test/wide/debian/postgres.': { cores: 2 },
  'test/wide/debian/remedies.': { debianGuests: 1 },
  'test/wide/debian/routers.': { cores: 3, debianGuests: 3 },
  'test/stock/': { needsOwnCores: true, debianGuests: 2, seconds: 1200 },
  'test/stock/ansible.': { cores: 2 },
  'test/stock/doctor-boot.': { cores: 2 },
  'test/stock/four-nodes.': { cores: 4, debianGuests: 4 },
  'test/kvm/': { needsOwnCores: true, debianGuests: 1, seconds: 1800 },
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
