// The operations that check or apply a manifest.
import { timeoutProblem } from '../../core/provision/timeout.ts';
import {
  clientQuery,
  cliOnly,
  defineOperation,
  discardingChange,
  flag,
  internal,
  labChange,
  negatable,
  nodeChange,
  query,
  text,
  toggle,
  types,
} from '../define.ts';
import {
  discardWork,
  dryRun,
  expectPlan,
  file,
  guestParallel,
  ignoresProtection,
  image,
  nodeList,
  nodes,
  parallel,
  wait,
  yes,
} from '../fields.ts';

const provision = negatable('Leave the steps of vm_provision pending', {
  doc: 'With `false`, the steps of `vm_provision` stay pending.',
});

const acceptAccess = flag('Accept added access to the host, after you have reviewed the manifest');

/** If it is undefined, `vm_cache` decides. */
const cacheOf = (description: string) =>
  toggle(description, 'Do not use the cache, even with vm_cache: true', {
    doc: `${description}. The default is \`vm_cache\`.`,
  });

const creation = {
  ...nodeChange,
  lab: 'optional',
  manifest: 'files',
  runsOn: 'both',
  createsLab: true,
  pointsOut: 'earlier labs',
} as const;

export const applySpecs = {
  validate: defineOperation(clientQuery, {
    lab: 'incidental',
    manifest: 'definitions',
    summary: 'Check the manifest and show the resolved nodes',
    options: { file, image },
    examples: ['paddock validate', 'paddock validate -f lab.yml --json'],
  }),
  plan: defineOperation(query, {
    lab: 'optional',
    manifest: 'files',
    pointsOut: 'earlier labs',
    summary: 'Preview the changes needed to match the manifest',
    arguments: { nodes },
    options: {
      file,
      image,
      cache: cacheOf('Show which steps up or recreate would take from the cache'),
      fromLab: text('lab', 'Show what up --from would copy and run', {
        long: 'from',
        doc: 'Shows what `up` would copy and run with this option.',
      }),
      exitCode: cliOnly(flag('Exit with status 10 if changes are pending')),
      ignoresProtection,
    },
    examples: ['paddock plan', 'paddock plan node-1 --json', 'paddock plan --exit-code'],
  }),
  up: defineOperation(creation, {
    summary: 'Create, start and provision the nodes in the manifest',
    details:
      'Never deletes existing nodes. Runs each step of vm_provision once per node. After a step fails, correct it and run up again, which continues at that step. If a change needs reload, resize or recreate, up names that command. Without a manifest, up on a terminal offers to run init dev. In a new worktree or clone, it offers --from.',
    arguments: { nodes },
    options: {
      file,
      image,
      expectPlan,
      wait: cliOnly(wait),
      provision,
      cache: cacheOf('Start a new lab from the cache, and save checkpoints while building the rest'),
      fromLab: text('lab', "Start a new lab from a copy of this lab's disks, secrets included", {
        long: 'from',
        doc: 'The name or the directory of a lab. An empty lab starts from a copy of its disks, secrets included.',
      }),
      rollback: cliOnly(flag('Remove a new node if it fails to start')),
      resetCorruptDisks: flag('Snapshot and reformat corrupt data disks, after confirmation'),
      yes,
      acceptAccess,
      parallel,
      ignoresProtection,
    },
    rules: [
      ({ resetCorruptDisks, wait }) =>
        resetCorruptDisks &&
        !wait &&
        '--reset-corrupt-disks checks the disks in the guest, so it cannot be used with --no-wait',
      ({ fromLab, cache }) => fromLab !== null && cache === true && 'up takes --from or --cache, not both',
    ],
    examples: [
      'paddock up',
      'paddock up node-1',
      'paddock up --cache',
      'paddock up --from shop',
      'paddock up -f lab.yml --json',
    ],
    showsProgress: true,
  }),
  provision: defineOperation(labChange, {
    manifest: 'files',
    summary: 'Run the pending steps of the manifest, or a script',
    details:
      'The steps are in vm_provision. After a step fails, read its output with logs --source provision, correct it, and run provision again, which continues at that step. A finished step runs again only with --step, or if its rerun setting asks for that. After --, options for Ansible apply to one run of the playbook that --step names, and that run is not recorded. A script that is given with --script runs on the nodes in parallel, and is not recorded.',
    arguments: { nodes },
    options: {
      file,
      image,
      step: text('name', 'Run only this step, even if it has run before'),
      args: {
        ...internal<readonly string[]>([]),
        library: types.list,
        doc: "Further arguments for the playbook of `step`. Such a run leaves the step's record unchanged.",
      },
      markDone: flag('With --step, record the step as done without running it'),
      script: cliOnly(
        text('file', 'Script, or - for stdin; its shebang line selects the interpreter', {
          selects: 'provision --script',
        }),
      ),
      timeout: cliOnly(text('time', 'Time limit of the script, such as 90s or 10m (default: 1h)')),
      sudo: cliOnly(flag('Run the script as root')),
      yes,
      acceptAccess,
      parallel: guestParallel,
      /** The playbook of `step` may use the terminal of this process. */
      terminal: internal(false),
    },
    rules: [
      ({ script, step, markDone }) =>
        script !== null && (step !== null || markDone) && 'provision takes --script or --step, not both',
      ({ script, sudo, timeout }) =>
        script === null &&
        (sudo || timeout !== null) &&
        '--sudo and --timeout need --script FILE; a step has its own sudo and timeout',
      ({ args, step, markDone }) =>
        args.length > 0 && (step === null || markDone) && "Ansible's arguments need --step NAME, without --mark-done",
      ({ step, markDone }) => markDone && step === null && 'name the step to mark as done',
      ({ timeout }) => timeoutProblem(timeout),
    ],
    examples: [
      'paddock provision',
      'paddock provision --step config standby',
      'paddock provision --step site -- --tags web --check',
      'paddock provision --script setup.sh',
      'paddock provision --script setup.sh --sudo meta node-1',
    ],
    showsProgress: true,
  }),
  'provision --script': defineOperation(labChange, {
    reportedAs: 'provision',
    /** `script` is an absolute path, or `-` for stdin. */
    options: { nodes, script: internal('-'), timeoutSeconds: internal(3600), sudo: internal(false), parallel },
  }),
  reload: defineOperation(nodeChange, {
    manifest: 'files',
    summary: 'Restart nodes to apply manifest changes, such as a new disk',
    details:
      'Adds and detaches data disks and changes NICs, together with any changed sizes. Keeps the data of all disks, and fails if a change requires another command. To add a disk, first append an entry such as { path: /logs, size: 10GiB } to the vm_disks list of the node. A node without vm_disks has a disk at /data, so list { path: /data } too.',
    arguments: { nodes },
    options: {
      shares: flag('Also apply changes to vm_shares, keeping the disks'),
      file,
      image,
      expectPlan,
      wait: cliOnly(wait),
      provision,
      yes,
      acceptAccess,
      parallel,
      ignoresProtection,
    },
    examples: ['paddock reload', 'paddock reload node-1', 'paddock reload --shares node-1'],
    showsProgress: true,
  }),
  resize: defineOperation(nodeChange, {
    manifest: 'files',
    summary: 'Apply CPU, memory and disk size changes',
    details: 'Resizes running nodes without a restart where possible. Disks can only grow.',
    arguments: { nodes: nodeList('Node or group names; required without --all') },
    options: {
      all: cliOnly(flag('Resize every node whose size differs from the manifest')),
      restart: flag('Restart the nodes even if a live resize is possible'),
      file,
      image,
      expectPlan,
      yes,
      acceptAccess,
      parallel,
      ignoresProtection,
    },
    rules: [
      ({ all, nodes }) => all && nodes !== null && 'resize takes node names or --all, not both',
      ({ all, nodes }) =>
        !all &&
        nodes === null &&
        'specify the nodes to resize, for example: paddock resize node-1, or: paddock resize --all',
    ],
    examples: ['paddock resize node-1', 'paddock resize --all', 'paddock resize --restart node-1'],
    showsProgress: true,
  }),
  recreate: defineOperation(discardingChange, {
    manifest: 'files',
    createsLab: true,
    summary: 'Rebuild nodes, erasing their root disks',
    details:
      'Keeps persistent disks, unless --delete-persistent is given. Asks for confirmation. With --cache, starts from the last checkpoint before the first edited step. An earlier up --cache or recreate --cache saves the checkpoints, and plan --cache shows which steps would run.',
    arguments: { nodes },
    options: {
      file,
      image,
      yes,
      acceptAccess,
      dryRun,
      expectPlan,
      wait: cliOnly(wait),
      provision,
      cache: cacheOf('Rebuild from the cache, and save checkpoints while building the rest'),
      deletePersistent: flag('Also delete the persistent and retained disks of these nodes'),
      discardWork,
      parallel,
      ignoresProtection,
    },
    rules: [
      ({ deletePersistent, wait }) =>
        deletePersistent &&
        !wait &&
        '--delete-persistent deletes the disks once the new guests are ready, so it cannot be used with --no-wait',
    ],
    examples: [
      'paddock recreate node-2',
      'paddock recreate --dry-run',
      'paddock recreate --yes',
      'paddock recreate --cache',
    ],
    showsProgress: true,
  }),
};
