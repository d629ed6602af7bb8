// Describes work that can overwrite a guest's data, so that it can be compared with the steps of the lab's project.
import type { NodeName } from '../base/primitives.ts';
import type { Provisioning, ProvisionStep } from './model.ts';

export type GuestWrite =
  | { readonly kind: 'disk_fault' }
  | { readonly kind: 'steps'; readonly steps: readonly StepOnNode[] };

export interface StepOnNode {
  readonly name: string;
  readonly node: NodeName;
  readonly signature: string;
}

/** Covers what the step does on the node, and whether `up` runs it. */
export function stepSignature(
  { digests, rerun, manual, reboot }: ProvisionStep,
  node: NodeName,
  addedArguments: readonly string[] = [],
): string {
  return JSON.stringify([digests.get(node), rerun, manual, reboot, addedArguments]);
}

/** A node that the manifest lacks may get the step of any other node. */
export function hasSameStep({ steps, nodes }: Provisioning, { name, node, signature }: StepOnNode): boolean {
  const step = steps.find((each) => each.name === name);
  if (step === undefined) return false;
  const compared = nodes.some((each) => each.name === node) ? [node] : [...step.digests.keys()];
  return compared.some((each) => stepSignature(step, each) === signature);
}
