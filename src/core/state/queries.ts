// Read-only lookups in the state: instances, node status, resource outputs and port forwards.
import type { NodeName, Uuid } from '../base/primitives.ts';
import type { PortForward } from '../spec/spec.ts';
import type { NodeRecord, Resource, StateDocument } from './model.ts';

/** Identifies one instance of a node. */
export interface InstanceRef {
  readonly node: NodeName;
  readonly uuid: Uuid;
}

/** All current instances, followed by replacements and superseded instances. */
export function allInstances(state: StateDocument): readonly NodeRecord[] {
  return [
    ...Object.values(state.nodes),
    ...Object.keys(state.replacements).flatMap((name) => nonCurrentInstances(state, name)),
  ];
}

/** The replacement and the superseded instances of a node. */
export function nonCurrentInstances(state: StateDocument, name: string): readonly NodeRecord[] {
  const replacement = Object.hasOwn(state.replacements, name) ? state.replacements[name] : undefined;
  if (replacement === undefined) return [];
  return [...(replacement.coming === null ? [] : [replacement.coming.record]), ...replacement.going];
}

export function findInstance(state: StateDocument, { node, uuid }: InstanceRef): NodeRecord | undefined {
  const current = Object.hasOwn(state.nodes, node) ? state.nodes[node] : undefined;
  return current?.uuid === uuid ? current : nonCurrentInstances(state, node).find((record) => record.uuid === uuid);
}

type RecordedState = 'running' | 'stopped' | 'suspended' | 'creating' | 'destroying' | 'error';

/** Summarizes the status of an existing node from the state alone. */
export function recordedState(record: NodeRecord): RecordedState {
  if (record.life === 'destroying' || record.life === 'destroyed') return 'destroying';
  if (record.parts.some((part) => part.state === 'error')) return 'error';
  if (record.life === 'creating') return 'creating';
  if (record.suspended !== undefined) return 'suspended';
  return resourceOutputs(record, 'vm').power === 'running' ? 'running' : 'stopped';
}

/** The outputs of the resource of this kind. Empty if the instance has no such resource. */
export function resourceOutputs(
  record: Pick<NodeRecord, 'parts'>,
  kind: Exclude<Resource['kind'], 'data_disk'>,
): Resource['outputs'] {
  return record.parts.find((part) => part.kind === kind)?.outputs ?? {};
}

/** The formatted forwards of the VM process, including changes since its launch. */
export function activeForwards(record: NodeRecord): readonly string[] {
  const recorded = resourceOutputs(record, 'vm').forwards;
  return typeof recorded === 'string' && recorded !== '' ? recorded.split(' ') : [];
}

/** Formats and sorts forwards, so that they can be stored and compared. */
export function formatForwards(forwards: readonly PortForward[]): readonly string[] {
  return forwards.map(formatForward).toSorted();
}

/** `ADDRESS:HOST:[GUEST_ADDRESS:]GUEST`, followed by `/udp` for a UDP forward. */
export function formatForward({ hostAddress, hostPort, guestAddress, guestPort, protocol }: PortForward): string {
  const guest = `${guestAddress === undefined ? '' : `${guestAddress}:`}${guestPort}`;
  return `${hostAddress}:${hostPort}:${guest}${protocol === 'udp' ? '/udp' : ''}`;
}

/** The host port and protocol of a formatted forward: `8080` or `5353/udp`. */
export function hostPortKey(formatted: string): string {
  return formatted.replace(/^[^:]*:(\d+):[^/]+/, '$1');
}

/** Lists the lab's host ports and those of `planned`. The ports of stopped nodes would otherwise appear to be free. */
export function reservedPorts(document: StateDocument, planned: readonly PortForward[]): number[] {
  const applied = Object.values(document.deployment?.applied ?? {}).flatMap(({ ports }) => ports);
  const forwarded = [...applied, ...planned].map(({ hostPort }) => hostPort);
  return [...allInstances(document).flatMap(({ sshPort }) => sshPort ?? []), ...forwarded];
}
