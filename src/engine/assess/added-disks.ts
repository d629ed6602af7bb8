// Decides where the data disks that a `reload` adds come from: a retained disk, or a new file.
import { failure, type Failure } from '../../core/errors/result.ts';
import type { StepGrant } from '../../core/plan/steps.ts';
import { finishRecreateCommand } from '../../core/report/history.ts';
import { addedDisks, attachableDisks, type DiskLayout, wantedLayout } from '../../core/state/disk-layout.ts';
import type { LabState, NodeRecord, RetainedDisk } from '../../core/state/model.ts';
import type { DiskToReattach } from '../preflight/findings.ts';
import { matchDisksToReattach } from '../preflight/storage.ts';
import type { EnginePorts } from '../runtime/ports.ts';

interface Reloaded {
  readonly grant?: StepGrant;
  readonly record: NodeRecord | null;
}

export function addedDisksToReattach(state: LabState | null, { grant, record }: Reloaded): readonly DiskToReattach[] {
  if (state === null || record === null || grant === undefined || !('disks' in grant)) return [];
  return matchDisksToReattach(state, addedDisks(record, grant.disks), attachableDisks(state, record, grant.disks));
}

/** Chooses the UUIDs of the new disks. Returns no fields if the list of disks stays the same. */
export function allocateAddedDisks(
  { identifiers }: EnginePorts,
  state: LabState,
  node: Reloaded,
): { readonly newDisks?: DiskLayout & { readonly retained: readonly RetainedDisk[] } } {
  const { grant, record } = node;
  if (record === null || grant === undefined || !('disks' in grant)) return {};
  const retained = addedDisksToReattach(state, node).map(({ disk }) => disk);
  const layout = wantedLayout(record, grant.disks, { retained, newUuid: () => identifiers.uuid() });
  return { newDisks: { ...layout, retained } };
}

/** The replacement of an interrupted recreate may hold a disk that the node should attach or detach. */
export function addedDiskRefusals(
  state: LabState | null,
  { grant }: { readonly grant: StepGrant },
): readonly Failure[] {
  const { node } = grant;
  if (state === null || !('disks' in grant) || (state.replacements[node]?.replacement ?? null) === null) return [];
  return [failure('change_unfinished', { node, change: 'recreate', next: finishRecreateCommand(state, node) })];
}
