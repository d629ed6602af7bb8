// Text output about the lab's networks, for `status` and the `network` commands.
import { describeFailure } from '../core/errors/catalog.ts';
import type { NetworkStatus } from '../core/network/bridge.ts';
import type { NetworkReport, SwitchStatus } from '../core/report/reports.ts';
import { describeFault, type NetworkFault } from '../core/state/network-faults.ts';
import { formatCommand, type InvocationOptions } from './errors.ts';
import { formatTable } from './format.ts';

/** The lines for `status`. A healthy switch without faults has none. */
export function networkLines(network: NetworkReport, options: InvocationOptions): readonly string[] {
  const lines = [...faultLines(network.faults)];
  if (lines.length > 0) lines.push(`  next: ${formatCommand(['network', 'heal'], options)}`);
  if (network.switch !== null && network.switch.pending.length > 0)
    lines.push(
      `warning: ${switchProblem(network.switch)}`,
      `  next: ${formatCommand(['start', ...network.switch.pending], options)}`,
    );
  const gateway = network.switch?.gateway;
  if (network.switch?.state === 'running' && gateway?.connected === false)
    lines.push(
      `warning: the gateway is ${gatewayState(gateway)}, so ${gateway.nodes.join(', ')} cannot reach the internet${network.switch.gatewayAdvice ?? ''}`,
      `  next: ${formatCommand(['start', ...gateway.nodes], options)}`,
    );
  const { host } = network;
  if (host?.link === 'missing' || host?.link === 'disconnected') {
    const cause = host.link === 'missing' ? 'is missing' : 'has no link to the switch';
    lines.push(
      `warning: the host is not on the lab's network, because its tap device ${host.device} ${cause}`,
      `  next: ${formatCommand(['network', 'connect'], options)}`,
    );
  }
  return lines;
}

export function faultLines(faults: readonly NetworkFault[]): readonly string[] {
  return faults.map((fault) => `network fault: ${describeFault(fault)}`);
}

function switchProblem({ state, pid, pending }: SwitchStatus): string {
  return {
    not_running: 'the network switch is not running, so nodes cannot reach each other',
    unresponsive: `the network switch (pid ${String(pid)}) does not respond`,
    outdated: `the network switch (pid ${String(pid)}) is of another build of Paddock, and cannot be asked`,
    running: `the network switch has a missing or outdated link to ${pending.join(', ')}`,
  }[state];
}

export function networkStatusOutput(
  status: NetworkStatus,
  options: InvocationOptions,
): { readonly json: unknown; readonly text: string } {
  const problems = status.problems
    .map((each) => describeFailure(each, (command) => formatCommand(command, options)))
    .map(({ reason, message, next }) => ({ reason, message, next: next.map((each) => formatCommand(each, options)) }));
  const rows = status.nodes.map(({ name, address, link, device }) => [name, address, link, device ?? '-']);
  const networks = status.networks.map(({ name, nodes }) => [name, nodes.join(', ')]);
  const isUnused = status.bridges.length > 0 && status.nodes.every(({ device }) => device === null);
  const canConnect = status.transport === 'switch' && status.nodes.length > 0;
  const lines = [
    `transport: ${status.transport}`,
    ...(status.transport === 'switch' || status.switch !== null ? [`switch:    ${switchState(status.switch)}`] : []),
    ...(status.switch?.gateway === undefined ? [] : [`gateway:   ${gatewayState(status.switch.gateway)}`]),
    ...(status.host === undefined
      ? []
      : [`host:      ${status.host.address} on ${status.host.device}, ${status.host.link}`]),
    ...status.bridges.map(({ device, addresses }) => `bridge:    ${[device, ...addresses].join(' ')}`),
    ...(rows.length === 0 ? [] : formatTable(['NODE', 'ADDRESS', 'LINK', 'DEVICE'], rows, options)),
    ...(networks.length < 2 ? [] : ['', ...formatTable(['NETWORK', 'NODES'], networks, options)]),
    ...networkLines(status, options),
    ...(status.plan.length === 0 ? [] : ['network install would run:', ...status.plan.map((line) => `  ${line}`)]),
    ...problems.flatMap(({ message, next }) => [`warning: ${message}`, ...next.map((line) => `  next: ${line}`)]),
    ...(isUnused
      ? ['note: no node uses the bridge', `  next: ${formatCommand(['network', 'uninstall'], options)}`]
      : []),
    ...status.unusedDevices.flatMap((device) => [
      `note: the lab does not use its tap device ${device}`,
      ...(canConnect ? [`  next: ${formatCommand(['network', 'connect'], options)}`] : []),
      `  next: ${formatCommand(['network', 'disconnect'], options)}`,
    ]),
  ];
  return { json: { ...status, problems }, text: lines.join('\n') };
}

function switchState(observed: NetworkStatus['switch']): string {
  if (observed === null) return 'starts with the first node';
  return `${observed.state.replace('_', ' ')}${observed.pid === null ? '' : ` (pid ${observed.pid})`}`;
}

function gatewayState({ connected, pid }: NonNullable<SwitchStatus['gateway']>): string {
  return pid === null ? 'not running' : `${connected ? 'running' : 'unresponsive'} (pid ${pid})`;
}

/** Names the nodes without internet access, and their remaining ways out. */
export function closedNodeLines(
  closed: readonly (ListedNode & { readonly name: string })[],
  warnings: readonly string[],
): readonly string[] {
  const summaries = [...new Set(closed.map(describeAccess))].map((access) => {
    const names = closed.filter((node) => describeAccess(node) === access).map(({ name }) => name);
    return `${access}: ${names.join(', ')} (ssh -A and ssh -R still open a way out)`;
  });
  return [...summaries, ...warnings.map((warning) => `warning: ${warning}`)];
}

interface ListedNode {
  readonly destinations?: readonly string[] | undefined;
}

export function describeAccess({ destinations = [] }: ListedNode): string {
  return destinations.length === 0 ? 'no internet' : `internet limited to [${destinations.join(', ')}]`;
}
