// Lifecycle commands that need no manifest: `start`, `stop`, `restart`, `suspend`, `resume`, `destroy` and `purge`.
import type { StateRequest } from '../../engine/runtime/ports.ts';
import { destructionJson, destructionText } from '../../ui/plan.ts';
import {
  type Command,
  type CommandResult,
  type Invocation,
  type OptionSpec,
  success,
  usageError,
  withPorts,
} from '../command.ts';
import { expectPlanOption, ignoredYesOption, nodesArgument, selectedNodes, textOption, yesOption } from '../options.ts';
import { operationOutcome } from '../outcomes.ts';

const dryRunOption: OptionSpec = { flags: '--dry-run', description: 'Show what would be deleted and kept' };

export const startCommand: Command = {
  name: 'start',
  summary: 'Start stopped nodes without reading the manifest',
  arguments: [nodesArgument],
  options: [ignoredYesOption],
  examples: ['paddock start', 'paddock start node-1'],
  changesLab: true,
  showsProgress: true,
  run: withPorts(async (ports, invocation) => {
    const { start } = await import('../../engine/commands/lifecycle.ts');
    return operationOutcome('start', await start(ports, stateRequest(invocation)), invocation);
  }),
};

export const stopCommand: Command = {
  name: 'stop',
  summary: 'Shut down nodes and keep their disks',
  arguments: [nodesArgument],
  options: [
    { flags: '--force', description: 'Skip the guest shutdown, and discard suspended memory' },
    ignoredYesOption,
  ],
  examples: ['paddock stop', 'paddock stop --force node-1'],
  changesLab: true,
  showsProgress: true,
  run: withPorts(async (ports, invocation) => {
    const { stop } = await import('../../engine/commands/lifecycle.ts');
    return operationOutcome('stop', await stop(ports, stateRequest(invocation)), invocation);
  }),
};

export const restartCommand: Command = {
  name: 'restart',
  summary: 'Restart nodes without reading the manifest',
  arguments: [nodesArgument],
  options: [ignoredYesOption],
  examples: ['paddock restart', 'paddock restart node-1'],
  changesLab: true,
  showsProgress: true,
  run: withPorts(async (ports, invocation) => {
    const { restart } = await import('../../engine/commands/lifecycle.ts');
    return operationOutcome('restart', await restart(ports, stateRequest(invocation)), invocation);
  }),
};

export const suspendCommand: Command = {
  name: 'suspend',
  summary: 'Save the memory of nodes and end their VMs',
  details: 'A suspended lab survives a host reboot. Continue it with resume, start or up.',
  arguments: [nodesArgument],
  options: [ignoredYesOption],
  examples: ['paddock suspend', 'paddock suspend node-1'],
  changesLab: true,
  showsProgress: true,
  run: withPorts(async (ports, invocation) => {
    const { suspend } = await import('../../engine/commands/lifecycle.ts');
    return operationOutcome('suspend', await suspend(ports, stateRequest(invocation)), invocation);
  }),
};

export const resumeCommand: Command = {
  name: 'resume',
  summary: 'Continue suspended nodes',
  details: 'Stopped nodes stay stopped. To boot a suspended node afresh, run stop --force and then start.',
  arguments: [nodesArgument],
  options: [
    { flags: '--keep-clock', description: "Do not set the guests' clocks, now or in later commands" },
    { flags: '--set-clock', description: 'Set clocks that were kept, also on running nodes' },
    ignoredYesOption,
  ],
  examples: ['paddock resume', 'paddock resume node-1 --keep-clock', 'paddock resume --set-clock'],
  changesLab: true,
  showsProgress: true,
  run: withPorts(async (ports, invocation) => {
    const { keepClock, setClock } = invocation.options;
    if (keepClock === true && setClock === true) return usageError('--keep-clock cannot be used with --set-clock');
    const kept = keepClock === true ? 'keep' : undefined;
    const clock = setClock === true ? 'set' : kept;
    const { resume } = await import('../../engine/commands/lifecycle.ts');
    return operationOutcome('resume', await resume(ports, stateRequest(invocation), clock), invocation);
  }),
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
    dryRunOption,
    expectPlanOption,
  ],
  examples: ['paddock destroy node-3', 'paddock destroy --yes', 'paddock destroy --dry-run --json'],
  changesLab: true,
  showsProgress: true,
  run(invocation) {
    const purge = invocation.options['purge'] === true;
    if (invocation.arguments.length > 0 && (purge || invocation.options['deletePersistent'] === true)) {
      return usageError(`${purge ? '--purge' : '--delete-persistent'} applies to the whole lab; omit the node names`);
    }
    return runDestroy(invocation, purge ? 'purge' : 'destroy');
  },
};

export const purgeCommand: Command = {
  name: 'purge',
  summary: 'Delete the lab, including all disks, keys and state',
  details: 'Keeps the image cache. Asks for confirmation.',
  arguments: [],
  options: [yesOption, dryRunOption, expectPlanOption],
  examples: ['paddock purge', 'paddock purge --dry-run'],
  changesLab: true,
  showsProgress: true,
  run: (invocation) => runDestroy(invocation, 'purge'),
};

async function runDestroy(invocation: Invocation, command: 'destroy' | 'purge'): Promise<CommandResult> {
  const ports = await invocation.ports();
  if (!ports.ok) return ports;
  const request = stateRequest(invocation);
  const { destroy, previewDestruction, purge } = await import('../../engine/commands/destroy.ts');
  if (invocation.options['dryRun'] !== true) {
    const operation = command === 'purge' ? purge : destroy;
    return operationOutcome(command, await operation(ports.value, request), invocation);
  }
  const preview = await previewDestruction(ports.value, { command, request });
  if (!preview.ok) return preview;
  const view = { command, ...preview.value };
  return success({ document: destructionJson(view), text: destructionText(view) });
}

function stateRequest(invocation: Invocation): StateRequest {
  const { options, signal } = invocation;
  return {
    scope: selectedNodes(invocation),
    force: options['force'] === true,
    yes: options['yes'] === true,
    deletePersistent: options['deletePersistent'] === true,
    expectPlan: textOption(invocation, 'expectPlan'),
    signal,
  };
}
