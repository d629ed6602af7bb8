// `stop --dry-run`. It has no prompt to show, because `stop` never asks.
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { LabState } from '../../core/state/model.ts';
import type { NodeNeed } from '../../engine/assess/needs.ts';
import { preferOrphanFailure } from '../../engine/inspect/orphans.ts';
import { previewNeeds, reviewLifecycleCommand } from '../../engine/lifecycle/lifecycle.ts';
import { noteIfBusy, type Preview, requireState } from '../../engine/runtime/mutation.ts';
import type { EnginePorts, StateRequest } from '../../engine/runtime/ports.ts';

/** Lists the nodes that would stop, and what each would lose. Takes no lock. */
export async function previewStop(ports: EnginePorts, request: StateRequest): Promise<Result<Preview>> {
  const state = await requireState(ports, 'stop');
  if (!state.ok) return state;
  const needs = await findNeeds(ports, state.value, request);
  if (!needs.ok) return markNothingChanged(needs);
  noteIfBusy(ports, state.value, 'stop');
  return ok({ lines: needs.value.flatMap((node) => describeStop(node, request)) });
}

async function findNeeds(
  ports: EnginePorts,
  state: LabState,
  request: StateRequest,
): Promise<Result<readonly NodeNeed[]>> {
  const change = { command: 'stop', request } as const;
  const grants = reviewLifecycleCommand(ports, change, state);
  if (!grants.ok) return preferOrphanFailure(ports, state, grants);
  return previewNeeds(ports, change, { state, grants: grants.value });
}

function describeStop({ name, need, record, evidence }: NodeNeed, { force }: StateRequest): readonly string[] {
  if (record === null) return [];
  const node = `node ${name} (${record.address})`;
  if (record.suspended !== undefined) return [`${node} ${force ? 'loses its suspended memory' : 'stays suspended'}`];
  if (need !== 'stop') return [];
  if (evidence?.kind === 'not_running') return [`${node} is cleaned up, as its VM has already ended`];
  return [`${node} ${force ? 'ends at once and loses its unwritten data' : 'shuts down'}`];
}
