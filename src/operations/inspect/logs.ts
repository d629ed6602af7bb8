// Reads and follows the logs of a lab: its events, the files of a node, and the destinations that the gateway has refused.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { refusalLine } from '../../core/network/refusals.ts';
import type { RecordedEvent } from '../../core/state/model.ts';
import { labPaths } from '../../core/state/paths.ts';
import { findNode } from '../../engine/guests/guests.ts';
import { findRefused, latest, type NetworkLog } from '../../engine/guests/network-log.ts';
import { followEvents, matchesEventQuery } from '../../engine/inspect/history.ts';
import { readStateOrLastValid, requireRegistered } from '../../engine/inspect/orphans.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { groupMembers } from '../../lab/node-selection.ts';
import type { LabRequest } from '../specs.ts';

const followIntervalMs = 1000;

/** Returns the recent events. */
export async function readEventLog(
  ports: LabPorts,
  { node, lines, follow, signal }: LabRequest<'event log'>,
  context: OperationContext,
): Promise<Result<readonly RecordedEvent[]>> {
  const members = node === null ? ok(null) : await groupMembers({ name: node }, context);
  if (!members.ok) return members;
  const nodes = members.value ?? (node === null ? null : [node]);
  const read = await readStateOrLastValid(ports);
  if (!read.ok) return read;
  const { state, note } = read.value;
  if (note !== null) ports.events.emit({ kind: 'note', text: note });
  if (state === null) {
    const registered = await requireRegistered(ports, null, 'all');
    if (!registered.ok) return registered;
  }
  const seen = state?.events ?? [];
  const recent = latest(
    seen.filter((event) => matchesEventQuery(event, { nodes })),
    lines,
  );
  if (!follow) return ok(recent);
  if (recent.length > 0) await context.onLog?.({ events: recent });
  for await (const events of followEvents(ports, { nodes, seen, signal })) await context.onLog?.({ events });
  return ok(recent);
}

export async function readNodeLog(
  ports: LabPorts,
  { node, source, lines, follow, signal }: LabRequest<'node log'>,
  { onLog }: OperationContext,
): Promise<Result<{ readonly node: string; readonly text: string }>> {
  const found = await findNode(ports, { node, command: 'logs' });
  if (!found.ok) return found;
  const { name, folder } = found.value.record;
  const path = ports.layout.absolute(labPaths[`${source}Log`](folder));
  const tail = await ports.logs.tail(path, lines);
  if (!tail.ok) return tail;
  if (tail.value === null) return fail(failure('log_absent', { node: name, source }));
  if (follow) for await (const text of ports.logs.follow(path, { lines, signal })) await onLog?.({ text });
  return ok({ node: name, text: tail.value });
}

/** With `follow`, prints an entry again whenever its count has grown. */
export async function readNetworkLog(
  ports: LabPorts,
  { scope, lines, follow, signal }: LabRequest<'network log'>,
  { onLog }: OperationContext,
): Promise<Result<NetworkLog>> {
  let log = await findRefused(ports, scope, follow ? Infinity : lines);
  let seen: ReadonlySet<string> | undefined;
  while (follow && log.ok) {
    const all = log.value.refused.map(refusalLine);
    const added = seen === undefined ? latest(all, lines) : all.filter((line) => seen?.has(line) === false);
    if (added.length > 0) await onLog?.({ text: added.join('') });
    seen = new Set(all);
    await ports.clock.sleep(followIntervalMs, signal);
    if (signal.aborted) break;
    log = await findRefused(ports, scope);
  }
  return log;
}
