// A plan: for each node, its changes, the action that applies them, and the effects and blockers of that action.
import * as z from 'zod';
import type { NodeName, SpecHash, Uuid } from '../base/primitives.ts';
import type { Infer } from '../base/schema.ts';
import type { NextCommand } from '../errors/classes.ts';
import type { Failure } from '../errors/result.ts';
import type { NodeStepPlan, StepDescription } from '../provision/model.ts';
import type { WithSessions } from '../spec/sessions.ts';
import type { Envelope, NodeSpec, PortForward, RuntimePolicy } from '../spec/spec.ts';
import type { LabRecord, NodeRecord } from '../state/model.ts';
import type { Change, NodeChange } from './changes.ts';
import type { Blocker, HeldName, TakenAddress } from './conflicts.ts';

export type PlannedCommand = 'up' | 'reload' | 'resize' | 'recreate';

/**
 * What makes a node match the manifest. `up` performs `create`, `start` and `update`, which changes the node without a
 * restart. `reload`, `resize`, `recreate` and `destroy` are performed by the commands of those names.
 */
export type PlanAction = 'create' | 'start' | 'update' | 'reload' | 'resize' | 'recreate' | 'destroy' | 'none';

/** Where the desired state came from. */
export type PlanSource =
  | { readonly kind: 'file'; readonly path: string; readonly sha256: string }
  | { readonly kind: 'stdin'; readonly sha256: string }
  /** No manifest was found and the applied specs stand in for it. */
  | { readonly kind: 'applied' };

/** A desired node with its control role assigned and its spec hashed. */
export interface DesiredNode extends WithSessions {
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
export type PendingWork = 'record' | 'start' | 'guest_setup' | 'steps';

/** How a node differs from the manifest. */
export interface NodeDiff {
  readonly name: NodeName;
  readonly address: string;
  /** Null if the manifest omits or skips the node. */
  readonly desired: DesiredNode | null;
  /** The existing instance, even if it is only partly created. Null if there is none. */
  readonly committed: CommittedNode | null;
  readonly changes: readonly NodeChange[];
  /** A lab-wide setting, such as the subnet, has changed since the node was created. */
  readonly isOutdated: boolean;
  /** An earlier `resize` or `reload` has not finished changing the sizes. */
  readonly isResizing: boolean;
}

export type Effects = Infer<typeof effectsSchema>;
export const effectsSchema = z.strictObject({
  starts: z.boolean().describe('The VM is not running and would be started'),
  restarts: z.boolean().describe('The VM would be stopped and started'),
  replaces: z.array(z.string()).describe('Artifacts, such as disks, whose contents would be replaced'),
  removes: z.array(z.string()).describe('Disks that would be deleted without replacement'),
  keeps: z.array(z.string()).describe('Artifacts, such as disks, that would be kept in place'),
  setsAside: z.array(z.string()).describe('Disks that would be detached and retained'),
  attaches: z
    .array(z.string())
    .describe('Retained disks that would be reattached, with files relative to the lab directory'),
  makes: z.array(z.string()).describe('Disks that would be created'),
  introducedTo: z
    .string()
    .nullable()
    .describe("The running control node that would be set up to trust this node's new SSH host key; null if none"),
});

export interface PlanNode extends NodeDiff {
  readonly action: PlanAction;
  readonly outcome: Outcome;
  readonly actionEffects: Effects;
  /** Reasons why the action would be refused. */
  readonly blockers: readonly Blocker[];
  /** Work for `up` that `changes` does not show. */
  readonly pending: readonly PendingWork[];
  /** The provisioning steps that concern the node. Absent if there are none. */
  readonly steps?: readonly NodeStepPlan[];
  /** The command that performs the action, or must precede it. Null if the node is up to date or blocked. */
  readonly next: NextCommand | null;
  /** The command that follows, if `next` is `resume`. */
  readonly afterResume?: NextCommand;
  /** Fields that still need `up` after `next`, because a resize applies only sizes. */
  readonly leaves: readonly string[];
}

/**
 * The class of a node's action. `unchanged`: the node keeps its instance, and needs at most a reload.
 * `missing`: the node exists but the manifest no longer lists it.
 * `envelope-drift`: a lab-wide setting, such as the subnet, has changed since the node was created.
 */
export type Outcome = 'create' | 'unchanged' | 'resize' | 'recreate' | 'missing' | 'envelope-drift';

/** A reason why `up`, or another command that the plan needs, would be refused. */
export interface PredictedRefusal {
  /** Lets the user interface repeat the message with the options that select the lab. */
  readonly cause: Failure;
  readonly reason: string;
  readonly nodes: readonly string[];
  readonly message: string;
  readonly next: readonly NextCommand[];
}

/** The comparison of the desired lab with the state. Commands act only on this value. */
export interface Plan extends LabPlan {
  /** Equal hashes mean equal effects. */
  readonly planHash: string;
  readonly blocked: readonly PredictedRefusal[];
}

/** A plan without its hash and predicted refusals. */
export interface LabPlan {
  readonly source: PlanSource;
  readonly envelope: Envelope;
  readonly runtime: RuntimePolicy;
  /** Changes to lab-wide settings. Empty if no node exists. */
  readonly drift: readonly Change[];
  readonly control: NodeName | null;
  /** The server addresses of the manifest, regardless of scope, or else those of the lab. Absent if there are none. */
  readonly serverAddresses?: readonly string[];
  readonly loopbackPorts?: LabRecord['loopbackPorts'];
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
  /** The nodes that were created with another `--image` than this command has, or with none. Not hashed. */
  readonly omittedOverrides?: readonly (readonly [node: NodeName, image: string, isFromManifest: boolean])[];
  /**
   * Nodes that must be recreated together to resolve drift, regardless of scope: those with outdated settings and the
   * holders of their new addresses. Empty if no node or every node is outdated.
   */
  readonly outdatedNodes: readonly NodeName[];
  /** The members of `outdatedNodes` that have blockers. If that list is empty, all nodes that have blockers. */
  readonly blockedNodes: readonly NodeName[];
}
