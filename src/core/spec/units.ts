// Parses and formats sizes and IPv4 addresses.
import ipaddr from 'ipaddr.js';

interface ParsedSize {
  /** The number as written, possibly a fraction. */
  readonly amount: number;
  readonly unit: SizeUnit;
}

/** A number and an optional unit in any case. It has no flags, because the JSON Schema shares it. */
export const sizePattern = /^((?:0|[1-9][0-9]*)(?:\.[0-9]+)?|\.[0-9]+) *([KMGTkmgt][Ii]?[Bb]?|[Bb])?$/;

/** Parses a size such as `8GiB`, `1.5 g` or `512`. `G`, `Gi` and `GiB` are binary; `GB` is decimal. */
export function parseSize(text: string, bareUnit: SizeUnit): ParsedSize | null {
  const match = sizePattern.exec(text);
  if (match === null) return null;
  const suffix = match[2]?.toUpperCase() ?? bareUnit;
  const unit = Object.hasOwn(bytesPerUnit, suffix) ? suffix : `${suffix.charAt(0)}iB`;
  return { amount: Number(match[1]), unit: unit as SizeUnit };
}

/** The four numbers of a dotted decimal address without leading zeros, or null. */
export function ipv4Octets(text: string): readonly [number, number, number, number] | null {
  if (!ipaddr.IPv4.isValidFourPartDecimal(text)) return null;
  const [a = 0, b = 0, c = 0, d = 0] = ipaddr.IPv4.parse(text).octets;
  return [a, b, c, d];
}

/** The /24 around an address, as `a.b.c.0/24`. */
export function subnetOf(address: string): string {
  return `${address.slice(0, address.lastIndexOf('.'))}.0/24`;
}

export const bytesPerUnit = {
  B: 1,
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  TiB: 2 ** 40,
  KB: 1e3,
  MB: 1e6,
  GB: 1e9,
  TB: 1e12,
} as const;

export type SizeUnit = keyof typeof bytesPerUnit;

/** The shortest exact spelling in binary units: 4294967296 is `4GiB`. */
export function formatSize(bytes: number): string {
  for (const unit of ['TiB', 'GiB', 'MiB', 'KiB'] as const) {
    if (bytes >= bytesPerUnit[unit] && bytes % bytesPerUnit[unit] === 0) return `${bytes / bytesPerUnit[unit]}${unit}`;
  }
  return `${bytes}B`;
}

/** Order of dotted-decimal addresses as numbers: `.9` before `.10`. */
export function compareAddresses(a: string, b: string): number {
  return addressNumber(a) - addressNumber(b);
}

function addressNumber(address: string): number {
  return address.split('.').reduce((number, octet) => number * 256 + Number(octet), 0);
}
