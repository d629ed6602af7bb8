// Finds the addresses in a project's files that still belong to the real servers.
import { listFirst } from '../../core/base/text.ts';
import { ipv4Octets } from '../../core/spec/units.ts';
import { isVariableFile, type Location } from '../files.ts';
import type { Reporter } from '../findings.ts';
import type { Line } from '../source-reader.ts';
import { networkOf } from './addresses.ts';
import type { NamedServer } from './names.ts';
import { addressesOf, type RealHost } from './servers.ts';

const addressWord = /(?<![\w.]|[a-z]-)\d{1,3}(?:\.\d{1,3}){3}(?!\w|\.\w)/giu;
const prefixWord = /\d{1,3}(?:\.\d{1,3}){3}\/\d\d?\b/gu;
const maxListedAddresses = 5;
/** Loopback, link-local and multicast addresses, masks and networks. */
const notServer = /^(?:0|127|169\.254|22[4-9]|2[3-5]\d)\.|\.(?:0|255)$/u;
const publicResolver =
  /^(?:1\.1\.1\.1|1\.0\.0\.1|8\.8\.8\.8|8\.8\.4\.4|9\.9\.9\.9|149(?:\.112){3}|114(?:\.114){3}|208\.67\.22[02]\.22[02])$/u;
/** A step replaces these variables. */
const connectionSetting = /\bansible_(?:(?:ssh_)?host|ssh_\w*args)["']?\s*[=:]\s*(?:'[^']*'|"[^"]*"|\S+)/gu;

export function addressesIn(text: string): readonly string[] {
  return (text.match(addressWord) ?? []).filter((address) => ipv4Octets(address) !== null && !notServer.test(address));
}

interface Renumbering {
  readonly hosts: readonly RealHost[];
  readonly nodes: readonly NamedServer[];
  /** By node name. */
  readonly serverAddresses: ReadonlyMap<string, readonly string[]>;
  readonly network: string;
  readonly isInventoryFile: (path: string) => boolean;
  readonly isReachable: (address: string) => boolean;
}

export function checkRealAddresses(
  lines: readonly Line[],
  { hosts, nodes, serverAddresses, network, isInventoryFile, isReachable }: Renumbering,
  report: Reporter,
): void {
  const inLab = new Set([...nodes.map(({ address }) => address), ...[...serverAddresses.values()].flat()]);
  const renumbered = nodes.filter(({ node }) => !serverAddresses.has(node));
  // These should lead to a node, so they matter even if the nodes cannot reach the real server.
  const ofServers = new Set(nodes.flatMap(({ server }) => addressesOf(server)));
  const messages = new Map<string, string>();
  for (const host of hosts)
    for (const real of addressesOf(host)) messages.set(real, `is the real address of ${host.key}, which has no node`);
  for (const { server, address, node } of nodes) {
    for (const real of addressesOf(server))
      messages.set(
        real,
        serverAddresses.has(node)
          ? `is the real server, but the vm_server_addresses of node ${node} lack it`
          : `is the real server, but node ${node} has ${address}. Use its ansible_host instead, or pass a value that all hosts share with -e`,
      );
    const isRenumbered =
      ![address, ...(serverAddresses.get(node) ?? [])].includes(server.key) && addressesOf(server).includes(server.key);
    if (isRenumbered && isReachable(server.key))
      report.behavior(
        'real_address',
        server.key,
        server.at,
        'the node has a new address, but inventory_hostname and groups still give the real one. Check the tasks that use them',
      );
  }
  const keys = new Set(hosts.map(({ key }) => key));
  const outside: { readonly address: string; readonly at: Location }[] = [];
  for (const { text, at } of lines) {
    if (/^\s*(?:;|\/\/)/u.test(text)) continue;
    const isNested = !at.file.endsWith('.json') && /^(?:[\s-]|\w+:\s*[[{])/u.test(text);
    const isInventory = isInventoryFile(at.file) || (isVariableFile(at.file) && !isNested);
    const values = (isInventory ? withoutRenumbered(text, { hosts, nodes: renumbered }) : text)
      .replaceAll(connectionSetting, '')
      .replaceAll(prefixWord, (word) => (isSubnet(word) ? '' : word));
    const withoutKeys = values.replaceAll(
      /^\s*(?:-? ?hosts: *)?["']?([\d.]+)|["']([\d.]+)["']:|([\d.]+):(?=\s|$)/gu,
      (whole: string, ...names: readonly unknown[]) =>
        names.slice(0, 3).some((name) => typeof name === 'string' && keys.has(name)) ? '' : whole,
    );
    for (const address of addressesIn(isInventoryFile(at.file) || /^[\s-]*hosts:/u.test(text) ? withoutKeys : values)) {
      if (inLab.has(address) || !(isReachable(address) || ofServers.has(address))) continue;
      const isOutside =
        networkOf(address) !== network &&
        !publicResolver.test(address) &&
        !/version|pass|secret|token|(?<![a-z])oids?(?![a-z])/iu.test(text.split(/[=:]/u)[0] ?? '');
      const message = messages.get(address);
      const topic = ofServers.has(address) ? 'address of a node' : 'address of a host';
      if (message !== undefined) report.behavior('real_address', address, at, { message, topic });
      else if (isOutside) outside.push({ address, at });
    }
  }
  reportOutside(outside, report);
}

function reportOutside(found: readonly { readonly address: string; readonly at: Location }[], report: Reporter): void {
  const [first] = found;
  if (first === undefined) return;
  const others = [...new Set(found.map(({ address }) => address))].slice(1);
  const more = others.length === 0 ? '' : `. The project also names ${listFirst(others, maxListedAddresses)}`;
  report.behavior(
    'real_address',
    first.address,
    first.at,
    `is outside the lab's subnet, so it can lead to a real machine${more}`,
  );
}

/** Plays get the node's address for an inventory variable whose whole value is the address of its server. */
function withoutRenumbered(text: string, { hosts, nodes }: Pick<Renumbering, 'hosts' | 'nodes'>): string {
  return text.replaceAll(
    /\b(\w+)["']?\s*[=:]\s*["']?(\d+\.[\d.]+)(?=["'\s,}]|$)/gu,
    (whole, name: string, address: string) => {
      const server = nodes.find((node) => node.server.target === address)?.server;
      const isUnambiguous = hosts.every(
        ({ key, target, port }) => key !== address && (target !== address || port === server?.port),
      );
      return server !== undefined && isUnambiguous && hosts.some(({ variable }) => variable(name) === address)
        ? ''
        : whole;
    },
  );
}

function isSubnet(word: string): boolean {
  const [address = '', length] = word.split('/');
  const value = address.split('.').reduce((sum, octet) => sum * 256 + Number(octet), 0);
  return Number(length) < 31 && value % 2 ** (32 - Number(length)) === 0;
}
