// Read-only checks of the lab's networks.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { appliedLab, namedAddresses } from '../../core/guest/setup.ts';
import { gatewayAddress, hostAliasName } from '../../core/network/gateway.ts';
import { hostDevice, hostDeviceState } from '../../core/network/host-link.ts';
import type { HostLinkStatus, NetworkReport, SwitchStatus } from '../../core/report/reports.ts';
import { hasInternet, isFiltered } from '../../core/spec/nics.ts';
import { namesOf } from '../../core/spec/spec.ts';
import type { LabRecord, LabState, NodeRecord } from '../../core/state/model.ts';
import { activeFaults, linkConditions } from '../../core/state/network-faults.ts';
import { labPaths } from '../../core/state/paths.ts';
import { recordedPower } from '../../core/state/power.ts';
import { allInstances } from '../../core/state/queries.ts';
import { labServerAddresses } from '../../core/state/server-addresses.ts';
import type {
  HostRecords,
  ServiceObservation,
  SwitchConfig,
  SwitchMember,
  SwitchObservation,
} from '../../ports/network.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

/** Null if there is no lab. */
export async function inspectNetwork(ports: EnginePorts, state: LabState | null): Promise<NetworkReport | null> {
  const lab = state?.lab ?? null;
  if (state === null || lab === null) return null;
  const config = switchConfig(ports, state);
  const inspected = await ports.labSwitch.inspect(config);
  const observed = inspected && withoutStaleness(inspected);
  const transport = lab.runtime.network === 'bridge' ? 'bridge' : 'switch';
  const report = { transport, switch: observed, faults: activeFaults(lab) } as const;
  const { hostSubnet } = config;
  return hostSubnet === null ? report : { ...report, host: await inspectHostLink(ports, hostSubnet, observed) };
}

/** A stale switch works, and the next `up` updates it. */
function withoutStaleness({ isStale: _, ...status }: SwitchObservation): SwitchStatus {
  return status;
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

/** Fails if these VMs, or the processes that serve them, are of another build. */
export function requireOwnProcesses(
  ports: Pick<EnginePorts, 'layout' | 'labSwitch'>,
  records: readonly NodeRecord[],
  service: ServiceObservation,
): Result<void> {
  if (service.state === 'former' || hasOutdatedVm(ports, records)) return fail(failure('network_outdated', {}));
  return service.state === 'outdated' ? fail(failure('service_outdated', {})) : ok(undefined);
}

export function hasOutdatedVm(
  { layout, labSwitch }: Pick<EnginePorts, 'layout' | 'labSwitch'>,
  records: readonly NodeRecord[],
): boolean {
  return records.some((record) => labSwitch.isOutdated(vmTarget(layout, record)));
}

/** True if only stopping the lab overcomes the failure. */
export function requiresStop(result: Result<unknown>): boolean {
  return !result.ok && result.failures.some(({ reason }) => reason === 'network_outdated');
}

export function switchConfig({ layout }: Pick<EnginePorts, 'layout'>, state: LabState): SwitchConfig {
  const { lab } = state;
  const members = allInstances(state).map(
    (record): SwitchMember => ({
      vm: vmTarget(layout, record),
      conditionsOn: (network) => linkConditions(activeFaults(lab), record.name, network),
      isStarting: recordedPower(record) === 'launched',
      filter: {
        ...(!hasInternet(record.spec) && { destinations: record.spec.destinations ?? [] }),
        loopbackPorts: lab?.loopbackPorts?.[record.name] ?? [],
        log: layout.absolute(labPaths.networkLog(record.folder)),
      },
    }),
  );
  return {
    members,
    hostSubnet: lab?.hostLink === true && lab.runtime.network !== 'bridge' ? lab.envelope.subnet : null,
    ...(lab !== null && { hosts: hostRecords(state) }),
    serverAddresses: labServerAddresses(state),
  };
}

function hostRecords(state: LabState): HostRecords {
  const records = Object.values(appliedLab(state).specs).flatMap((spec) =>
    namesOf(spec)
      .filter((name) => name.includes('.'))
      .map((name) => [name, namedAddresses(spec)] as const),
  );
  // A container does not read the guest's /etc/hosts, and has no route to the address in it.
  return { ...Object.fromEntries(records), [hostAliasName]: [gatewayAddress] };
}

/** The nodes whose refusals are logged. */
export function filteredNodes({ nodes }: LabState): readonly NodeRecord[] {
  return Object.values(nodes).filter(
    ({ spec, phase, labSettings }) => isFiltered(spec, labSettings.runtime) && phase !== 'destroyed',
  );
}
