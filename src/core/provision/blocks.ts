// The order in which steps run. In a serial block, each node finishes all steps before the next node begins.
import type { NodeName } from '../base/primitives.ts';

/** Keeps the order. Each group is a serial block, or one step that is in none. */
export function groupSteps<Step extends { readonly serialBlock?: string }>(
  steps: readonly Step[],
): readonly (readonly Step[])[] {
  const groups: Step[][] = [];
  for (const step of steps) {
    const last = groups.at(-1);
    if (step.serialBlock !== undefined && last?.[0]?.serialBlock === step.serialBlock) last.push(step);
    else groups.push([step]);
  }
  return groups;
}

/** One step on some of the nodes. */
interface Turn<Step> {
  readonly step: Step;
  readonly nodes: readonly NodeName[];
  /** The step's serial block, or the step alone. */
  readonly group: readonly Step[];
}

/** `selected` may have any order. A serial block follows `manifestOrder`. */
export function* listTurns<Step extends { readonly serialBlock?: string }>(
  steps: readonly Step[],
  selected: readonly NodeName[],
  manifestOrder: readonly NodeName[],
): Generator<Turn<Step>> {
  const oneByOne = manifestOrder.filter((node) => selected.includes(node)).map((node) => [node]);
  for (const group of groupSteps(steps)) {
    for (const nodes of group.length > 1 ? oneByOne : [selected]) {
      for (const step of group) yield { step, nodes, group };
    }
  }
}
