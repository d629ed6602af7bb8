// Chooses the commands that perform the action of each node.
import { type NodeName, unreachable } from '../base/primitives.ts';
import { hasChange } from './changes.ts';
import { commandArguments, namedNodes, type PlanCommand } from './command.ts';
import type { PlanNode } from './model.ts';
import type { HeldName, TakenAddress } from './conflicts.ts';

/** A node whose commands have not been chosen yet. */
export type UnadvisedNode = Omit<PlanNode, 'next' | 'afterResume'>;

/** Opening a closed node is the user's decision, so such a reload is never the advice for a refusal or a conflict. */
export function reloadOpens(node: UnadvisedNode): boolean {
  return node.action === 'reload' && hasChange(node, 'internet_opened');
}

export interface NextContext {
  readonly drifts: boolean;
  readonly takenAddresses: readonly TakenAddress[];
  /** The control role changes, and an `up` of the whole lab can apply everything. */
  readonly movesControlRole: boolean;
  /** The command that resolves drift. Null if it is blocked. */
  readonly driftCommand: PlanCommand | null;
}

/** Returns the command that performs the node's action, or that first frees its address. Ignores name conflicts. */
export function nextCommand(node: UnadvisedNode, context: NextContext): PlanCommand | null {
  const { name, action, actionEffects: effects } = node;
  if (node.blockers.length > 0) return null;
  const scope = [name];
  const taken = context.takenAddresses.find((each) => each.node === name);
  const onceAddressIsFree = (command: PlanCommand | null) => (taken === undefined ? command : taken.next);
  switch (action) {
    case 'none':
      return null;
    case 'create':
      return onceAddressIsFree(context.drifts ? context.driftCommand : { verb: 'up', scope });
    case 'start':
    case 'update':
      return onceAddressIsFree({ verb: 'up', scope: context.movesControlRole ? 'lab' : scope });
    case 'reload':
      return onceAddressIsFree({ verb: 'reload', scope, shares: hasChange(node, 'share') });
    case 'resize':
      // Resizing a stopped VM does not start it, so it needs no address.
      if (!effects.starts && !effects.restarts) return { verb: 'resize', scope };
      return onceAddressIsFree({ verb: 'resize', scope });
    case 'recreate':
      return node.isOutdated ? context.driftCommand : onceAddressIsFree({ verb: 'recreate', scope });
    case 'destroy': {
      const isRenamed = context.takenAddresses.some((each) => each.holder === name && each.isRename);
      return isRenamed ? null : { verb: 'destroy', scope };
    }
    default:
      return unreachable(action);
  }
}

interface Prerequisites {
  readonly heldNames: readonly HeldName[];
  /** The suspended nodes of the whole lab. */
  readonly suspended: readonly NodeName[];
}

/** Puts a command in front of the node's command if a name conflict or a suspended node would make it fail. */
export function adviseNode(
  node: UnadvisedNode,
  context: NextContext,
  { heldNames, suspended }: Prerequisites,
): PlanNode {
  const command = afterNameTransfer(node.name, nextCommand(node, context), heldNames);
  if (command === null) return { ...node, next: null };
  const refusesSuspended = command.verb === 'reload' || command.verb === 'resize';
  const toResume = refusesSuspended ? namedNodes(command).filter((name) => suspended.includes(name)) : [];
  if (toResume.length === 0) return { ...node, next: commandArguments(command) };
  return { ...node, next: ['resume', ...toResume], afterResume: commandArguments(command) };
}

function afterNameTransfer(
  name: NodeName,
  command: PlanCommand | null,
  heldNames: readonly HeldName[],
): PlanCommand | null {
  if (command === null || command.verb === 'destroy' || command.verb === 'resize') return command;
  // A whole-lab command names no nodes and transfers all names at once.
  const conflicts = heldNames.filter(({ node }) => namedNodes(command).includes(node));
  const held = conflicts.find(({ node }) => node === name) ?? conflicts[0];
  return held === undefined ? command : (held.next[0] ?? null);
}
