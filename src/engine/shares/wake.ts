// Restarts the requests that a guest had sent to its shares just before it was paused. When a VM continues, virtiofsd 1.13
// discards the notification for them, and finds them only with the guest's next request.
import { nodeServers } from '../../core/shares/model.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { askGuest } from '../inspect/ask-guest.ts';
import { guestTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

const timeoutMs = 10_000;

/** Sends a request that no cache answers. A failure is ignored, because any later use of the share has the same effect. */
export async function wakeShares({ guest }: Pick<EnginePorts, 'guest'>, record: NodeRecord): Promise<void> {
  const mountPoints = nodeServers(record).map(({ share, tag, isTwin }) =>
    isTwin ? `/run/paddock-git/${tag}` : share.guest,
  );
  const target = guestTarget(record);
  if (mountPoints.length === 0 || !target.ok) return;
  await askGuest({ guest }, target.value, { command: ['sudo', '-n', 'stat', '-f', ...mountPoints], timeoutMs });
}
