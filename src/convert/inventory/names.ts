// Names the nodes, so that the names of the real servers resolve to them inside the lab.
import { domainPattern, isAlias, isNodeName } from '../../core/manifest/value-readers.ts';
import { ipv4Octets } from '../../core/spec/units.ts';
import { type Options, toLabel } from '../values.ts';
import { isPlaceholder, type RealHost } from './servers.ts';

export interface NamedServer {
  readonly server: RealHost;
  readonly address: string;
  readonly node: string;
  /** The variables that give the node its names. */
  readonly variables: Options;
}

/** `taken` has all names of the existing nodes. */
export function nameServers(
  addresses: ReadonlyMap<RealHost, string>,
  taken: readonly string[],
): readonly NamedServer[] {
  const used = new Set(taken);
  const claim = (name: string): boolean => !used.has(name) && used.add(name).has(name);
  const wishes = [...addresses].map(([server, address]) => ({
    server,
    address,
    names: candidates(server.key, address),
  }));
  const named = wishes.map((wish) => {
    // A host takes a name that another host could have only if it has no longer one.
    const isOwn = (name: string): boolean =>
      name === wish.names.at(-1) || wishes.every((other) => other === wish || !other.names.includes(name));
    const stem = (wish.names[0] ?? '').slice(0, 58) || 'node';
    const numbered = Array.from({ length: used.size + 1 }, (_, index) => `${stem}-${index + 1}`);
    return { ...wish, node: [...wish.names.filter(isOwn), ...numbered].filter(isNodeName).find(claim) ?? stem };
  });
  return named.map(({ server, address, names, node }) => {
    const key = server.key.toLowerCase();
    const fullNames = [key, server.target ?? key, ...server.otherKeys.map((other) => other.toLowerCase())]
      .map((name) => name.replace(/\.$/u, ''))
      .filter((name) => isAlias(name) && !isPlaceholder(name))
      .filter(claim);
    const own = fullNames.find(
      (name) => name.startsWith(`${node}.`) && domainPattern.test(name.slice(node.length + 1)),
    );
    const aliases = fullNames.filter((name) => name !== own);
    const defaultName = ipv4Octets(key) === null ? key.replace(/\..*/su, '').replaceAll('_', '-') : names[0];
    const variables = {
      ...(node !== defaultName && { nodename: node }),
      ...(own !== undefined && { vm_domain: own.slice(node.length + 1) }),
      ...(aliases.length > 0 && { vm_alias: aliases }),
    };
    return { server, address, node, variables };
  });
}

/** From the shortest to the longest: db, db-eu, db-eu-example. */
function candidates(key: string, address: string): readonly string[] {
  if (/^\d+(?:\.|$)|:/u.test(key)) return [address.replace(/.*\./u, 'node-')];
  const labels = key.split('.');
  return labels.map((_, index) => toLabel(labels.slice(0, index + 1).join('-')));
}
