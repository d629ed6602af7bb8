// Applies the cuts between pairs of nodes to the frames that the switch delivers.
import type { PortConfig } from '../../service-protocol/switch.ts';
import { prefixBytes } from './port.ts';

const etherTypeOffset = 12;
const etherTypes = { arp: 0x08_06, ipv6: 0x86_dd };
export const vlanTagBytes = 4;
/** The EtherTypes of 802.1Q and 802.1ad. */
export const vlanTypes = [0x81_00, 0x88_a8];
const ipv6 = { nextHeader: 6, end: 40 };
const icmpv6 = { protocol: 58, solicitation: 135, advertisement: 136 };

export function isCut(from: PortConfig, { node }: PortConfig): boolean {
  return node !== undefined && (from.cutFrom?.includes(node) === true || from.cutOneWayFrom?.includes(node) === true);
}

/**
 * The frames that cross a cut, each with its length prefix. Address resolution crosses a one-way cut. Otherwise the
 * peer's neighbor entry would expire within a minute, and the other direction would fail too.
 */
export function framesAcrossCut(from: PortConfig, { node }: PortConfig, frames: Buffer): readonly Buffer[] {
  if (node === undefined || from.cutOneWayFrom?.includes(node) !== true) return [];
  const crossing: Buffer[] = [];
  for (let offset = 0; offset < frames.length; ) {
    const frame = frames.subarray(offset, offset + prefixBytes + frames.readUInt32BE(offset));
    if (isAddressResolution(frame.subarray(prefixBytes))) crossing.push(frame);
    offset += frame.length;
  }
  return crossing;
}

/** ARP, or an IPv6 neighbor solicitation or advertisement, in any VLAN. */
function isAddressResolution(frame: Buffer): boolean {
  for (let offset = etherTypeOffset; offset + 2 <= frame.length; offset += vlanTagBytes) {
    const type = frame.readUInt16BE(offset);
    if (vlanTypes.includes(type)) continue;
    if (type !== etherTypes.ipv6) return type === etherTypes.arp;
    const packet = frame.subarray(offset + 2);
    if (packet[ipv6.nextHeader] !== icmpv6.protocol) return false;
    return packet[ipv6.end] === icmpv6.solicitation || packet[ipv6.end] === icmpv6.advertisement;
  }
  return false;
}
