// Chooses `vm_server_addresses` for the nodes of a rehearsal.
import { listFirst } from '../../core/base/text.ts';
import type { ResolvedNode } from '../../core/manifest/model.ts';
import { isIpv6, parseServerAddress, withoutPrefix } from '../../core/spec/addresses.ts';
import type { Reporter } from '../findings.ts';
import type { NamedServer } from './names.ts';
import { hasNode, keysOf, literalAddressesOf, type RealHost } from './servers.ts';
import type { ProjectSurvey } from './survey.ts';

const maxListedHosts = 3;

export interface AddressedLab {
  /** The first three octets of the subnet. */
  readonly network: string;
  readonly isBridged: boolean;
  readonly existing: readonly ResolvedNode[];
  /** The nodes that may gain addresses, whether new or existing. */
  readonly nodes: readonly NamedServer[];
}

/** By node name: the addresses that the node lacks. A node outside `--limit` has no entry. */
export function chooseServerAddresses(
  project: ProjectSurvey,
  lab: AddressedLab,
  report: Reporter,
): ReadonlyMap<string, readonly string[]> {
  const chosen = new Map<string, readonly string[]>();
  if (lab.nodes.length === 0) return chosen;
  const withoutAddress: RealHost[] = [];
  const readsIpv6 = project.main.lines.some(({ text }) => /\b(?:ansible_)?default_ipv6\b/u.test(text));
  const users = usersByAddress(project.hosts);
  const unplaced = findOwnAddresses(project).filter(({ address }) => !users.has(address));
  for (const node of lab.nodes) {
    const { server } = node;
    if (!project.servers.includes(server)) continue;
    const current = lab.existing.find(({ spec }) => spec.name === node.node)?.spec.serverAddresses ?? [];
    const literals = literalAddressesOf(server);
    if (literals.length + current.length === 0) withoutAddress.push(server);
    const findObstacle = (address: string): string | null => {
      const other = users
        .get(address)
        ?.find(
          ({ key, port }) => !keysOf(server).includes(key) && (port !== server.port || hasNode(project.servers, key)),
        );
      return other === undefined
        ? findConflict(address, node.node, lab)
        : 'several servers share it. Add the address that each server itself has';
    };
    const lacking: string[] = [];
    for (const address of literals) {
      if (current.map(withoutPrefix).includes(address)) continue;
      const obstacle = findObstacle(address);
      if (obstacle === null) lacking.push(address);
      else report.note('real_address', address, server.at, `is not in vm_server_addresses: ${obstacle}`);
    }
    for (const { host, name, address } of unplaced) {
      if (host !== server || findObstacle(address) !== null) continue;
      const message = `is ${address}. If the server has this address, add it to vm_server_addresses`;
      report.note('real_address', name, server.at, { message, topic: 'address in a variable' });
    }
    const needsIpv6 = readsIpv6 && ![...current, ...lacking].some(isIpv6);
    const ipv6 = privateIpv6(node.address);
    if (needsIpv6 && findObstacle(ipv6) === null) lacking.push(ipv6);
    chosen.set(node.node, lacking);
  }
  if (!lab.isBridged) reportMissing(withoutAddress, report);
  return chosen;
}

interface OwnAddress {
  readonly host: RealHost;
  readonly name: string;
  readonly address: string;
}

/** The addresses in host variables that only one host has. Such a variable can also name a gateway or a peer. */
function findOwnAddresses({ inventory, hosts, searched }: ProjectSurvey): readonly OwnAddress[] {
  const names = new Set([...inventory.hosts.values()].flatMap((variables) => Object.keys(variables)));
  for (const { text, at } of searched.lines) if (at.file.includes('/host_vars/')) names.add(text.split(':')[0] ?? '');
  const found = new Map<string, OwnAddress | null>();
  for (const host of hosts) {
    for (const name of names) {
      const parsed = parseServerAddress(host.variable(name) ?? '');
      if (typeof parsed !== 'string') continue;
      const address = withoutPrefix(parsed);
      found.set(address, found.has(address) && found.get(address)?.host !== host ? null : { host, name, address });
    }
  }
  return [...found.values()].filter((each) => each !== null);
}

function usersByAddress(hosts: readonly RealHost[]): ReadonlyMap<string, readonly RealHost[]> {
  const users = new Map<string, RealHost[]>();
  for (const host of hosts)
    for (const address of literalAddressesOf(host)) users.set(address, [...(users.get(address) ?? []), host]);
  return users;
}

/** The reason why this node cannot have the address. */
function findConflict(
  address: string,
  name: string,
  { network, isBridged, existing, nodes }: AddressedLab,
): string | null {
  if (isBridged) return 'a bridge would carry it out of the lab';
  if (typeof parseServerAddress(address) !== 'string') return 'it is reserved, or in the management network';
  const isInventoryAddress =
    nodes.some((other) => other.node !== name && other.address === address) ||
    existing.some(({ spec }) => spec.name !== name && spec.address === address);
  if (isInventoryAddress || [0, 1, 255].some((octet) => address === `${network}.${octet}`))
    return "it has another use in the lab's subnet. Choose another subnet with --cidr";
  for (const { spec } of existing) {
    const held = [...(spec.serverAddresses ?? []), ...(spec.nics ?? []).flatMap((nic) => nic.addresses)];
    if (held.map(withoutPrefix).includes(address)) return `node ${spec.name} already has it`;
  }
  return null;
}

/** For example, 10.10.10.11 gives fd00::10:10:10:11. */
function privateIpv6(inventoryAddress: string): string {
  return `fd00::${inventoryAddress.replaceAll('.', ':')}`;
}

function reportMissing(servers: readonly RealHost[], report: Reporter): void {
  const [first] = servers;
  if (first === undefined) return;
  const names = servers.map(({ key }) => key);
  report.note(
    'real_address',
    'vm_server_addresses',
    { ...first.at, line: 0 },
    `the inventory has no literal address for ${listFirst(names, maxListedHosts)}. If the project uses the address of such a server, set this variable for its host in the manifest`,
  );
}
