// The frames that the service itself sends to a guest: the probes of lost connections, and the UDP forwards that use the
// inventory NIC. The guest sees each client of those at a port of the gateway's address.
import type { TcpConnection } from '../../../core/guest/listeners.ts';
import { gatewayAddress } from '../../../core/network/gateway.ts';
import {
  checksum,
  ethernet,
  etherTypes,
  gatewayMac,
  ipv4,
  readDestination,
  tcp,
  udp,
  withPrefix,
} from './gateway-frames.ts';

/** The gateway's ports that stand for clients. */
export const clientPorts = { first: 49_152, count: 16_384 };
/** The payload of a 1500-byte packet. */
const maxFragmentBytes = 1480;
const moreFragments = 0x20_00;
const synFlag = 2;

interface Fragment {
  /** The same for all fragments of a datagram. */
  readonly id: string;
  readonly offset: number;
  readonly isLast: boolean;
  /** Starts with the UDP header if the offset is 0. */
  readonly bytes: Buffer;
}

/** Null unless the frame has a datagram for a client's port, or a part of one. Only the first fragment has the ports. */
export function readAnswer(frame: Buffer): Fragment | null {
  if (frame[ipv4.protocol] !== udp.protocol || readDestination(frame) !== gatewayAddress) return null;
  const start = ethernet.end + 4 * (frame.readUInt8(ethernet.end) & 0xf);
  const bytes = frame.subarray(start, ethernet.end + frame.readUInt16BE(ipv4.length));
  const field = frame.readUInt16BE(ipv4.fragment);
  const offset = 8 * (field % moreFragments);
  if (offset === 0 && (bytes.length < udp.end || bytes.readUInt16BE(2) < clientPorts.first)) return null;
  const id = `${frame.readUInt32BE(ipv4.source)} ${frame.readUInt16BE(ipv4.fragment - 2)}`;
  return { id, offset, isLast: (field & moreFragments) === 0, bytes };
}

export interface Datagram {
  /** A 16-bit number that tells its fragments from those of other datagrams. */
  readonly id: number;
  readonly clientPort: number;
  readonly guestAddress: string;
  readonly guestPort: number;
  readonly data: Buffer;
}

/** The frames that carry a datagram to the guest, with their length prefixes. IPv4 lets the UDP checksum stay zero. */
export function datagramFrames(mac: Buffer, { id, clientPort, guestAddress, guestPort, data }: Datagram): Buffer {
  const segment = Buffer.concat([words(clientPort, guestPort, udp.end + data.length, 0), data]);
  const header = { addresses: addressBytes(gatewayAddress, guestAddress), protocol: udp.protocol, id };
  const frames: Buffer[] = [];
  for (let offset = 0; offset < segment.length; offset += maxFragmentBytes) {
    const bytes = segment.subarray(offset, offset + maxFragmentBytes);
    const fragment = offset / 8 + (offset + bytes.length < segment.length ? moreFragments : 0);
    frames.push(ipv4Frame(mac, { ...header, fragment }, bytes));
  }
  return Buffer.concat(frames);
}

/** A guest answers a SYN on an established connection with an ACK, and keeps the connection (RFC 5961). */
export function probeFrames(mac: string, connections: readonly TcpConnection[]): Buffer {
  const frames = connections.map(({ local, remote }) => {
    const addresses = addressBytes(remote.address, local.address);
    const start = words(remote.port, local.port, 0, 0, 0, 0, (tcp.end << 10) + synFlag, 0xff_ff);
    const sum = checksum(Buffer.concat([addresses, words(tcp.protocol, tcp.end), start]));
    const header = { addresses, protocol: tcp.protocol, id: 0, fragment: 0 };
    return ipv4Frame(Buffer.from(mac.replaceAll(':', ''), 'hex'), header, Buffer.concat([start, words(sum, 0)]));
  });
  return Buffer.concat(frames);
}

function ipv4Frame(
  mac: Buffer,
  {
    addresses,
    protocol,
    id,
    fragment,
  }: { readonly addresses: Buffer } & Record<'protocol' | 'id' | 'fragment', number>,
  payload: Buffer,
): Buffer {
  const start = words(0x45_00, ipv4.end - ethernet.end + payload.length, id, fragment, (64 << 8) + protocol);
  const sum = words(checksum(Buffer.concat([start, addresses])));
  return withPrefix([mac, gatewayMac, words(etherTypes.ipv4), start, sum, addresses, payload]);
}

function addressBytes(source: string, destination: string): Buffer {
  return Buffer.from(`${source}.${destination}`.split('.').map(Number));
}

function words(...values: readonly number[]): Buffer {
  return Buffer.from(values.flatMap((value) => [value >> 8, value & 0xff]));
}
