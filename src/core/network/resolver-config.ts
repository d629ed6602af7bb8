// Parses resolv.conf.

/** QEMU drops the whole search list if its DHCP reply has no room for it. */
const maxSearchLength = 200;
const domainPattern = /^[\w-]{1,63}(?:\.[\w-]{1,63})*$/u;

export interface ResolverConfig {
  readonly servers: readonly string[];
  readonly searchDomains: readonly string[];
}

/** The last `search` or `domain` line wins. Domains that DHCP cannot carry are omitted. */
export function parseResolverConfig(text: string): ResolverConfig {
  const lines = text.split('\n').map((line) =>
    line
      .replace(/[#;].*/su, '')
      .trim()
      .split(/\s+/u),
  );
  const servers = lines.flatMap(([keyword, address]) => (keyword === 'nameserver' ? (address ?? []) : []));
  const names = lines.findLast(([keyword]) => keyword === 'search' || keyword === 'domain')?.slice(1) ?? [];
  const searchDomains: string[] = [];
  for (const name of names.map((each) => each.replace(/\.$/u, ''))) {
    const fits = [...searchDomains, name].join('  ').length <= maxSearchLength;
    if (fits && domainPattern.test(name)) searchDomains.push(name);
  }
  return { servers, searchDomains };
}
