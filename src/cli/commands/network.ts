// The `network` and `hosts` subcommands, which inject network faults and connect the host to a lab.
import { describeLab } from '../../api/environment.ts';
import type { OwnedLab } from '../../api/selection/lab-owner.ts';
import { operations, type ResultOf } from '../../api/operations.ts';
import { requestedServer, noServer } from '../../api/remote/locate.ts';
import { confirmedCommandLine } from '../../core/command-line.ts';
import { type Result, fail, failure, ok, usageError } from '../../core/errors/result.ts';
import { faultLines } from '../../ui/network.ts';
import { warningMessages } from '../../ui/warnings.ts';
import { success } from '../../ui/outcomes.ts';
import type { Command, CommandResult, Invocation, OptionSpec } from '../command.ts';
import {
  fileOption,
  flag,
  imageOption,
  listOption,
  manifestLocation,
  nodeArgument,
  nodesArgument,
  selectedNodes,
  textOption,
  yesOption,
} from '../options.ts';

export const networkOption: OptionSpec = {
  flags: '--network <name>',
  description: 'Only this network: inventory, or a name from vm_nics (default: all networks)',
};

function selectedNetwork(invocation: Invocation): { readonly network?: string } {
  const network = textOption(invocation, 'network');
  return network === null ? {} : { network };
}

const partitionCommand: Command = {
  name: 'network partition',
  summary: 'Cut nodes off from the rest of the lab, or from some nodes',
  details:
    'The named nodes still reach each other, unless their links are down or --from names them too. SSH from the host keeps working.',
  arguments: [{ ...nodesArgument, required: true, description: 'Node or group names' }],
  options: [
    { flags: '--from <nodes...>', description: 'Cut them off only from these nodes or groups', repeatable: true },
    { flags: '--one-way', description: 'With --from, drop only the packets that the named nodes send' },
    networkOption,
    { flags: '--link-down', description: "Also take the carrier of the nodes' NICs down" },
  ],
  examples: [
    'paddock network partition node-1 node-2',
    'paddock network partition node-1 --from meta --one-way',
    'paddock network partition node-1 --network dmz --link-down',
  ],
  async run(invocation) {
    const from = listOption(invocation, 'from').flatMap((names) => names.split(','));
    const request = {
      nodes: invocation.arguments,
      ...(from.length > 0 && { from }),
      oneWay: flag(invocation, 'oneWay'),
      linkDown: flag(invocation, 'linkDown'),
      ...selectedNetwork(invocation),
    };
    return faultsOutcome(await operations['network partition'](request, invocation));
  },
};

const delayCommand: Command = {
  name: 'network delay',
  summary: 'Delay or drop the packets that a node sends',
  details: "Replaces the node's previous delay and loss. SSH from the host is not affected.",
  arguments: [
    { ...nodeArgument, description: 'Node or group name' },
    { name: 'time', required: true, variadic: false, description: 'Delay, such as 100ms or 1.5s' },
  ],
  options: [{ flags: '--loss <percent>', description: 'Share of packets to drop, such as 5%' }, networkOption],
  examples: ['paddock network delay node-1 100ms', 'paddock network delay node-1 0ms --loss 5%'],
  async run(invocation) {
    const [node = '', time = ''] = invocation.arguments;
    const [, amount, unit] = /^(\d+(?:\.\d+)?)(ms|s)$/u.exec(time === '0' ? '0ms' : time) ?? [];
    if (amount === undefined) return usageError(`delay ${time}: expected a time with a unit, such as 100ms or 1.5s`);
    const loss = textOption(invocation, 'loss') ?? '0%';
    if (!/^(?:0|\d+(?:\.\d+)?%)$/u.test(loss)) return usageError(`--loss ${loss}: expected a percentage, such as 5%`);
    // An exponent converts seconds exactly, which multiplication does not.
    const delayMs = Number(unit === 's' ? `${amount}e3` : amount);
    const request = { node, delayMs, lossPercent: Number.parseFloat(loss), ...selectedNetwork(invocation) };
    return faultsOutcome(await operations['network delay'](request, invocation));
  },
};

const healCommand: Command = {
  name: 'network heal',
  summary: 'Remove partitions, delays and packet loss',
  arguments: [nodesArgument],
  options: [networkOption],
  examples: ['paddock network heal', 'paddock network heal node-1'],
  run: async (invocation) =>
    faultsOutcome(
      await operations['network heal'](
        { nodes: selectedNodes(invocation), ...selectedNetwork(invocation) },
        invocation,
      ),
    ),
};

export const networkFaultCommands: readonly Command[] = [partitionCommand, delayCommand, healCommand];

function faultsOutcome(changed: Result<ResultOf<'network heal'>>): CommandResult {
  if (!changed.ok) return changed;
  const { faults } = changed.value;
  const text = faults.length === 0 ? 'no fault remains on the network' : faultLines(faults).join('\n');
  return success({ json: changed.value, text });
}

interface HostChangeCommand extends Pick<Command, 'name' | 'summary' | 'options'> {
  readonly details: string;
  readonly planner:
    | 'planConnect'
    | 'planDisconnect'
    | 'planBridgeInstall'
    | 'planBridgeUninstall'
    | 'planHostsInstall'
    | 'planHostsUninstall';
  /** Introduces the plan. */
  readonly heading: string;
}

const userOption: OptionSpec = {
  flags: '--user <name>',
  description: "As root, the lab's owner (default: the user who ran sudo)",
};

const networkStatusCommand: Command = {
  name: 'network status',
  summary: "Show the lab's networks, its switch or bridge, and active faults",
  arguments: [],
  options: [fileOption, imageOption, userOption],
  examples: ['paddock network status', 'paddock network status --json'],
  async run(invocation) {
    const { networkStatusOutput } = await import('../../ui/network.ts');
    const status = await readNetworkStatus(invocation);
    return status.ok ? success(networkStatusOutput(status.value, invocation.commandOptions)) : status;
  },
};

async function readNetworkStatus(invocation: Invocation): Promise<Result<ResultOf<'network status'>>> {
  const request = { file: textOption(invocation, 'file') };
  if (invocation.remote !== undefined) return operations['network status'](request, invocation);
  const opened = await openLab(invocation, 'network status');
  if (!opened.ok) return opened;
  return operations['network status'](request, { ...invocation, ports: () => Promise.resolve(ok(opened.value.ports)) });
}

export const hostNetworkCommands: readonly Command[] = [
  networkStatusCommand,
  hostChangeCommand({
    name: 'network connect',
    summary: "Put the host on the lab's network, at address .1",
    details: 'Needs Linux. The nodes keep running. Run it again after rebooting the host.',
    options: [],
    planner: 'planConnect',
    heading: 'commands to run as root:',
  }),
  hostChangeCommand({
    name: 'network disconnect',
    summary: "Take the host off the lab's network",
    details: 'Also works after purge.',
    options: [],
    planner: 'planDisconnect',
    heading: 'commands to run as root:',
  }),
  hostChangeCommand({
    name: 'network install',
    summary: 'Create the bridge and tap devices for vm_network: bridge',
    details: 'Run it again after adding nodes or rebooting the host.',
    options: [fileOption, imageOption],
    planner: 'planBridgeInstall',
    heading: 'commands to run as root:',
  }),
  hostChangeCommand({
    name: 'network uninstall',
    summary: "Delete the lab's bridge and tap devices",
    details: 'The nodes must be stopped.',
    options: [],
    planner: 'planBridgeUninstall',
    heading: 'commands to run as root:',
  }),
];

export const hostsFileCommands: readonly Command[] = [
  hostChangeCommand({
    name: 'hosts install',
    summary: "Add or update the lab's block in /etc/hosts",
    details: 'Run it again after changing nodes or their names.',
    options: [
      { ...fileOption, description: 'Manifest to read vm_hosts from (default: the last applied manifest)' },
      imageOption,
    ],
    planner: 'planHostsInstall',
    heading: 'changes to /etc/hosts:',
  }),
  hostChangeCommand({
    name: 'hosts uninstall',
    summary: "Remove the lab's block from /etc/hosts",
    details: 'Also works after purge.',
    options: [],
    planner: 'planHostsUninstall',
    heading: 'changes to /etc/hosts:',
  }),
];

function hostChangeCommand(command: HostChangeCommand): Command {
  const { name, summary, details, options } = command;
  return {
    name,
    summary,
    details: `Shows its plan, asks for confirmation and uses sudo. ${details}`,
    arguments: [],
    options: [
      ...options,
      yesOption,
      { flags: '--dry-run', description: 'Show the plan and change nothing' },
      userOption,
    ],
    examples: [`paddock ${name} --dry-run`, `paddock ${name} --yes`],
    run: (invocation) => changeHost(command, invocation),
  };
}

async function changeHost(
  { name, planner, heading }: HostChangeCommand,
  invocation: Invocation,
): Promise<CommandResult> {
  const opened = await openLab(invocation, name);
  if (!opened.ok) return opened;
  const { lab, ports, shell } = opened.value;
  const planners = await import('../../api/host-network.ts');
  const change = await planners[planner](ports, manifestLocation(invocation));
  if (!change.ok) return change;
  const { plan, script, finish: changeLab } = change.value;
  const apply = async (): Promise<Result<void>> => {
    const applied = script === null ? ok(undefined) : await shell(script);
    return applied.ok && changeLab !== undefined ? changeLab(invocation.signal) : applied;
  };
  const warnings = warningMessages(change.value.warnings, invocation.commandOptions);
  const lines = [
    ...(script === null ? [] : [heading, ...plan.map((line) => `  ${line}`)]),
    ...warnings.map((text) => `warning: ${text}`),
  ];
  const finish = (status: string, summary: string, shown = [describeLab(lab), ...lines]): CommandResult =>
    success({
      json: { status, home: lab.home, uid: ports.resources.uid(), plan, warnings },
      text: [...shown, `${name}: ${summary}`].join('\n'),
    });
  if (script === null && changeLab === undefined) return finish('unchanged', 'nothing to do');
  if (invocation.options['dryRun'] === true) return finish('planned', 'dry run, nothing was changed');
  // Only the commands that run as root need consent.
  if (script === null || invocation.options['yes'] === true) {
    const applied = await apply();
    return applied.ok ? finish('changed', 'done') : applied;
  }

  const approved = await planners.confirmHostChange(ports, {
    lines,
    command: name,
    nonInteractiveCommand: confirmedCommandLine(name, { user: textOption(invocation, 'user') }),
  });
  // The name may be that of another user's lab, which the caller's own selection has not found.
  const commandOptions = {
    ...invocation.commandOptions,
    lab: invocation.commandOptions.lab ?? invocation.global.lab ?? null,
  };
  if (!approved.ok) return { kind: 'failed', failures: approved.failures, report: null, commandOptions };
  // A node may have started during the prompt. The other commands' scripts fail by themselves if the host has changed.
  const current = planner === 'planBridgeUninstall' ? await planners.planBridgeUninstall(ports) : change;
  const applied = current.ok ? await apply() : current;
  return applied.ok ? finish('changed', 'done', []) : applied;
}

async function openLab(invocation: Invocation, command: string): Promise<Result<OwnedLab>> {
  const requested = requestedServer(invocation.global.remote ?? null, invocation.env);
  if (!requested.ok) return requested;
  const server = requested.value ?? invocation.selected?.remote?.server;
  if (server !== undefined && server !== noServer) return fail(failure('remote_unsupported', { server, command }));
  const { openAsOwner } = await import('../../api/selection/lab-owner.ts');
  return openAsOwner(invocation.environment, {
    lab: invocation.global.lab ?? null,
    file: textOption(invocation, 'file'),
    user: textOption(invocation, 'user'),
    words: command.split(' '),
  });
}
