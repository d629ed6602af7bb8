// The guest ports on which a node's SSH server may listen.
import type { NodeSpec } from '../spec/spec.ts';
import type { NodeRecord } from './model.ts';

export const standardSshPort = 22;
const maxMovedPorts = 4;

/** The most likely port first. Empty if the node has never had a `vm_ssh_port`. */
export function guestSshPorts(record: Pick<NodeRecord, 'spec' | 'guestSshPorts'>): readonly number[] {
  const { sshPort } = record.spec;
  return record.guestSshPorts ?? (sshPort === undefined ? [] : [sshPort, standardSshPort]);
}

/** Keeps the earlier ports, because the server stays there until a step moves it, and a restore can bring it back. */
export function withSshPort(record: NodeRecord, { sshPort = standardSshPort }: NodeSpec): NodeRecord {
  const earlier = guestSshPorts(record);
  if (sshPort === (earlier[0] ?? standardSshPort)) return record;
  const latest = [...new Set([sshPort, ...earlier])].slice(0, maxMovedPorts);
  return { ...record, guestSshPorts: [...new Set([...latest, standardSshPort])] };
}
