// Reads the destinations that the gateway has refused.
import { ok, type Result } from '../../core/errors/result.ts';
import { type Refusal, refusalLine } from '../../core/network/refusals.ts';
import { isFiltered } from '../../core/spec/nics.ts';
import { readRefusals } from '../inspect/refusals.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { findNodes } from './guests.ts';

export interface NetworkLog {
  readonly refused: readonly Refusal[];
  readonly text: string;
  /** The selected nodes that bypass the gateway, so that nothing is logged for them. */
  readonly unfiltered: readonly string[];
}

export async function findRefused(
  ports: EnginePorts,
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

export function latest<T>(entries: readonly T[], count: number): readonly T[] {
  return entries.slice(Math.max(0, entries.length - count));
}
