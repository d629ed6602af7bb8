// Reads a lab's operation history and follows its events. Nothing here takes the lock.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { operationHistory, pastOperation } from '../../core/report/history.ts';
import type { HistoryReport, OperationHistory } from '../../core/report/reports.ts';
import { maxEvents, type ArchivedOperation, type RecordedEvent } from '../../core/state/model.ts';
import type { StateStore } from '../../ports/state.ts';
import { readStateOrLastValid } from './orphans.ts';
import type { EnginePorts } from '../runtime/ports.ts';

const pollIntervalMs = 500;

type HistoryPorts = { readonly store: StateStore };

interface OperationList {
  readonly note: string | null;
  /** Newest first, including the open operation. */
  readonly operations: readonly ArchivedOperation[];
  readonly damaged: HistoryReport['damaged'];
}

/** Summarizes all operations, newest first. */
export async function history(ports: HistoryPorts): Promise<Result<HistoryReport>> {
  const found = await findOperations(ports);
  if (!found.ok) return found;
  const { note, operations, damaged } = found.value;
  return ok({ note, operations: operations.map(({ operation }) => pastOperation(operation)), damaged });
}

/** Returns the details of one operation, given its UUID or a unique prefix of it. */
export async function operationDetails(ports: HistoryPorts, id: string): Promise<Result<OperationHistory>> {
  const found = await findOperations(ports);
  if (!found.ok) return found;
  const matching = found.value.operations.filter(({ operation }) => operation.id.startsWith(id.toLowerCase()));
  const [match] = matching;
  if (match !== undefined && matching.length === 1) return ok(operationHistory(match));
  return fail(failure('operation_unknown', { id, matching: matching.map(({ operation }) => operation.id) }));
}

/** Lists the open operation, if any, followed by the archived operations, newest first. */
export async function findOperations({ store }: HistoryPorts): Promise<Result<OperationList>> {
  const archive = await store.operations();
  if (!archive.ok) return archive;
  const { operations: closed, damaged } = archive.value;
  const state = await readStateOrLastValid({ store });
  // The archive is still useful when the state is unreadable.
  if (!state.ok) return ok({ note: null, operations: closed, damaged });
  const open = state.value.state?.operation ?? null;
  // An operation is archived just before it is closed in the state. If it is in both, the archived copy is newer.
  const isUnarchived = open !== null && !closed.some(({ operation }) => operation.id === open.id);
  const current = isUnarchived ? [{ operation: open, inputs: await store.savedManifestPath(open) }] : [];
  return ok({ note: state.value.note, operations: [...current, ...closed], damaged });
}

interface EventQuery {
  /** Null selects all events. */
  readonly nodes: readonly string[] | null;
}

/**
 * Polls the state and yields the events that are not in `seen`, until the signal is aborted. A failed read is retried.
 * Events are missed if more occur between two polls than the state holds.
 */
export async function* followEvents(
  ports: Pick<EnginePorts, 'store' | 'clock'>,
  { nodes, seen, signal }: EventQuery & { readonly seen: readonly RecordedEvent[]; readonly signal: AbortSignal },
): AsyncGenerator<readonly RecordedEvent[]> {
  let knownKeys = new Set(seen.map(({ key }) => key));
  for (;;) {
    await ports.clock.sleep(pollIntervalMs, signal);
    if (signal.aborted) return;
    const state = await readStateOrLastValid(ports);
    if (!state.ok) continue;
    const events = state.value.state?.events ?? [];
    const added = events.filter((event) => !knownKeys.has(event.key) && matchesEventQuery(event, { nodes }));
    // Keep the keys from earlier polls, because reading damaged state falls back to an older version.
    knownKeys = new Set([...knownKeys, ...events.map(({ key }) => key)].slice(-2 * maxEvents));
    if (added.length > 0) yield added;
  }
}

export function matchesEventQuery(event: RecordedEvent, { nodes }: EventQuery): boolean {
  return nodes === null || (event.node !== null && nodes.includes(event.node));
}
