// Read-only checks of the private network.
import type { Uuid } from '../../core/base/primitives.ts';
import type { NetworkReport } from '../../core/report/reports.ts';
import { multicastGroup } from '../../core/spec/devices.ts';
import type { Deployment, StateDocument } from '../../core/state/model.ts';
import { linkConditions } from '../../core/state/network-faults.ts';
import { allInstances, resourceOutputs } from '../../core/state/queries.ts';
import type { PrivateTransport } from '../../ports/backend.ts';
import type { SwitchMember } from '../../ports/network.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

/** Null if there is no lab. */
export async function inspectNetwork(
  ports: EnginePorts,
  document: StateDocument | null,
): Promise<NetworkReport | null> {
  const deployment = document?.deployment ?? null;
  if (document === null || deployment === null) return null;
  const observed = await ports.labSwitch.inspect(switchMembers(ports, document));
  const transport = observed === null ? labTransport(ports, deployment) : 'switch';
  return { transport, switch: observed, faults: transport === 'bridge' ? [] : (deployment.networkFaults ?? []) };
}

export function labTransport(ports: EnginePorts, { id, runtime }: Deployment): PrivateTransport['transport'] {
  return runtime.network === 'bridge' ? 'bridge' : selectTransport(ports, id);
}

/** A VM cannot change its transport, so new VMs join the lab's multicast group for as long as it has members. */
export function selectTransport(
  { labSwitch, identifiers }: Pick<EnginePorts, 'labSwitch' | 'identifiers'>,
  lab: Uuid | null,
): PrivateTransport['transport'] {
  return lab !== null && labSwitch.isMulticastInUse(multicastGroup(lab, identifiers.sha256)) ? 'multicast' : 'switch';
}

export function switchMembers(
  { layout }: Pick<EnginePorts, 'layout'>,
  document: StateDocument,
): readonly SwitchMember[] {
  return allInstances(document).map((record) => ({
    vm: vmTarget(layout, record),
    conditions: linkConditions(document.deployment?.networkFaults ?? [], record.name),
    isStarting: resourceOutputs(record, 'vm').power === 'launched',
  }));
}
