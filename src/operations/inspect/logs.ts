// Reads and follows the logs of a lab: its events, the files of a node, and the destinations that the gateway has refused.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { type Refusal, refusalLine } from '../../core/network/refusals.ts';
import { isFiltered } from '../../core/spec/nics.ts';
import type { RecordedEvent } from '../../core/state/model.ts';
import { labPaths } from '../../core/state/paths.ts';
import { followEvents, matchesEventQuery } from '../../engine/inspect/history.ts';
import { readStateOrLastValid, requireRegistered } from '../../engine/inspect/orphans.ts';
import { readRefusals } from '../../engine/inspect/refusals.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { groupMembers } from '../../lab/node-selection.ts';
import { findNode, findNodes } from '../access/guests.ts';
import type { LabRequest } from '../specs.ts';

export interface NetworkLog {
  readonly refused: readonly Refusal[];
  readonly text: string;
  /** The selected nodes that bypass the gateway, so that nothing is logged for them. */
  readonly unfiltered: readonly string[];
}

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

export async function findRefused(
  ports: LabPorts,
  scope: readonly string[] | null,
  lines = Infinity,
): Promise<Result<NetworkLog>> {
  const lab = await findNodes(ports, { scope, command: 'logs' });
  if (!lab.ok) return lab;
  const refused = latest(await readRefusals(ports, lab.value.state, lab.value.records), lines);
  const unfiltered = lab.value.records
    .filter(({ spec, labSettings }) => !isFiltered(spec, labSettings.runtime))
    .map(({ name }) => name);
  return ok({ refused, unfiltered, text: refused.map(refusalLine).join('') });
}

function latest<T>(entries: readonly T[], count: number): readonly T[] {
  return entries.slice(Math.max(0, entries.length - count));
}
