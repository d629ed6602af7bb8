// The frames of the UDP forwards that use the inventory NIC. The guest sees each client at a port of the gateway's address.
import { gatewayAddress } from '../../core/network/gateway.ts';
import {
  checksum,
  ethernet,
  etherTypes,
  gatewayMac,
  ipv4,
  readDestination,
  udp,
  withPrefix,
} from './gateway-frames.ts';

/** The gateway's ports that stand for clients. */
export const clientPorts = { first: 49_152, count: 16_384 };
/** The payload of a 1500-byte packet. */
const maxFragmentBytes = 1480;
const moreFragments = 0x20_00;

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
  const addresses = Buffer.from(`${gatewayAddress}.${guestAddress}`.split('.').map(Number));
  const frames: Buffer[] = [];
  for (let offset = 0; offset < segment.length; offset += maxFragmentBytes) {
    const bytes = segment.subarray(offset, offset + maxFragmentBytes);
    const field = offset / 8 + (offset + bytes.length < segment.length ? moreFragments : 0);
    const start = words(0x45_00, ipv4.end - ethernet.end + bytes.length, id, field, (64 << 8) + udp.protocol);
    const sum = words(checksum(Buffer.concat([start, addresses])));
    frames.push(withPrefix([mac, gatewayMac, words(etherTypes.ipv4), start, sum, addresses, bytes]));
  }
  return Buffer.concat(frames);
}

function words(...values: readonly number[]): Buffer {
  return Buffer.from(values.flatMap((value) => [value >> 8, value & 0xff]));
}
