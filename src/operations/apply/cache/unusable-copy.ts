// Repeats a command without its template, after the nodes from that template have failed to start.
import type { Uuid } from '../../../core/base/primitives.ts';
import { mapValues } from '../../../core/base/schema.ts';
import { frozenFiles } from '../../../core/copy/model.ts';
import { ok, type Result } from '../../../core/errors/result.ts';
import { affectedByPlan, allDataOf, discardedByGrants } from '../../../core/plan/discarded-data.ts';
import type { OperationReport } from '../../../core/report/reports.ts';
import { allInstances, existingInstances } from '../../../core/state/queries.ts';
import { converge, type PreparedPlan } from '../../../engine/converge/converge.ts';
import { destroy } from '../../../engine/lifecycle/destroy.ts';
import { holdLock } from '../../../engine/runtime/lock.ts';
import type { EnginePorts, PlannedRequest } from '../../../engine/runtime/ports.ts';
import type { TemplateStart } from './lookup.ts';

interface FailedStart {
  /** The first attempt, as it was confirmed. */
  readonly prepared: PreparedPlan;
  readonly start: TemplateStart;
  /** Called once the second attempt is certain. */
  readonly onBoot: () => void;
}

/**
 * Discards only the data that the user has confirmed, and the instances of the first attempt, which have run no step.
 * Returns null if that is impossible.
 */
export async function bootInsteadOfCopies(
  ports: EnginePorts,
  request: PlannedRequest,
  { prepared, start, onBoot }: FailedStart,
): Promise<Result<OperationReport> | null> {
  const state = await ports.store.read();
  if (!state.ok || state.value === null) return null;
  const before = new Set((prepared.state === null ? [] : allInstances(prepared.state)).map(({ uuid }) => uuid));
  const added = existingInstances(state.value).filter(({ uuid }) => !before.has(uuid));
  const files = frozenFiles(start.frozen);
  const copies = added.filter(({ origin }) => origin !== undefined && files.includes(origin.rootLayer));
  // Another command has added or replaced one of these nodes.
  if (added.some((record) => start.nodes.includes(record.name) && !copies.includes(record))) return null;
  const copiedData = copies.flatMap(allDataOf);
  const repeated = { ...request, yes: true, expectPlan: null };
  if (request.command === 'up') {
    if (!(await destroyCopies(ports, request, copiedData))) return null;
    onBoot();
    return converge(ports, repeated);
  }
  onBoot();
  const confirmed = discardedByGrants(prepared.state, prepared.grants);
  const mayAffect = [...affectedByPlan(prepared), ...copiedData, ...added.map(({ uuid }) => uuid)];
  return converge(ports, { ...repeated, mayAffect, deletePersistent: [...confirmed, ...copiedData] });
}

/** Rolls back a creation that never finished. Refuses if the lab has other data than `copiedData`. */
async function destroyCopies(
  ports: EnginePorts,
  request: PlannedRequest,
  copiedData: readonly Uuid[],
): Promise<boolean> {
  const { signal, parallel } = request;
  const discarded = await holdLock(ports, { command: 'up', signal }, async (locked): Promise<Result<boolean>> => {
    const { state } = locked.heldLock;
    const { lab, retained } = state;
    const instances = existingInstances(state);
    // A copy that never ran has been rolled back already.
    if (instances.length + retained.length === 0) return ok(true);
    if (lab === null || retained.length > 0 || instances.some(({ uuid }) => !copiedData.includes(uuid)))
      return ok(false);
    const applied = mapValues(lab.applied, (node) => ({ ...node, protect: false }));
    const unprotected = await locked.heldLock.commit((current) => ({ ...current, lab: { ...lab, applied } }));
    if (!unprotected.ok) return unprotected;
    const everything = { scope: null, force: true, yes: true, deletePersistent: true, expectPlan: null };
    const destroyed = await destroy(locked, { ...everything, signal, parallel });
    return ok(destroyed.ok && destroyed.value.status === 'complete');
  });
  return discarded.ok && discarded.value;
}
