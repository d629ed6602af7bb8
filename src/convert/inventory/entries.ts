// What the INI and YAML formats have in common. A problem never quotes a variable, which may be a password.
import { expandHostPattern, hostEntryLimit } from '../../core/manifest/inventory.ts';
import type { Location } from '../files.ts';
import type { Options } from '../values.ts';
import type { Inventory } from './model.ts';

export interface InventoryProblem extends Location {
  readonly problem: string;
}

interface ListedHosts {
  /** A name, with optional ranges and a port. */
  readonly pattern: string;
  readonly group: string;
  readonly vars: Options;
  readonly at: Location;
}

export function addEntry(inventory: Inventory, { pattern, group, vars, at }: ListedHosts): InventoryProblem | null {
  const names = pattern === '' ? null : expandHostPattern(pattern);
  if (names === null) return { ...at, problem: 'expected a host, or a range of at most 4096 hosts such as web[01:09]' };
  if (inventory.entryCount + names.length > hostEntryLimit)
    return { ...at, problem: `the inventory lists more than ${hostEntryLimit} hosts` };
  const port = /:(\d+)$/u.exec(pattern)?.[1];
  for (const name of names) {
    const isNew = !inventory.hosts.has(name);
    if (isNew) inventory.locations.set(name, at);
    const hasPort = isNew && port !== undefined && name !== pattern;
    inventory.addHost(name, group, { ...(hasPort && { ansible_port: Number(port) }), ...vars });
  }
  return null;
}

export function nestGroup(inventory: Inventory, parent: string, child: string, at: Location): InventoryProblem | null {
  return inventory.addChild(parent, child)
    ? null
    : { ...at, problem: `group ${child} would contain itself through ${parent}` };
}
