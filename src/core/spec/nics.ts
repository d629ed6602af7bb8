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
  /** False if the management NIC reaches neither the host nor the outside. Otherwise absent. */
  internet: flag.exactOptional(),
  /** The NIC that has the default route. Absent for `management`. */
  defaultRoute: z.enum(['management', 'inventory']).exactOptional(),
};

export type NicLayout = Infer<z.ZodObject<typeof nicLayoutShape>>;

export function nicLayoutOf({ nics, interface: name, internet, defaultRoute }: NicLayout): NicLayout {
  return {
    ...(nics && { nics }),
    ...(name !== undefined && { interface: name }),
    ...(internet === false && { internet }),
    ...(defaultRoute === 'inventory' && { defaultRoute }),
  };
}

export function hasInternet({ internet }: Pick<NicLayout, 'internet'>): boolean {
  return internet !== false;
}

/** The layout after a return to saved data. A node that is closed now stays closed. */
export function restoredNicLayout(current: NicLayout, saved: NicLayout): NicLayout {
  return nicLayoutOf(hasInternet(current) ? saved : { ...saved, internet: false });
}

/** Replaces the whole layout, so a field that `layout` lacks is removed. */
export function withNicLayout<Spec extends NicLayout>(spec: Spec, layout: NicLayout): Spec {
  const { nics: _nics, interface: _name, internet: _internet, defaultRoute: _defaultRoute, ...rest } = spec;
  return { ...rest, ...nicLayoutOf(layout) } as Spec;
}

export function describeNic({ network, addresses, name, mac }: NicSpec): string {
  const details = [
    ...addresses,
    ...(name === undefined ? [] : [`name ${name}`]),
    ...(mac === undefined ? [] : [`mac ${mac}`]),
  ];
  return [`network ${network}`, ...details].join(', ');
}
