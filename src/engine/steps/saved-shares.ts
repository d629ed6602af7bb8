// Unmounts the 9p shares of a guest before a save, and mounts them again if the guest continues. After a load or a
// crash, the mark in the state makes guest setup mount them.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { isRemountDue, withRemountDue } from '../../core/guest/wake.ts';
import type { Action } from '../../core/plan/actions.ts';
import { has9pShares } from '../../core/shares/model.ts';
import { updateInstance } from '../../core/state/nodes.ts';
import type { Running } from '../../core/state/permits.ts';
import { runShareScript } from '../shares/unmount-script.ts';
import { getNodeRecord, type NodeContext } from '../runtime/context.ts';
import type { RecordUpdate, StepUpdate } from '../runtime/step-runner.ts';

/** The guest must be executing. Call `remountShares` after a failure too. */
export async function unmountShares(
  context: NodeContext,
  permit: Running<Action>,
  recordUpdate: RecordUpdate,
  purpose: 'snapshot' | 'suspend',
): Promise<Result<void>> {
  const record = getNodeRecord(context);
  if (!has9pShares(record)) return ok(undefined);
  const marked = await recordUpdate(markRemount(permit, { isDue: true }));
  if (!marked.ok) return marked;
  const busy = await runShareScript(context.ports, record, 'unmount');
  if (!busy.ok) return busy;
  if (busy.value === null) return ok(undefined);
  return fail(failure('memory_not_savable', { node: record.name, problem: busy.value, purpose }));
}

export async function remountShares(
  context: NodeContext,
  permit: Running<Action>,
  recordUpdate: RecordUpdate,
): Promise<Result<void>> {
  const record = getNodeRecord(context);
  if (!isRemountDue(record)) return ok(undefined);
  const mounted = await runShareScript(context.ports, record, 'mount');
  return mounted.ok ? recordUpdate(markRemount(permit, { isDue: false })) : mounted;
}

function markRemount(permit: Running<Action>, mark: { readonly isDue: boolean }): StepUpdate {
  return { change: updateInstance(permit, (instance) => withRemountDue(instance, mark)) };
}
