// Sets the carrier of the VMs' NICs. QEMU cannot report a carrier, so each port of the switch carries a record of it.
// The record is `unknown` while a carrier changes, which makes the next command repeat an interrupted change.
import { fail, type Failure, ok, type Result } from '../../core/errors/result.ts';
import type { ConnectPurpose, SwitchMember } from '../../ports/network.ts';
import { setCarriers } from '../qemu/network/private-network.ts';
import type { PortConfig, SwitchState } from '../service-protocol/switch.ts';

/** A NIC of a running VM. */
export interface Link extends SwitchMember {
  readonly port: PortConfig;
  readonly network: string;
  readonly netdev: string;
  readonly emulator: string;
}

/**
 * Returns the links with the records that the switch must hold before `changeCarriers` runs. `reply` is null if no
 * switch has answered.
 */
export function planCarriers(
  links: readonly Link[],
  reply: SwitchState | null,
  purpose: ConnectPurpose,
): readonly Link[] {
  return links.map((link) => {
    const known = reply?.ports.find(({ socket }) => socket === link.port.socket);
    if (isStartedElsewhere(link, purpose)) return withRecord(link, known?.carrier);
    let actual = known === undefined ? 'unknown' : known.carrier;
    if (typeof purpose === 'object' && purpose.starting === link.vm.uuid)
      actual = purpose.isNew ? undefined : 'unknown';
    return actual === link.port.carrier ? link : withRecord(link, 'unknown');
  });
}

/** Sets each carrier whose record is `unknown`, and returns the links with their new records. */
export async function changeCarriers(
  planned: readonly Link[],
  purpose: ConnectPurpose,
): Promise<{ readonly links: readonly Link[]; readonly result: Result<void> }> {
  const due = planned.filter((link) => link.port.carrier === 'unknown' && !isStartedElsewhere(link, purpose));
  const failures: Failure[] = [];
  const changed = new Set<Link>();
  await Promise.all(
    Array.from(new Set(due.map(({ vm }) => vm)), async (vm) => {
      const links = due.filter((link) => link.vm === vm);
      const nics = links.map((link) => ({ netdev: link.netdev, isUp: wantedCarrier(link) === undefined }));
      const result = await setCarriers(vm, nics);
      if (result.ok) for (const link of links) changed.add(link);
      else failures.push(...result.failures);
    }),
  );
  return {
    links: planned.map((link) => (changed.has(link) ? withRecord(link, wantedCarrier(link)) : link)),
    result: failures.length === 0 ? ok(undefined) : fail(...failures),
  };
}

/** Nodes start in parallel. Another node's monitor may be busy loading memory, which also overwrites the carrier. */
function isStartedElsewhere({ vm, isStarting }: Link, purpose: ConnectPurpose): boolean {
  return typeof purpose === 'object' && isStarting && purpose.starting !== vm.uuid;
}

function wantedCarrier({ conditionsOn, network }: Link): 'down' | undefined {
  return conditionsOn(network).carrier;
}

function withRecord(link: Link, carrier: PortConfig['carrier']): Link {
  const { carrier: _, ...port } = link.port;
  return { ...link, port: carrier === undefined ? port : { ...port, carrier } };
}
