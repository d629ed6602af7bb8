// What decides whether the facts that Ansible cached in an earlier step still describe a node.
import type { Instant, Sha256 } from '../base/primitives.ts';
import { canonicalJson } from '../spec/spec.ts';
import type { NodeRecord } from '../state/model.ts';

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

export function factInstance(record: NodeRecord | undefined, sha256: Sha256): string {
  return sha256(canonicalJson(record === undefined ? [] : [record.uuid, record.spec]));
}

/**
 * Commands record no result. They share the facts of an imaginary step after the last real one, until a step runs or
 * a VM is replaced, as by a restore.
 */
export function commandFacts(
  nodes: readonly { readonly hostKey: string; readonly record: NodeRecord }[],
  sha256: Sha256,
): FactScope {
  const results = nodes.flatMap(({ record }) => record.provisioning?.results ?? []);
  const lastMs = Math.max(0, ...results.map(({ at }) => Date.parse(at)));
  const run = {
    digest: sha256(canonicalJson([lastMs, nodes.map(({ record }) => [record.uuid, record.process])])),
    at: new Date(lastMs + 1).toISOString() as Instant,
  };
  const owners = nodes.map(({ hostKey, record }) => ({
    hostKey,
    instance: factInstance(record, sha256),
    results: [...(record.provisioning?.results ?? []), run],
    hasPlayed: false,
    isDue: true,
  }));
  return { run, nodes: owners };
}
