// Read-only checks of the lab's networks.
import { appliedLab, namedAddresses } from '../../core/guest/setup.ts';
import { namesOf } from '../../core/spec/spec.ts';
import type { Uuid } from '../../core/base/primitives.ts';
import { hostDevice, hostDeviceState } from '../../core/network/host-link.ts';
import type { HostLinkStatus, NetworkReport, SwitchStatus } from '../../core/report/reports.ts';
import { multicastGroup } from '../../core/spec/devices.ts';
import type { LabRecord, LabState, NodeRecord } from '../../core/state/model.ts';
import { activeFaults, linkConditions } from '../../core/state/network-faults.ts';
import { labPaths } from '../../core/state/paths.ts';
import { recordedPower } from '../../core/state/power.ts';
import { allInstances } from '../../core/state/queries.ts';
import { labServerAddresses } from '../../core/state/server-addresses.ts';
import type { PrivateTransport } from '../../ports/backend.ts';
import type { HostRecords, SwitchConfig, SwitchMember } from '../../ports/network.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

/** Null if there is no lab. */
export async function inspectNetwork(ports: EnginePorts, state: LabState | null): Promise<NetworkReport | null> {
  const lab = state?.lab ?? null;
  if (state === null || lab === null) return null;
  const { hosts: _, serverAddresses: __, ...config } = switchConfig(ports, state);
  const observed = await ports.labSwitch.inspect(config);
  // Added NICs use the switch whatever the transport of the inventory network is.
  const hasAddedNics = allInstances(state).some(({ spec }) => spec.nics !== undefined);
  const transport = observed === null || hasAddedNics ? labTransport(ports, lab) : 'switch';
  const report = { transport, switch: observed, faults: activeFaults(lab) };
  const { hostSubnet } = config;
  return hostSubnet === null ? report : { ...report, host: await inspectHostLink(ports, hostSubnet, observed) };
}

async function inspectHostLink(
  ports: EnginePorts,
  subnet: string,
  observed: SwitchStatus | null,
): Promise<HostLinkStatus> {
  const device = hostDevice(subnet);
  if (observed?.hostConnected === true) return { ...device, link: 'connected' };
  const host = await ports.hostNetwork.inspect();
  if (!host.ok || hostDeviceState(host.value, subnet) === 'missing') return { ...device, link: 'missing' };
  return { ...device, link: observed === null ? 'ready' : 'disconnected' };
}

/**
 * Connects a new lab to the host if its directory was connected before. Only `network disconnect` deletes the tap
 * device, so the device shows that even after a purge.
 */
export async function withEarlierHostLink(
  { hostNetwork }: Pick<EnginePorts, 'hostNetwork'>,
  lab: LabRecord,
  earlier: LabRecord | null,
): Promise<LabRecord> {
  if (lab.runtime.network === 'bridge') return lab;
  if (earlier?.hostLink === true) return { ...lab, hostLink: true };
  const host = await hostNetwork.inspect();
  return host.ok && hostDeviceState(host.value, lab.envelope.subnet) !== 'missing' ? { ...lab, hostLink: true } : lab;
}

export function labTransport(ports: EnginePorts, { id, runtime }: LabRecord): PrivateTransport['transport'] {
  return runtime.network === 'bridge' ? 'bridge' : selectTransport(ports, id);
}

/** A VM cannot change its transport, so new VMs join the lab's multicast group for as long as it has members. */
export function selectTransport(
  { labSwitch, identifiers }: Pick<EnginePorts, 'labSwitch' | 'identifiers'>,
  lab: Uuid | null,
): PrivateTransport['transport'] {
  return lab !== null && labSwitch.isMulticastInUse(multicastGroup(lab, identifiers.sha256)) ? 'multicast' : 'switch';
}

export function switchConfig({ layout }: Pick<EnginePorts, 'layout'>, state: LabState): SwitchConfig {
  const { lab } = state;
  const members = allInstances(state).map(
    (record): SwitchMember => ({
      vm: vmTarget(layout, record),
      conditionsOn: (network) => linkConditions(activeFaults(lab), record.name, network),
      isStarting: recordedPower(record) === 'launched',
      ...(record.spec.destinations && {
        filter: { destinations: record.spec.destinations, log: layout.absolute(labPaths.networkLog(record.folder)) },
      }),
    }),
  );
  return {
    members,
    hostSubnet: lab?.hostLink === true && lab.runtime.network !== 'bridge' ? lab.envelope.subnet : null,
    ...(lab !== null && nodesWithList(state).length > 0 && { hosts: hostRecords(state) }),
    serverAddresses: labServerAddresses(state),
  };
}

function hostRecords(state: LabState): HostRecords {
  const records = Object.values(appliedLab(state).specs).flatMap((spec) =>
    namesOf(spec)
      .filter((name) => name.includes('.'))
      .map((name) => [name, namedAddresses(spec)] as const),
  );
  return Object.fromEntries(records);
}

export function nodesWithList({ nodes }: LabState): readonly NodeRecord[] {
  return Object.values(nodes).filter(({ spec, phase }) => spec.destinations !== undefined && phase !== 'destroyed');
}
