// Checks that involve several values: unique names and ports, usable addresses, mounts and the root disk size.
import { isAtOrBelow } from '../base/paths.ts';
import type { Position } from '../base/primitives.ts';
import { displaySize } from '../base/text.ts';
import { failure, type Failure } from '../errors/result.ts';
import { findCatalogImage } from '../image/catalog.ts';
import { type DiskSpec, fullName } from '../spec/spec.ts';
import { bytesPerUnit, ipv4Octets, subnetOf } from '../spec/units.ts';
import { isAutomatic } from '../state/host-ports.ts';
import { formatForward, hostPortKey } from '../state/queries.ts';
import type { Notify } from './diagnostics.ts';
import type { Host } from './hosts.ts';
import type { AssignmentOf } from './inventory.ts';
import type { ResolvedNode } from './model.ts';

interface ResolvedHost extends Host {
  readonly node: ResolvedNode;
}

/** Finds node names, aliases and host ports that are used more than once in the lab. */
export function checkUnique(hosts: readonly ResolvedHost[]): readonly Failure[] {
  return [...duplicateNames(hosts), ...duplicateAliases(hosts), ...duplicatePorts(hosts), ...forwardsToPeers(hosts)];
}

/** A forward enters through the node's own management NIC, so it cannot reach a peer. */
function* forwardsToPeers(hosts: readonly ResolvedHost[]): Generator<Failure> {
  const names = new Map<string | undefined, string>(hosts.map(({ address, named }) => [address, named.name]));
  for (const { node, vars, address } of hosts) {
    const forward = node.ports.find(({ guestAddress }) => guestAddress !== address && names.has(guestAddress));
    const at = vars.get('vm_ports')?.at;
    if (forward === undefined || at === undefined) continue;
    const rule = `the guest address belongs to node ${names.get(forward.guestAddress) ?? ''}; move the entry to that node`;
    yield failure('bad_port_forward', {
      at,
      subject: node.spec.name,
      variable: 'vm_ports',
      shown: formatForward(forward),
      rule,
    });
  }
}

function* duplicateNames(hosts: readonly Host[]): Generator<Failure> {
  const holders = new Map<string, { readonly holder: string; readonly firstLine: number }>();
  for (const { named, address } of hosts) {
    const { name, at, isValid } = named;
    if (!isValid) continue;
    const first = holders.get(name);
    if (first === undefined) holders.set(name, { holder: address, firstLine: at.line });
    else yield failure('duplicate_node_name', { at, address, name, ...first });
  }
}

function* duplicateAliases(hosts: readonly ResolvedHost[]): Generator<Failure> {
  const holders = new Map<string, string>(hosts.map(({ named }) => [named.name, `the name of node ${named.name}`]));
  for (const { node } of hosts)
    if (node.spec.domain !== undefined) holders.set(fullName(node.spec), `the full name of node ${node.spec.name}`);
  for (const { node, vars } of hosts) {
    const subject = node.spec.name;
    const at = vars.get('vm_alias')?.at;
    for (const shown of node.spec.aliases) {
      if (node.spec.domain !== undefined && shown === fullName(node.spec)) continue;
      const holder = holders.get(shown);
      if (holder === undefined) holders.set(shown, `an alias of node ${subject}`);
      else if (at !== undefined) yield failure('duplicate_alias', { at, subject, variable: 'vm_alias', shown, holder });
    }
  }
}

function* duplicatePorts(hosts: readonly ResolvedHost[]): Generator<Failure> {
  const byPort = new Map<string, { readonly address: string; readonly holder: string }[]>();
  for (const { node, vars } of hosts) {
    const subject = node.spec.name;
    const at = vars.get('vm_ports')?.at;
    for (const forward of node.ports.filter((each) => !isAutomatic(each))) {
      const { hostAddress } = forward;
      const shown = formatForward(forward);
      const port = hostPortKey(shown);
      const listeners = byPort.get(port) ?? [];
      const conflict = listeners.find(
        ({ address }) => address === hostAddress || address === '0.0.0.0' || hostAddress === '0.0.0.0',
      );
      listeners.push({ address: hostAddress, holder: `node ${subject}` });
      byPort.set(port, listeners);
      if (conflict !== undefined && at !== undefined)
        yield failure('duplicate_port', { at, subject, variable: 'vm_ports', shown, holder: conflict.holder });
    }
  }
}

/** All nodes must fit in one /24. */
export const maxManagedHosts = 200;

/** Checks the number of hosts, and that all have usable addresses in the subnet of the first valid host. */
export function checkAddresses(hosts: readonly Pick<Host, 'address' | 'at'>[]): readonly Failure[] {
  const failures: Failure[] = [];
  const first = hosts.find((host) => checkAddress(host.address, host.at) === null) ?? hosts[0];
  for (const { address, at } of hosts) {
    const error = checkAddress(address, at);
    if (error !== null) failures.push(error);
    else if (first !== undefined && subnetOf(address) !== subnetOf(first.address)) {
      failures.push(
        failure('subnet_mixed', { at, address, subnet: subnetOf(first.address), firstLine: first.at.line }),
      );
    }
  }
  const firstExcess = hosts[maxManagedHosts];
  if (firstExcess !== undefined)
    failures.push(failure('too_many_hosts', { at: firstExcess.at, count: hosts.length, limit: maxManagedHosts }));
  return failures;
}

function checkAddress(address: string, at: Position): Failure | null {
  const octets = ipv4Octets(address);
  if (octets === null) return null;
  const [a, b, c, d] = octets;
  const isPrivate = a === 10 || (a === 172 && b >= 16 && b <= 31) || (a === 192 && b === 168);
  if (!isPrivate) return failure('address_not_private', { at, address });
  if (a === 10 && b === 0 && c === 2) return failure('subnet_taken_by_qemu', { at, address });
  const why = describeReservedOctet(d);
  return why === null ? null : failure('address_reserved', { at, address, why });
}

function describeReservedOctet(last: number): string | null {
  if (last === 0) return '.0 is the network address';
  if (last === 1) return '.1 is reserved for the host';
  return last === 255 ? '.255 is the broadcast address' : null;
}

/** Only a warning: the catalog has the image's last known size, and `up` checks the real size of the file. */
export function checkRootDiskSize({ node, vars }: ResolvedHost, notify: Notify): void {
  const { name, image, rootDiskBytes } = node.spec;
  const assignment = vars.get('vm_disk');
  if (assignment === undefined) return;
  const catalogImage = findCatalogImage(image);
  if (catalogImage === null) return;
  const imageBytes = catalogImage.family.virtualSizeBytes;
  if (rootDiskBytes >= imageBytes) return;
  const minGiB = Math.ceil(imageBytes / bytesPerUnit.GiB);
  const message = `${name} vm_disk = ${assignment.shown}: smaller than the last known size of image ${catalogImage.alias} (${displaySize(imageBytes)}), so creating the node will probably fail. Set vm_disk to ${minGiB}GiB or more`;
  notify({ level: 'warning', reason: 'image_too_large', at: assignment.at, message });
}

/** Rejects a share at or above a data disk's mount point. One would hide the other, depending on mount order. */
export function checkMounts(
  subject: string,
  disks: readonly DiskSpec[],
  shares: AssignmentOf<'vm_shares'> | undefined,
  report: (failure: Failure) => void,
): void {
  for (const { guest } of shares?.value ?? []) {
    const disk = disks.find(({ path }) => isAtOrBelow(path, guest))?.path;
    if (shares === undefined || disk === undefined) continue;
    const location = { at: shares.at, subject, variable: 'vm_shares', shown: guest };
    if (disk === guest) report(failure('duplicate_share', { ...location, other: `the data disk ${guest}` }));
    else report(failure('covering_share', { ...location, disk }));
  }
}
