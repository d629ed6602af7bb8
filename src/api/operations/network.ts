// Operations on the networks of a lab.
import { type Result, usageError } from '../../core/errors/result.ts';
import type { NetworkFault } from '../../core/state/network-faults.ts';
import type { CaptureReport } from '../../engine/commands/network/capture.ts';
import type { FaultChange } from '../../engine/commands/network/faults.ts';
import type { CaptureFilter } from '../../ports/network.ts';
import { type OperationContext, withPorts } from '../context.ts';
import { groupMembers, type NodesRequest, selectNodes, selectOptionalNode } from './nodes.ts';

interface NetworkRequest {
  /** Absent for all networks. */
  readonly network?: string | undefined;
}

interface PartitionRequest extends NetworkRequest {
  readonly nodes: readonly string[];
  /** Absent for all other nodes. */
  readonly from?: readonly string[] | undefined;
  readonly oneWay?: boolean | undefined;
  readonly linkDown?: boolean | undefined;
}

interface DelayRequest extends NetworkRequest {
  readonly node: string;
  readonly delayMs: number;
  readonly lossPercent?: number | undefined;
}

interface Faults {
  readonly faults: readonly NetworkFault[];
}

export async function partition(request: PartitionRequest, context: OperationContext): Promise<Result<Faults>> {
  const { network, from = null, oneWay = false, linkDown = false } = request;
  if (oneWay && from === null) return usageError('--one-way needs --from; for every other node, use --from all');
  if (linkDown && from !== null) return usageError('--link-down disconnects every peer; omit either it or --from');
  const scope = await selectNodes(request, context);
  if (!scope.ok) return scope;
  const peers = await selectNodes({ nodes: from }, context);
  if (!peers.ok) return peers;
  const nodes = scope.value ?? request.nodes;
  return changeFaults({ kind: 'partition', nodes, from: peers.value, oneWay, network, linkDown }, context);
}

export async function delay(request: DelayRequest, context: OperationContext): Promise<Result<Faults>> {
  const { node, delayMs, lossPercent = 0, network } = request;
  const members = await groupMembers({ name: node }, context);
  if (!members.ok) return members;
  return changeFaults({ kind: 'delay', nodes: members.value ?? [node], delayMs, lossPercent, network }, context);
}

export async function heal(request: NetworkRequest & NodesRequest, context: OperationContext): Promise<Result<Faults>> {
  const scope = await selectNodes(request, context);
  return scope.ok ? changeFaults({ kind: 'heal', nodes: scope.value, network: request.network }, context) : scope;
}

/** Writes the pcap stream to `context.onCapture`. */
export async function capture(request: CaptureFilter, context: OperationContext): Promise<Result<CaptureReport>> {
  const node = await selectOptionalNode(request.node, 'network capture', context);
  if (!node.ok) return node;
  const { signal, onCapture: write = () => Promise.resolve(false) } = context;
  const engine = await import('../../engine/commands/network/capture.ts');
  return withPorts(context, (ports) =>
    engine.capture(ports, { node: node.value, network: request.network, signal, write }),
  );
}

async function changeFaults(change: FaultChange, context: OperationContext): Promise<Result<Faults>> {
  const engine = await import('../../engine/commands/network/faults.ts');
  return withPorts(context, (ports) => engine.changeFaults(ports, change, context.signal));
}
