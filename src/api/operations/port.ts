// Operations that look up the host ports of a node's forwards.
import type { Uuid } from '../../core/base/primitives.ts';
import { ok, type Result, usageError } from '../../core/errors/result.ts';
import type { Protocol } from '../../core/spec/spec.ts';
import {
  type ForwardList,
  type GuestPort,
  type PortReport,
  type OpenForward,
} from '../../engine/commands/network/port.ts';
import type { AutoPortList } from '../../ports/network.ts';
import { type OperationContext, readingStateOnce, withPorts } from '../context.ts';
import { type NodesRequest, selectOptionalNode, withScope } from './nodes.ts';

interface NodeRequest {
  /** Null selects the control node. */
  readonly node: string | null;
}

interface PortRequest extends NodeRequest {
  /** `PORT`, `PORT/tcp` or `PORT/udp`. */
  readonly guestPort: string;
  /** Applies if `guestPort` names no protocol. */
  readonly protocol?: Protocol | undefined;
}

export async function listForwards({ node }: NodeRequest, caller: OperationContext): Promise<Result<ForwardList>> {
  const context = readingStateOnce(caller);
  const selected = await selectOptionalNode(node, 'port', context);
  if (!selected.ok) return selected;
  const engine = await import('../../engine/commands/network/port.ts');
  return withPorts(context, (ports) => engine.listForwards(ports, selected.value));
}

export async function findPort(
  { node, guestPort, protocol }: PortRequest,
  caller: OperationContext,
): Promise<Result<PortReport>> {
  const wanted = parseGuestPort(guestPort, protocol);
  if (!wanted.ok) return wanted;
  const context = readingStateOnce(caller);
  const selected = await selectOptionalNode(node, 'port', context);
  if (!selected.ok) return selected;
  const engine = await import('../../engine/commands/network/port.ts');
  return withPorts(context, (ports) => engine.findPort(ports, selected.value, wanted.value));
}

/** Lists the forwards that the state records as open. Probes no VM, because a tunnel asks repeatedly. */
export async function listOpenForwards(
  request: NodesRequest,
  caller: OperationContext,
): Promise<Result<readonly OpenForward[]>> {
  const engine = await import('../../engine/commands/network/port.ts');
  return withScope(request, readingStateOnce(caller), engine.listOpenForwards);
}

/** For a session with a remote lab. */
export function awaitPorts(
  { uuid, knownAtMs }: { readonly uuid: Uuid; readonly knownAtMs: number },
  context: OperationContext,
): Promise<Result<AutoPortList | null>> {
  const wait = { knownAtMs, signal: context.signal };
  return withPorts(context, async ({ labService }) => ok(await labService.listAutoPorts(uuid, wait)));
}

/** Only a remote lab has a tunnel. */
export function refuseTunnel(_request: NodesRequest, context: OperationContext): Promise<Result<null>> {
  const problem = 'the lab is on this machine, so its forwards need no tunnel; to list them, run port NODE in this lab';
  return withPorts(context, () => Promise.resolve(usageError(problem)));
}

function parseGuestPort(text: string, defaultProtocol: Protocol = 'tcp'): Result<GuestPort> {
  const [, digits, protocol = defaultProtocol] = /^(\d+)(?:\/(tcp|udp))?$/u.exec(text.toLowerCase()) ?? [];
  const guestPort = Number(digits);
  if (guestPort >= 1 && guestPort <= 65_535) return ok({ guestPort, protocol: protocol === 'udp' ? 'udp' : 'tcp' });
  const problem = `invalid guest port ${JSON.stringify(text)}; expected a port from 1 to 65535, such as 5432 or 5353/udp`;
  return usageError(problem);
}
