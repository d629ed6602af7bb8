// Steps that save, revert and delete one node's part of a lab snapshot.
import { ok, type Result } from '../../core/errors/result.ts';
import { withKeptClock } from '../../core/guest/wake.ts';
import type { ActionOf } from '../../core/plan/actions.ts';
import { hasWatcher } from '../../core/shares/watch.ts';
import { retainedDisksOf } from '../../core/state/disks.ts';
import type { LabState } from '../../core/state/model.ts';
import { updateInstance } from '../../core/state/nodes.ts';
import type { Running } from '../../core/state/permits.ts';
import { type LabSnapshot, snapshotTag } from '../../core/state/saved-vm.ts';
import {
  beginRestore,
  findLabSnapshot,
  finishRestore,
  revertNode,
  updateSnapshot,
  withoutMemory,
} from '../../core/state/snapshots.ts';
import { advanceClock } from '../inspect/clocks.ts';
import { watchWriters } from '../shares/saved-memory.ts';
import { wakeShares } from '../shares/wake.ts';
import { type Effect, getNodeRecord, type NodeContext, vmTarget } from '../runtime/context.ts';
import type { StepUpdate } from '../runtime/step-runner.ts';
import { remountShares, unmountShares } from './saved-shares.ts';
import { savedFiles, saveNode } from './saved-vm.ts';

/** Setting the clock is no more exact than this. */
const minLagMs = 100;

const unmountSharesForSnapshot: Effect<'unmount_shares'> = async (context, permit, record) => {
  const unmounted = await unmountShares(context, permit, record, 'snapshot');
  return unmounted.ok ? ok({}) : unmounted;
};

const pauseVm: Effect<'pause_vm'> = async (context, permit) => {
  const { hypervisor, layout } = context.ports;
  const record = getNodeRecord(context);
  const steps = context.session.state.operation?.steps ?? [];
  const savesMemory = steps.some(({ action }) => action.kind === 'save_vm' && action.uuid === record.uuid);
  const requireNoWriter = savesMemory ? await watchWriters(context.ports, record, 'snapshot') : null;
  const paused = await hypervisor.pause(permit, vmTarget(layout, record), context.together);
  const safe = paused.ok ? (requireNoWriter?.() ?? paused) : paused;
  return safe.ok ? ok({}) : safe;
};

const continueVm: Effect<'continue_vm'> = async (context, permit, recordUpdate) => {
  const { hypervisor, layout } = context.ports;
  const record = getNodeRecord(context);
  const resumed = await hypervisor.cont(permit, vmTarget(layout, record), context.together);
  if (!resumed.ok) return resumed;
  const lagMs = pauseLengthMs(context);
  await wakeShares(context.ports, record);
  const mounted = await remountShares(context, permit, recordUpdate);
  if (!mounted.ok) return mounted;
  // Each pause is within the tolerance of the clock, but their sum is not. A watcher adds the lost time by itself.
  const isLeftAlone = hasWatcher(context.session.state, record) || record.guestSetup.outputs.keepClock === true;
  if (lagMs >= minLagMs && !isLeftAlone) await advanceClock(context.ports, record, { lagMs, signal: context.signal });
  return ok({});
};

/** The time since this operation paused the node. Zero if it did not, or has already continued the node. */
function pauseLengthMs({ name, ports, session }: NodeContext): number {
  const last = session.state.operation?.steps.findLast(
    ({ action, state }) =>
      action.node === name && state === 'complete' && ['pause_vm', 'continue_vm'].includes(action.kind),
  );
  if (last?.action.kind !== 'pause_vm' || last.endedAt === null) return 0;
  return Date.parse(ports.clock.now()) - Date.parse(last.endedAt);
}

async function saveVm(
  context: NodeContext,
  permit: Running<ActionOf<'save_vm' | 'save_disks'>>,
): Promise<Result<StepUpdate>> {
  const contents = permit.kind === 'save_vm' ? 'memory' : 'disks';
  const saved = await saveNode(context, permit, { tag: snapshotTag(permit.snapshot), contents });
  if (!saved.ok) return saved;
  const { memory } = saved.value;
  const addMemory = (snapshot: LabSnapshot): LabSnapshot => ({
    ...snapshot,
    nodes: snapshot.nodes.map((node) => (node.uuid === permit.uuid ? { ...node, memory } : node)),
  });
  return ok({ change: (state) => updateSnapshot(state, permit.snapshot, addMemory) });
}

/**
 * Reverts the disks of a stopped node. All nodes of the restore are marked before the first disk changes, and the commit
 * that completes the last revert releases them together.
 */
const revertDisks: Effect<'revert_disks'> = async (context, permit, record) => {
  const { hypervisor, identifiers, layout } = context.ports;
  const { operation } = context.session.state;
  const options = operation?.asked?.options ?? [];
  const found = findLabSnapshot(context.session.state, permit.snapshot);
  const snapshot = found !== undefined && options.includes('--disk-only') ? withoutMemory(found) : found;
  const saved = snapshot?.nodes.find(({ uuid }) => uuid === permit.uuid);
  if (snapshot === undefined || saved === undefined || operation === null)
    throw new Error(`${context.name} is not in snapshot ${permit.snapshot}`);
  const marked = await record({ change: (state) => beginRestore(state, snapshot.name, operation.scope) });
  if (!marked.ok) return marked;
  const files = savedFiles(layout, getNodeRecord(context), snapshotTag(snapshot.name));
  const reverted = await hypervisor.revertDisks(permit, files);
  if (!reverted.ok) return reverted;
  const isKept = saved.memory !== null && options.includes('--keep-clock');
  const recordClock = updateInstance(permit, (instance) => withKeptClock(instance, { isKept }));
  return ok({
    change: (state) => {
      const next = revertNode(recordClock(state), saved, identifiers.sha256);
      return countUnfinishedReverts(state) === 1 ? finishRestore(next, snapshot, operation.scope) : next;
    },
  });
};

function countUnfinishedReverts({ operation }: LabState): number {
  return (operation?.steps ?? []).filter(({ action, state }) => action.kind === 'revert_disks' && state !== 'complete')
    .length;
}

const deleteSavedVm: Effect<'delete_saved_vm'> = async (context, permit) => {
  const { hypervisor, layout } = context.ports;
  const record = getNodeRecord(context);
  const { state } = context.session;
  const saved = findLabSnapshot(state, permit.snapshot)?.nodes.flatMap(({ disks }) => disks) ?? [];
  const detachedDisks = retainedDisksOf(state, record.name)
    .filter(({ diskUuid }) => saved.some((disk) => disk.diskUuid === diskUuid))
    .map(({ file }) => layout.absolute(file));
  const files = { ...savedFiles(layout, record, snapshotTag(permit.snapshot)), detachedDisks };
  const deleted = await hypervisor.deleteSavedVm(permit, vmTarget(layout, record), files);
  return deleted.ok ? ok({}) : deleted;
};

export const snapshotEffects = {
  unmount_shares: unmountSharesForSnapshot,
  pause_vm: pauseVm,
  continue_vm: continueVm,
  save_vm: saveVm,
  save_disks: saveVm,
  revert_disks: revertDisks,
  delete_saved_vm: deleteSavedVm,
};
