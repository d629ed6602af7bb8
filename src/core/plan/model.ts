// Types that make up a plan.
import type { NodeName, SpecHash, Uuid } from '../base/primitives.ts';
import type { NodeStepPlan, StepDescription } from '../provision/model.ts';
import type { Envelope, NodeSpec, PortForward, RuntimePolicy } from '../spec/spec.ts';
import type { NodeRecord } from '../state/model.ts';

/**
 * How a node compares with the manifest. `missing`: the node exists but the manifest no longer lists it.
 * `envelope-drift`: a lab-wide setting, such as the subnet, has changed since the node was created.
 */
export type Outcome = 'create' | 'unchanged' | 'resize' | 'recreate' | 'missing' | 'envelope-drift';

/**
 * What makes a node match the manifest. `up` performs `create`, `start` and `update`, which changes the node without a
 * restart. `reload`, `resize`, `recreate` and `destroy` are performed by the commands of those names.
 */
export type PlanAction = 'create' | 'start' | 'update' | 'reload' | 'resize' | 'recreate' | 'destroy' | 'none';

/** A command that brings nodes closer to the manifest. */
export interface PlanCommand {
  readonly verb: PlannedCommand | 'destroy';
  readonly scope: 'lab' | readonly NodeName[];
  /** `reload --shares`. */
  readonly shares?: boolean;
}

/** Where the desired state came from. */
export type PlanSource =
  | { readonly kind: 'file'; readonly path: string; readonly sha256: string }
  | { readonly kind: 'stdin'; readonly sha256: string }
  /** No manifest was found and the applied specs stand in for it. */
  | { readonly kind: 'applied' };

/** A changed field in manifest notation. An absent value is null. */
export interface Change {
  readonly path: string;
  readonly from: unknown;
  readonly to: unknown;
}

/** A change and how it is applied. `reload` applies `restart` changes, and `up` applies `record` changes. */
export interface ClassifiedChange extends Change {
  readonly needs: 'recreate' | 'resize' | 'restart' | 'record';
}

/** What the resolving command (the command that makes the node match the manifest) would do to this node. */
export interface Effects {
  /** A VM that does not run would be started. */
  readonly starts: boolean;
  /** The VM would be stopped and started. */
  readonly restarts: boolean;
  /** Artifacts whose bytes would be replaced, for example `root disk`, `disk /data`. */
  readonly replaces: readonly string[];
  /** Disks that would be deleted without replacement. */
  readonly removes: readonly string[];
  /** Artifacts that would be kept where they are. */
  readonly keeps: readonly string[];
  /** Disks that would be detached and retained. */
  readonly setsAside: readonly string[];
  /** Retained disks that would be reattached, with their files. */
  readonly attaches: readonly string[];
  /** Disks that would be created. */
  readonly makes: readonly string[];
  /** The running control node whose known SSH hosts would get this node's new host key, if any. */
  readonly introducedTo: NodeName | null;
}

/** A desired node with its control role assigned and its spec hashed. */
export interface DesiredNode {
  readonly spec: NodeSpec;
  readonly specHash: SpecHash;
  readonly protect: boolean;
  /** The manifest explicitly sets `vm_protect: false`. */
  readonly removesProtection: boolean;
  readonly ports: readonly PortForward[];
  readonly userDataFile: string | null;
  /** The manifest sets `vm_dns`, so the guest does not depend on the host's name server. */
  readonly hasOwnDns?: true;
  /** Zero-based position in the manifest. Not hashed, so that inserting a host causes no drift. */
  readonly order: number;
}

/** The existing instance of a node. */
export interface CommittedNode {
  readonly uuid: Uuid;
  readonly phase: Exclude<NodeRecord['phase'], 'destroyed'>;
  /** Absent unless true, because this object is part of the plan hash. */
  readonly suspended?: true;
}

/** `record`: the state has an outdated spec hash, as after a change of the default image. */
export type PendingWork = 'record' | 'guest_setup' | 'steps';

export interface PlanNode {
  readonly name: NodeName;
  readonly address: string;
  readonly outcome: Outcome;
  readonly action: PlanAction;
  readonly changes: readonly ClassifiedChange[];
  /** Follows the outcome, because it is hashed and published. With the outcome `recreate`, it describes that command. */
  readonly effects: Effects;
  /** Differs from `effects` only if the action is `reload`. */
  readonly actionEffects: Effects;
  /** Work for `up` that `changes` does not show. */
  readonly pending: readonly PendingWork[];
  /** Reasons why the resolving command would be refused. */
  readonly obstacles: readonly Blocker[];
  /** Arguments of the command that performs the action, or must precede it. Null if the node is up to date or blocked. */
  readonly next: readonly string[] | null;
  /** Arguments of the command that follows, if `next` is `resume`. */
  readonly afterResume?: readonly string[];
  /** Fields that still need `up` after `next`, because a resize applies only sizes. */
  readonly leaves: readonly string[];
  /** True if the node is up to date: `up` would change neither the node nor its state. */
  readonly settled: boolean;
  /** The existing instance, even if it is only partly created. Null if there is none. */
  readonly committed: CommittedNode | null;
  /** An earlier `resize` or `reload` has not finished changing the sizes. */
  readonly isResizing?: true;
  /** The provisioning steps that concern the node. Absent if there are none. */
  readonly steps?: readonly NodeStepPlan[];
  /** Null for `missing`. */
  readonly desired: DesiredNode | null;
}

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

/** A reason why `up` would be refused. */
export interface Blocked {
  readonly reason: string;
  readonly nodes: readonly string[];
  readonly message: string;
  readonly next: readonly (readonly string[])[];
}

/** The comparison of the desired lab with the state. Commands act only on this value. */
export interface Plan extends LabPlan {
  /** Equal hashes mean equal effects. */
  readonly planHash: string;
  readonly blocked: readonly Blocked[];
}

/** A plan without its hash and predicted refusals. */
export interface LabPlan {
  readonly source: PlanSource;
  readonly envelope: Envelope;
  readonly runtime: RuntimePolicy;
  /** Changes to lab-wide settings. Empty if no node exists. */
  readonly drift: readonly Change[];
  readonly control: NodeName | null;
  /** The manifest's groups, regardless of scope. Not hashed. Null without a manifest. */
  readonly groups: readonly (readonly [name: string, nodes: readonly NodeName[]])[] | null;
  /** Describes the steps that the nodes name. Absent if there are none. */
  readonly steps?: readonly StepDescription[];
  /** Names chosen on the command line, or null for all. */
  readonly scope: readonly NodeName[] | null;
  /** In manifest order, then the missing ones in the order of their addresses. */
  readonly nodes: readonly PlanNode[];
  readonly takenAddresses: readonly TakenAddress[];
  /** The renames among the taken addresses, regardless of scope. */
  readonly renames: readonly TakenAddress[];
  readonly heldNames: readonly HeldName[];
  /**
   * Nodes that must be recreated together to resolve drift, regardless of scope: those with outdated settings and the
   * holders of their new addresses. Empty if no node or every node is outdated.
   */
  readonly outdatedNodes: readonly NodeName[];
  /** The members of `outdatedNodes` that have blockers. If that list is empty, all nodes that have blockers. */
  readonly blockedNodes: readonly NodeName[];
}

/** A problem that prevents the resolving command until the manifest changes. */
export type Blocker =
  | {
      readonly kind: 'protected';
      /** The command that is refused. */
      readonly command: 'recreate' | 'destroy';
    }
  | ({ readonly kind: 'kept_disk' } & DiskMismatch);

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
  readonly remedy: string;
}

export type PlannedCommand = 'up' | 'reload' | 'resize' | 'recreate';
