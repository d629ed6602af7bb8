// Starts `vm_auto_ports` for a session that lasts. A short command neither loads that code nor starts it in the guest.
import { setTimeout as sleep } from 'node:timers/promises';
import type { GuestTarget } from '../../ports/guest.ts';
import type { ConnectionDependencies } from './connections.ts';

/** Outlasts a trivial command in an emulated guest. A port that opens at once still answers within a second. */
const startDelayMs = 600;

export async function withAutoPorts<T>(
  deps: ConnectionDependencies,
  target: GuestTarget,
  session: () => Promise<T>,
): Promise<T> {
  const { autoPorts } = target;
  if (autoPorts === undefined) return session();
  const end = new AbortController();
  const forwarding = sleep(startDelayMs, undefined, { signal: end.signal }).then(
    async () =>
      (await import('./session-ports.ts')).forwardSessionPorts(deps, { target, autoPorts, ended: end.signal }),
    () => undefined,
  );
  return session().finally(() => {
    end.abort();
    return forwarding;
  });
}
