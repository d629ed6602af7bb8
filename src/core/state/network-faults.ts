// Faults that the user has injected into the lab's networks. They are stored by node name, so they outlast a VM.
import * as z from 'zod';
import type { NodeName } from '../base/primitives.ts';
import { type Infer, nodeName, nonNegativeInt, text } from '../base/schema.ts';
import { inventoryNetwork } from '../spec/nics.ts';

export const maxDelayMs = 60_000;

/** Without `network`, a fault affects all networks. At most one fault of each kind affects a node on a network. */
export type NetworkFault = Infer<typeof networkFaultSchema>;
export const networkFaultSchema = z.lazy(() =>
  z.discriminatedUnion('kind', [
    z.strictObject({
      kind: z.literal('partition'),
      nodes: z.array(nodeName),
      network: text.exactOptional(),
      // The nodes' NICs also have no carrier.
      linkDown: z.literal(true).exactOptional(),
    }),
    z.strictObject({
      kind: z.literal('delay'),
      node: nodeName,
      delayMs: nonNegativeInt,
      lossPercent: z.number().min(0).max(100),
      network: text.exactOptional(),
    }),
  ]),
);

/** The combined effect of all faults on one NIC. Delay and loss apply to the frames that the node sends. */
export interface LinkConditions {
  /** Nodes reach each other only if this number is equal. */
  readonly partition: number;
  readonly delayMs: number;
  readonly lossPercent: number;
  /** Absent while the NIC has a carrier. */
  readonly carrier?: 'down';
}

/** The nodes that have a NIC on each network. */
export type NetworkMembers = ReadonlyMap<string, readonly NodeName[]>;

export function linkConditions(all: readonly NetworkFault[], node: NodeName, network: string): LinkConditions {
  const faults = all.filter((fault) => (fault.network ?? network) === network);
  const delay = faults.filter((fault) => fault.kind === 'delay').find((fault) => fault.node === node);
  return {
    partition: faults.findIndex((fault) => fault.kind === 'partition' && fault.nodes.includes(node)) + 1,
    delayMs: delay?.delayMs ?? 0,
    lossPercent: delay?.lossPercent ?? 0,
    ...(hasLinkDown(faults, node) && { carrier: 'down' }),
  };
}

export function hasLinkDown(faults: readonly NetworkFault[], node: NodeName): boolean {
  return faults.some((fault) => fault.kind === 'partition' && fault.linkDown === true && fault.nodes.includes(node));
}

/** The faults that the switch applies. It does not carry the inventory network of a bridged lab. */
export function activeFaults(
  lab: { readonly runtime: { readonly network: string }; readonly networkFaults?: readonly NetworkFault[] } | null,
): readonly NetworkFault[] {
  const faults = lab?.networkFaults ?? [];
  if (lab?.runtime.network !== 'bridge') return faults;
  return faults.filter(({ network = inventoryNetwork }) => network !== inventoryNetwork);
}

export function faultNodes(fault: NetworkFault): readonly NodeName[] {
  return fault.kind === 'partition' ? fault.nodes : [fault.node];
}

/** For the nodes and the network that it names, the new fault replaces earlier faults of the same kind. */
export function addFault(
  faults: readonly NetworkFault[],
  added: NetworkFault,
  members: NetworkMembers,
): readonly NetworkFault[] {
  const scope = { nodes: faultNodes(added), network: added.network };
  const kept = faults.flatMap((fault) => (fault.kind === added.kind ? healFaults([fault], scope, members) : [fault]));
  return added.kind === 'delay' && added.delayMs === 0 && added.lossPercent === 0 ? kept : [...kept, added];
}

/** If only one network is healed, a fault of all networks continues as one fault for each of the others. */
export function healFaults(
  faults: readonly NetworkFault[],
  { nodes, network }: { readonly nodes: readonly string[]; readonly network: string | undefined },
  members: NetworkMembers,
): readonly NetworkFault[] {
  if (network === undefined) return removeFaults(faults, nodes);
  const healed = members.get(network)?.filter((node) => nodes.includes(node)) ?? [];
  const mustSplit = (fault: NetworkFault): boolean =>
    fault.network === undefined && faultNodes(fault).some((node) => healed.includes(node));
  return faults
    .flatMap((fault) => (mustSplit(fault) ? splitByNetwork(fault, members) : [fault]))
    .flatMap((fault) => (fault.network === network ? removeFaults([fault], nodes) : [fault]));
}

function splitByNetwork(fault: NetworkFault, members: NetworkMembers): readonly NetworkFault[] {
  return [...members].flatMap(([network, attached]) => {
    const elsewhere = faultNodes(fault).filter((node) => !attached.includes(node));
    return removeFaults([{ ...fault, network }], elsewhere);
  });
}

export function removeFaults(faults: readonly NetworkFault[], healed: readonly string[]): readonly NetworkFault[] {
  return faults.flatMap((fault): readonly NetworkFault[] => {
    if (fault.kind === 'delay') return healed.includes(fault.node) ? [] : [fault];
    const nodes = fault.nodes.filter((node) => !healed.includes(node));
    return nodes.length === 0 ? [] : [{ ...fault, nodes }];
  });
}

/** Updates a lab's faults. A lab without faults has no `networkFaults` key. */
export function updateFaults<Lab extends { readonly networkFaults?: readonly NetworkFault[] }>(
  { networkFaults = [], ...lab }: Lab,
  update: (faults: readonly NetworkFault[]) => readonly NetworkFault[],
): Omit<Lab, 'networkFaults'> & { readonly networkFaults?: readonly NetworkFault[] } {
  const updated = update(networkFaults);
  return { ...lab, ...(updated.length > 0 && { networkFaults: updated }) };
}

export function describeFault(fault: NetworkFault): string {
  const where = fault.network === undefined ? '' : ` on network ${fault.network}`;
  if (fault.kind === 'partition') {
    const effect = fault.linkDown === true ? 'disconnected (link down)' : 'partitioned from the other nodes';
    return `${fault.nodes.join(', ')} ${effect}${where}`;
  }
  const loss = fault.lossPercent === 0 ? '' : ` with ${fault.lossPercent}% loss`;
  return `${fault.node} delayed by ${fault.delayMs} ms${loss}${where}`;
}
