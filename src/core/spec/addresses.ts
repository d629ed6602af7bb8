// IPv4 and IPv6 addresses with a prefix length, as added NICs and servers have them.
import ipaddr from 'ipaddr.js';

type Address = ipaddr.IPv4 | ipaddr.IPv6;

/** The subnets that QEMU's user-mode network gives the management NIC. */
const managementSubnets: readonly string[] = ['10.0.2.0/24', 'fec0::/64'];

const unusableRanges: readonly string[] = ['unspecified', 'broadcast', 'multicast', 'loopback', 'ipv4Mapped'];

/**
 * Returns the canonical CIDR notation, or the rule that the text breaks. The prefix may be a netmask, and defaults to
 * 24 or 64 bits.
 */
export function parseInterfaceAddress(text: string): string | { readonly rule: string } {
  const [host = '', prefix, ...rest] = text.split('/');
  const address = parseAddress(host);
  if (address === null || rest.length > 0)
    return { rule: 'expected an address with a prefix length, for example 192.168.1.1/24 or fd00::1/64' };
  const isIpv4 = address.kind() === 'ipv4';
  const [defaultBits, maxBits] = isIpv4 ? [24, 32] : [64, 128];
  const bits = prefix === undefined ? defaultBits : parsePrefix(prefix, isIpv4);
  if (bits === null || bits > maxBits) return { rule: `the prefix length must be from 0 to ${maxBits}` };
  const cidr = `${address.toString()}/${bits}`;
  if (unusableRanges.includes(address.range())) return { rule: 'a NIC needs a unicast address that is not loopback' };
  if (isIpv4 && bits < 31 && isSubnetBoundary(cidr))
    return { rule: 'this is the network or broadcast address of its subnet. Use an address between them' };
  const management = managementSubnets.find((subnet) => isWithin(cidr, subnet) || isWithin(subnet, cidr));
  if (management === undefined) return cidr;
  return { rule: `it overlaps the management network ${management}. Use another subnet or a longer prefix` };
}

/**
 * Like `parseInterfaceAddress`, but the prefix defaults to the whole address. A prefix adds no route, so only the
 * address itself can collide with the management network.
 */
export function parseServerAddress(text: string): string | { readonly rule: string } {
  const [host = '', prefix, ...rest] = text.split('/');
  const written = parseAddress(host.replace(/^\[(.*)\]$/u, '$1'));
  if (written === null || rest.length > 0)
    return { rule: 'expected an IPv4 or IPv6 address, for example 203.0.113.11 or 2001:db8::11/64' };
  const address = prefix === undefined ? ipaddr.process(written.toString()) : written;
  const isIpv4 = address.kind() === 'ipv4';
  const maxBits = isIpv4 ? 32 : 128;
  const bits = prefix === undefined ? maxBits : parsePrefix(prefix, isIpv4);
  if (bits === null || bits < 1 || bits > maxBits) return { rule: `the prefix length must be from 1 to ${maxBits}` };
  const cidr = `${address.toString()}/${bits}`;
  if (unusableRanges.includes(address.range()) || isLinkLocal(cidr))
    return { rule: 'a server address must be unicast, and neither loopback nor link-local' };
  if (isIpv4 && bits < 31 && isSubnetBoundary(cidr))
    return { rule: "this is the network or broadcast address of its subnet. Use the server's own address" };
  const management = managementSubnets.find((subnet) => isWithin(`${address.toString()}/${maxBits}`, subnet));
  if (management === undefined) return cidr;
  return { rule: `it is part of the management network ${management}, which every node has. Remove this address` };
}

/** The server addresses of a node, without their prefixes. */
export function serverAddressesOf(
  spec: { readonly serverAddresses?: readonly string[] } | undefined,
): readonly string[] {
  return spec?.serverAddresses?.map(withoutPrefix) ?? [];
}

export function isIpv6(address: string): boolean {
  return address.includes(':');
}

export function parseAddress(text: string): Address | null {
  if (ipaddr.IPv4.isValidFourPartDecimal(text)) return ipaddr.IPv4.parse(text);
  // A zone names an interface, which the NIC already is.
  return ipaddr.IPv6.isValid(text) && !text.includes('%') ? ipaddr.IPv6.parse(text) : null;
}

function parsePrefix(text: string, isIpv4: boolean): number | null {
  if (/^\d{1,3}$/u.test(text)) return Number(text);
  const isNetmask = isIpv4 && ipaddr.IPv4.isValidFourPartDecimal(text);
  return isNetmask ? ipaddr.IPv4.parse(text).prefixLengthFromSubnetMask() : null;
}

function isSubnetBoundary(cidr: string): boolean {
  const boundaries = [ipaddr.IPv4.networkAddressFromCIDR(cidr), ipaddr.IPv4.broadcastAddressFromCIDR(cidr)];
  return boundaries.some((address) => address.toString() === withoutPrefix(cidr));
}

/** True if the subnet of `inner` is all or part of the subnet of `outer`. */
export function isWithin(inner: string, outer: string): boolean {
  const [[address, bits], [subnet, subnetBits]] = [ipaddr.parseCIDR(inner), ipaddr.parseCIDR(outer)];
  return address.kind() === subnet.kind() && bits >= subnetBits && address.match(subnet, subnetBits);
}

export function isLinkLocal(cidr: string): boolean {
  return ipaddr.parseCIDR(cidr)[0].range() === 'linkLocal';
}

export function withoutPrefix(cidr: string): string {
  return cidr.slice(0, cidr.indexOf('/'));
}
