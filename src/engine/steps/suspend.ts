// Steps that suspend a node and that delete its saved memory. `start_vm` resumes the node.
import { fail, ok, type Result } from '../../core/errors/result.ts';
import type { Action } from '../../core/plan/actions.ts';
import { notRunning } from '../../core/plan/blockers.ts';
import { updateInstance } from '../../core/state/nodes.ts';
import type { Running } from '../../core/state/permits.ts';
import { suspendTag } from '../../core/state/saved-vm.ts';
import { withSuspension } from '../../core/state/suspension.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { workOutputs } from '../checkouts/work.ts';
import { requireNoDiskLoss } from '../inspect/disks.ts';
import { type Effect, getNodeRecord, type NodeContext, vmTarget, awaitOtherNodes } from '../runtime/context.ts';
import type { RecordUpdate, StepUpdate } from '../runtime/step-runner.ts';
import { watchWriters } from '../shares/saved-memory.ts';
import { releaseHostResources } from './power.ts';
import { remountShares, unmountShares } from './saved-shares.ts';
import { flushGuest, isMemoryCurrent, savedFiles, saveNode } from './saved-vm.ts';

/** QEMU ends only after the saved memory is committed. Until then, a start simply continues the paused VM. */
const suspendVm: Effect<'suspend_vm'> = async (context, permit, record) => {
  const { hypervisor, layout } = context.ports;
  const work = await workOutputs(context);
  const saved = (await isMemoryCurrent(context)) ? ok(undefined) : await saveAndCommit(context, permit, record);
  if (!saved.ok) return saved;
  const ended = await hypervisor.terminate(permit, vmTarget(layout, getNodeRecord(context)));
  const released = ended.ok ? await releaseHostResources(context, permit) : ended;
  return released.ok ? ok({ outputs: { power: 'stopped', stoppedBy: null, isShuttingDown: null, ...work } }) : released;
};

/** If the save fails, the guest runs again with its shares. */
async function saveAndCommit(
  context: NodeContext,
  permit: Running<Action>,
  record: RecordUpdate,
): Promise<Result<void>> {
  const { guest, hypervisor, layout } = context.ports;
  const instance = getNodeRecord(context);
  const intact = requireNoDiskLoss(context.ports, instance, 'all');
  const begun = intact.ok
    ? await record({
        outputs: { suspendData: true },
        change: updateInstance(permit, (each) => withSuspension(each, null)),
      })
    : intact;
  if (!begun.ok) return begun;
  const vm = await hypervisor.observe(vmTarget(layout, instance));
  const isExecuting = vm.kind === 'running' && !vm.paused;
  // Keeps the disks current in case the memory is discarded.
  if (isExecuting) await flushGuest(context.ports, instance, context.signal);
  const unmounted = isExecuting ? await unmountShares(context, permit, record, 'suspend') : ok(undefined);
  const requireNoWriter = await watchWriters(context.ports, instance, 'suspend');
  // Closed while the guest runs, so that it does not keep a dead session.
  await guest.disconnect(instance.uuid);
  await awaitOtherNodes(context);
  const paused =
    vm.kind === 'running' && unmounted.ok
      ? await hypervisor.pause(permit, vmTarget(layout, instance), context.together)
      : unmounted;
  const safe = paused.ok ? requireNoWriter() : paused;
  const saved = safe.ok ? await saveNode(context, permit, { tag: suspendTag, contents: 'memory' }) : safe;
  if (saved.ok && saved.value.memory !== null)
    return record({ change: updateInstance(permit, (each) => withSuspension(each, saved.value)) });
  const resumed = await hypervisor.cont(permit, vmTarget(layout, instance));
  const continued = resumed.ok ? await remountShares(context, permit, record) : resumed;
  await record(await deleteSuspendData(context, permit));
  if (saved.ok) return fail(notRunning(context.session.state, instance, 'recorded'));
  return continued.ok ? saved : fail(...saved.failures, ...continued.failures);
}

/** Ends the suspension first, so that the state never refers to deleted memory. A snapshot keeps its own memory. */
const discardMemory: Effect<'discard_memory'> = async (context, permit, record) => {
  if (getNodeRecord(context).suspended !== undefined) {
    const ended = await record({ change: updateInstance(permit, (each) => withSuspension(each, null)) });
    if (!ended.ok) return ended;
  }
  return ok(await deleteSuspendData(context, permit));
};

/** Leftover data only takes space, so a failure is a warning. The next start or stop tries again. */
async function deleteSuspendData(context: NodeContext, permit: Running<Action>): Promise<StepUpdate> {
  const { events, hypervisor, layout } = context.ports;
  const instance = getNodeRecord(context);
  const files = savedFiles(layout, instance, suspendTag);
  const deleted = await hypervisor.deleteSavedVm(permit, vmTarget(layout, instance), files);
  if (deleted.ok) return { outputs: { suspendData: null } };
  events.emit({
    kind: 'warning',
    node: context.name,
    warning: warning('saved_memory_left', { causes: deleted.failures }),
  });
  return {};
}

export const suspendEffects = { suspend_vm: suspendVm, discard_memory: discardMemory };
