// Faults that the user has injected into the lab's networks. They are stored by node name, so they outlast a VM.
import * as z from 'zod';
import type { NodeName } from '../base/primitives.ts';
import { type Infer, nodeName, nonNegativeInt, text } from '../base/schema.ts';
import { inventoryNetwork } from '../spec/nics.ts';

export const maxDelayMs = 60_000;

/**
 * Without `network`, a fault affects all networks. On each network, a node has at most one delay and is in at most one
 * partition. Cuts are independent of both.
 */
export type NetworkFault = Infer<typeof networkFaultSchema>;
export const networkFaultSchema = z.lazy(() =>
  z.discriminatedUnion('kind', [
    z.strictObject({
      kind: z.literal('partition'),
      nodes: z.array(nodeName),
      network: text.exactOptional(),
      // The nodes' NICs also have no carrier.
      linkDown: z.literal(true).exactOptional(),
      // Makes the fault a cut, which separates `nodes` only from these nodes.
      from: z.array(nodeName).exactOptional(),
      // The cut drops only the frames that `nodes` send.
      oneWay: z.literal(true).exactOptional(),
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

type Cut = Extract<NetworkFault, { kind: 'partition' }> & { readonly from: readonly NodeName[] };

/** The combined effect of all faults on one NIC. Delay and loss apply to the frames that the node sends. */
export interface LinkConditions {
  /** Nodes reach each other only if this number is equal. */
  readonly partition: number;
  readonly delayMs: number;
  readonly lossPercent: number;
  /** Absent while the NIC has a carrier. */
  readonly carrier?: 'down';
  /** The nodes that receive no frames from this NIC. Absent if there are none. */
  readonly cutFrom?: readonly string[];
  /** The nodes that receive only its address resolution. Absent if there are none. */
  readonly cutOneWayFrom?: readonly string[];
}

/** The nodes that have a NIC on each network. */
export type NetworkMembers = ReadonlyMap<string, readonly NodeName[]>;

export function linkConditions(all: readonly NetworkFault[], node: NodeName, network: string): LinkConditions {
  const faults = all.filter((fault) => (fault.network ?? network) === network);
  const delay = faults.filter((fault) => fault.kind === 'delay').find((fault) => fault.node === node);
  const cutFrom = new Set<NodeName>();
  const cutOneWayFrom = new Set<NodeName>();
  for (const { nodes, from, oneWay = false } of faults.filter(isCut)) {
    if (nodes.includes(node)) for (const peer of from) (oneWay ? cutOneWayFrom : cutFrom).add(peer);
    if (from.includes(node) && !oneWay) for (const peer of nodes) cutFrom.add(peer);
  }
  return {
    partition:
      faults.findIndex((fault) => fault.kind === 'partition' && !isCut(fault) && fault.nodes.includes(node)) + 1,
    delayMs: delay?.delayMs ?? 0,
    lossPercent: delay?.lossPercent ?? 0,
    ...(hasLinkDown(faults, node) && { carrier: 'down' }),
    ...(cutFrom.size > 0 && { cutFrom: [...cutFrom] }),
    ...(cutOneWayFrom.size > 0 && { cutOneWayFrom: [...cutOneWayFrom] }),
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
  return fault.kind === 'partition' ? [...fault.nodes, ...(fault.from ?? [])] : [fault.node];
}

/** For the nodes and the network that it names, the new fault replaces earlier faults of the same kind. */
export function addFault(
  faults: readonly NetworkFault[],
  added: NetworkFault,
  members: NetworkMembers,
): readonly NetworkFault[] {
  if (isCut(added)) return addCut(faults, added, members);
  const scope = { nodes: faultNodes(added), network: added.network };
  const kept = faults.flatMap((fault) =>
    fault.kind === added.kind && !isCut(fault) ? healFaults([fault], scope, members) : [fault],
  );
  return added.kind === 'delay' && added.delayMs === 0 && added.lossPercent === 0 ? kept : [...kept, added];
}

/** A cut replaces the earlier cuts between the same pairs, whatever their direction. */
function addCut(faults: readonly NetworkFault[], added: Cut, members: NetworkMembers): readonly NetworkFault[] {
  const isReplaced = (a: NodeName, b: NodeName): boolean =>
    (added.nodes.includes(a) && added.from.includes(b)) || (added.nodes.includes(b) && added.from.includes(a));
  const remainderOf = (fault: NetworkFault): readonly NetworkFault[] => {
    if (!isCut(fault) || !fault.nodes.some((node) => fault.from.some((peer) => isReplaced(node, peer)))) return [fault];
    if (added.network === undefined || added.network === fault.network) return removePairs(fault, isReplaced);
    return fault.network === undefined ? splitByNetwork(fault, members).flatMap(remainderOf) : [fault];
  };
  return [...faults.flatMap(remainderOf), ...removePairs(added, (node, peer) => node === peer)];
}

/** Returns one cut for each set of nodes that have the same peers left. */
function removePairs(cut: Cut, isRemoved: (node: NodeName, peer: NodeName) => boolean): readonly Cut[] {
  const byPeers = new Map<string, Cut>();
  for (const node of cut.nodes) {
    const from = cut.from.filter((peer) => !isRemoved(node, peer));
    const key = from.join(' ');
    if (from.length > 0) byPeers.set(key, { ...cut, nodes: [...(byPeers.get(key)?.nodes ?? []), node], from });
  }
  return [...byPeers.values()];
}

function isCut(fault: NetworkFault): fault is Cut {
  return fault.kind === 'partition' && fault.from !== undefined;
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
    if (isCut(fault)) return removePairs(fault, (node, peer) => healed.includes(node) || healed.includes(peer));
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
  if (isCut(fault)) {
    const effect = fault.oneWay === true ? 'cannot send to' : 'partitioned from';
    return `${fault.nodes.join(', ')} ${effect} ${fault.from.join(', ')}${where}`;
  }
  if (fault.kind === 'partition') {
    const effect = fault.linkDown === true ? 'disconnected (link down)' : 'partitioned from the other nodes';
    return `${fault.nodes.join(', ')} ${effect}${where}`;
  }
  const loss = fault.lossPercent === 0 ? '' : ` with ${fault.lossPercent}% loss`;
  return `${fault.node} delayed by ${fault.delayMs} ms${loss}${where}`;
}
