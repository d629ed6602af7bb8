// Faults that the user has injected into the private network. They are stored by node name, so they outlast a VM.
import * as z from 'zod';
import type { NodeName } from '../base/primitives.ts';
import { type Infer, nodeName, nonNegativeInt } from '../base/schema.ts';

export const maxDelayMs = 60_000;

export type NetworkFault = Infer<typeof networkFaultSchema>;
export const networkFaultSchema = z.lazy(() =>
  z.discriminatedUnion('kind', [
    z.strictObject({ kind: z.literal('partition'), nodes: z.array(nodeName) }),
    z.strictObject({
      kind: z.literal('delay'),
      node: nodeName,
      delayMs: nonNegativeInt,
      lossPercent: z.number().min(0).max(100),
    }),
  ]),
);

/** The combined effect of all faults on one node. Delay and loss apply to the frames that the node sends. */
export interface LinkConditions {
  /** Nodes reach each other only if this number is equal. */
  readonly partition: number;
  readonly delayMs: number;
  readonly lossPercent: number;
}

export function linkConditions(faults: readonly NetworkFault[], node: NodeName): LinkConditions {
  const delay = faults.filter((fault) => fault.kind === 'delay').find((fault) => fault.node === node);
  return {
    partition: faults.findIndex((fault) => fault.kind === 'partition' && fault.nodes.includes(node)) + 1,
    delayMs: delay?.delayMs ?? 0,
    lossPercent: delay?.lossPercent ?? 0,
  };
}

/** For the nodes that it names, the new fault replaces earlier faults of the same kind. */
export function addFault(faults: readonly NetworkFault[], added: NetworkFault): readonly NetworkFault[] {
  const nodes = added.kind === 'partition' ? added.nodes : [added.node];
  const kept = faults.flatMap((fault) => (fault.kind === added.kind ? removeFaults([fault], nodes) : [fault]));
  return added.kind === 'delay' && added.delayMs === 0 && added.lossPercent === 0 ? kept : [...kept, added];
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
  if (fault.kind === 'partition') return `${fault.nodes.join(', ')} partitioned from the other nodes`;
  const loss = fault.lossPercent === 0 ? '' : ` with ${fault.lossPercent}% loss`;
  return `${fault.node} delayed by ${fault.delayMs} ms${loss}`;
}
