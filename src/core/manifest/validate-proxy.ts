// Checks that a node without internet access can reach its proxy.
import { failure, type Failure } from '../errors/result.ts';
import { withoutPrefix } from '../spec/addresses.ts';
import { hasInternet } from '../spec/nics.ts';
import { namesOf } from '../spec/spec.ts';
import { ipv4Octets, subnetOf } from '../spec/units.ts';
import type { Host } from './hosts.ts';
import type { ResolvedNode } from './model.ts';

/** Any address of the inventory network is accepted, because it may float or belong to the host. */
export function checkClosedProxies(hosts: readonly (Host & { readonly node: ResolvedNode })[]): readonly Failure[] {
  const peers = hosts.flatMap(({ node: { spec } }) => [
    ...namesOf(spec),
    ...(spec.nics ?? []).flatMap(({ addresses }) => addresses.map(withoutPrefix)),
  ]);
  const failures: Failure[] = [];
  for (const { node, vars, address } of hosts) {
    const proxy = vars.get('vm_proxy');
    if (hasInternet(node.spec) || proxy?.value === undefined || proxy.value === '') continue;
    const server = serverOf(proxy.value);
    const isInLab = peers.includes(server) || (ipv4Octets(server) !== null && subnetOf(server) === subnetOf(address));
    if (isInLab && proxy.value !== 'host') continue;
    const { at, shown } = proxy;
    failures.push(failure('proxy_unreachable', { at, shown, subject: node.spec.name, variable: 'vm_proxy' }));
  }
  return failures;
}

function serverOf(url: string): string {
  return url
    .toLowerCase()
    .replace(/^\w+:\/\//u, '')
    .replace(/(?::\d+)?\/?$/u, '')
    .replace(/^\[(.*)\]$/u, '$1');
}
