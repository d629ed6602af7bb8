// What decides whether the facts that Ansible cached in an earlier step still describe a node.
import type { Instant } from '../base/primitives.ts';

interface StepRun {
  readonly digest: string;
  readonly at: Instant;
}

export interface FactOwner {
  readonly hostKey: string;
  /** Changes when the node is recreated, copied or resized. */
  readonly instance: string;
  /** The recorded results of its steps. They follow the root disk through restores, copies and recreates. */
  readonly results: readonly StepRun[];
  /** Whether one of the results is that of a playbook on the control node. */
  readonly hasPlayed: boolean;
  /** Whether the current step runs on it. */
  readonly isDue: boolean;
}

export interface FactScope {
  /** The current step and its start. */
  readonly run: StepRun;
  readonly nodes: readonly FactOwner[];
}

/** Renaming this fact makes `gathering = smart` gather again, and keeps the facts that a playbook has set. */
export const gatheredFact = { name: '_ansible_facts_gathered', outdated: '_paddock_facts_outdated' } as const;
