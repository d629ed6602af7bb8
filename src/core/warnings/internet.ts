// Warnings about the default route and about closed nodes, which have `vm_internet: false` or a list.
import { describeHiddenRoute } from '../errors/bridge.ts';
import { adviseOnRefusals, countRefusals, type Refusal } from '../network/refusals.ts';
import { defineWarning, type OnNode } from './fields.ts';

interface OnNodes {
  readonly nodes: readonly string[];
}

export const internetWarningTexts = {
  default_route_ignored: defineWarning<OnNodes>(
    (f) =>
      `vm_default_route: inventory has no effect with vm_network: bridge. The default route of ${f.nodes.join(', ')} stays on the management NIC`,
    'A bridged lab has no gateway on its inventory network. Remove vm_default_route, or use vm_network: user with paddock network connect.',
  ),
  lan_hidden: defineWarning(
    describeHiddenRoute,
    'A network of the nodes overlaps a route of the host, so the nodes cannot reach outside servers in that range. Move the nodes to another subnet, which needs a recreate, or skip the check with PADDOCK_ROUTE_CHECK=off.',
  ),
  way_out_peer: defineWarning<OnNodes>(
    (f) => `closed nodes can get out through an open peer: ${f.nodes.join(', ')}. Set the same vm_internet there`,
    'A closed node can get out through a peer that has internet access. Set the same vm_internet on that peer.',
  ),
  way_out_server: defineWarning<OnNodes>(
    (f, run) =>
      `${f.nodes.join(', ')} can reach the real servers of vm_server_addresses while the guest lacks its routes, as after a restore. Remove vm_default_route there, and run ${run(['reload', ...f.nodes])}`,
    'The switch cannot block the server addresses for an open node whose default route uses the management NIC. Remove vm_default_route: management.',
  ),
  way_out_share: defineWarning<OnNodes>(
    (f) => `${f.nodes.join(', ')} can change files on the host through a writable share, despite vm_internet`,
    'A closed node can change files on the host through a writable share. To prevent that, make the share read-only.',
  ),
  way_out_bridge: defineWarning(
    () => "closed nodes reach the host, and any network that it routes to, through the lab's bridge",
    "Closed nodes reach the host, and any network that it routes to, through the lab's bridge. To prevent that, use vm_network: user.",
  ),
  way_out_host_link: defineWarning(
    (_, run) =>
      `closed nodes reach the host through the host link. To remove it, run ${run(['network', 'disconnect'])}`,
    'Closed nodes reach the host through the host link. To remove the link, run paddock network disconnect.',
  ),
  way_out_ssh: defineWarning<{ option: '-A' | '-R' }>(
    (f) =>
      f.option === '-A'
        ? 'ssh -A or vm_forward_agent lets this closed node reach your SSH agent until the connection ends'
        : 'ssh -R lets this closed node reach the outside until the session ends',
    'With ssh -A, vm_forward_agent or ssh -R, a closed node reaches your SSH agent or the outside. That path closes with the connection, which exec keeps for ten minutes.',
  ),
  udp_replies_dropped: defineWarning<OnNodes>(
    (f) =>
      `the UDP forwards of ${f.nodes.join(', ')} deliver datagrams, but a closed node cannot reply with vm_default_route: management, or in a bridged lab`,
    'A closed node with vm_default_route: management, or in a bridged lab, receives datagrams through a UDP forward, but cannot reply. Remove vm_default_route, or in a bridged lab send to the address of the node.',
  ),
  closed_node_open: defineWarning<OnNode>(
    (f, run) =>
      `the state has vm_internet: false, but this VM runs with internet access. To close it, run ${run(['restart', f.node])}`,
    'The state has vm_internet: false, but the running VM has internet access. To close the node, run paddock restart NODE.',
  ),
  node_opened: defineWarning(
    () => 'the node was closed and gets internet access, because its vm_internet in the manifest has changed',
    'A closed node gets internet access, because its vm_internet in the manifest has changed. If that is a mistake, restore the variable and run paddock plan.',
  ),
  destinations_refused: defineWarning<{ refused: readonly Refusal[]; hasFailed: boolean }>(
    (f, run) =>
      f.hasFailed
        ? adviseOnRefusals(f.refused, run(['up', '--no-provision']))
        : `${countRefusals(f.refused)}. For the list, run ${run(['logs', '--source', 'network'])}`,
    'During this run, a node tried to reach destinations that its vm_internet list or vm_host_ports lacks, or a link-local address. paddock logs --source network names them.',
  ),
};
