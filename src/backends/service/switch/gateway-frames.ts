// Recognizes the frames that concern the gateway, reads their headers, and answers in the gateway's place.
import ipaddr from 'ipaddr.js';
import { gatewayAddress, hostAlias } from '../../../core/network/gateway.ts';
import { prefixBytes } from './port.ts';

const gatewayIp = Buffer.from(gatewayAddress.split('.').map(Number));
export const gatewayMac = Buffer.from([0x52, 0x55, ...gatewayIp]);
const gatewayMacNumber = gatewayMac.readUIntBE(0, 6);

export const etherTypes = { ipv4: 0x08_00, arp: 0x08_06, ipv6: 0x86_dd };
/** Offsets in an untagged frame. */
export const ethernet = { source: 6, type: 12, end: 14 };
const arp = { operation: 20, senderMac: 22, senderIp: 28, targetIp: 38, end: 42 };
export const ipv4 = { length: 16, fragment: 20, protocol: 23, source: 26, destination: 30, end: 34 };
const ipv6 = { protocol: 20, destination: 38, end: 54 };

/** Offsets in a segment. */
export const tcp = { protocol: 6, acknowledgment: 8, flags: 13, end: 20 };
export const udp = { protocol: 17, end: 8 };
const tcpFlags = { reset: 4, ack: 16 };

const arpOperations = { request: 1, reply: 2 };
const icmp = { protocol: 1, unreachable: 3, echoRequest: 8 };
const unreachableCodes = { network: 0, prohibited: 13 };
const protocolNames = new Map<number | undefined, Packet['protocol']>([
  [icmp.protocol, 'icmp'],
  [tcp.protocol, 'tcp'],
  [udp.protocol, 'udp'],
]);
/** An ICMP error quotes the IP header, of up to 60 bytes, and the 8 bytes after it. */
const quotedBytes = 68;

/** The frame is addressed to the gateway, or asks for its MAC address. */
export function isForGateway(frame: Buffer): boolean {
  return frame.readUIntBE(0, 6) === gatewayMacNumber || asksForGateway(frame);
}

/** A gratuitous ARP, with which a node announces that an address has moved to it. */
export function isAnnouncement(frame: Buffer): boolean {
  return isArp(frame) && frame.readUInt32BE(arp.senderIp) === frame.readUInt32BE(arp.targetIp);
}

/**
 * The answer of a router without an uplink, so that connections fail at once. It has its length prefix. Null if the
 * frame gets no answer.
 */
export function refusalOf(frame: Buffer, cause: keyof typeof unreachableCodes = 'network'): Buffer | null {
  if (asksForGateway(frame)) {
    const format = frame.subarray(ethernet.end, arp.operation);
    const sender = frame.subarray(arp.senderMac, arp.senderIp + 4);
    return replyTo(frame, [format, Buffer.from([0, arpOperations.reply]), gatewayMac, gatewayIp, sender]);
  }
  if (!allowsIcmpError(frame)) return null;
  const quoted = frame.subarray(ethernet.end, ethernet.end + quotedBytes);
  const message = Buffer.from([icmp.unreachable, unreachableCodes[cause], 0, 0, 0, 0, 0, 0, ...quoted]);
  message.writeUInt16BE(checksum(message), 2);
  return ipv4Reply(frame, gatewayIp, icmp.protocol, message);
}

/** The destination of an IPv4 packet or fragment. Null for any other frame. */
export function readDestination(frame: Buffer): string | null {
  const isIpv4 = frame.length >= ipv4.end && frame.readUInt16BE(ethernet.type) === etherTypes.ipv4;
  return isIpv4 ? destinationOf(frame).join('.') : null;
}

/** A fragment other than the first, which has no ports. The frame must be IPv4. */
export function isLaterFragment(frame: Buffer): boolean {
  return (frame.readUInt16BE(ipv4.fragment) & 0x1f_ff) !== 0;
}

const hostAliasIp = Buffer.from(hostAlias.split('.').map(Number));

/**
 * Guests reach `hostAlias` from the address 169.254.N.4 (see qemu/guest/boot-route.sh), but the gateway leads only its
 * own address to the host. Exchanging the last bytes of both addresses translates either direction, and changes no
 * checksum. Returns false, and leaves the frame as it is, unless it belongs to such a connection.
 */
export function translateHostAlias(frame: Buffer, sender: 'guest' | 'gateway'): boolean {
  const [guest, host] = sender === 'guest' ? [ipv4.source, ipv4.destination] : [ipv4.destination, ipv4.source];
  const [from, to] = sender === 'guest' ? [hostAliasIp, gatewayIp] : [gatewayIp, hostAliasIp];
  const belongs =
    frame.length >= ipv4.end &&
    frame.readUInt16BE(guest) === 0xa9_fe &&
    frame.readUInt16BE(ethernet.type) === etherTypes.ipv4 &&
    frame[guest + 3] === to[3] &&
    frame.readUInt32BE(host) === from.readUInt32BE();
  if (belongs) {
    from.copy(frame, guest + 3, 3);
    to.copy(frame, host + 3, 3);
  }
  return belongs;
}

/** Makes the connection of a forbidden packet fail at once. Null if the frame gets no answer. */
export function prohibitionOf(frame: Buffer, packet: Packet | null = readPacket(frame)): Buffer | null {
  const isEstablished = packet?.protocol === 'tcp' && packet.isPlain && packet.isFollowUp;
  return isEstablished ? resetOf(frame) : refusalOf(frame, 'prohibited');
}

export interface Packet {
  /** An IPv6 address is in brackets. */
  readonly address: string;
  readonly protocol: 'tcp' | 'udp' | 'icmp' | 'ip';
  readonly port: number | null;
  /** A whole IPv4 packet without options. The gateway cannot find another destination in it. */
  readonly isPlain: boolean;
  /** A later part of a TCP connection, or an ICMP answer. */
  readonly isFollowUp: boolean;
}

/** Null if the frame does not have the start of an IP packet. */
export function readPacket(frame: Buffer): Packet | null {
  const type = frame.readUInt16BE(ethernet.type);
  if (type === etherTypes.ipv6 && frame.length >= ipv6.end) {
    const address = ipaddr.fromByteArray([...frame.subarray(ipv6.destination, ipv6.end)]).toString();
    return readSegment(frame.subarray(ipv6.end), frame[ipv6.protocol], { address: `[${address}]`, isPlain: false });
  }
  if (type !== etherTypes.ipv4 || frame.length < ipv4.end) return null;
  const fragment = frame.readUInt16BE(ipv4.fragment) & 0x3f_ff;
  const end = ethernet.end + frame.readUInt16BE(ipv4.length);
  if (isLaterFragment(frame) || end > frame.length) return null;
  const versionAndLength = frame.readUInt8(ethernet.end);
  return readSegment(frame.subarray(ethernet.end + 4 * (versionAndLength & 0xf), end), frame[ipv4.protocol], {
    address: destinationOf(frame).join('.'),
    isPlain: versionAndLength === 0x45 && fragment === 0,
  });
}

function readSegment(
  segment: Buffer,
  number: number | undefined,
  { address, isPlain }: Pick<Packet, 'address' | 'isPlain'>,
): Packet | null {
  const protocol = protocolNames.get(number) ?? 'ip';
  if (segment.length < (protocol === 'tcp' ? tcp.end : udp.end)) return null;
  const isFollowUp =
    protocol === 'tcp'
      ? (segment.readUInt8(tcp.flags) & (tcpFlags.ack | tcpFlags.reset)) !== 0
      : protocol === 'icmp' && segment[0] !== icmp.echoRequest;
  const port = protocol === 'tcp' || protocol === 'udp' ? segment.readUInt16BE(2) : null;
  return { address, protocol, port, isPlain, isFollowUp };
}

/** Identifies a TCP connection between a guest and the gateway's own address. `id` is the same in both directions. */
export function readGatewayConnection(
  frame: Buffer,
  sender: 'guest' | 'gateway',
): { readonly id: string; readonly isFollowUp: boolean } | null {
  const packet = readPacket(frame);
  if (packet?.protocol !== 'tcp' || !packet.isPlain) return null;
  const source = {
    address: frame.subarray(ipv4.source, ipv4.destination).join('.'),
    port: frame.readUInt16BE(ipv4.end),
  };
  const [guest, gateway] = sender === 'guest' ? [source, packet] : [packet, source];
  if (gateway.address !== gatewayAddress) return null;
  return { id: [guest.address, guest.port, gateway.port].join(' '), isFollowUp: packet.isFollowUp };
}

/** The gateway's request for the MAC address of a guest, with its length prefix. */
export function arpRequest(address: string): Buffer {
  // The EtherType, the formats of Ethernet and IPv4 addresses, and the operation.
  const header = Buffer.from([8, 6, 0, 1, 8, 0, 6, 4, 0, arpOperations.request]);
  const target = Buffer.from(address.split('.').map(Number));
  return withPrefix([Buffer.alloc(6, 0xff), gatewayMac, header, gatewayMac, gatewayIp, Buffer.alloc(6), target]);
}

/** The frame must have a plain UDP packet. */
export function datagramOf(frame: Buffer): Buffer {
  return frame.subarray(ipv4.end + udp.end, ethernet.end + frame.readUInt16BE(ipv4.length));
}

/** Answers a plain UDP packet in the name of its destination. IPv4 lets the checksum stay zero. */
export function datagramReply(frame: Buffer, data: Buffer): Buffer {
  const header = replyHeader(frame, udp.end);
  header.writeUInt16BE(udp.end + data.length, 4);
  return ipv4Reply(frame, destinationOf(frame), udp.protocol, Buffer.concat([header, data]));
}

/** Ends the connection of a plain TCP packet, which ignores ICMP errors once it is established. Null for a reset. */
function resetOf(frame: Buffer): Buffer | null {
  if ((frame.readUInt8(ipv4.end + tcp.flags) & tcpFlags.reset) !== 0) return null;
  const segment = replyHeader(frame, tcp.end);
  segment.writeUInt32BE(frame.readUInt32BE(ipv4.end + tcp.acknowledgment), 4);
  segment.set([tcp.end << 2, tcpFlags.reset], tcp.flags - 1);
  const pseudoHeader = [...frame.subarray(ipv4.source, ipv4.end), 0, tcp.protocol, 0, tcp.end];
  segment.writeUInt16BE(checksum(Buffer.from([...pseudoHeader, ...segment])), 16);
  return ipv4Reply(frame, destinationOf(frame), tcp.protocol, segment);
}

function destinationOf(frame: Buffer): Buffer {
  return frame.subarray(ipv4.destination, ipv4.end);
}

/** An empty TCP or UDP header with the ports exchanged. */
function replyHeader(frame: Buffer, bytes: number): Buffer {
  const header = Buffer.alloc(bytes);
  header.writeUInt16BE(frame.readUInt16BE(ipv4.end + 2), 0);
  header.writeUInt16BE(frame.readUInt16BE(ipv4.end), 2);
  return header;
}

function ipv4Reply(frame: Buffer, source: Buffer, protocol: number, payload: Buffer): Buffer {
  const addresses = [...source, ...frame.subarray(ipv4.source, ipv4.destination)];
  const header = Buffer.from([0x45, 0, 0, 0, 0, 0, 0, 0, 64, protocol, 0, 0, ...addresses]);
  header.writeUInt16BE(header.length + payload.length, 2);
  header.writeUInt16BE(checksum(header), 10);
  return replyTo(frame, [header, payload]);
}

/** The frame must be ARP. `sought` is null unless the sender needs the MAC address of a neighbor. */
export function readArp(frame: Buffer): { readonly sender: string; readonly sought: string | null } {
  const addressAt = (offset: number): string => frame.subarray(offset, offset + 4).join('.');
  const [sender, target] = [addressAt(arp.senderIp), addressAt(arp.targetIp)];
  const isRequest = frame.readUInt16BE(arp.operation) === arpOperations.request;
  return { sender, sought: isRequest && sender !== target && sender !== '0.0.0.0' ? target : null };
}

export function isArp(frame: Buffer): boolean {
  return frame.length >= arp.end && frame.readUInt16BE(ethernet.type) === etherTypes.arp;
}

function asksForGateway(frame: Buffer): boolean {
  return (
    isArp(frame) &&
    frame.readUInt16BE(arp.operation) === arpOperations.request &&
    gatewayIp.equals(frame.subarray(arp.targetIp, arp.end))
  );
}

/** Neither a later fragment nor an ICMP error may cause an error (RFC 1122). */
function allowsIcmpError(frame: Buffer): boolean {
  if (frame.length < ipv4.end || frame.readUInt16BE(ethernet.type) !== etherTypes.ipv4) return false;
  if ((frame.readUInt16BE(ipv4.fragment) & 0x1f_ff) !== 0) return false;
  const payload = ethernet.end + 4 * (frame.readUInt8(ethernet.end) & 0xf);
  return frame[ipv4.protocol] !== icmp.protocol || frame[payload] === icmp.echoRequest;
}

function replyTo(frame: Buffer, payload: readonly Buffer[]): Buffer {
  const [sender, type] = [frame.subarray(ethernet.source, ethernet.type), frame.subarray(ethernet.type, ethernet.end)];
  return withPrefix([sender, gatewayMac, type, ...payload]);
}

/** Copies the parts of a frame behind their length. */
export function withPrefix(parts: readonly Buffer[]): Buffer {
  const frame = Buffer.concat([Buffer.alloc(prefixBytes), ...parts]);
  frame.writeUInt32BE(frame.length - prefixBytes);
  return frame;
}

/** The internet checksum (RFC 1071). */
export function checksum(bytes: Buffer): number {
  let sum = 0;
  for (const [index, byte] of bytes.entries()) sum += index % 2 === 0 ? byte << 8 : byte;
  while (sum > 0xff_ff) sum = (sum & 0xff_ff) + (sum >>> 16);
  return sum ^ 0xff_ff;
}
