// Reads the host's IPv4 addresses and routes without starting a program.
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { attempt } from '../../core/base/primitives.ts';
import { describeSubnet } from '../../core/network/bridge.ts';
import { isPublic } from '../../core/network/destinations.ts';

/** Omits the addresses that are closed in any case, such as those of the loopback range. */
export function addresses(): readonly string[] {
  const own = readTables('LOCAL').filter((each) => each.endsWith('/32'));
  return own.map((each) => each.replace('/32', '')).filter(isPublic);
}

export function routes(): readonly string[] {
  if (process.env['PADDOCK_ROUTE_CHECK'] === 'off') return [];
  const devices = readNetFile('route');
  return readTables('UNICAST').filter((route) => {
    const { cidr, bridge, hostTap } = describeSubnet(route);
    return route !== cidr || !(devices.includes(bridge) || devices.includes(hostTap));
  });
}

/**
 * Linux lists each destination of every table, followed by a line such as `/24 link UNICAST` for each of its routes.
 * `networkInterfaces` has no routes, and omits a device without a carrier, such as an idle bridge of Docker.
 */
function readTables(type: 'LOCAL' | 'UNICAST'): readonly string[] {
  const leaves = readNetFile('fib_trie').split('|-- ').slice(1);
  if (leaves.length === 0) {
    const own = Object.values(networkInterfaces()).flatMap((all = []) => all.filter(({ family }) => family === 'IPv4'));
    return own.map(({ address, cidr }) => (type === 'UNICAST' && cidr !== null ? cidr : `${address}/32`));
  }
  const prefixPattern = new RegExp(`/\\d+(?= \\S+ ${type})`, 'gu');
  return leaves.flatMap((leaf) => (leaf.match(prefixPattern) ?? []).map((prefix) => leaf.replace(/\n.*/su, prefix)));
}

function readNetFile(name: string): string {
  return process.platform === 'linux' ? (attempt(() => readFileSync(`/proc/net/${name}`, 'utf8')) ?? '') : '';
}
