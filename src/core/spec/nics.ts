// A node's NICs on the lab's networks.
import * as z from 'zod';
import { flag, type Infer, text } from '../base/schema.ts';

/** The reserved name of the network that has the inventory addresses. */
export const inventoryNetwork = 'inventory';

export const nicsLimit = 16;

/** A NIC that `vm_nics` adds. */
export type NicSpec = Infer<typeof nicSpecSchema>;
const nicSpecSchema = z.strictObject({
  /** Names a segment of the lab's switch. */
  network: text,
  /** In canonical CIDR notation. Empty if the user configures the NIC. */
  addresses: z.array(text),
  /** The interface name in the guest. */
  name: text.exactOptional(),
  /** In lower case, with colons. Absent if Paddock derives it. */
  mac: text.exactOptional(),
});

/** The fields of a node that a restart can change. They are stored in its spec, in snapshots and in steps. */
export const nicLayoutShape = {
  /** In device order. Absent if there are none. */
  nics: z.array(nicSpecSchema).exactOptional(),
  /** The name of the interface that has the inventory address. */
  interface: text.exactOptional(),
  /** False if the node is closed. Otherwise absent. */
  internet: flag.exactOptional(),
  /** The sorted entries of a `vm_internet` list. Such a node is closed, and the switch passes only these through the gateway. */
  destinations: z.array(text).exactOptional(),
  /** The NIC that has the default route. Absent means `inventory`, but has another spec hash. */
  defaultRoute: z.enum(['management', 'inventory']).exactOptional(),
};

export type NicLayout = Infer<z.ZodObject<typeof nicLayoutShape>>;

export function nicLayoutOf({ nics, interface: name, internet, destinations, defaultRoute }: NicLayout): NicLayout {
  return {
    ...(nics && { nics }),
    ...(name !== undefined && { interface: name }),
    ...(internet === false && { internet }),
    ...(destinations && { destinations }),
    ...(defaultRoute && { defaultRoute }),
  };
}

/** Only a lab with a switch has the gateway to which this route leads. */
export function hasInventoryRoute({ defaultRoute }: Pick<NicLayout, 'defaultRoute'>): boolean {
  return defaultRoute !== 'management';
}

/** An explicit `inventory` changes only the spec hash, so the same route stays as `applied` writes it. A list implies it. */
export function withRouteSpelling(layout: NicLayout, applied: NicLayout): NicLayout {
  if (!hasInventoryRoute(layout) || !hasInventoryRoute(applied) || layout.destinations) return layout;
  const { defaultRoute: _, ...rest } = layout;
  return { ...rest, ...(applied.defaultRoute && { defaultRoute: applied.defaultRoute }) };
}

/** The node's outbound traffic passes the gateway's filter, and its management NIC leads nowhere. */
export function isFiltered(layout: NicLayout, { network }: { readonly network: 'user' | 'bridge' }): boolean {
  return network === 'user' && hasInventoryRoute(layout);
}

export function hasInternet({ internet }: Pick<NicLayout, 'internet'>): boolean {
  return internet !== false;
}

export type InternetAccess = Pick<NicLayout, 'internet' | 'destinations'>;

export function accessOf({ internet, destinations }: InternetAccess): InternetAccess {
  return { ...(internet === false && { internet }), ...(destinations && { destinations }) };
}

/** The value of `vm_internet`. */
export function writeAccess(access: InternetAccess): boolean | readonly string[] {
  return access.destinations ?? hasInternet(access);
}

/** Positive if `a` has the wider kind of access. The kinds are none, a list and all, and a change of kind needs a restart. */
export function compareAccess(a: InternetAccess, b: InternetAccess): number {
  const rank = (access: InternetAccess): number => (access.destinations ? 1 : hasInternet(access) ? 2 : 0);
  return rank(a) - rank(b);
}

/** The entries that only the list of `from` has. Empty unless both have a list. */
export function entriesOnlyIn(from: InternetAccess, to: InternetAccess): readonly string[] {
  return from.destinations?.filter((entry) => to.destinations?.includes(entry) === false) ?? [];
}

/** Removes all access to the outside, including a list. */
export function withoutAccess<Layout extends NicLayout>({ destinations: _, ...layout }: Layout): Layout {
  return { ...layout, internet: false } as Layout;
}

/**
 * The layout after a return to saved data. The narrower kind of access wins, and of two lists the current one. A
 * filtered node stays filtered.
 */
export function restoredNicLayout(current: NicLayout, saved: NicLayout): NicLayout {
  const keepsAccess = !hasInternet(current) && compareAccess(current, saved) <= 0;
  const { destinations } = keepsAccess ? current : saved;
  const { defaultRoute: savedRoute, ...layout } = keepsAccess ? withoutAccess(saved) : saved;
  const defaultRoute = destinations ? 'inventory' : hasInventoryRoute(current) ? current.defaultRoute : savedRoute;
  return nicLayoutOf({ ...layout, ...(destinations && { destinations }), ...(defaultRoute && { defaultRoute }) });
}

/** Replaces the whole layout, so a field that `layout` lacks is removed. Server addresses go with their default route. */
export function withNicLayout<Spec extends NicLayout & { readonly serverAddresses?: readonly string[] }>(
  spec: Spec,
  layout: NicLayout,
): Spec {
  const {
    nics: _nics,
    interface: _name,
    internet: _internet,
    destinations: _destinations,
    defaultRoute: _defaultRoute,
    serverAddresses,
    ...rest
  } = spec;
  const kept = hasInventoryRoute(layout) && serverAddresses && { serverAddresses };
  return { ...rest, ...kept, ...nicLayoutOf(layout) } as Spec;
}

export function describeNic({ network, addresses, name, mac }: NicSpec): string {
  const details = [
    ...addresses,
    ...(name === undefined ? [] : [`name ${name}`]),
    ...(mac === undefined ? [] : [`mac ${mac}`]),
  ];
  return [`network ${network}`, ...details].join(', ');
}
