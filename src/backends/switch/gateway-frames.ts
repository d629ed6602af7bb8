// Recognizes the frames that concern the gateway, and answers those of closed nodes in its place.
import { gatewayAddress } from '../../core/network/gateway.ts';
import { prefixBytes } from './port.ts';

const gatewayIp = Buffer.from(gatewayAddress.split('.').map(Number));
const gatewayMac = Buffer.from([0x52, 0x55, ...gatewayIp]);
const gatewayMacNumber = gatewayMac.readUIntBE(0, 6);

const etherTypes = { ipv4: 0x08_00, arp: 0x08_06 };
/** Offsets in an untagged frame. */
const ethernet = { source: 6, type: 12, end: 14 };
const arp = { operation: 20, senderMac: 22, senderIp: 28, targetIp: 38, end: 42 };
const ipv4 = { fragment: 20, protocol: 23, source: 26, end: 34 };

const arpOperations = { request: 1, reply: 2 };
const icmp = { protocol: 1, unreachable: 3, echoRequest: 8 };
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
export function refusalOf(frame: Buffer): Buffer | null {
  if (asksForGateway(frame)) {
    const format = frame.subarray(ethernet.end, arp.operation);
    const sender = frame.subarray(arp.senderMac, arp.senderIp + 4);
    return replyTo(frame, [format, Buffer.from([0, arpOperations.reply]), gatewayMac, gatewayIp, sender]);
  }
  if (!allowsIcmpError(frame)) return null;
  const quoted = frame.subarray(ethernet.end, ethernet.end + quotedBytes);
  const message = Buffer.from([icmp.unreachable, 0, 0, 0, 0, 0, 0, 0, ...quoted]);
  message.writeUInt16BE(checksum(message), 2);
  const addresses = [...gatewayIp, ...frame.subarray(ipv4.source, ipv4.end - 4)];
  const header = Buffer.from([0x45, 0, 0, 20 + message.length, 0, 0, 0, 0, 64, icmp.protocol, 0, 0, ...addresses]);
  header.writeUInt16BE(checksum(header), 10);
  return replyTo(frame, [header, message]);
}

function isArp(frame: Buffer): boolean {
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
  const reply = Buffer.concat([Buffer.alloc(prefixBytes), sender, gatewayMac, type, ...payload]);
  reply.writeUInt32BE(reply.length - prefixBytes);
  return reply;
}

/** The internet checksum (RFC 1071). */
function checksum(bytes: Buffer): number {
  let sum = 0;
  for (const [index, byte] of bytes.entries()) sum += index % 2 === 0 ? byte << 8 : byte;
  while (sum > 0xff_ff) sum = (sum & 0xff_ff) + (sum >>> 16);
  return sum ^ 0xff_ff;
}
