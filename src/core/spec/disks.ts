// Rules for data disks: which are raw, when a damaged disk may be reformatted, and the names of safety snapshots.
import type { Instant } from '../base/primitives.ts';
import type { Resource } from '../state/resources.ts';
import { isSavedVmTag } from '../state/saved-vm.ts';
import type { DiskSpec, NodeSpec } from './spec.ts';
import { formatSize } from './units.ts';

/** The contents of a raw disk belong to the user. Paddock never formats, mounts or examines them. */
export function isRawDisk({ fs }: Pick<DiskSpec, 'fs'>): boolean {
  return fs === 'none';
}

/** Gives each disk the mount options that it has in `wanted`. */
export function withMountOptions(disks: readonly DiskSpec[], wanted: readonly DiskSpec[]): readonly DiskSpec[] {
  return disks.map((disk) => {
    const { options: _, ...rest } = disk;
    const { options } = wanted.find(({ id }) => id === disk.id) ?? disk;
    return { ...rest, ...(options && { options }) };
  });
}

export function hasRawDisk({ disks }: Pick<NodeSpec, 'disks'>, id: string): boolean {
  return disks.some((disk) => disk.id === id && isRawDisk(disk));
}

/** The names of the raw disks in `disks` that `other` also has, in the order in which the guest sees them. */
export function sharedRawDiskOrder(disks: readonly DiskSpec[], other: readonly DiskSpec[]): readonly string[] {
  const names = disks.filter(isRawDisk).map(({ path }) => path);
  return names.filter((name) => other.some(({ path }) => path === name));
}

/** Explains why a damaged disk must not be reformatted, or returns null if it may be. */
export function reformatBlocker(
  { outputs }: Pick<Resource, 'outputs'>,
  proof: string,
  snapshots: readonly { readonly name: string }[],
): string | null {
  // Check both: the user can delete the snapshot, and a state that an earlier release rebuilt lacks the flag.
  const wasRestored = outputs.restored === true || snapshots.some(isFromRestore);
  if (wasRestored)
    return 'it was restored from a snapshot, imported or adopted, or had injected errors, so you must repair it manually';
  // The state calls a reformat a `reset`. `resetProof` is the damage that led to the last reformat.
  const { reset, resetProof } = outputs;
  // Each retry would fail again and add a snapshot.
  if (reset === 'failed') return 'an earlier reformat failed, so you must repair it manually';
  // Different damage means that the interrupted reformat wrote data, so the snapshot may be the only copy.
  if (reset === 'begun' && resetProof !== proof)
    return 'an earlier reformat was interrupted, so you must repair it manually';
  const count = countDiskSnapshots(snapshots);
  if (count >= maxSnapshots) {
    return `it has ${count} snapshots, which is the limit, and a reformat needs one more. Delete a snapshot with disk delete-snapshot`;
  }
  return null;
}

/** Names the root disk where a `disk` command expects a mount path. */
export const rootDiskPath = '/';

const beforeReset = 'paddock-reset';
const beforeRestore = 'paddock-before-restore';

/** Limited per disk, because each snapshot pins overwritten data. */
export const maxSnapshots = 8;

/** Counts the snapshots to which `maxSnapshots` applies. */
export function countDiskSnapshots(snapshots: readonly { readonly name: string }[]): number {
  return snapshots.filter(({ name }) => !isSavedVmTag(name)).length;
}

/** Returns an unused name for the snapshot taken before a reformat or restore. */
export function snapshotName(
  why: 'reset' | 'restore',
  { at, taken }: { readonly at: Instant; readonly taken: readonly string[] },
): string {
  const prefix = why === 'reset' ? beforeReset : beforeRestore;
  const name = `${prefix}-${at.replaceAll(/[-:]|\.\d+/gu, '')}`;
  const candidates = [name, ...Array.from({ length: maxSnapshots + 1 }, (_, index) => `${name}-${index + 2}`)];
  return candidates.find((each) => !taken.includes(each)) ?? name;
}

function isFromRestore({ name }: { readonly name: string }): boolean {
  return name.startsWith(`${beforeRestore}-`);
}

type Outputs = Resource['outputs'];

/** Lists the snapshots taken before reformats, oldest first. */
export function reformatSnapshots({ resetSnapshot }: Outputs): readonly string[] {
  return typeof resetSnapshot === 'string' ? resetSnapshot.split(' ') : [];
}

export function reformatSnapshotOutput(names: readonly string[]): Outputs {
  return { resetSnapshot: names.length === 0 ? null : names.join(' ') };
}

export const clearedReformatOutputs = { reset: null, resetProof: null, resetWhy: null } as const satisfies Outputs;

/** Forgets a deleted snapshot and clears the reformat blocker, which the deletion may have resolved. */
export function withoutSnapshot(outputs: Outputs, snapshot: string): Outputs {
  return {
    ...outputs,
    reformatBlocker: null,
    ...reformatSnapshotOutput(reformatSnapshots(outputs).filter((name) => name !== snapshot)),
  };
}

/**
 * Describes an image smaller than recorded, which must be a different disk. A larger one can result from an interrupted
 * resize.
 */
export function describeShrinkage(observedBytes: number, recorded: unknown): string | null {
  if (typeof recorded !== 'number' || observedBytes >= recorded) return null;
  return `has ${formatSize(observedBytes)}, and the disk had ${formatSize(recorded)}`;
}

/** Returns the mount path or the name, or the id if the disk is no longer in the spec. */
export function diskPath({ disks }: Pick<NodeSpec, 'disks'>, id: string): string {
  return disks.find((disk) => disk.id === id)?.path ?? id;
}
