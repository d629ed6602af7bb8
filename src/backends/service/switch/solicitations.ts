// Answers IPv6 router solicitations with an advertisement that offers nothing. Before version 254, systemd-networkd
// otherwise delays every boot by 12 s. A router in the lab receives the same solicitation, and its answer still counts.
import { checksum, etherTypes, gatewayMac, withPrefix } from './gateway-frames.ts';

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

const allRoutersMac = 0x33_33_00_00_00_02;
/** Offsets in an untagged frame. */
const offsets = { etherType: 12, nextHeader: 20, icmpType: 54 };
const icmpv6 = 58;
const routerSolicitation = 133;

/** From the gateway's MAC address and the link-local address that derives from it, to all nodes. It has its length prefix. */
export const emptyAdvertisement = buildAdvertisement();

export function isRouterSolicitation(frame: Buffer): boolean {
  return (
    frame[offsets.icmpType] === routerSolicitation &&
    frame[offsets.nextHeader] === icmpv6 &&
    frame.readUInt16BE(offsets.etherType) === etherTypes.ipv6 &&
    frame.readUIntBE(0, 6) === allRoutersMac
  );
}

/** A lifetime of zero says that the sender is no router, and every other zero leaves a setting as it is (RFC 4861). */
function buildAdvertisement(): Buffer {
  const addresses = hex('fe80000000000000 50550afffe000204 ff02000000000000 0000000000000001');
  const message = hex('8600 0000 0000 0000 00000000 00000000');
  message.writeUInt16BE(checksum(Buffer.concat([addresses, hex('00000010 0000003a'), message])), 2);
  return withPrefix([hex('333300000001'), gatewayMac, hex('86dd 60000000 0010 3a ff'), addresses, message]);
}
