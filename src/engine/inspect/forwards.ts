// A read-only check that the recorded port forwards of a running VM still work. The process that serves them can die.
import { withoutComment } from '../../core/guest/ssh.ts';
import { inheritedKeys } from '../../core/guest/wake.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { activeForwards, formatForwards } from '../../core/state/queries.ts';
import { guestSshPorts } from '../../core/state/ssh-ports.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import type { SshRoute } from '../../ports/backend.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

type ForwardPorts = Pick<EnginePorts, 'hypervisor' | 'layout'>;

/** The forwards that work. A VM that cannot be asked is assumed to have the recorded ones, as it cannot be repaired. */
export async function workingForwards(
  { hypervisor, layout }: ForwardPorts,
  record: NodeRecord,
): Promise<readonly string[]> {
  const listed =
    record.sshPort === null ? null : await hypervisor.listForwards(vmTarget(layout, record), record.sshPort);
  return listed?.ok === true ? formatForwards(listed.value) : activeForwards(record);
}

export async function forwardWarnings(ports: ForwardPorts, record: NodeRecord): Promise<readonly Warning[]> {
  const recorded = activeForwards(record);
  const working = new Set(recorded.length === 0 ? [] : await workingForwards(ports, record));
  const forwards = recorded.filter((forward) => !working.has(forward));
  if (await lacksSshRoute(ports, record))
    forwards.push(['127.0.0.1', record.sshPort, guestSshPorts(record)[0]].join(':'));
  return forwards.length === 0 ? [] : [warning('forwards_closed', { node: record.name, forwards })];
}

/** Undefined for a node whose SSH server stays on port 22. */
export function sshRouteOf(record: NodeRecord): SshRoute | undefined {
  const guestPorts = guestSshPorts(record);
  if (guestPorts.length === 0 || record.sshPort === null) return undefined;
  const keys = [record.hostKey.outputs.publicKey, inheritedKeys(record)?.hostKey];
  return {
    hostPort: record.sshPort,
    guestPorts,
    hostKeys: keys.filter((key) => typeof key === 'string').map(withoutComment),
  };
}

/** True if the running VM does not look for its SSH server on the node's ports. */
export async function lacksSshRoute({ hypervisor, layout }: ForwardPorts, record: NodeRecord): Promise<boolean> {
  const wanted = guestSshPorts(record);
  return wanted.length > 0 && (await hypervisor.routedSshPorts(vmTarget(layout, record))).join() !== wanted.join();
}
