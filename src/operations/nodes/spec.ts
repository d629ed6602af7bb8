// The operations that start, stop and delete nodes without applying a manifest.
import { cliOnly, defineOperation, discardingChange, flag, internal, labChange, nodeChange, text } from '../define.ts';
import {
  discardWork,
  dryRun,
  expectPlan,
  ignoresProtection,
  nodes,
  parallel,
  previewOf,
  wait,
  yes,
} from '../fields.ts';

const power = { arguments: { nodes }, options: { parallel } };

const deletionOptions = {
  discardWork,
  /** Only the protection and the persistence in the lab's state count. */
  ignoreManifest: cliOnly(flag('Disregard vm_protect and persistent settings that up has not applied')),
  dryRun,
  expectPlan: cliOnly(expectPlan),
  parallel,
  /** Skips the guest shutdown. */
  force: internal(false),
  ignoresProtection,
};

function selectsOwnLabs(command: string, conflict: string): string {
  return `${command} selects its own labs on this machine; omit ${conflict}`;
}

export const nodeSpecs = {
  start: defineOperation(nodeChange, {
    summary: 'Start stopped nodes without reading the manifest',
    ...power,
    examples: ['paddock start', 'paddock start node-1'],
    showsProgress: true,
  }),
  stop: defineOperation(nodeChange, {
    summary: 'Shut down nodes and keep their disks',
    arguments: { nodes },
    options: {
      force: flag('Skip the guest shutdown, and discard suspended memory'),
      allLabs: cliOnly(flag('Stop every lab on this machine', { selects: 'stop --all-labs' })),
      dryRun: previewOf('Show which nodes would stop, and what they would lose'),
      parallel,
    },
    rules: [
      ({ allLabs, nodes }) => allLabs && nodes !== null && selectsOwnLabs('stop --all-labs', 'node names'),
      ({ allLabs }, { labOption }) =>
        allLabs && labOption !== undefined && selectsOwnLabs('stop --all-labs', labOption),
    ],
    examples: ['paddock stop', 'paddock stop --force node-1', 'paddock stop --all-labs'],
    showsProgress: true,
  }),
  restart: defineOperation(nodeChange, {
    summary: 'Restart nodes without reading the manifest',
    ...power,
    examples: ['paddock restart', 'paddock restart node-1'],
    showsProgress: true,
  }),
  suspend: defineOperation(nodeChange, {
    summary: 'Save the memory of nodes and end their VMs',
    details: 'A suspended lab survives a host reboot. Continue it with resume, start or up.',
    ...power,
    examples: ['paddock suspend', 'paddock suspend node-1'],
    showsProgress: true,
  }),
  resume: defineOperation(nodeChange, {
    summary: 'Continue suspended nodes',
    details: 'Stopped nodes stay stopped. To boot a suspended node afresh, run stop --force and then start.',
    arguments: { nodes },
    options: {
      keepClock: flag("Do not set the guests' clocks, now or in later commands"),
      setClock: flag('Set clocks that were kept, also on running nodes'),
      wait,
      parallel,
    },
    rules: [
      ({ setClock, keepClock }) => setClock && keepClock && '--keep-clock cannot be used with --set-clock',
      ({ setClock, wait }) => setClock && !wait && '--no-wait cannot be used with --set-clock',
    ],
    examples: ['paddock resume', 'paddock resume node-1 --keep-clock', 'paddock resume --set-clock'],
    showsProgress: true,
  }),
  destroy: defineOperation(discardingChange, {
    pointsOut: 'missing lab',
    summary: 'Delete nodes, keeping their persistent disks',
    details:
      'Deletes root disks and non-persistent data disks. A new node of the same name reattaches the persistent disks. Asks for confirmation.',
    arguments: { nodes },
    options: {
      yes,
      deletePersistent: cliOnly(flag('Also delete persistent disks (whole lab only)')),
      purge: cliOnly(flag('Same as paddock purge', { selects: 'purge' })),
      ...deletionOptions,
    },
    rules: [
      ({ nodes, purge }) => nodes !== null && purge && '--purge applies to the whole lab; omit the node names',
      ({ nodes, deletePersistent }) =>
        nodes !== null && deletePersistent && '--delete-persistent applies to the whole lab; omit the node names',
    ],
    examples: ['paddock destroy node-3', 'paddock destroy --yes', 'paddock destroy --dry-run --json'],
    showsProgress: true,
  }),
  purge: defineOperation(discardingChange, {
    lab: 'optional',
    pointsOut: 'missing lab',
    summary: 'Delete the lab, including all disks, keys and state',
    details: 'Releases the name of a local lab, and keeps the image cache. Asks for confirmation.',
    options: {
      yes,
      missing: cliOnly(flag('Delete the labs of removed Git worktrees', { selects: 'purge --missing' })),
      ...deletionOptions,
    },
    rules: [
      ({ missing }, { labOption }) =>
        missing && labOption !== undefined && selectsOwnLabs('purge --missing', labOption),
      ({ missing, expectPlan }) => missing && expectPlan !== null && selectsOwnLabs('purge --missing', '--expect-plan'),
      ({ missing, ignoreManifest }) =>
        missing && ignoreManifest && selectsOwnLabs('purge --missing', '--ignore-manifest'),
    ],
    examples: ['paddock purge', 'paddock purge --dry-run', 'paddock purge --missing'],
    showsProgress: true,
  }),
  unprotect: defineOperation(labChange, {
    summary: 'Remove vm_protect from nodes, or persistence from a disk',
    details:
      'Applies no manifest. Also gives up the unfetched work of private checkouts, as --discard-work does for one command. The next up restores both, unless the manifest has lost vm_protect. Only --disk asks for confirmation.',
    arguments: { nodes },
    options: { disk: text('path', 'Make this disk non-persistent, keeping its data and vm_protect'), yes },
    examples: ['paddock unprotect db', 'paddock unprotect db --disk /data', 'paddock unprotect --lab trial'],
  }),
};
