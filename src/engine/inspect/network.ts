// Read-only checks of the lab's networks.
import type { Uuid } from '../../core/base/primitives.ts';
import type { NetworkReport } from '../../core/report/reports.ts';
import { multicastGroup } from '../../core/spec/devices.ts';
import type { LabRecord, LabState } from '../../core/state/model.ts';
import { activeFaults, linkConditions } from '../../core/state/network-faults.ts';
import { recordedPower } from '../../core/state/power.ts';
import { allInstances } from '../../core/state/queries.ts';
import type { PrivateTransport } from '../../ports/backend.ts';
import type { SwitchMember } from '../../ports/network.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

/** Null if there is no lab. */
export async function inspectNetwork(ports: EnginePorts, state: LabState | null): Promise<NetworkReport | null> {
  const lab = state?.lab ?? null;
  if (state === null || lab === null) return null;
  const observed = await ports.labSwitch.inspect(switchMembers(ports, state));
  // Added NICs use the switch whatever the transport of the inventory network is.
  const hasAddedNics = allInstances(state).some(({ spec }) => spec.nics !== undefined);
  const transport = observed === null || hasAddedNics ? labTransport(ports, lab) : 'switch';
  return { transport, switch: observed, faults: activeFaults(lab) };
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

export function switchMembers({ layout }: Pick<EnginePorts, 'layout'>, state: LabState): readonly SwitchMember[] {
  return allInstances(state).map((record) => ({
    vm: vmTarget(layout, record),
    conditionsOn: (network) => linkConditions(activeFaults(state.lab), record.name, network),
    isStarting: recordedPower(record) === 'launched',
  }));
}
