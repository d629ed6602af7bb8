/**
 * The goal and the regression limit of each row, as a ratio to its baseline unless the row has a unit.
 * docs/performance.md lists the same figures.
 */
export const targets = {
  version: { goal: 1, limit: 1.25 },
  smallPlan: { goal: 2, limit: 4.5 },
  largePlan: { goal: 4, limit: 10 },
  packagedPlan: { goal: 1, limit: 1.1 },
  commit: { goal: 2, limit: 10 },
  memory: { goal: 100, limit: 150, unit: 'MiB' },
  up: { goal: 1.1, limit: 1.35 },
  noopUp: { goal: 0.9, limit: 1.25 },
  exec: { goal: 0.25, limit: 0.5 },
  libraryExec: { goal: 1.2, limit: 2 },
  firstExec: { goal: 1.2, limit: 2 },
  restoreOrResume: { goal: 0.05, limit: 0.12 },
  clone: { goal: 0.05, limit: 0.12 },
  secondClone: { goal: 1.1, limit: 1.5 },
  upAgainstVagrant: { goal: 0.9, limit: 1.15 },
  restoreAgainstVagrant: { goal: 0.6, limit: 1 },
  noWaitAgainstVagrant: { goal: 0.35, limit: 1 },
  restoreScale: { goal: 8, limit: 12 },
  steps: { goal: 0.6, limit: 1.25 },
  finishedSteps: { goal: 1.05, limit: 1.25 },
  ansible: { goal: 2, limit: 2.5 },
  warmCache: { goal: 0.015, limit: 0.05 },
  editedCache: { goal: 0.05, limit: 0.12 },
  firstCache: { goal: 1.05, limit: 1.25 },
  nodeCache: { goal: 0.05, limit: 0.12 },
  rebuiltNode: { goal: 0.08, limit: 0.2 },
  moleculeCreate: { goal: 0.1, limit: 0.25 },
  purge: { goal: 0.2, limit: 0.5 },
  cachedShare: { goal: 3, limit: 6 },
  remoteStatus: { goal: 0.7, limit: 1.25 },
  spread: { goal: 100, limit: 200, unit: 'ms' },
  network: { goal: 0.65, limit: 0.35, higherIsBetter: true },
  jumboNetwork: { goal: 0.9, limit: 0.45, higherIsBetter: true },
  addedNetwork: { goal: 1, limit: 0.8, higherIsBetter: true },
  gateway: { goal: 0.9, limit: 0.5, higherIsBetter: true },
  filter: { goal: 0.95, limit: 0.7, higherIsBetter: true },
  hostLink: { goal: 1, limit: 0.5, higherIsBetter: true },
};

/** Returns `ok`, `missed` (the goal), `broken` (the limit), or `info` for a row without a target. */
export function verdict({ value, target }) {
  if (target === undefined) return 'info';
  // Both comparisons are false for NaN, so a row without samples breaks its limit.
  const meets = (bound) => (target.higherIsBetter ? value >= bound : value <= bound);
  if (!meets(target.limit)) return 'broken';
  return meets(target.goal) ? 'ok' : 'missed';
}

/** Only a broken limit fails the run. */
export function exitCode(rows) {
  return rows.some((row) => verdict(row) === 'broken') ? 1 : 0;
}
