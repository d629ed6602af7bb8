// The `snapshot` subcommands, which save and restore several nodes at once.
import { operations } from '../../api/operations.ts';
import { commandLine, type CommandRequest, withoutApproval } from '../../core/command-line.ts';
import type { Failure } from '../../core/errors/result.ts';
import { formatCommand } from '../../ui/errors.ts';
import { snapshotListText } from '../../ui/listings.ts';
import { success } from '../../ui/outcomes.ts';
import { changeOutcome } from '../../ui/results.ts';
import { type ArgumentSpec, type Command, type CommandResult, type Invocation, suggestionContext } from '../command.ts';
import { dryRunOption, dryRunOutcome } from '../dry-run.ts';
import { changeRequest, flag, nodesArgument, noWaitOption, stepParallelOption, yesOption } from '../options.ts';

const nameArgument: ArgumentSpec = { name: 'name', required: true, variadic: false, description: 'Snapshot name' };

const saveCommand: Command = {
  name: 'snapshot save',
  summary: 'Save the disks and memory of nodes at one instant',
  details: 'Pauses the nodes during the save. A stopped node is saved as disks only.',
  arguments: [nameArgument, nodesArgument],
  options: [{ flags: '--disk-only', description: 'Save no memory; a restore boots the nodes' }, stepParallelOption],
  examples: ['paddock snapshot save installed', 'paddock snapshot save before-upgrade node-1 --disk-only'],
  showsProgress: true,
  run: (invocation) => changeSnapshot(invocation, 'snapshot save'),
};

const listCommand: Command = {
  name: 'snapshot list',
  summary: 'List the snapshots of the lab',
  arguments: [],
  options: [],
  examples: ['paddock snapshot list', 'paddock snapshot list --json'],
  async run(invocation) {
    const listed = await operations['snapshot list']({}, invocation);
    if (!listed.ok) return listed;
    return success({ json: listed.value, text: snapshotListText(listed.value, invocation.commandOptions) });
  },
};

const restoreCommand: Command = {
  name: 'snapshot restore',
  summary: 'Return nodes to a snapshot',
  details: 'Discards all later changes to the restored nodes, including their persistent disks. Asks for confirmation.',
  arguments: [
    nameArgument,
    { ...nodesArgument, description: 'Node or group names (default: all nodes of the snapshot)' },
  ],
  options: [
    { flags: '--disk-only', description: 'Ignore the saved memory, and boot the nodes' },
    { flags: '--keep-clock', description: "Leave the guests' clocks at the time of the save, also in later commands" },
    noWaitOption,
    yesOption,
    dryRunOption,
    stepParallelOption,
  ],
  examples: ['paddock snapshot restore installed', 'paddock snapshot restore installed node-1 --yes'],
  showsProgress: true,
  run: (invocation) => changeSnapshot(invocation, 'snapshot restore'),
};

const deleteCommand: Command = {
  name: 'snapshot delete',
  summary: 'Delete a snapshot',
  details: 'Keeps the current state of the nodes. Asks for confirmation.',
  arguments: [nameArgument],
  options: [yesOption, dryRunOption, stepParallelOption],
  examples: ['paddock snapshot delete installed'],
  showsProgress: true,
  run: (invocation) => changeSnapshot(invocation, 'snapshot delete'),
};

export const snapshotCommands: readonly Command[] = [saveCommand, listCommand, restoreCommand, deleteCommand];

async function changeSnapshot(
  invocation: Invocation,
  command: `snapshot ${'save' | 'restore' | 'delete'}`,
): Promise<CommandResult> {
  const [name = '', ...nodes] = invocation.arguments;
  const shared = changeRequest({ ...invocation, arguments: nodes });
  if (!shared.ok) return shared;
  const request = {
    ...shared.value,
    name,
    diskOnly: flag(invocation, 'diskOnly'),
    keepClock: flag(invocation, 'keepClock'),
  };
  if (command !== 'snapshot save' && flag(invocation, 'dryRun'))
    return dryRunOutcome(command, await operations['snapshot preview']({ ...request, command }, invocation));
  const change = await operations[command](request, invocation);
  if (change.ok) return changeOutcome(command, request, change.value, suggestionContext(invocation));

  const { failures } = change;
  const known = await operations['node names']({}, invocation);
  const reordered = known.ok ? swappedArguments(command, invocation.arguments, { failures, nodes: known.value }) : null;
  if (reordered === null) return change;
  const repeated = commandLine(command, { ...withoutApproval(request), ...reordered });
  const firstSuggestion = formatCommand(repeated, invocation.commandOptions);
  return { kind: 'failed', failures, report: null, firstSuggestion };
}

/**
 * Vagrant takes the node before the snapshot name. Returns the intended arguments if the failure and the lab's
 * nodes show that the two were swapped.
 */
function swappedArguments(
  command: string,
  args: readonly string[],
  { failures, nodes }: { readonly failures: readonly Failure[]; readonly nodes: readonly string[] },
): CommandRequest | null {
  const [node = '', name = ''] = args;
  if (args.length !== 2 || !nodes.includes(node)) return null;
  const isSwapped = failures.some(
    (each) =>
      (command === 'snapshot save' && each.reason === 'unknown_node' && each.name === name) ||
      (command === 'snapshot restore' && each.reason === 'snapshot_not_found' && each.known.includes(name)),
  );
  return isSwapped ? { name, scope: [node] } : null;
}
