// Operations that read a lab: its status, history, logs, snapshots and disks.
import { isUnfetched } from '../../core/checkouts/work.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ManifestLocation, ManifestOptions } from '../../core/manifest/loaded.ts';
import type { NetworkStatus } from '../../core/network/bridge.ts';
import type { LabStatus, StatusReport } from '../../core/report/reports.ts';
import type { SnapshotListReport } from '../../core/report/snapshots.ts';
import type { RecordedEvent } from '../../core/state/model.ts';
import { labPaths } from '../../core/state/paths.ts';
import type * as Disks from '../../engine/commands/disks/read.ts';
import type * as History from '../../engine/commands/state/history.ts';
import { labRegistry } from '../compose.ts';
import { type OperationContext, readingStateOnce, withPorts } from '../context.ts';
import { lastManifest, lastManifestPath } from '../manifest.ts';
import {
  type EmptyRequest,
  groupMembers,
  type NodesRequest,
  selectNode,
  selectNodes,
  selectOptionalNode,
} from './nodes.ts';

/** Field names are public JSON keys. */
export interface Summary {
  readonly state: LabStatus;
  readonly nodes: readonly { readonly name: string; readonly state: string }[];
  readonly diskBytes: number;
  readonly note: string | null;
  /** Present if a private checkout has work that the host lacks. */
  readonly hasUnfetchedWork?: true;
}

interface EventLog {
  /** The nodes whose events were selected, or null for all nodes. */
  readonly nodes: readonly string[] | null;
  readonly recent: readonly RecordedEvent[];
  /** Every event of the lab, so that a follower can tell which are new. */
  readonly seen: readonly RecordedEvent[];
}

interface LogRequest {
  readonly node: string | null;
  readonly lines: number;
}

interface NodeLogRequest extends LogRequest {
  readonly source: 'serial' | 'qemu' | 'provision';
}

interface NodeLog {
  readonly node: string;
  readonly path: string;
  readonly text: string;
}

export async function status(
  request: NodesRequest & { readonly check?: boolean },
  caller: OperationContext,
): Promise<Result<StatusReport>> {
  const context = readingStateOnce(caller);
  const scope = await selectNodes(request, context);
  if (!scope.ok) return scope;
  const engine = await import('../../engine/commands/state/status.ts');
  const query = { scope: scope.value, ...(request.check === true && { check: { signal: context.signal } }) };
  return withPorts(context, (ports) => engine.status(ports, query));
}

/** What `list` shows of a lab. */
export function summarize(_request: EmptyRequest, context: OperationContext): Promise<Result<Summary>> {
  return withPorts(context, async (ports) => {
    const engine = await import('../../engine/commands/state/status.ts');
    const { vmSearch = {} } = context;
    const listVms = (pid?: number) =>
      pid === undefined ? (vmSearch.found ??= ports.hypervisor.listVms()) : ports.hypervisor.listVms(pid);
    const report = await engine.observeLab({ ...ports, hypervisor: { ...ports.hypervisor, listVms } }, null);
    if (!report.ok) return report;
    const { note, unregistered, observed } = report.value;
    const nodes = observed.map((node) => ({ name: node.record.name, state: engine.observedNodeState(node) }));
    const first = nodes[0]?.state ?? (unregistered.length > 0 ? 'unknown' : 'empty');
    const state = nodes.every((node) => node.state === first) ? first : 'mixed';
    const { findWork } = await import('../../engine/checkouts/work.ts');
    const work = await Promise.all(observed.map(({ record }) => findWork({ ports, record })));
    const mark = work.flat().some(isUnfetched) && ({ hasUnfetchedWork: true } as const);
    return ok({ diskBytes: await labRegistry.diskUsageBytes(ports.layout.home), state, nodes, note, ...mark });
  });
}

export async function networkStatus(
  { file }: Pick<ManifestLocation, 'file'>,
  context: OperationContext,
): Promise<Result<NetworkStatus>> {
  const network = await import('../host-network.ts');
  return withPorts(context, (ports) => network.networkStatus(ports, { file, cwd: context.cwd }));
}

/** See `lastManifestPath`. */
export async function findManifestPath(
  _request: EmptyRequest,
  context: OperationContext,
): Promise<Result<ManifestOptions>> {
  const ports = context.readOnlyPorts();
  if (!ports.ok) return ports;
  const image = (await lastManifest(ports.value.store))?.image;
  const file = await lastManifestPath(ports.value, context.cwd, context.selected?.project);
  return ok({ file, ...(image !== undefined && { image }) });
}

export async function history(_request: EmptyRequest, context: OperationContext): ReturnType<typeof History.history> {
  const ports = context.readOnlyPorts();
  const engine = await import('../../engine/commands/state/history.ts');
  return ports.ok ? engine.history(ports.value) : ports;
}

export async function showOperation(
  { id }: { readonly id: string },
  context: OperationContext,
): ReturnType<typeof History.operationDetails> {
  const ports = context.readOnlyPorts();
  const { operationDetails } = await import('../../engine/commands/state/history.ts');
  return ports.ok ? operationDetails(ports.value, id) : ports;
}

export async function listSnapshots(
  _request: EmptyRequest,
  context: OperationContext,
): Promise<Result<SnapshotListReport>> {
  return withPorts(context, (await import('../../engine/commands/snapshots/snapshot.ts')).listSnapshots);
}

export async function listDisks(_request: EmptyRequest, context: OperationContext): ReturnType<typeof Disks.listDisks> {
  return withPorts(context, (await import('../../engine/commands/disks/read.ts')).listDisks);
}

export async function exportDisk(
  request: Omit<Disks.DiskExportRequest, 'signal'>,
  context: OperationContext,
): ReturnType<typeof Disks.exportDisk> {
  const node = await selectNode({ name: request.node, command: 'disk export', ownsDisk: true }, context);
  if (!node.ok) return node;
  const disks = await import('../../engine/commands/disks/read.ts');
  return withPorts(context, (ports) =>
    disks.exportDisk(ports, { ...request, node: node.value, signal: context.signal }),
  );
}

export async function readEventLog({ node, lines }: LogRequest, caller: OperationContext): Promise<Result<EventLog>> {
  const context = readingStateOnce(caller);
  const members = node === null ? ok(null) : await groupMembers({ name: node }, context);
  if (!members.ok) return members;
  const nodes = members.value ?? (node === null ? null : [node]);
  const ports = await context.ports();
  if (!ports.ok) return ports;
  const { readStateOrLastValid, requireRegistered } = await import('../../engine/inspect/orphans.ts');
  const { matchesEventQuery } = await import('../../engine/commands/state/history.ts');
  const read = await readStateOrLastValid(ports.value);
  if (!read.ok) return read;
  const { state, note } = read.value;
  if (note !== null) ports.value.events.emit({ kind: 'note', text: note });
  if (state === null) {
    const registered = await requireRegistered(ports.value, null, 'all');
    if (!registered.ok) return registered;
  }
  const seen = state?.events ?? [];
  const matching = seen.filter((event) => matchesEventQuery(event, { nodes }));
  return ok({ nodes, seen, recent: lines === 0 ? [] : matching.slice(-lines) });
}

/** Reports the recent events and then the new ones, until the signal aborts. */
export async function followEventLog(request: LogRequest, context: OperationContext): Promise<Result<null>> {
  const log = await readEventLog(request, context);
  if (!log.ok) return log;
  const { nodes, recent, seen } = log.value;
  const { followEvents } = await import('../../engine/commands/state/history.ts');
  return withPorts(context, async (ports) => {
    if (recent.length > 0) await context.onLog?.({ events: recent });
    for await (const events of followEvents(ports, { nodes, seen, signal: context.signal }))
      await context.onLog?.({ events });
    return ok(null);
  });
}

export async function readNodeLog(
  { node, source, lines }: NodeLogRequest,
  caller: OperationContext,
): Promise<Result<NodeLog>> {
  const context = readingStateOnce(caller);
  const selected = await selectOptionalNode(node, 'logs', context);
  if (!selected.ok) return selected;
  const ports = await context.ports();
  if (!ports.ok) return ports;
  const { findNode } = await import('../../engine/commands/guests/access.ts');
  const found = await findNode(ports.value, { node: selected.value, command: 'logs' });
  if (!found.ok) return found;
  const { name, folder } = found.value.record;
  const path = ports.value.layout.absolute(labPaths[`${source}Log`](folder));
  const tail = await ports.value.logs.tail(path, lines);
  if (!tail.ok) return tail;
  if (tail.value === null) return fail(failure('log_absent', { node: name, source }));
  return ok({ node: name, path, text: tail.value });
}

/** Reports the last lines of the log and then its new text, until the signal aborts. */
export async function followNodeLog(request: NodeLogRequest, context: OperationContext): Promise<Result<null>> {
  const log = await readNodeLog(request, context);
  if (!log.ok) return log;
  return withPorts(context, async ({ logs }) => {
    const chunks = logs.follow(log.value.path, { lines: request.lines, signal: context.signal });
    for await (const text of chunks) await context.onLog?.({ text });
    return ok(null);
  });
}
