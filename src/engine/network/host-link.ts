// Records whether the host is a port of the lab's switch, and applies that. The caller sets up the tap device.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { ownedHostDevices } from '../../core/network/host-link.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { inspectNetwork, switchConfig } from '../inspect/network.ts';
import { withLock } from '../runtime/lock.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { restoreService } from '../runtime/service-repair.ts';

/** In a stopped lab, the link starts with the first node. */
export function setHostLink(ports: EnginePorts, isConnected: boolean, signal: AbortSignal): Promise<Result<void>> {
  const command = isConnected ? 'network connect' : 'network disconnect';
  return withLock(ports, { command, signal }, async (session) => {
    if (session.state.lab === null) return isConnected ? fail(failure('no_deployment', { command })) : ok(undefined);
    const committed = await session.commit((state) => {
      if (state.lab === null) return state;
      const { hostLink: _, ...lab } = state.lab;
      return { ...state, lab: { ...lab, ...(isConnected && { hostLink: true as const }) } };
    });
    if (!committed.ok) return committed;
    const config = switchConfig(ports, session.state);
    const restored = await restoreService(ports, session);
    const applied = restored.ok ? await ports.labSwitch.connect(session, config, 'host link') : restored;
    if (!applied.ok) return applied;
    if (!isConnected) return ports.labSwitch.stopIfUnused(session, config);
    const host = (await inspectNetwork(ports, session.state))?.host;
    if (host?.link === 'connected' || host?.link === 'ready') return ok(undefined);
    return fail(failure('host_change_failed', { problem: 'the switch has no link to the tap device' }));
  });
}

/** Deleting a tap device needs root, so `purge` leaves it. */
export async function warnOfHostDevices({ hostNetwork, events }: EnginePorts): Promise<void> {
  const host = await hostNetwork.inspect();
  for (const { name } of host.ok ? ownedHostDevices(host.value) : [])
    events.emit({ kind: 'warning', node: null, warning: warning('host_device_left', { device: name }) });
}
