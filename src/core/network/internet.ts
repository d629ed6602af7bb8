// Warnings about outbound traffic. A closed node has `vm_internet: false` or a list, and reaches nothing else outside.
import type { NodeName } from '../base/primitives.ts';
import type { Plan } from '../plan/model.ts';
import { compareAccess, hasInternet, hasInventoryRoute } from '../spec/nics.ts';
import { hasWritableShare } from '../shares/access.ts';
import type { NodeSpec, PortForward } from '../spec/spec.ts';
import type { LabState } from '../state/model.ts';
import { labServerAddresses, nodesBypassingGateway } from '../state/server-addresses.ts';
import { type Warning, warning } from '../warnings/catalog.ts';

interface ConnectedNode {
  readonly spec: NodeSpec;
  readonly ports: readonly PortForward[];
}

interface Selection {
  readonly selected: readonly { readonly name: NodeName }[];
  /** Describes the lab after this plan. */
  readonly plan?: Plan;
}

/** Warns about the ways out of the lab that the selected nodes are not meant to have. */
export function wayOutWarnings(state: LabState | null, selection: Selection): readonly Warning[] {
  return [...closedNodeWarnings(state, selection), ...serverAddressWarnings(state, selection)];
}

function serverAddressWarnings(state: LabState | null, { selected, plan }: Selection): readonly Warning[] {
  const addresses = plan === undefined ? labServerAddresses(state) : (plan.serverAddresses ?? []);
  if (addresses.length === 0) return [];
  const specs = connectedNodes(state, plan).map(({ spec }) => spec);
  const nodes = nodesBypassingGateway(specs).filter((node) => selected.some(({ name }) => name === node));
  return nodes.length > 0 ? [warning('way_out_server', { nodes })] : [];
}

/** Also warns about forwards that work only inwards. */
function closedNodeWarnings(state: LabState | null, { selected, plan }: Selection): readonly Warning[] {
  const nodes = connectedNodes(state, plan);
  const closed = nodes.filter(({ spec }) => !hasInternet(spec) && selected.some(({ name }) => name === spec.name));
  if (closed.length === 0) return [];
  const names = (some: readonly ConnectedNode[]): readonly NodeName[] => some.map(({ spec }) => spec.name);
  const open = nodes.filter(
    ({ spec }) => spec.destinations?.length !== 0 && closed.some((node) => compareAccess(spec, node.spec) > 0),
  );
  const writers = closed.filter(({ spec }) => hasWritableShare(spec));
  const isBridged = (plan ?? state?.lab)?.runtime.network === 'bridge';
  const withoutGateway = closed.filter(({ spec }) => isBridged || !hasInventoryRoute(spec));
  const withUdp = withoutGateway.filter(({ ports }) => ports.some(({ protocol }) => protocol === 'udp'));
  const warnings: Warning[] = [];
  if (open.length > 0) warnings.push(warning('way_out_peer', { nodes: names(open) }));
  if (writers.length > 0) warnings.push(warning('way_out_share', { nodes: names(writers) }));
  if (isBridged) warnings.push(warning('way_out_bridge', {}));
  else if (state?.lab?.hostLink === true) warnings.push(warning('way_out_host_link', {}));
  if (withUdp.length > 0) warnings.push(warning('udp_replies_dropped', { nodes: names(withUdp) }));
  return warnings;
}

/** The gateway is a port of the switch, which does not carry the inventory network of a bridged lab. */
export function defaultRouteWarnings({ runtime, nodes }: Plan): readonly Warning[] {
  const names = nodes.filter(({ desired }) => desired?.spec.defaultRoute === 'inventory').map(({ name }) => name);
  return runtime.network === 'bridge' && names.length > 0 ? [warning('default_route_ignored', { nodes: names })] : [];
}

function connectedNodes(state: LabState | null, plan: Plan | undefined): readonly ConnectedNode[] {
  const nodes = new Map<NodeName, ConnectedNode>();
  for (const { name, spec, phase } of Object.values(state?.nodes ?? {})) {
    if (phase !== 'destroyed') nodes.set(name, { spec, ports: state?.lab?.applied[name]?.ports ?? [] });
  }
  for (const { name, desired } of plan?.nodes ?? []) {
    if (desired !== null) nodes.set(name, desired);
  }
  return [...nodes.values()];
}
