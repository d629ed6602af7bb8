// The `snapshot` subcommands, which save and restore several nodes at once.
import type { SnapshotRequest } from '../../engine/commands/snapshot.ts';
import { snapshotListText } from '../../ui/listings.ts';
import { type ArgumentSpec, type Command, type Invocation, success, withPorts } from '../command.ts';
import { ignoredYesOption, nodesArgument, yesOption } from '../options.ts';
import { operationOutcome } from '../outcomes.ts';

const nameArgument: ArgumentSpec = { name: 'name', required: true, variadic: false, description: 'Snapshot name' };

const saveCommand: Command = {
  name: 'snapshot save',
  summary: 'Save the disks and memory of nodes at one instant',
  details: 'Pauses the nodes during the save. A stopped node is saved as disks only.',
  arguments: [nameArgument, nodesArgument],
  options: [{ flags: '--disk-only', description: 'Save no memory; a restore boots the nodes' }, ignoredYesOption],
  examples: ['paddock snapshot save installed', 'paddock snapshot save before-upgrade node-1 --disk-only'],
  showsProgress: true,
  run: withPorts(async (ports, invocation) => {
    const { saveSnapshot } = await import('../../engine/commands/snapshot-save.ts');
    const [name = '', ...nodes] = invocation.arguments;
    const result = await saveSnapshot(ports, {
      name,
      scope: nodes.length === 0 ? null : nodes,
      diskOnly: invocation.options['diskOnly'] === true,
      signal: invocation.signal,
    });
    return operationOutcome('snapshot save', result, invocation);
  }),
};

const listCommand: Command = {
  name: 'snapshot list',
  summary: 'List the snapshots of the lab',
  arguments: [],
  options: [],
  examples: ['paddock snapshot list', 'paddock snapshot list --json'],
  run: withPorts(async (ports, { commandOptions }) => {
    const { listSnapshots } = await import('../../engine/commands/snapshot.ts');
    const listed = await listSnapshots(ports);
    if (!listed.ok) return listed;
    return success({ document: listed.value, text: snapshotListText(listed.value, commandOptions) });
  }),
};

const restoreCommand: Command = {
  name: 'snapshot restore',
  summary: 'Return nodes to a snapshot',
  details: 'Discards all later changes to the restored nodes, including their persistent disks. Asks for confirmation.',
  arguments: [nameArgument, { ...nodesArgument, description: 'Node names (default: all nodes of the snapshot)' }],
  options: [
    { flags: '--keep-clock', description: "Leave the guests' clocks at the time of the save, also in later commands" },
    yesOption,
  ],
  examples: ['paddock snapshot restore installed', 'paddock snapshot restore installed node-1 --yes'],
  changesLab: true,
  showsProgress: true,
  run: withPorts(async (ports, invocation) => {
    const { restoreSnapshot } = await import('../../engine/commands/snapshot-restore.ts');
    const nodes = invocation.arguments.slice(1);
    const keepClock = invocation.options['keepClock'] === true;
    const request = { ...snapshotRequest(invocation), scope: nodes.length === 0 ? null : nodes, keepClock };
    return operationOutcome('snapshot restore', await restoreSnapshot(ports, request), invocation);
  }),
};

const deleteCommand: Command = {
  name: 'snapshot delete',
  summary: 'Delete a snapshot',
  details: 'Keeps the current state of the nodes. Asks for confirmation.',
  arguments: [nameArgument],
  options: [yesOption],
  examples: ['paddock snapshot delete installed'],
  showsProgress: true,
  run: withPorts(async (ports, invocation) => {
    const { deleteSnapshot } = await import('../../engine/commands/snapshot.ts');
    return operationOutcome('snapshot delete', await deleteSnapshot(ports, snapshotRequest(invocation)), invocation);
  }),
};

export const snapshotCommands: readonly Command[] = [saveCommand, listCommand, restoreCommand, deleteCommand];

function snapshotRequest({ arguments: [name = ''], options, signal }: Invocation): SnapshotRequest {
  return { name, yes: options['yes'] === true, signal };
}
