// Read-only lookups in the state: instances, node status, resource outputs and port forwards.
import type { NodeName, Uuid } from '../base/primitives.ts';
import { automaticPort, type PortForward } from '../spec/spec.ts';
import type { NodeRecord, LabState } from './model.ts';
import { recordedPower } from './power.ts';
import { allResources } from './resources.ts';

/** Identifies one instance of a node. */
export interface InstanceRef {
  readonly node: NodeName;
  readonly uuid: Uuid;
}

/** All current instances, followed by replacements and superseded instances. */
export function allInstances(state: LabState): readonly NodeRecord[] {
  return [
    ...Object.values(state.nodes),
    ...Object.keys(state.replacements).flatMap((name) => nonCurrentInstances(state, name)),
  ];
}

/** The replacement and the superseded instances of a node. */
export function nonCurrentInstances(state: LabState, name: string): readonly NodeRecord[] {
  const replacement = Object.hasOwn(state.replacements, name) ? state.replacements[name] : undefined;
  if (replacement === undefined) return [];
  return [...(replacement.replacement === null ? [] : [replacement.replacement.record]), ...replacement.superseded];
}

export function findInstance(state: LabState, { node, uuid }: InstanceRef): NodeRecord | undefined {
  const current = Object.hasOwn(state.nodes, node) ? state.nodes[node] : undefined;
  return current?.uuid === uuid ? current : nonCurrentInstances(state, node).find((record) => record.uuid === uuid);
}

type RecordedState = 'running' | 'stopped' | 'suspended' | 'creating' | 'destroying' | 'error';

/** Summarizes the status of an existing node from the state alone. */
export function recordedState(record: NodeRecord): RecordedState {
  if (record.phase === 'destroying' || record.phase === 'destroyed') return 'destroying';
  if (allResources(record).some((resource) => resource.state === 'error')) return 'error';
  if (record.phase === 'creating') return 'creating';
  if (record.suspended !== undefined) return 'suspended';
  return recordedPower(record) === 'running' ? 'running' : 'stopped';
}

/** The formatted forwards of the VM process, including changes since its launch. */
export function activeForwards(record: NodeRecord): readonly string[] {
  const recorded = record.vm.outputs.forwards;
  return typeof recorded === 'string' && recorded !== '' ? recorded.split(' ') : [];
}

/** Formats and sorts forwards, so that they can be stored and compared. */
export function formatForwards(forwards: readonly PortForward[]): readonly string[] {
  return forwards.map(formatForward).toSorted();
}

/** `ADDRESS:HOST:[GUEST_ADDRESS:]GUEST`, followed by `/udp` for a UDP forward. HOST can be `auto`. */
export function formatForward({ hostAddress, hostPort, guestAddress, guestPort, protocol }: PortForward): string {
  const guest = `${guestAddress === undefined ? '' : `${guestAddress}:`}${guestPort}`;
  return `${hostAddress}:${hostPort === automaticPort ? 'auto' : hostPort}:${guest}${protocol === 'udp' ? '/udp' : ''}`;
}

/** The inverse of `formatForward`. */
export function parseForward(formatted: string): PortForward {
  const [, hostAddress = '', host, guestAddress, guest, udp] =
    /^([^:]*):(\w+):(?:([\d.]+):)?(\d+)(\/udp)?$/u.exec(formatted) ?? [];
  return {
    hostAddress,
    hostPort: host === 'auto' ? automaticPort : Number(host),
    guestPort: Number(guest),
    ...(guestAddress !== undefined && { guestAddress }),
    ...(udp !== undefined && { protocol: 'udp' }),
  };
}

/** The host port and protocol of a formatted forward: `8080` or `5353/udp`. */
export function hostPortKey(formatted: string): string {
  return formatted.replace(/^[^:]*:(\d+):[^/]+/, '$1');
}

/** Lists the lab's host ports and those of `planned`. The ports of stopped nodes would otherwise appear to be free. */
export function reservedPorts(state: LabState, planned: readonly PortForward[]): number[] {
  const applied = Object.values(state.lab?.applied ?? {});
  const forwarded = [...applied.flatMap(({ ports }) => ports), ...planned].map(({ hostPort }) => hostPort);
  const chosen = applied.flatMap(({ hostPorts = {} }) => Object.values(hostPorts));
  return [...allInstances(state).flatMap(({ sshPort }) => sshPort ?? []), ...forwarded, ...chosen];
}

export function existingInstances(state: LabState): readonly NodeRecord[] {
  return allInstances(state).filter(({ phase }) => phase !== 'destroyed');
}
