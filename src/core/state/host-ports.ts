// The host ports that Paddock chose for forwards. Plans compare forwards as the manifest requests them, so a choice is
// never drift. A forward with a chosen port is movable: it is automatic, or a fixed forward that has moved in a
// clone or for another checkout.
import type { NodeName } from '../base/primitives.ts';
import { automaticPort, type PortForward } from '../spec/spec.ts';
import type { AppliedNode, LabState } from './model.ts';
import { activeForwards, formatForward, formatForwards, parseForward } from './queries.ts';

export type HostPorts = NonNullable<AppliedNode['hostPorts']>;

/** The ports that were chosen for these forwards of a node. */
export function chosenPorts(state: LabState | null, name: NodeName, requested: readonly PortForward[]): HostPorts {
  const known = state?.lab?.applied[name]?.hostPorts ?? portsOfLastVm(state, name, requested);
  const chosen: Record<string, number> = {};
  for (const forward of requested) {
    const port = known[formatForward(forward)];
    if (port !== undefined && port !== forward.hostPort) chosen[formatForward(forward)] = port;
  }
  return chosen;
}

/** A node that is being created, or whose state was rebuilt, has its chosen ports only in its own record. */
function portsOfLastVm(state: LabState | null, name: NodeName, requested: readonly PortForward[]): HostPorts {
  const record = state?.nodes[name];
  if (record === undefined || record.phase === 'destroyed') return {};
  if (record.hostPorts !== undefined) return record.hostPorts;
  if (!requested.some(isAutomatic)) return {};
  const fixed = new Set(formatForwards([...requested, ...(state?.lab?.applied[name]?.ports ?? [])]));
  const ports: Record<string, number> = {};
  for (const active of activeForwards(record)) {
    const forward = parseForward(active);
    if (!fixed.has(active)) ports[formatForward({ ...forward, hostPort: automaticPort })] = forward.hostPort;
  }
  return ports;
}

export function isAutomatic({ hostPort }: PortForward): boolean {
  return hostPort === automaticPort;
}

export function isMovable(forward: PortForward, chosen: HostPorts): boolean {
  return isAutomatic(forward) || formatForward(forward) in chosen;
}

/** The forward as a VM opens it. An automatic forward stays automatic until its port is chosen. */
export function onChosenPort(forward: PortForward, chosen: HostPorts): PortForward {
  return { ...forward, hostPort: chosen[formatForward(forward)] ?? forward.hostPort };
}

/** Replaces the chosen ports. The key is absent if there are none. */
export function withHostPorts({ hostPorts: _, ...applied }: AppliedNode, hostPorts: HostPorts): AppliedNode {
  return Object.keys(hostPorts).length === 0 ? applied : { ...applied, hostPorts };
}

/** Gives a node's next applied configuration the ports of the forwards that it keeps. */
export function inheritHostPorts(state: LabState, next: AppliedNode): AppliedNode {
  return withHostPorts(next, chosenPorts(state, next.spec.name, next.ports));
}

/** Keeps the ports of other forwards, because the operation that removes those forwards may still fail. */
export function recordHostPorts(state: LabState, name: NodeName, chosen: HostPorts): LabState {
  const { lab } = state;
  const applied = lab?.applied[name];
  if (lab === null || applied === undefined) {
    const record = state.nodes[name];
    return record ? { ...state, nodes: { ...state.nodes, [name]: { ...record, hostPorts: chosen } } } : state;
  }
  const updated = withHostPorts(applied, { ...applied.hostPorts, ...chosen });
  return { ...state, lab: { ...lab, applied: { ...lab.applied, [name]: updated } } };
}

/** The host ports of all forwards that cannot move. The forwards in `planned` replace the applied ones. */
export function fixedPorts(state: LabState, planned: ReadonlyMap<NodeName, readonly PortForward[]>): Set<number> {
  const applied = Object.values(state.lab?.applied ?? {}).map(({ spec, ports }) => [spec.name, ports] as const);
  const fixed = new Set<number>();
  for (const [name, requested] of new Map([...applied, ...planned])) {
    const chosen = chosenPorts(state, name, requested);
    for (const forward of requested) if (!isMovable(forward, chosen)) fixed.add(forward.hostPort);
  }
  return fixed;
}
