// The operations that save and restore several nodes at one instant.
import { defineOperation, discardingChange, flag, labChange, query, required, text } from '../define.ts';
import { discardWork, dryRun, ignoresProtection, nodeList, nodes, parallel, wait, yes } from '../fields.ts';

const name = required(text('name', 'Snapshot name'));

export const snapshotSpecs = {
  'snapshot save': defineOperation(labChange, {
    summary: 'Save the disks and memory of nodes at one instant',
    details: 'Pauses the nodes during the save. A stopped node is saved as disks only.',
    arguments: { name, nodes },
    options: { diskOnly: flag('Save no memory; a restore boots the nodes'), parallel },
    examples: ['paddock snapshot save installed', 'paddock snapshot save before-upgrade node-1 --disk-only'],
    showsProgress: true,
  }),
  'snapshot list': defineOperation(query, {
    summary: 'List the snapshots of the lab',
    examples: ['paddock snapshot list', 'paddock snapshot list --json'],
  }),
  'snapshot restore': defineOperation(discardingChange, {
    summary: 'Return nodes to a snapshot',
    details:
      'Discards all later changes to the restored nodes, including their persistent disks. Asks for confirmation.',
    arguments: { name, nodes: nodeList('Node or group names (default: all nodes of the snapshot)') },
    options: {
      diskOnly: flag('Ignore the saved memory, and boot the nodes'),
      keepClock: flag("Leave the guests' clocks at the time of the save, also in later commands"),
      wait,
      yes,
      discardWork,
      dryRun,
      parallel,
      ignoresProtection,
    },
    examples: ['paddock snapshot restore installed', 'paddock snapshot restore installed node-1 --yes'],
    showsProgress: true,
  }),
  'snapshot delete': defineOperation(labChange, {
    discards: true,
    summary: 'Delete a snapshot',
    details: 'Keeps the current state of the nodes. Asks for confirmation.',
    arguments: { name },
    options: { yes, dryRun, parallel },
    examples: ['paddock snapshot delete installed'],
    showsProgress: true,
  }),
};
