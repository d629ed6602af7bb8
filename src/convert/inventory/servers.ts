// Decides which hosts of an inventory are Linux servers that need a node.
import { describeForeignHost } from '../../core/manifest/foreign-hosts.ts';
import { isLocalConnection, localNames } from '../../core/manifest/this-computer.ts';
import { parseAddress, parseServerAddress, withoutPrefix } from '../../core/spec/addresses.ts';
import { ipv4Octets } from '../../core/spec/units.ts';
import type { Location } from '../files.ts';
import type { Reporter } from '../findings.ts';
import type { Inventory } from './model.ts';
import { type HostVariables, lookUpIn, type VariableLookup } from './variables.ts';

export interface RealHost {
  /** Ansible's `inventory_hostname`. */
  readonly key: string;
  /** The hosts with the same address and port, which share its node. */
  readonly otherKeys: readonly string[];
  readonly at: Location;
  /** The address or name that Ansible dials. Null if that is a template or is encrypted. */
  readonly target: string | null;
  /** NaN if it is a template or is encrypted. */
  readonly port: number;
  readonly variable: VariableLookup;
  readonly variables: HostVariables;
}

/** In the order of `groups.all`. */
export function listRealHosts(inventory: Inventory, variablesOf: (host: string) => HostVariables): readonly RealHost[] {
  return inventory.members('all').map((key) => {
    const variables = variablesOf(key);
    const variable = lookUpIn(variables);
    const [target = key, port = '22'] = [
      variable('ansible_ssh_host', 'ansible_host'),
      variable('ansible_ssh_port', 'ansible_port'),
    ];
    const at = inventory.locations.get(key) ?? { file: '', line: 0 };
    return {
      key,
      otherKeys: [],
      at,
      target: target?.toLowerCase() ?? null,
      port: Number(port ?? Number.NaN),
      variable,
      variables,
    };
  });
}

export function findServers(hosts: readonly RealHost[], report: Reporter): readonly RealHost[] {
  const servers = new Map<string, RealHost>();
  for (const host of hosts) {
    const { key, at, target, port, variable } = host;
    const foreign = describeForeignHost((name) => variable(name) ?? undefined);
    const endpoint =
      target === null || isPlaceholder(target) || Number.isNaN(port) ? `host ${key}` : `${target}:${port}`;
    const first = servers.get(endpoint);
    if (isController(host))
      report[localNames.includes(key) ? 'note' : 'behavior'](
        'machine',
        key,
        at,
        `is this computer, so it gets no node and its plays do not run${localNames.includes(key) ? '' : '. If it is a server, set its ansible_host'}`,
      );
    else if (foreign !== null)
      report.behavior('machine', key, at, `gets no node and its plays do not run, because ${foreign}`);
    else if (first === undefined) servers.set(endpoint, host);
    else servers.set(endpoint, { ...first, otherKeys: [...first.otherKeys, key] });
  }
  return [...servers.values()];
}

/**
 * A local connection to a host with an address is for a run on that server. With another port, a local name stands for
 * a machine behind a forward.
 */
function isController({ key, target, port, variable }: RealHost): boolean {
  if (isLocalConnection(variable('ansible_connection')))
    return localNames.includes(key) || target === null || localNames.includes(target) || !target.includes('.');
  return localNames.includes(key) && (target === null || localNames.includes(target)) && port === 22;
}

export function localHostsOf(hosts: readonly RealHost[]): readonly string[] {
  return [...localNames, ...hosts.filter(isController).map(({ key }) => key)];
}

export function keysOf({ key, otherKeys }: RealHost): readonly string[] {
  return [key, ...otherKeys];
}

export function hasNode(servers: readonly RealHost[], key: string): boolean {
  return servers.some((server) => keysOf(server).includes(key));
}

/** A sample inventory gives all of its hosts a value such as x.x.x.x or <address>. */
export function isPlaceholder(target: string): boolean {
  return /[^a-z\d.:-]|(?:^|\.)x+$|^0\.0\.0\.0$/u.test(target);
}

/** The server's IPv4 and IPv6 addresses in canonical form, with the address that Ansible dials first. */
export function literalAddressesOf(host: RealHost): readonly string[] {
  const addresses = new Set<string>();
  for (const text of [host.target ?? '', ...keysOf(host)]) {
    const address = parseAddress(text.replace(/^\[(.*)\]$/u, '$1'));
    if (address === null || ['loopback', 'unspecified'].includes(address.range())) continue;
    const usable = parseServerAddress(text);
    addresses.add(typeof usable === 'string' ? withoutPrefix(usable) : address.toString());
  }
  return [...addresses];
}

/** The host's IPv4 addresses, with the one that Ansible dials first. */
export function addressesOf({ key, target }: RealHost): readonly string[] {
  return [...new Set([target ?? '', key])].filter((each) => ipv4Octets(each) !== null);
}
