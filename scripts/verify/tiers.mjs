// The suites, and the files of each tier. Within a file, test/setup/tiers.ts leaves cases to the higher tiers.

const minute = 60_000;

/** A run is ended when no test has finished for `stallMs`, which is several times the duration of its longest test. */
export const tiers = {
  default: { env: { PADDOCK_TEST_FULL: '0', PADDOCK_TEST_RELEASE: '0' }, stallMs: 20 * minute },
  release: { env: { PADDOCK_TEST_FULL: '0', PADDOCK_TEST_RELEASE: '1' }, stallMs: 90 * minute },
  full: { env: { PADDOCK_TEST_FULL: '1' }, stallMs: 240 * minute },
};

/** The directories of `test/`, cheapest first. The default tier has no file of a slow suite. */
export const allSuites = [
  ...['unit', 'compat', 'contract'].map((name) => ({ name, job: 'main', hasShortFiles: true })),
  ...['sequence', 'crash', 'smoke'].map((name) => ({ name, job: 'main' })),
  ...['real', 'wide'].map((name) => ({ name, job: 'main', isSlow: true, needsFullSetup: true })),
  { name: 'stock', job: 'platforms', isSlow: true, needsFullSetup: true },
  { name: 'kvm', job: 'platforms', isSlow: true },
];

/** The default tier omits these files of its suites. Each comment names the tests that cover the area there. */
const furtherCases = [
  // crash/every-point
  'unit/engine/recovery/interrupted-resize',
  // sequence/plans and unit/engine/recovery/suggestions
  'unit/cli/suggestion-order',
  // compat/stored-data and unit/core/plan
  'compat/planner',
  // contract/vagrant: blocks, command and common-labs
  'contract/vagrant/ansible',
  'contract/vagrant/boxes',
  'contract/vagrant/finding-levels',
  'contract/vagrant/machine-behavior',
  'contract/vagrant/machines',
  'contract/vagrant/provisioners',
  'contract/vagrant/recorder',
  'contract/vagrant/search',
  'contract/vagrant/shell',
  // contract/host/images: download, image-store and publishers
  'contract/host/images/commands',
  'contract/host/images/compressed',
  'contract/host/images/distant/download',
  'contract/host/images/hosted',
  'contract/host/images/import-firmware',
  // contract/inventory and unit/core/manifest
  'contract/core/manifest/ansible',
  'contract/inventory/oracle',
  // contract/engine/lock/processes
  'contract/engine/lock/clocks',
  'contract/engine/lock/obstructed-queue',
  // contract/backends/switch/supervisor
  'contract/backends/switch/carriers',
  // contract/cli/built-command and contract/scripts/package
  'contract/cli/access-hints',
  'contract/load-program',
  'contract/scripts/notices',
  // smoke/backends, which runs the same contracts on real QEMU
  'contract/backends/hypervisor/fake',
  'contract/backends/qemu/console/fake',
  'contract/backends/qemu/qmp/fake',
  // sequence/ownership
  'sequence/ownership-random',
  // sequence/random and sequence/checkpoints
  'sequence/added-disks',
  'sequence/faults',
  'sequence/raw-disks',
  'sequence/rebuilds',
  'sequence/removed-disks',
  // crash/every-point and crash/every-command/recreate
  'crash/every-command/lifetime',
  'crash/every-command/power',
  'crash/faults-switch',
  'crash/killed-recovery',
  'crash/process',
  // crash/takeover/recreate and crash/held-lock
  'crash/interleavings',
  'crash/takeover/lifetime',
  'crash/takeover/power',
  'crash/takeover/races',
  // compat/interface and smoke/commands/lifecycle
  'smoke/compat/guests',
];

/** Real guests for each area. */
const guestTests = [
  'real/commands/archive',
  'real/commands/cache',
  'real/commands/clone',
  'real/commands/closed-nodes',
  'real/commands/converted-inventory',
  'real/commands/default-route',
  'real/commands/networks',
  'real/commands/non-destructive',
  'real/commands/playbook-routes',
  'real/commands/provision',
  'real/commands/resize',
  'real/commands/vm-faults',
  'real/compat/copies',
  'real/compressed-image',
  'real/guest/data-disks',
  'real/guest/shares',
  'real/library/clone',
  'real/package/archive',
  'real/recovery/crash-points',
  'real/remote/lab',
  'real/upgrade-0.6',
  'wide/debian/settings',
  'stock/closed-node',
];

/** The files that the release tier has and the default tier lacks. */
export const releaseAdditions = [...furtherCases, ...guestTests].map((name) => `test/${name}.test.ts`);

export function isInTier(tier, suite, file) {
  if (releaseAdditions.includes(file)) return tier !== 'default';
  return tier === 'full' || !suite.isSlow;
}
