// Turns the private networks of all machines into inventory addresses and added NICs.
import ipaddr from 'ipaddr.js';
import { checkAddresses } from '../../core/manifest/validate.ts';
import { isWithin, parseInterfaceAddress, withoutPrefix } from '../../core/spec/addresses.ts';
import { inventoryNetwork } from '../../core/spec/nics.ts';
import { ipv4Octets, subnetOf } from '../../core/spec/units.ts';
import { notNeeded, reportUntranslated, type Rule } from './rules.ts';
import type { Entry } from './machine.ts';
import type { MachineContext } from './project.ts';
import type { Location } from '../files.ts';
import { textOf } from './recording.ts';
import { mentions } from './search.ts';

export interface Addressing {
  /** The inventory address. */
  readonly address: string;
  /** `vm_interface` and `vm_nics`. */
  readonly variables: Readonly<Record<string, unknown>>;
  /** The names of the interfaces and the addresses that the Vagrantfile asked for. */
  readonly interfaces: readonly string[];
  readonly addresses: readonly string[];
}

interface Nic {
  readonly context: MachineContext;
  readonly at: Location;
  /** NICs with the same segment are connected. */
  readonly segment: string;
  readonly name: string;
  readonly mac: string | null;
  /** Whether the Vagrantfile gives the NIC an address on a private network. */
  readonly isFixed: boolean;
  /** In CIDR notation. `dhcp` is replaced by a chosen address. Null leaves the NIC to the guest. */
  address: string | null;
}

/** For the addresses that Paddock chooses. */
const spareNetworks = ['192.168.56', '10.10.10', '172.30.30', '192.168.156', '10.210.10'];

/** The PCI slots of VirtualBox's second to eighth adapter. */
const virtualBoxSlots = [8, 9, 10, 16, 17, 18, 19];

const boxesWithPredictableNames =
  /^(?:ubuntu\/(?!precise|trusty)|geerlingguy\/|bento\/(?:rockylinux|almalinux|centos-stream|oraclelinux|fedora))/u;

const optionRules: readonly Rule[] = [
  [
    /^(?:id|protocol|hostname|nic_type|nm_controlled|(?:virtualbox|libvirt)__(?:dhcp_\w+|guest_ipv6|ipv6_\w+|host_ip|forward_\w+|model_type|driver_\w+|always_destroy|domain_name))$/u,
    'note',
    notNeeded,
  ],
];

export function translateNetworks(
  contexts: readonly MachineContext[],
  preferredNetwork: string | null,
): ReadonlyMap<MachineContext, Addressing> {
  const nics = contexts.flatMap((context) => readNics(context, contexts));
  const spare = preferredNetwork === null ? spareNetworks : [preferredNetwork, ...spareNetworks];
  for (const nic of nics.filter(({ address }) => address === 'dhcp')) nic.address = lease(nic, nics, spare);
  const inventory = chooseInventorySegment(nics.filter(({ context }) => context.machine.autostart));
  const network = inventory?.network ?? unusedNetwork(nics, spare);
  const taken = new Set(nics.flatMap(({ address }) => (address === null ? [] : withoutPrefix(address))));
  const segmentNames = nameSegments(nics);
  return new Map(
    contexts.map((context) => {
      const own = nics.filter((nic) => nic.context === context);
      const main = own.find(({ segment, address }) => segment === inventory?.segment && address !== null);
      const address = typeof main?.address === 'string' ? withoutPrefix(main.address) : takeAddress(network, taken);
      const added = own.filter((nic) => nic !== main);
      reportAddressing(context, main, added);
      reportUnreachable(
        context,
        nics.filter(({ segment }) => segment !== inventory?.segment),
      );
      const variables = {
        ...(main !== undefined && { vm_interface: main.name }),
        ...(added.length > 0 && { vm_nics: added.map((nic) => describeNic(nic, segmentNames)) }),
      };
      const addresses = own.flatMap((nic) => (nic.address === null ? [] : withoutPrefix(nic.address)));
      return [context, { address, variables, interfaces: own.map(({ name }) => name), addresses }];
    }),
  );
}

function readNics(context: MachineContext, lab: readonly MachineContext[]): readonly Nic[] {
  const { machine, provider, report } = context;
  const entries = machine.networks.filter(({ type }) => type !== 'forwarded_port');
  const requested = entries.map(({ options }) => Number(options.text(`${provider}__adapter`, 'adapter')));
  // VirtualBox counts from 1, which is the management adapter. libvirt counts from 0.
  const slots = requested.map((adapter) => Math.max(0, adapter - (provider === 'virtualbox' ? 1 : 0)) || 0);
  return entries.map((entry, index) => {
    const { type, options } = entry;
    let slot = slots[index] ?? 0;
    if (slot === 0) for (slot = 1; slots.includes(slot); ) slot += 1;
    slots[index] = slot;
    const cidr = readAddress(context, entry);
    const isConfigured = options.take('auto_config') !== false;
    const nic = {
      context,
      at: options.at,
      segment: readSegment(context, entry, cidr),
      name: interfaceName(context, lab, slot),
      mac: options.text(`${provider}__mac`, 'mac'),
      isFixed: isConfigured && cidr !== null && type === 'private_network',
      address: isConfigured ? (cidr ?? 'dhcp') : null,
    };
    if (type !== 'private_network') {
      const message = `nodes cannot join the host's LAN, so ${nic.name} reaches only the other nodes. Publish services with vm_ports, such as "0.0.0.0:8080:80"`;
      report.behavior('network', type, options.at, message);
      return nic;
    }
    for (const { name } of options.untranslated())
      if (name.includes('__') && !name.startsWith(`${provider}__`)) options.take(name);
    options.take('type');
    reportUntranslated(report, options, { kind: 'network', prefix: 'private_network ', rules: optionRules });
    return nic;
  });
}

function readAddress({ provider, report }: MachineContext, { type, options }: Entry): string | null {
  const [ip, netmask] = [options.text(`${provider}__ip`, 'ip'), options.text(`${provider}__netmask`, 'netmask')];
  if (ip === null) return null;
  const parsed = parseInterfaceAddress(netmask === null ? ip : `${ip}/${netmask}`);
  if (typeof parsed === 'string') return parsed;
  report.behavior('network', `${type} ${ip}`, options.at, `was replaced by another address, because ${parsed.rule}`);
  return null;
}

function readSegment({ provider }: MachineContext, { type, options }: Entry, cidr: string | null): string {
  if (type !== 'private_network') return 'public';
  const name =
    provider === 'virtualbox'
      ? options.text('virtualbox__intnet', 'intnet', 'virtualbox__hostonly', 'name')
      : options.text('libvirt__network_name', 'network_name');
  if (name !== null) return name === 'true' ? 'intnet' : name;
  if (provider === 'libvirt' && options.flag('libvirt__tunnel_port')) {
    const ports = ['libvirt__tunnel_port', 'libvirt__tunnel_local_port'].map((port) => textOf(options.take(port)));
    options.take('libvirt__tunnel_type', 'libvirt__tunnel_ip', 'libvirt__tunnel_local_ip');
    return `tunnel-${ports.sort().join('-')}`;
  }
  if (cidr === null) return 'dhcp';
  const family = cidr.includes(':') ? ipaddr.IPv6 : ipaddr.IPv4;
  return `net-${family.networkAddressFromCIDR(cidr).toString()}`;
}

/** Most boxes boot with `net.ifnames=0`, but publishers change that. The lab's scripts show which name its box had. */
function interfaceName(context: MachineContext, lab: readonly MachineContext[], slot: number): string {
  const pciSlot = context.provider === 'virtualbox' ? virtualBoxSlots[slot - 1] : undefined;
  if (pciSlot === undefined) return `eth${slot}`;
  const [classic, predictable] = [`eth${slot}`, `enp0s${pciSlot}`];
  const box = context.machine.settings.text('vm.box') ?? '';
  const [usual, other] = boxesWithPredictableNames.test(box) ? [predictable, classic] : [classic, predictable];
  // The playbook of another machine can manage this one.
  const managers = lab.filter(({ machine }) => machine.provisioners.some(({ type }) => type.startsWith('ansible')));
  for (const users of [[context], managers]) {
    const mentioned = [usual, other].find((name) => mentions(users, new RegExp(`(?:\\b|_)${name}\\b`, 'u')));
    if (mentioned !== undefined) return mentioned;
  }
  return usual;
}

function isIpv4(address: string | null): address is string {
  return address !== null && ipv4Octets(withoutPrefix(address)) !== null && address !== 'dhcp';
}

function networkOf(cidr: string): string {
  return subnetOf(withoutPrefix(cidr)).replace('.0/24', '');
}

/** The lab's networks have no DHCP server, so the NIC gets a fixed address next to those of its segment. */
function lease(nic: Nic, nics: readonly Nic[], spare: readonly string[]): string {
  const neighbor = nics.find(({ segment, address }) => segment === nic.segment && isIpv4(address))?.address ?? null;
  const taken = new Set(nics.flatMap(({ address }) => (isIpv4(address) ? withoutPrefix(address) : [])));
  const address = takeAddress(neighbor === null ? unusedNetwork(nics, spare) : networkOf(neighbor), taken);
  if (nic.segment !== 'public')
    nic.context.report.note('network', 'private_network', nic.at, 'has a fixed address instead of DHCP');
  return `${address}/${neighbor?.split('/')[1] ?? '24'}`;
}

function takeAddress(network: string, taken: Set<string>): string {
  let host = 10;
  while (taken.has(`${network}.${host}`)) host += 1;
  taken.add(`${network}.${host}`);
  return `${network}.${host}`;
}

/** Also avoids the subnets of NICs that the guest configures. */
function unusedNetwork(nics: readonly Nic[], spare: readonly string[]): string {
  const used = nics.flatMap(({ address, segment }) => {
    if (isIpv4(address)) return address;
    return /^net-[\d.]+$/u.test(segment) ? `${segment.slice(4)}/24` : [];
  });
  const candidates = [...spare, ...Array.from({ length: 250 }, (_, third) => `172.31.${third}`)];
  const overlaps = (subnet: string): boolean => used.some((cidr) => isWithin(cidr, subnet) || isWithin(subnet, cidr));
  return candidates.find((network) => !overlaps(`${network}.0/24`)) ?? '172.31.255';
}

/**
 * The segment with the most machines, among those that can be the inventory network as a whole. A NIC that stayed behind
 * would be cut off from the others.
 */
function chooseInventorySegment(nics: readonly Nic[]): { segment: string; network: string } | null {
  const segments = [...new Set(nics.map(({ segment }) => segment))].map((name) =>
    nics.filter(({ segment }) => segment === name),
  );
  const [best] = segments.filter(canBeInventory).sort((a, b) => b.length - a.length);
  const first = best?.[0];
  return typeof first?.address === 'string' ? { segment: first.segment, network: networkOf(first.address) } : null;
}

function canBeInventory(nics: readonly Nic[]): boolean {
  const addresses = nics.flatMap(({ address, mac }) => (isIpv4(address) && mac === null ? address : []));
  const at = { file: '', line: 1, column: 1 };
  return (
    addresses.length === new Set(nics.map(({ context }) => context)).size &&
    addresses.length === nics.length &&
    addresses.every((address) => address.endsWith('/24')) &&
    checkAddresses(addresses.map((address) => ({ address: withoutPrefix(address), at }))).length === 0
  );
}

/** Gives each segment a distinct name that a manifest accepts. */
function nameSegments(nics: readonly Nic[]): ReadonlyMap<string, string> {
  const names = new Map<string, string>();
  for (const segment of new Set(nics.map((nic) => nic.segment))) {
    const base =
      segment
        .toLowerCase()
        .replace(/[^a-z0-9_.-]+/gu, '-')
        .replace(/^[_.-]+|-+$/gu, '')
        .slice(0, 58) || 'net';
    const isTaken = base === inventoryNetwork || [...names.values()].includes(base);
    names.set(segment, isTaken ? `${base}-${names.size + 1}` : base);
  }
  return names;
}

function describeNic({ segment, address, name, mac }: Nic, segmentNames: ReadonlyMap<string, string>): object {
  return {
    network: segmentNames.get(segment),
    ...(address !== null && { address }),
    name,
    ...(mac !== null && mac !== 'auto' && { mac: mac.toLowerCase().replace(/^(\w\w){6}$/u, withColons) }),
  };
}

function withColons(mac: string): string {
  return mac.replace(/\w\w(?=\w)/gu, '$&:');
}

function reportAddressing({ report }: MachineContext, main: Nic | undefined, added: readonly Nic[]): void {
  if (main !== undefined && isHostOnly(main)) {
    const message = 'the host reaches these addresses only after paddock network connect, which needs Linux';
    report.note('network', 'private_network', main.at, { message, next: ['network', 'connect'] });
  }
  const displaced = main === undefined ? added.find(({ isFixed }) => isFixed) : undefined;
  if (displaced !== undefined) {
    const message =
      "became a NIC in vm_nics, which only the nodes on that network reach, and the node's name resolves to another address. To avoid that, put all machines on one private /24 network, with none on .1";
    report.behavior('network', 'private_network', displaced.at, message);
  }
  for (const { at } of added.filter((nic) => nic !== displaced && isHostOnly(nic))) {
    const message = 'became a NIC in vm_nics. The host cannot reach it, and node names resolve to ansible_host instead';
    report.note('network', 'private_network', at, message);
  }
}

/** VirtualBox routes to every host-only network through the host, also from a machine that is not on it. */
function reportUnreachable(context: MachineContext, added: readonly Nic[]): void {
  const joined = added.filter((nic) => nic.context === context).map(({ segment }) => segment);
  for (const nic of context.provider === 'virtualbox' ? added : []) {
    if (!nic.isFixed || !isHostOnly(nic) || !isIpv4(nic.address) || joined.includes(nic.segment)) continue;
    const address = withoutPrefix(nic.address);
    if (!mentions([context], new RegExp(`\\b${address.replaceAll('.', '\\.')}\\b`, 'u'))) continue;
    const message =
      "a node that is not on this network uses the address, and has no route to it. Add the network to that node's vm_nics";
    context.report.behavior('network', `private_network ${address}`, nic.at, message);
  }
}

function isHostOnly({ segment }: Nic): boolean {
  return segment === 'dhcp' || segment.startsWith('net-');
}
