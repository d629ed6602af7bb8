// Operations that read the destinations that the gateway has refused.
import { ok, type Result } from '../../core/errors/result.ts';
import { type Refusal, refusalLine } from '../../core/network/refusals.ts';
import { isFiltered } from '../../core/spec/nics.ts';
import { type OperationContext, readingStateOnce, withPorts } from '../context.ts';
import { type NodesRequest, selectNodes } from './nodes.ts';

interface NetworkLogRequest extends NodesRequest {
  /** Keeps only this many of the latest entries. */
  readonly lines?: number | undefined;
}

export interface NetworkLog {
  readonly refused: readonly Refusal[];
  readonly text: string;
  /** The selected nodes that bypass the gateway, so that nothing is logged for them. */
  readonly unfiltered: readonly string[];
}

const followIntervalMs = 1000;

export async function readNetworkLog(
  request: NetworkLogRequest,
  caller: OperationContext,
): Promise<Result<NetworkLog>> {
  const context = readingStateOnce(caller);
  const scope = await selectNodes(request, context);
  if (!scope.ok) return scope;
  const { findNodes } = await import('../../engine/commands/guests/access.ts');
  const { readRefusals } = await import('../../engine/inspect/refusals.ts');
  return withPorts(context, async (ports) => {
    const lab = await findNodes(ports, { scope: scope.value, command: 'logs' });
    if (!lab.ok) return lab;
    const refused = latest(await readRefusals(ports, lab.value.state, lab.value.records), request.lines);
    const unfiltered = lab.value.records
      .filter(({ spec, labSettings }) => !isFiltered(spec, labSettings.runtime))
      .map(({ name }) => name);
    return ok({ refused, unfiltered, text: refused.map(refusalLine).join('') });
  });
}

/** Prints an entry again whenever its count has grown, until the signal aborts. */
export function followNetworkLog(
  { lines, ...request }: NetworkLogRequest,
  context: OperationContext,
): Promise<Result<null>> {
  return withPorts(context, async ({ clock }) => {
    let seen: ReadonlySet<string> | undefined;
    while (!context.signal.aborted) {
      const log = await readNetworkLog(request, context);
      if (!log.ok) return log;
      const all = log.value.refused.map(refusalLine);
      const added = seen === undefined ? latest(all, lines) : all.filter((line) => seen?.has(line) === false);
      if (added.length > 0) await context.onLog?.({ text: added.join('') });
      seen = new Set(all);
      await clock.sleep(followIntervalMs, context.signal);
    }
    return ok(null);
  });
}

function latest<T>(entries: readonly T[], count = Infinity): readonly T[] {
  return entries.slice(Math.max(0, entries.length - count));
}
