// Chooses free host ports for forwards.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { PortForward } from '../../core/spec/spec.ts';
import { isAutomatic, withHostPorts } from '../../core/state/host-ports.ts';
import type { AppliedNode } from '../../core/state/model.ts';
import { formatForward } from '../../core/state/queries.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { EnginePorts } from '../runtime/ports.ts';

const maxPortAttempts = 50;

/** Gives the forwards of a copied node their own host ports, and adds those to `reserved`. */
export async function reassignHostPorts(
  ports: Pick<EnginePorts, 'resources' | 'events'>,
  applied: AppliedNode,
  reserved: number[],
): Promise<Result<AppliedNode>> {
  // The source's ports appear to be free while it is stopped.
  reserved.push(...applied.ports.map(({ hostPort }) => hostPort), ...Object.values(applied.hostPorts ?? {}));
  const chosen: Record<string, number> = {};
  for (const forward of applied.ports) {
    const port = await freeHostPort(ports, forward, reserved);
    if (!port.ok) return port;
    chosen[formatForward(forward)] = port.value;
    if (isAutomatic(forward)) continue;
    const moved = warning('forward_moved_in_copy', { forward: formatForward(forward), to: port.value });
    ports.events.emit({ kind: 'warning', node: applied.spec.name, warning: moved });
  }
  return ok(withHostPorts(applied, chosen));
}

/** Finds a port that is free on the forward's address and protocol, and adds it to `reserved`. */
export async function freeHostPort(
  { resources }: Pick<EnginePorts, 'resources'>,
  { hostAddress: address, protocol }: PortForward,
  reserved: number[],
): Promise<Result<number>> {
  for (let attempt = 1; ; attempt += 1) {
    const free = await resources.freeLoopbackPort(reserved);
    if (!free.ok) return free;
    const port = free.value;
    reserved.push(port);
    const problem = await resources.checkPort(address, port, protocol);
    if (problem === null) return free;
    if (problem !== 'taken') return fail(failure('port_unusable', { address, port, problem }));
    if (attempt === maxPortAttempts) return fail(failure('port_taken', { address, port, holder: null }));
  }
}
