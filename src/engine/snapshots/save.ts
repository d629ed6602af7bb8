// Saves nodes at one instant, for a snapshot or a copy: pauses them, saves each, and continues them.
import { all, fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { type AuthorizedSave, snapshotActions, type SnapshotGrant } from '../../core/plan/authorize-snapshot.ts';
import { vmRefusals } from '../../core/plan/vm-conditions.ts';
import { has9pShares } from '../../core/shares/model.ts';
import { diskPath } from '../../core/spec/disks.ts';
import type { LabState } from '../../core/state/model.ts';
import { recordedPower } from '../../core/state/power.ts';
import { allDisks } from '../../core/state/resources.ts';
import { type LabSnapshot, type SavedNode, snapshotTag } from '../../core/state/saved-vm.ts';
import { findLabSnapshot, newSavedNode, setSnapshot, updateSnapshot } from '../../core/state/snapshots.ts';
import { storedArguments } from '../../core/state/stored-arguments.ts';
import { requireNoDiskLoss } from '../inspect/disks.ts';
import { requireVms } from '../inspect/vms.ts';
import { checkMemorySavable, checkMemorySpace, findMemoryBlockers, requireFreeSpace } from '../preflight/saved-vm.ts';
import { checkNodeFiles } from '../preflight/storage.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { inspectDisks } from '../steps/disks.ts';
import { flushGuest } from '../steps/saved-vm.ts';
import { findPaused } from './command.ts';
import type { SnapshotWork } from './operation.ts';

/** Covers the snapshot's tables, and the clusters that the guest copies as soon as it writes again. */
const bytesPerDisk = 16 * 2 ** 20;

interface SaveRequest {
  readonly name: string;
  readonly scope: readonly string[] | null;
  readonly diskOnly: boolean;
  readonly signal: AbortSignal;
}

export interface PreparedSave extends Omit<AuthorizedSave, 'replaced'> {
  readonly nodes: readonly SavedNode[];
  /** The selected nodes that have a VM process. */
  readonly running: readonly SnapshotGrant[];
  /** The running nodes whose memory is saved. */
  readonly withMemory: readonly SnapshotGrant[];
  /** The paused nodes, including unselected nodes that an interrupted save of this snapshot left paused. */
  readonly paused: readonly SnapshotGrant[];
}

/** `memory` selects the running nodes whose memory is saved. `all` fails if that is impossible for any of them. */
export async function prepareSave(
  ports: EnginePorts,
  memory: 'all' | 'savable' | 'none',
  { grants, leftovers, replaced }: AuthorizedSave,
): Promise<Result<PreparedSave>> {
  const affected = [...grants, ...leftovers];
  const evidence = await requireVms(ports, 'change', affected);
  if (!evidence.ok) return evidence;
  const halted = grants.flatMap(({ record }) =>
    vmRefusals({ record, evidence: evidence.value.get(record.uuid) }, 'save'),
  );
  if (halted.length > 0) return fail(...halted);
  const running = grants.filter(({ record }) => evidence.value.get(record.uuid)?.kind === 'running');
  const inspected = await Promise.all(
    grants.map((grant) =>
      inspectNode(ports, grant, { wasRunning: running.includes(grant), mayReplace: replaced.includes(grant.record) }),
    ),
  );
  const failures = inspected.flatMap((each) => (each.ok ? [] : each.failures));
  if (failures.length > 0) return fail(...failures);
  const nodes = inspected.flatMap((each) => (each.ok ? [each.value] : []));
  const candidates = memory === 'none' ? [] : running;
  const selected = memory === 'savable' ? await selectSavable(ports, candidates) : ok(candidates);
  if (!selected.ok) return selected;
  const withMemory = selected.value;
  const records = withMemory.map(({ record }) => record);
  let savable: Result<void>;
  if (records.length === 0) savable = await checkDiskSpace(ports, nodes);
  else if (memory === 'savable') savable = await checkMemorySpace(ports, records);
  else savable = await checkMemorySavable(ports, records, 'snapshot');
  if (!savable.ok) return savable;
  return ok({ grants, leftovers, nodes, running, withMemory, paused: findPaused(affected, evidence.value) });
}

async function selectSavable(
  ports: EnginePorts,
  grants: readonly SnapshotGrant[],
): Promise<Result<readonly SnapshotGrant[]>> {
  const blockers = all(await Promise.all(grants.map(({ record }) => findMemoryBlockers(ports, record))));
  if (!blockers.ok) return blockers;
  const savable: SnapshotGrant[] = [];
  for (const [index, grant] of grants.entries()) {
    const problem = blockers.value[index]?.join('; ') ?? '';
    if (problem === '') savable.push(grant);
    else ports.events.emit({ kind: 'note', text: `${grant.record.name}: its memory cannot be saved: ${problem}` });
  }
  return ok(savable);
}

async function inspectNode(
  ports: EnginePorts,
  { record, snapshot }: SnapshotGrant,
  { wasRunning, mayReplace }: { readonly wasRunning: boolean; readonly mayReplace: boolean },
): Promise<Result<SavedNode>> {
  const { name: node } = record;
  if (wasRunning && recordedPower(record) !== 'running')
    return fail(failure('change_unfinished', { node, change: 'start', next: ['start', node] }));
  const problems = await checkNodeFiles(ports, record);
  if (problems.length > 0) return fail(...problems);
  const intact = wasRunning
    ? requireNoDiskLoss(ports, record, 'all')
    : await inspectDisks({ name: node, ports }, record);
  if (!intact.ok) return intact;
  const tag = snapshotTag(snapshot);
  let diskBytes = 0;
  for (const { disk, file } of allDisks(record)) {
    if (file === null) continue;
    const image = await ports.hypervisor.inspectImage(ports.layout.absolute(file));
    if (!image.ok) return image;
    // A reattached disk can hold snapshots that the lab no longer lists.
    if (disk !== null && !mayReplace && image.value.snapshots.some(({ name }) => name === tag))
      return fail(failure('snapshot_name_taken', { snapshot, disk: { node, path: diskPath(record.spec, disk), tag } }));
    diskBytes += image.value.actualSizeBytes;
  }
  return ok(newSavedNode(record, { wasRunning, diskBytes }));
}

function checkDiskSpace(ports: EnginePorts, nodes: readonly SavedNode[]): Promise<Result<void>> {
  return requireFreeSpace(ports, nodes.flatMap(({ disks }) => disks).length * bytesPerDisk);
}

/** Has the guests write their caches to disk, and returns the work that saves them. The caller must hold the lock. */
export async function beginSave(
  ports: EnginePorts,
  current: LabState,
  { name, scope: requested, diskOnly, signal }: SaveRequest,
  { grants, leftovers, nodes, running, withMemory, paused }: PreparedSave,
): Promise<SnapshotWork> {
  // `disk restore` and `disk export` read the saved disks without the memory that caches recent writes.
  const toFlush = running.filter((grant) => !paused.includes(grant));
  await Promise.all(toFlush.map(({ record }) => flushGuest(ports, record, signal)));
  const toUnmount = toFlush.filter((grant) => withMemory.includes(grant) && has9pShares(grant.record));
  const scope = nodes.map((node) => node.name);
  // Unselected nodes from an interrupted save stay listed until the end, so that a crash cannot orphan their data.
  const earlier = findLabSnapshot(current, name)?.nodes.filter((node) => !scope.includes(node.name)) ?? [];
  const incompleteSnapshot = { name, createdAt: ports.clock.now(), complete: false, nodes: [...nodes, ...earlier] };
  const markComplete = (snapshot: LabSnapshot): LabSnapshot => ({
    ...snapshot,
    complete: true,
    nodes: snapshot.nodes.filter((node) => scope.includes(node.name)),
  });
  const continueAll = {
    actions: snapshotActions('continue_vm', [...new Set([...running, ...paused])]),
    together: true,
  };
  const save = (grant: SnapshotGrant) =>
    snapshotActions(withMemory.includes(grant) ? 'save_vm' : 'save_disks', [grant]);
  const asked = storedArguments({ name, diskOnly, scope: requested });
  return {
    header: { command: 'snapshot save', asked, scope },
    phases: [
      { actions: snapshotActions('delete_saved_vm', leftovers) },
      { actions: snapshotActions('unmount_shares', toUnmount) },
      { actions: snapshotActions('pause_vm', running), together: true },
      // A new snapshot in its disks would invalidate the memory of a suspended node.
      { actions: grants.filter(({ record }) => record.suspended === undefined).flatMap(save) },
    ],
    always: continueAll,
    // On a full disk, a guest can stall again until the partial data is deleted.
    rollback: [{ actions: snapshotActions('delete_saved_vm', [...grants, ...leftovers]) }, continueAll],
    onOpen: (state) => setSnapshot(state, name, incompleteSnapshot),
    onClose: (state, outcome) => {
      if (outcome === 'unfinished') return state;
      return outcome === 'complete' ? updateSnapshot(state, name, markComplete) : setSnapshot(state, name, null);
    },
    reportedAction: 'saved',
  };
}
