// Plans changes to the host's devices for a lab, and reports the network's status. Planning changes nothing.
import { shellQuote } from '../../core/base/text.ts';
import { fail, type Failed, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import type { ManifestLocation } from '../../core/manifest/loaded.ts';
import {
  checkBridge,
  type HostNetworkState,
  type NetworkStatus,
  type NodeLink,
  ownedLinks,
  planInstall,
  planUninstall,
  tapName,
  tapState,
} from '../../core/network/bridge.ts';
import { ownedHostDevices, planHostDevice, planHostDeviceRemoval } from '../../core/network/host-link.ts';
import { networkMembers } from '../../core/network/networks.ts';
import { allInstances } from '../../core/state/queries.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { hasOutdatedVm, inspectNetwork } from '../../engine/inspect/network.ts';
import { status } from '../../engine/inspect/status.ts';
import { setHostLink } from '../../engine/network/host-link.ts';
import { failWithoutLab, verifyState } from '../../engine/runtime/mutation.ts';
import type { LabPorts } from '../../lab/environment.ts';
import type { HostChange } from '../../lab/host-change.ts';
import { loadManifestOrApplied } from '../../lab/manifest.ts';

type BridgedNode = Pick<NodeLink, 'name' | 'address'>;

export async function planBridgeInstall(ports: LabPorts, location: ManifestLocation): Promise<Result<HostChange>> {
  const { nodes, problems } = await bridgedNodes(ports, location);
  if (problems.length > 0) return fail(...problems);
  if (nodes.length === 0) return fail(failure('bridge_not_requested', {}));
  const host = await ports.hostNetwork.inspect();
  if (!host.ok) return host;
  const commands = planInstall(
    host.value,
    nodes.map(({ address }) => address),
  );
  const warnings = host.value.canOpenTun ? [] : [warning('tun_unusable', { causes: [failure('tun_unusable', {})] })];
  return commands.ok ? ok({ ...toChange(commands.value), warnings }) : withLabNames(ports, commands);
}

export async function planBridgeUninstall(ports: LabPorts): Promise<Result<HostChange>> {
  const host = await ports.hostNetwork.inspect();
  const commands = host.ok ? planUninstall(host.value) : host;
  return commands.ok ? ok(toChange(commands.value)) : commands;
}

export async function planConnect(ports: LabPorts): Promise<Result<HostChange>> {
  const command = 'network connect';
  const host = await inspectDevices(ports);
  if (!host.ok) return host;
  const state = await verifyState(ports, await ports.store.read());
  if (!state.ok) return state;
  const lab = state.value?.lab ?? null;
  if (lab === null) return failWithoutLab(ports, command);
  if (lab.runtime.network === 'bridge') return fail(failure('switch_required', { command }));
  if (hasOutdatedVm(ports, Object.values(state.value?.nodes ?? {}))) return fail(failure('network_outdated', {}));
  if (!host.value.canOpenTun) return fail(failure('tun_unusable', {}));
  const commands = planHostDevice(host.value, lab.envelope.subnet);
  if (!commands.ok) return withLabNames(ports, commands);
  const change = toChange(commands.value);
  const link = (await inspectNetwork(ports, state.value))?.host?.link;
  if (link === 'connected' || link === 'ready') return ok(change);
  return ok({ ...change, finish: (signal) => setHostLink(ports, true, signal) });
}

/** A device records only the directory of its lab. */
async function withLabNames({ otherLabs }: LabPorts, { failures }: Failed): Promise<Failed> {
  const named = failures.map(async (each): Promise<Failure> => {
    if (each.reason !== 'subnet_connected' || each.lab === null) return each;
    const labName = (await otherLabs.read(each.lab))?.name ?? null;
    return labName === null ? each : { ...each, labName };
  });
  return fail(...(await Promise.all(named)));
}

/** Also works without a lab. */
export async function planDisconnect(ports: LabPorts): Promise<Result<HostChange>> {
  const host = await inspectDevices(ports);
  if (!host.ok) return host;
  const state = await ports.store.read();
  if (!state.ok) return state;
  const change = toChange(planHostDeviceRemoval(host.value));
  if (state.value?.lab?.hostLink !== true) return ok(change);
  return ok({ ...change, finish: (signal) => setHostLink(ports, false, signal) });
}

async function inspectDevices({ hostNetwork }: LabPorts): Promise<Result<HostNetworkState>> {
  const host = await hostNetwork.inspect();
  const isUnsupported = !host.ok && host.failures.some(({ reason }) => reason === 'bridge_unsupported');
  return isUnsupported ? fail(failure('host_link_unsupported', {})) : host;
}

export async function networkStatus(ports: LabPorts, location: ManifestLocation): Promise<Result<NetworkStatus>> {
  const [lab, state, host] = await Promise.all([
    status(ports, { scope: null }),
    ports.store.read(),
    ports.hostNetwork.inspect(),
  ]);
  if (!lab.ok) return lab;
  const bridge = await bridgeStatus(ports, location, host);
  const members = state.ok && state.value !== null ? [...networkMembers(state.value)] : [];
  const details = {
    ...bridge,
    networks: members.filter(([, nodes]) => nodes.length > 0).map(([name, nodes]) => ({ name, nodes })),
    unusedDevices: (host.ok ? ownedHostDevices(host.value) : [])
      .map(({ name }) => name)
      .filter((name) => name !== lab.value.network?.host?.device),
  };
  const network = lab.value.network ?? {
    transport: bridge.nodes.length > 0 ? 'bridge' : 'switch',
    switch: null,
    faults: [],
  };
  if (network.transport === 'bridge') return ok({ ...network, ...details });
  const nodes = lab.value.nodes.map(({ name, address, observed }): NodeLink => {
    if (observed === 'unknown') return { name, address, device: null, link: 'unknown' };
    const isConnected =
      observed !== 'stopped' && observed !== 'suspended' && network.switch?.pending.includes(name) !== true;
    return { name, address, device: null, link: isConnected ? 'connected' : 'disconnected' };
  });
  return ok({ ...network, ...details, nodes: [...nodes, ...bridge.nodes] });
}

async function bridgeStatus(
  ports: LabPorts,
  location: ManifestLocation,
  host: Result<HostNetworkState>,
): Promise<Pick<NetworkStatus, 'bridges' | 'nodes' | 'plan' | 'problems'>> {
  const { nodes, problems } = await bridgedNodes(ports, location);
  if (!host.ok) return { bridges: [], nodes: [], plan: [], problems: nodes.length === 0 ? problems : host.failures };
  const addresses = nodes.map(({ address }) => address);
  const commands = planInstall(host.value, addresses);
  return {
    bridges: ownedLinks(host.value)
      .filter(({ kind }) => kind === 'bridge')
      .map((link) => ({ device: link.name, addresses: link.addresses.filter((address) => !address.includes(':')) })),
    nodes: nodes.map((node) => ({ ...node, device: tapName(node.address), link: tapState(host.value, node.address) })),
    plan: commands.ok ? toChange(commands.value).plan : [],
    problems: [...problems, ...(commands.ok ? checkBridge(host.value, addresses) : commands.failures)],
  };
}

/** Combines the existing nodes, which `start` needs, with the manifest's nodes, which `up` and `recreate` need. */
async function bridgedNodes(
  ports: LabPorts,
  location: ManifestLocation,
): Promise<{ readonly nodes: readonly BridgedNode[]; readonly problems: readonly Failure[] }> {
  const state = await ports.store.read();
  if (!state.ok) return { nodes: [], problems: state.failures };
  const manifest = await loadManifestOrApplied(ports, location);
  const desired = manifest.ok ? manifest.value.desired : null;
  const nodes = [
    ...(state.value === null ? [] : allInstances(state.value)).filter(
      ({ phase, labSettings }) => phase !== 'destroyed' && labSettings.runtime.network === 'bridge',
    ),
    ...(desired?.runtime.network === 'bridge' ? desired.nodes.map(({ spec }) => spec) : []),
  ];
  const byAddress = new Map(nodes.map(({ name, address }) => [address, { name, address }]));
  return { nodes: [...byAddress.values()], problems: manifest.ok ? [] : manifest.failures };
}

function toChange(commands: readonly (readonly string[])[]): HostChange {
  const plan = commands.map(shellQuote);
  return {
    heading: 'commands to run as root:',
    plan,
    script: plan.length === 0 ? null : plan.join('\n'),
    warnings: [],
  };
}
