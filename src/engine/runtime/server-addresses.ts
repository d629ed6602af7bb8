// Gives the gateway its new rules before an operation runs, and keeps the lab's server addresses inside the lab.
import { isDeepStrictEqual } from 'node:util';
import type { LabState } from '../../core/state/model.ts';
import { recordedPower } from '../../core/state/power.ts';
import { gainsServerAddresses, labServerAddresses, nodesBypassingGateway } from '../../core/state/server-addresses.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { switchConfig } from '../inspect/network.ts';
import type { EnginePorts } from './ports.ts';
import type { StateSession } from './state-session.ts';

/** Precedes the first step. A failure leaves no working gateway, and `withSwitchRepair` retries and reports it. */
export async function updateGateway(ports: EnginePorts, session: StateSession, before: LabState): Promise<void> {
  const hasOtherPorts = !isDeepStrictEqual(before.lab?.loopbackPorts, session.state.lab?.loopbackPorts);
  if (before.lab !== null && (hasOtherPorts || gainsServerAddresses(before, session.state)))
    await ports.labSwitch.connect(session, switchConfig(ports, session.state));
}

/** Names the running nodes that bypass the gateway, if they were just started or the lab has gained an address. */
export function warnAboutBypass({ events }: EnginePorts, before: LabState, after: LabState): void {
  if (labServerAddresses(after).length === 0) return;
  const hasNewAddresses = gainsServerAddresses(before, after);
  const affected = Object.values(after.nodes).filter(
    (record) =>
      recordedPower(record) === 'running' &&
      (hasNewAddresses || record.process?.pid !== before.nodes[record.name]?.process?.pid),
  );
  const nodes = nodesBypassingGateway(affected.map(({ spec }) => spec));
  if (nodes.length > 0) events.emit({ kind: 'warning', node: null, warning: warning('way_out_server', { nodes }) });
}
