// Lifecycle commands that need no manifest, such as `start`, `stop` and `destroy`.
import { localOperations, operations } from '../../api/operations.ts';
import { noServer } from '../../api/remote/locate.ts';
import { commandLine } from '../../core/command-line.ts';
import { usageError } from '../../core/errors/result.ts';
import { labsOutcome } from '../../ui/all-labs.ts';
import { success } from '../../ui/outcomes.ts';
import { destructionJson, destructionText } from '../../ui/plan.ts';
import { formatCommand } from '../../ui/errors.ts';
import { changeOutcome } from '../../ui/results.ts';
import { type Command, type CommandResult, type Invocation, suggestionContext } from '../command.ts';
import { dryRunOption, dryRunOutcome } from '../dry-run.ts';
import {
  changeRequest,
  expectPlanOption,
  flag,
  nodesArgument,
  noWaitOption,
  selectedNodes,
  stepParallelOption,
  textOption,
  yesOption,
} from '../options.ts';

export const startCommand: Command = {
  name: 'start',
  summary: 'Start stopped nodes without reading the manifest',
  arguments: [nodesArgument],
  options: [stepParallelOption],
  examples: ['paddock start', 'paddock start node-1'],
  showsProgress: true,
  run: (invocation) => runLifecycle(invocation, 'start'),
};

export const stopCommand: Command = {
  name: 'stop',
  summary: 'Shut down nodes and keep their disks',
  arguments: [nodesArgument],
  options: [
    { flags: '--force', description: 'Skip the guest shutdown, and discard suspended memory' },
    { flags: '--all-labs', description: 'Stop every lab on this machine' },
    { ...dryRunOption, description: 'Show which nodes would stop, and what they would lose' },
    stepParallelOption,
  ],
  examples: ['paddock stop', 'paddock stop --force node-1', 'paddock stop --all-labs'],
  showsProgress: true,
  run: (invocation) => (flag(invocation, 'allLabs') ? runInLabs : runLifecycle)(invocation, 'stop'),
};

export const restartCommand: Command = {
  name: 'restart',
  summary: 'Restart nodes without reading the manifest',
  arguments: [nodesArgument],
  options: [stepParallelOption],
  examples: ['paddock restart', 'paddock restart node-1'],
  showsProgress: true,
  run: (invocation) => runLifecycle(invocation, 'restart'),
};

export const suspendCommand: Command = {
  name: 'suspend',
  summary: 'Save the memory of nodes and end their VMs',
  details: 'A suspended lab survives a host reboot. Continue it with resume, start or up.',
  arguments: [nodesArgument],
  options: [stepParallelOption],
  examples: ['paddock suspend', 'paddock suspend node-1'],
  showsProgress: true,
  run: (invocation) => runLifecycle(invocation, 'suspend'),
};

export const resumeCommand: Command = {
  name: 'resume',
  summary: 'Continue suspended nodes',
  details: 'Stopped nodes stay stopped. To boot a suspended node afresh, run stop --force and then start.',
  arguments: [nodesArgument],
  options: [
    { flags: '--keep-clock', description: "Do not set the guests' clocks, now or in later commands" },
    { flags: '--set-clock', description: 'Set clocks that were kept, also on running nodes' },
    noWaitOption,
    stepParallelOption,
  ],
  examples: ['paddock resume', 'paddock resume node-1 --keep-clock', 'paddock resume --set-clock'],
  showsProgress: true,
  run: (invocation) => runLifecycle(invocation, 'resume'),
};

const ignoreManifestOption = {
  flags: '--ignore-manifest',
  description: 'Disregard vm_protect and persistent settings that up has not applied',
};

export const destroyCommand: Command = {
  name: 'destroy',
  summary: 'Delete nodes, keeping their persistent disks',
  details:
    'Deletes root disks and non-persistent data disks. A new node of the same name reattaches the persistent disks. Asks for confirmation.',
  arguments: [nodesArgument],
  options: [
    yesOption,
    { flags: '--delete-persistent', description: 'Also delete persistent disks (whole lab only)' },
    { flags: '--purge', description: 'Same as paddock purge' },
    ignoreManifestOption,
    dryRunOption,
    expectPlanOption,
    stepParallelOption,
  ],
  examples: ['paddock destroy node-3', 'paddock destroy --yes', 'paddock destroy --dry-run --json'],
  showsProgress: true,
  run(invocation) {
    const purge = invocation.options['purge'] === true;
    if (invocation.arguments.length > 0 && (purge || invocation.options['deletePersistent'] === true)) {
      return usageError(`${purge ? '--purge' : '--delete-persistent'} applies to the whole lab; omit the node names`);
    }
    return runLifecycle(invocation, purge ? 'purge' : 'destroy');
  },
};

export const purgeCommand: Command = {
  name: 'purge',
  summary: 'Delete the lab, including all disks, keys and state',
  details: 'Releases the name of a local lab, and keeps the image cache. Asks for confirmation.',
  arguments: [],
  options: [
    yesOption,
    { flags: '--missing', description: 'Delete the labs of removed Git worktrees' },
    ignoreManifestOption,
    dryRunOption,
    expectPlanOption,
    stepParallelOption,
  ],
  examples: ['paddock purge', 'paddock purge --dry-run', 'paddock purge --missing'],
  showsProgress: true,
  run: (invocation) => (flag(invocation, 'missing') ? runInLabs : runLifecycle)(invocation, 'purge'),
};

export const unprotectCommand: Command = {
  name: 'unprotect',
  summary: 'Remove vm_protect from nodes, or persistence from a disk',
  details:
    'Applies no manifest. Also gives up the unfetched work of private checkouts. The next up restores both, unless the manifest has lost vm_protect. Only --disk asks for confirmation.',
  arguments: [nodesArgument],
  options: [
    { flags: '--disk <path>', description: 'Make this disk non-persistent, keeping its data and vm_protect' },
    yesOption,
  ],
  examples: ['paddock unprotect db', 'paddock unprotect db --disk /data', 'paddock unprotect --lab trial'],
  async run(invocation) {
    const disk = textOption(invocation, 'disk');
    const request = { nodes: selectedNodes(invocation), disk, yes: flag(invocation, 'yes') };
    const result = await operations.unprotect(request, invocation);
    if (!result.ok) return result;
    const { unprotected } = result.value;
    if (disk !== null)
      return success({
        json: result.value,
        text: `disk ${disk} is ${unprotected.length === 0 ? 'not' : 'no longer'} persistent in the lab's state. If the manifest has persistent: true for it, that setting still applies`,
      });
    const text = unprotected.length === 0 ? 'no selected node is protected' : `unprotected ${unprotected.join(', ')}`;
    return success({ json: result.value, text });
  },
};

async function runInLabs(invocation: Invocation, command: 'stop' | 'purge'): Promise<CommandResult> {
  const name = command === 'stop' ? 'stop --all-labs' : 'purge --missing';
  const shared = changeRequest(invocation);
  if (!shared.ok) return shared;
  const { nodes, expectPlan, yes, parallel } = shared.value;
  const { lab, home, remote = noServer } = invocation.global;
  const given = {
    'node names': nodes !== null,
    '--lab': lab !== undefined,
    '--home': home !== null,
    '--remote': remote !== noServer,
    '--expect-plan': expectPlan !== null,
    '--ignore-manifest': flag(invocation, 'ignoreManifest'),
  };
  const [conflict] = Object.entries(given).find(([, isGiven]) => isGiven) ?? [];
  if (conflict !== undefined) return usageError(`${name} selects its own labs on this machine; omit ${conflict}`);
  const request = { yes, parallel, force: flag(invocation, 'force'), dryRun: flag(invocation, 'dryRun') };
  const result = await localOperations[name](request, invocation);
  return result.ok ? labsOutcome(command, result.value, invocation.commandOptions) : result;
}

type LifecycleCommand = 'start' | 'stop' | 'restart' | 'suspend' | 'resume' | 'destroy' | 'purge';

async function runLifecycle(invocation: Invocation, command: LifecycleCommand): Promise<CommandResult> {
  const shared = changeRequest(invocation);
  if (!shared.ok) return shared;
  const request = {
    ...shared.value,
    force: flag(invocation, 'force'),
    keepClock: flag(invocation, 'keepClock'),
    setClock: flag(invocation, 'setClock'),
    deletePersistent: flag(invocation, 'deletePersistent'),
    ignoreManifest: flag(invocation, 'ignoreManifest'),
  };
  if (command === 'stop' && flag(invocation, 'dryRun'))
    return dryRunOutcome(command, await operations['stop preview'](request, invocation));
  if ((command === 'destroy' || command === 'purge') && flag(invocation, 'dryRun')) {
    const preview = await operations['destroy preview']({ ...request, command }, invocation);
    if (!preview.ok) return preview;
    const view = { command, ...preview.value };
    const exact = commandLine(command, { ...request, yes: false, expectPlan: view.planHash, scope: request.nodes });
    const text = destructionText(view, formatCommand(exact, invocation.commandOptions));
    return success({ json: destructionJson(view), text });
  }
  const change = await operations[command](request, invocation);
  return change.ok ? changeOutcome(command, request, change.value, suggestionContext(invocation)) : change;
}
