// Types for the ways in which the state can prevent an action.
import type { NodeName } from '../base/primitives.ts';
import type { PlanCommand } from './command.ts';

/** A failure that prevents a node's action until the manifest changes. */
export type Blocker =
  | { readonly reason: 'node_protected'; readonly nodes: readonly NodeName[]; readonly command: string }
  | ({ readonly reason: 'retained_incompatible'; readonly node: NodeName } & DiskMismatch);

/** A desired address that another committed node holds until it is destroyed or recreated elsewhere. */
export interface TakenAddress {
  readonly node: NodeName;
  readonly address: string;
  readonly holder: NodeName;
  /** `destroy` and `recreate` act on the holder. With `change_own_address`, the holder keeps it and `node` must move. */
  readonly freedBy: 'destroy' | 'recreate' | 'change_own_address';
  /** Set if the manifest has replaced the holder's name with the new name `node`, which is often a misspelling. */
  readonly isRename?: true;
  /** The command that frees the address. Null if it is blocked, and for a rename. */
  readonly next: PlanCommand | null;
}

/** A desired name or alias that another node still holds. */
export interface HeldName {
  readonly node: NodeName;
  readonly name: string;
  readonly holder: NodeName;
  /** Whether the holder must be destroyed or given its new names. */
  readonly freedBy: 'destroy' | 'apply';
  /** Commands that transfer the name, in order. Empty if the manifest must change first. */
  readonly next: readonly PlanCommand[];
}

export type UnfinishedChange = 'creation' | 'recreate' | 'destruction' | null;

export interface DiskMismatch extends RetainedDiskProblem {
  readonly path: string;
  readonly deletable: Deletable;
}

/**
 * When `disk delete` can delete a disk: now, after newer retained disks with its path, or after its node is destroyed.
 */
export type Deletable = 'now' | 'after_later_ones' | 'after_its_node';

/** User-facing text on why a retained disk cannot be reattached. */
export interface RetainedDiskProblem {
  readonly problem: string;
  /** How to avoid the conflict without deleting the disk. */
  readonly remedy: string;
  /** The disk fits, except that the manifest no longer marks it as persistent. */
  readonly dropsPersistence?: true;
}
