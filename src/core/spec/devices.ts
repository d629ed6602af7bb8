// Derives stable MAC addresses and disk serials.
import type { Sha256, Uuid } from '../base/primitives.ts';
import type { NicSpec } from './nics.ts';

export const shareTransports = ['virtiofs', '9p'] as const;
export type ShareTransport = (typeof shareTransports)[number];

export type Nic = 'management' | 'private';

interface NicIdentity {
  readonly labId: Uuid;
  /** Dotted decimal. */
  readonly address: string;
  readonly nic: Nic;
}

/**
 * Returns a MAC in QEMU's `52:54` range that survives a recreate. It ends in a NIC bit and the last IP octet, so it is
 * unique in the lab.
 */
export function macAddress(identity: NicIdentity, sha256: Sha256): string {
  const digest = sha256(`mac ${identity.labId}`);
  const byteAt = (index: number): number => Number.parseInt(digest.slice(index * 2, index * 2 + 2), 16);
  const nicBit = identity.nic === 'private' ? 1 : 0;
  const lastOctet = Number(identity.address.split('.').at(-1));
  return [0x52, 0x54, byteAt(0), byteAt(1), (byteAt(2) & 0xfe) | nicBit, lastOctet]
    .map((byte) => byte.toString(16).padStart(2, '0'))
    .join(':');
}

/** The MAC address of a node's interface. */
export function nodeMac(
  { address, macSeed }: { readonly address: string; readonly macSeed?: Uuid },
  nic: Nic,
  { labId, sha256 }: { readonly labId: Uuid; readonly sha256: Sha256 },
): string {
  return macAddress({ labId: macSeed ?? labId, address, nic }, sha256);
}

/**
 * A node's added NICs, each with its MAC address. A derived address depends on the NIC's network instead of its
 * position, so that adding a NIC does not change the others.
 */
export function addedNics(
  {
    spec,
    macSeed,
  }: { readonly spec: { readonly address: string; readonly nics?: readonly NicSpec[] }; readonly macSeed?: Uuid },
  { labId, sha256 }: { readonly labId: Uuid; readonly sha256: Sha256 },
): readonly (NicSpec & { readonly mac: string })[] {
  const { address, nics = [] } = spec;
  const lastOctet = Number(address.split('.').at(-1)).toString(16).padStart(2, '0');
  return nics.map((nic, index) => {
    const earlier = nics.slice(0, index).filter(({ network }) => network === nic.network).length;
    const digits = `5256${sha256(`mac ${macSeed ?? labId} ${nic.network} ${earlier}`).slice(0, 6)}${lastOctet}`;
    return { ...nic, mac: nic.mac ?? digits.replaceAll(/..(?=.)/gu, '$&:') };
  });
}

/** virtio-blk truncates longer serials. */
const serialBytes = 20;

/** No data disk can have these serials. */
export const rootSerial = 'paddock_root';
export const seedSerial = 'paddock_seed';

/** Long ids are truncated and given an underscore and a digest to keep them unique. */
export function diskSerial(id: string, sha256: Sha256): string {
  if (id.length <= serialBytes) return id;
  return `${id.slice(0, 9)}_${sha256(`disk ${id}`).slice(0, 10)}`;
}

/** One PCI slot each. */
export const sharesLimit = 8;
