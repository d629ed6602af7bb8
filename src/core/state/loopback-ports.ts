// Records the ports of the host's loopback interface that the gateway opens for each node.
import type { LabRecord, LabState } from './model.ts';

interface Planned {
  readonly loopbackPorts?: LabRecord['loopbackPorts'];
  /** The scope. */
  readonly nodes: readonly { readonly name: string }[];
}

/** Precedes the first step, so that user data and steps find their ports open. Nodes outside the scope keep theirs. */
export function acceptLoopbackPorts(state: LabState, plan: Planned): LabState {
  if (state.lab === null) return state;
  const { loopbackPorts: _, ...lab } = state.lab;
  const loopbackPorts = plannedLoopbackPorts(state.lab, plan);
  return { ...state, lab: { ...lab, ...(loopbackPorts && { loopbackPorts }) } };
}

export function plannedLoopbackPorts(lab: LabRecord, { loopbackPorts, nodes }: Planned): LabRecord['loopbackPorts'] {
  const isPlanned = ([name]: readonly [string, unknown]): boolean => nodes.some((node) => node.name === name);
  const entries = [
    ...Object.entries(lab.loopbackPorts ?? {}).filter((entry) => !isPlanned(entry)),
    ...Object.entries(loopbackPorts ?? {}).filter(isPlanned),
  ];
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}
