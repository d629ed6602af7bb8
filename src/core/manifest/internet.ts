// Resolves `vm_internet`, and checks the settings that depend on it.
import { nearestName } from '../base/text.ts';
import { failure, type Failure } from '../errors/result.ts';
import { AllowList, packagesEntry } from '../network/destinations.ts';
import { isHostAlias } from '../network/gateway.ts';
import { parseProxy } from '../network/loopback-ports.ts';
import { adviseOnOverlap, listedInSubnet } from '../network/subnet-overlap.ts';
import { serverAddressesOf, withoutPrefix } from '../spec/addresses.ts';
import { hasInternet, type NicLayout } from '../spec/nics.ts';
import { namesOf } from '../spec/spec.ts';
import { ipv4Octets, subnetOf } from '../spec/units.ts';
import type { Notify } from './diagnostics.ts';
import type { Host, HostVariables } from './hosts.ts';
import type { ResolvedNode } from './model.ts';

/** A list is enforced at the gateway. An empty list also holds without one. */
export function resolveInternet(subject: string, vars: HostVariables, report: (failure: Failure) => void): NicLayout {
  const destinations = vars.get('vm_internet')?.value ?? true;
  // The spec hashes of existing labs include an explicit `inventory`.
  const defaultRoute = vars.get('vm_default_route')?.value;
  const route = defaultRoute && { defaultRoute };
  if (typeof destinations === 'boolean') return { ...route, ...(!destinations && { internet: false }) };
  for (const [variable, needed] of [
    ['vm_default_route', 'inventory'],
    ['vm_network', 'user'],
  ] as const) {
    const given = vars.get(variable);
    if (given?.value === undefined || given.value === needed) continue;
    const rule = `a list in vm_internet needs the lab's gateway. Remove ${variable}, or set it to ${needed}`;
    if (destinations.length > 0)
      report(failure('bad_setting', { at: given.at, subject, variable, shown: given.shown, rule }));
    return { ...route, internet: false };
  }
  return { internet: false, destinations, defaultRoute: 'inventory' };
}

/** Warns about valid entries that do not allow what they seem to. */
export function checkDestinations(hosts: readonly Host[], notify: Notify): void {
  const addresses = hosts.map(({ address }) => address);
  for (const { vars } of hosts) {
    const list = vars.get('vm_internet');
    if (typeof list?.value !== 'object') continue;
    const { at, value: entries } = list;
    const servers = listedInSubnet(entries, addresses);
    if (servers.length > 0)
      notify({ level: 'warning', reason: 'destination_in_subnet', at, message: adviseOnOverlap(servers) });
    const similar = entries.find(resemblesPackages);
    if (similar === undefined) continue;
    const message = `vm_internet takes ${similar} for the name of a host. For the common download hosts, write ${packagesEntry}`;
    notify({ level: 'warning', reason: 'similar_destination', at, message });
  }
}

function resemblesPackages(entry: string): boolean {
  const [host = ''] = entry.split(':');
  return entry !== packagesEntry && !host.includes('.') && nearestName(host, [packagesEntry]) !== null;
}

const proxyWarning =
  'vm_proxy is a way around vm_internet: a node that may reach its proxy reaches all that the proxy does';

/** Any address of the inventory network is accepted, because it may float or belong to the host. */
export function checkClosedProxies(
  hosts: readonly (Host & { readonly node: ResolvedNode })[],
  notify: Notify,
): readonly Failure[] {
  const peers = hosts.flatMap(({ node: { spec } }) => [
    ...namesOf(spec),
    ...serverAddressesOf(spec),
    ...(spec.nics ?? []).flatMap(({ addresses }) => addresses.map(withoutPrefix)),
  ]);
  const failures: Failure[] = [];
  for (const { node, vars, address } of hosts) {
    const proxy = vars.get('vm_proxy');
    if (hasInternet(node.spec) || proxy?.value === undefined || proxy.value === '') continue;
    const { server, port } = parseProxy(proxy.value);
    const isInLab = peers.includes(server) || (ipv4Octets(server) !== null && subnetOf(server) === subnetOf(address));
    if (isInLab && proxy.value !== 'host') continue;
    const { at, shown } = proxy;
    const { destinations, name: subject } = node.spec;
    if (destinations !== undefined) {
      const isOnHost = isHostAlias(server) || /^(?:localhost|127(?:\.\d+){3}|::1)$/u.test(server);
      // The host's proxy is unknown here. The log of refusals names it.
      if (proxy.value === 'host' || isOnHost || new AllowList(destinations).allowsServer(server, port))
        notify({ level: 'warning', reason: 'way_out_proxy', at, message: proxyWarning });
      else
        failures.push(
          failure('proxy_unreachable', { at, shown, subject, variable: 'vm_proxy', entry: `${server}:${port}` }),
        );
      continue;
    }
    failures.push(failure('proxy_unreachable', { at, shown, subject, variable: 'vm_proxy' }));
  }
  return failures;
}
