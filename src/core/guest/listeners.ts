// Finds the servers of a guest that an ordinary forward cannot reach.
import type { PortForward } from '../spec/spec.ts';
import { formatForward } from '../state/queries.ts';

/** State 0A is LISTEN. */
export const listListenersCommand = ['grep', '-hs', ' 0A ', '/proc/net/tcp', '/proc/net/tcp6'] as const;

/** 127.0.0.1, also mapped to IPv6, and ::1. The kernel prints each 32-bit word in little-endian order. */
const localhostPattern = /^(?:(?:0{16}FFFF0000)?0100007F|0{24}01000000)$/u;

/** The TCP ports whose listeners are all on localhost. */
export function loopbackOnlyPorts(listing: string): ReadonlySet<number> {
  const [local, other] = [new Set<number>(), new Set<number>()];
  for (const [, address = '', port = ''] of listing.matchAll(/^ *\d+: (\w+):(\w+) \S+ 0A /gmu))
    (localhostPattern.test(address) ? local : other).add(Number.parseInt(port, 16));
  for (const port of other) local.delete(port);
  return local;
}

/** The entry of `vm_ports` that leads the same host port to the guest's localhost. */
export function loopbackEntry(forward: PortForward): string {
  return formatForward({ ...forward, guestAddress: 'localhost' }).replace(/^127\.0\.0\.1:/u, '');
}
