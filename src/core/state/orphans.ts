// Types and descriptions of orphans: node directories, VMs and disks that exist but are missing from the state.
import type { NodeName, Uuid } from '../base/primitives.ts';

/** The instance that a directory or VM belongs to. */
export interface NodeIdentity {
  readonly name: NodeName;
  readonly uuid: Uuid;
  /** Null if node.json is missing or unreadable, and the identity comes from the process arguments. */
  readonly deploymentId: Uuid | null;
}

/** A directory under `nodes/` that is not in the state, or a VM of this lab that has no directory. */
export interface OrphanedNode {
  /** Relative to the lab directory. Null if only the VM is left. */
  readonly folder: string | null;
  /** The instance that Paddock created the directory for, or null if there is no evidence. A key of `status --json`. */
  readonly made: NodeIdentity | null;
  /** Processes with this UUID. An empty list proves nothing, because other users' processes may be unreadable. */
  readonly pids: readonly number[];
  /** Why the VM's status is unknown, or null if it is known. A key of `status --json`. */
  readonly untold: string | null;
  /** Set if node.json describes a node that belongs in another directory. */
  readonly misplaced: MisplacedDirectory | null;
}

/** A copied or renamed node directory. */
export interface MisplacedDirectory {
  readonly kind: 'copy' | 'renamed';
  /** The node's correct directory, relative to the lab directory. */
  readonly of: string;
}

/** A data disk that neither the state nor any node.json refers to. */
export interface OrphanedDisk {
  /** Relative to the lab directory. */
  readonly file: string;
  /** The last owner according to the archived operations, if known. */
  readonly of: { readonly node: NodeName; readonly disk: string } | null;
}

/**
 * Adoption needs the lab id from node.json and a known VM status. A running VM that was adopted as stopped could be
 * started twice or lose its disk.
 */
export function isAdoptable({ folder, made, misplaced, untold }: OrphanedNode): boolean {
  return folder !== null && made !== null && made.deploymentId !== null && misplaced === null && untold === null;
}

export const unknownVmPrefix = 'cannot determine whether its VM is running:';

export function describeOrphanedNode({ folder, made, pids, misplaced, untold }: OrphanedNode): string {
  if (made === null) return folder ?? '';
  if (misplaced !== null) return `${folder ?? ''} (${describeMisplaced(made, misplaced)})`;
  const withoutProcess = untold === null ? 'no VM found' : `${unknownVmPrefix} ${untold}`;
  const status = pids.length === 0 ? withoutProcess : `its VM runs as pid ${pids.join(', ')}`;
  const damage = folder !== null && made.deploymentId === null ? ', its node.json is unreadable' : '';
  return `${folder ?? 'a VM without a directory'} (node ${made.name}, UUID ${made.uuid}, ${status}${damage})`;
}

/** Tells the user how to fix a copied or renamed node directory. */
export function describeMisplaced({ name }: Pick<NodeIdentity, 'name'>, { of, kind }: MisplacedDirectory): string {
  return kind === 'copy'
    ? `it is a copy of ${of}, the directory of node ${name}. Move the copy out of the lab directory`
    : `it is the renamed directory of node ${name}. Rename it to ${of}`;
}

export function describeOrphanedDisk({ file, of }: OrphanedDisk): string {
  return of === null ? `${file} (owner unknown)` : `${file} (${of.disk} of ${of.node})`;
}
