// The suites, and the files of each tier. Within a file, test/setup/tiers.ts leaves cases to the release tier.

const minute = 60_000;

/** A run is ended when no test has finished for `stallMs`, which is several times the duration of its longest test. */
export const tiers = {
  quick: { env: { PADDOCK_TEST_RELEASE: '0' }, stallMs: 20 * minute },
  release: { env: { PADDOCK_TEST_RELEASE: '1' }, stallMs: 90 * minute },
};

/** The directories of `test/`, cheapest first. The release tier has every file, and the quick tier none of a slow suite. */
export const allSuites = [
  ...['unit', 'compat', 'contract'].map((name) => ({ name, hasShortFiles: true })),
  ...['sequence', 'crash', 'smoke'].map((name) => ({ name })),
  ...['real', 'wide', 'stock', 'kvm'].map((name) => ({ name, isSlow: true })),
];

/** The quick tier omits these files of its suites. Each comment names the tests that cover the area there. */
export const releaseOnly = [
  // unit/core/plan and unit/engine/recovery/suggestions
  'unit/cli/suggestion-order',
  'sequence/advice',
  'sequence/plans',
  'sequence/session-advice',
  'unit/engine/commands/rebuild-plan',
  // sequence/random, which predicts the refusals under faults
  'unit/cli/vm-conditions',
  'unit/cli/commands/fault',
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
  'contract/vagrant/private-values',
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
  // contract/guest-scripts: setup-disks and run-step
  'contract/guest-scripts/apply-settings',
  'contract/guest-scripts/damaged-disks',
  'contract/guest-scripts/disks-in-use',
  'contract/guest-scripts/grow-disks',
  'contract/guest-scripts/mount-at-boot',
  'contract/guest-scripts/mount-options',
  'contract/guest-scripts/provision-guest',
  'contract/guest-scripts/setup-names',
  'contract/guest-scripts/setup-nics',
  'contract/guest-scripts/units',
  'contract/guest-scripts/setup-user-data',
  'contract/guest-scripts/step-options',
  // contract/host/provision: local-tasks, playbook-inputs, playbook-options and real-inventory
  'contract/host/provision/harmless-tasks',
  'contract/host/provision/hidden-hosts',
  'contract/host/provision/lost-handlers',
  'contract/host/provision/overrides',
  'contract/host/provision/playbook',
  'contract/host/provision/plugin-start',
  'contract/host/provision/remedies',
  'contract/host/provision/resume',
  'contract/host/provision/server-addresses',
  'contract/host/provision/task-names',
  'contract/host/provision/temporary-files',
  'contract/host/provision/tree',
  'contract/host/provision/vaults',
  'sequence/lost-handlers',
  'sequence/playbooks',
  'sequence/rehearsal',
  // contract/host/ssh: guest and session
  'contract/host/ssh/banner',
  'contract/host/ssh/large-payload',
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
  'contract/cli/inventory-script',
  'contract/cli/stall',
  'contract/load-program',
  'contract/scripts/notices',
  // compat/remote
  'contract/cli/remote',
  // unit/verify
  'contract/verify/results',
  // smoke/backends
  'contract/backends/hypervisor/fake',
  'contract/backends/hypervisor/faults',
  'contract/backends/hypervisor/resize-faults',
  'contract/backends/qemu/console/fake',
  'contract/backends/qemu/qmp/fake',
  'contract/engine/destroy-unresponsive',
  // sequence/random, sequence/selection and unit/engine/commands/checkpoints
  'contract/engine/cached-shares',
  'contract/engine/base-images',
  'contract/engine/edit-sequences',
  'contract/engine/persistent-disks',
  'contract/engine/symlinks',
  'unit/cli/commands/labs',
  'unit/engine/commands/cached-recreate',
  'sequence/all-labs',
  'sequence/changes',
  'sequence/checkout-labs',
  'sequence/checkpoints',
  'sequence/copy-warnings',
  'sequence/export-retained',
  'sequence/faults',
  'sequence/host-ports',
  'sequence/image-override',
  'sequence/other-checkouts',
  'sequence/own-images',
  'sequence/regressions',
  'sequence/reports',
  'sequence/up-from',
  // crash/every-point
  'unit/engine/recovery/interrupted-address-swap',
  'unit/engine/recovery/interrupted-resize',
  'crash/every-command/lifetime',
  'crash/every-command/power',
  'crash/every-command/recreate',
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
].map((name) => `test/${name}.test.ts`);

export function isInTier(tier, suite, file) {
  return tier === 'release' || !(suite.isSlow || releaseOnly.includes(file));
}
