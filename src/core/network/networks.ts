// The networks of a lab, and the names by which commands select them.
import type { NodeName } from '../base/primitives.ts';
import { fail, failure, ok, type Result } from '../errors/result.ts';
import { inventoryNetwork } from '../spec/nics.ts';
import type { LabState } from '../state/model.ts';
import type { NetworkMembers } from '../state/network-faults.ts';

/** The inventory network comes first. */
export function networkMembers({ nodes }: Pick<LabState, 'nodes'>): NetworkMembers {
  const members = new Map<string, readonly NodeName[]>([[inventoryNetwork, []]]);
  for (const { name, phase, spec } of Object.values(nodes)) {
    if (phase === 'destroyed') continue;
    const networks = new Set([inventoryNetwork, ...(spec.nics ?? []).map(({ network }) => network)]);
    for (const network of networks) members.set(network, [...(members.get(network) ?? []), name]);
  }
  return members;
}

/** Ignores case, as the manifest does. `private` means the inventory network unless another network has that name. */
export function selectNetwork(name: string, known: readonly string[]): Result<string> {
  const folded = name.toLowerCase();
  if (known.includes(folded)) return ok(folded);
  return folded === 'private' ? ok(inventoryNetwork) : fail(failure('unknown_network', { name, known }));
}
