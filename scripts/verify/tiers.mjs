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
  // sequence/plans and unit/engine/recovery/suggestions
  'unit/cli/suggestion-order',
  'sequence/advice',
  // sequence/random, which predicts the refusals under faults
  'unit/cli/vm-conditions',
  // contract/backends/switch/filter
  'contract/backends/switch/filter-load',
  // contract/vagrant/command
  'contract/vagrant/ansible',
  'contract/vagrant/blocks',
  'contract/vagrant/boxes',
  'contract/vagrant/common-labs',
  'contract/vagrant/finding-levels',
  'contract/vagrant/machine-behavior',
  'contract/vagrant/machines',
  'contract/vagrant/provisioners',
  'contract/vagrant/recorder',
  'contract/vagrant/search',
  'contract/vagrant/shell',
  // contract/host/images: download and image-store
  'contract/host/images/commands',
  'contract/host/images/compressed',
  'contract/host/images/distant/download',
  'contract/host/images/hosted',
  'contract/host/images/import-firmware',
  'contract/host/images/proxy',
  'contract/host/images/publishers',
  'contract/host/images/recipes',
  // contract/inventory and unit/core/manifest
  'unit/core/manifest/diagnostic-limit',
  'contract/core/manifest/ansible',
  'contract/core/manifest/host-patterns',
  'contract/inventory/first-run',
  'contract/inventory/oracle',
  // contract/guest-scripts/copy-failures and contract/host/provision/files
  'contract/guest-scripts/copy-attributes',
  // contract/guest-scripts: setup-disks, setup-nics and run-step
  'contract/guest-scripts/apply-settings',
  'contract/guest-scripts/grow-disks',
  'contract/guest-scripts/mount-at-boot',
  'contract/guest-scripts/mount-options',
  'contract/guest-scripts/provision-guest',
  'contract/guest-scripts/setup-names',
  'contract/guest-scripts/units',
  'contract/guest-scripts/setup-user-data',
  'contract/guest-scripts/step-options',
  // contract/host/provision: playbook-inputs, playbook-options and real-inventory
  'contract/host/provision/hidden-hosts',
  'contract/host/provision/playbook',
  'contract/host/provision/tree',
  // contract/host/provision: local-tasks, overrides and task-names
  'contract/host/provision/remedies',
  // contract/host/ssh: guest and session
  'contract/host/ssh/banner',
  'contract/host/ssh/reuse',
  'contract/host/ssh/ssh-options',
  // contract/host/state/store: commit-faults, file-store and upgrade
  'contract/host/state/store/damaged',
  'contract/host/state/store/stress',
  // contract/engine/lock/processes
  'contract/engine/lock/clocks',
  'contract/engine/lock/obstructed-queue',
  'crash/held-lock',
  // contract/backends/switch/learning-switch
  'contract/backends/switch/carriers',
  'contract/backends/switch/supervisor',
  // contract/cli/built-command and contract/scripts/package
  'contract/cli/access-hints',
  'contract/cli/follow-log',
  'contract/cli/inventory-hints',
  'contract/load-program',
  'contract/scripts/notices',
  // smoke/backends and contract/backends/hypervisor/faults
  'contract/backends/hypervisor/fake',
  'contract/backends/hypervisor/resize-faults',
  'contract/backends/qemu/console/fake',
  'contract/backends/qemu/qmp/fake',
  'contract/engine/destroy-unresponsive',
  // sequence/random, sequence/selection and unit/engine/commands/checkpoints
  'contract/engine/cached-shares',
  'sequence/added-disks',
  'sequence/checkpoints',
  'sequence/faults',
  'sequence/image-override',
  'sequence/raw-disks',
  'sequence/rebuilds',
  'sequence/regressions',
  'sequence/removed-disks',
  'sequence/reports',
  // crash/every-point and crash/every-command/recreate
  'unit/engine/recovery/interrupted-resize',
  'crash/every-command/lifetime',
  'crash/every-command/power',
  'crash/faults-switch',
  'crash/finish-recreate',
  'crash/killed-recovery',
  'crash/process',
  'crash/suspend',
  'crash/wake',
  // crash/takeover/recreate
  'crash/interleavings',
  'crash/takeover/lifetime',
  'crash/takeover/power',
  'crash/takeover/races',
  // compat/interface and smoke/commands/lifecycle
  'smoke/compat/guests',
];

/** Real guests for each area. */
const guestTests = [
  'real/commands/copies/archive',
  'real/commands/cache/cache',
  'real/commands/provision/changes',
  'real/commands/sessions/checkout-sessions',
  'real/commands/copies/clone',
  'real/commands/network/allowed-destinations',
  'real/commands/network/blocked-addresses',
  'real/commands/ansible/ansible-commands',
  'real/commands/ansible/converted-inventory',
  'real/commands/ports/localhost-addresses',
  'real/commands/ports/loopback-forwards',
  'real/commands/ports/session-ports',
  'real/commands/network/networks',
  'real/commands/lifecycle/non-destructive',
  'real/commands/sessions/offers',
  'real/commands/ansible/playbook-routes',
  'real/commands/ansible/project-remedies',
  'real/commands/provision/packages',
  'real/commands/provision/provision',
  'real/commands/reconfigure/reload-disks',
  'real/commands/reconfigure/resize',
  'real/commands/faults/vm-faults',
  'real/commands/projects/worktrees',
  'real/compat/copies',
  'real/guest/cancellation',
  'real/guest/clock',
  'real/guest/exact-checkout',
  'real/guest/like-host',
  'real/guest/login-fallback',
  'real/guest/guest-dirs',
  'real/guest/private-checkout',
  'real/guest/share-watch',
  'real/guest/shares',
  'real/library/clone',
  'real/manual',
  'real/package/archive',
  'real/recovery/crash-points',
  'real/remote/changes',
  'real/remote/lab',
  'real/remote/private-checkout',
  'real/upgrade-0.11',
  'wide/debian/settings',
  'stock/closed-node',
];

/** The files that the release tier has and the default tier lacks. */
export const releaseAdditions = [...furtherCases, ...guestTests].map((name) => `test/${name}.test.ts`);

export function isInTier(tier, suite, file) {
  if (releaseAdditions.includes(file)) return tier !== 'default';
  return tier === 'full' || !suite.isSlow;
}
