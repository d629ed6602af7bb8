// Finds the node that uses a host port, in this lab or in another. Everything here is read-only.
import type { NodeName } from '../../core/base/primitives.ts';
import type { NodeRecord, LabState } from '../../core/state/model.ts';
import { activeForwards, allInstances, hostPortKey } from '../../core/state/queries.ts';
import type { EnginePorts } from '../runtime/ports.ts';

export type PortOwnerPorts = Pick<EnginePorts, 'store' | 'otherLabs' | 'hypervisor' | 'processes' | 'layout'>;

interface HostPort {
  readonly address: string;
  readonly port: number;
  readonly protocol: 'tcp' | 'udp';
}

interface PortOwner {
  readonly node: NodeName;
  /** Absent for a node of the selected lab. */
  readonly lab?: { readonly name: string | null; readonly home: string };
}

/**
 * Reads the state of every lab that has a running VM, and returns a search over those VMs. The state is the source,
 * because the process that listens on a node's port need not be its VM.
 */
export async function portOwnerLookup(ports: PortOwnerPorts): Promise<(port: HostPort) => PortOwner | null> {
  const vms = ports.hypervisor.listVms();
  const candidates: { readonly record: NodeRecord; readonly owner: PortOwner }[] = [];
  const addRunning = (state: LabState, location: Pick<PortOwner, 'lab'>): void => {
    for (const record of allInstances(state)) {
      if (vms.some(({ uuid }) => uuid === record.uuid))
        candidates.push({ record, owner: { node: record.name, ...location } });
    }
  };
  const own = await ports.store.read();
  if (own.ok && own.value !== null) addRunning(own.value, {});
  // A root disk is in HOME/nodes/NAME-UUID/. This also finds labs that are not in the registry.
  const homes = new Set(
    vms.flatMap(({ disks }) => disks.flatMap((file) => /^(.+)\/nodes\/[^/]+\/[^/]+$/su.exec(file)?.[1] ?? [])),
  );
  homes.delete(ports.layout.home);
  for (const home of homes) {
    const other = await ports.otherLabs.read(home);
    if (other !== null) addRunning(other.state, { lab: { name: other.name, home } });
  }
  return (port) => candidates.find(({ record }) => listensOn(record, port))?.owner ?? null;
}

function listensOn(record: NodeRecord, { address, port, protocol }: HostPort): boolean {
  const overlaps = (bound: string): boolean => bound === address || [bound, address].includes('0.0.0.0');
  if (protocol === 'tcp' && record.sshPort === port && overlaps('127.0.0.1')) return true;
  const key = `${port}${protocol === 'udp' ? '/udp' : ''}`;
  return activeForwards(record).some((each) => hostPortKey(each) === key && overlaps(each.split(':')[0] ?? ''));
}
