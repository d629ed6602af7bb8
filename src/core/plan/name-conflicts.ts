// Finds host names and aliases that the manifest moves from one node (the holder) to another, and suggests the
// commands that transfer them.
import type { NodeName } from '../base/primitives.ts';
import type { NextCommand } from '../errors/classes.ts';
import { namesOf } from '../spec/spec.ts';
import type { ExistingNode } from './diff.ts';
import type { DesiredNode, HeldName } from './model.ts';

/** A desired name or alias that another node still holds. */
export interface ClaimedName {
  readonly node: NodeName;
  readonly name: string;
  readonly holder: NodeName;
}

/**
 * Finds names that move between nodes. They are unique in the manifest, but a node outside the scope keeps its applied
 * names.
 */
export function claimedNames(
  desiredNodes: readonly DesiredNode[],
  existing: ReadonlyMap<string, ExistingNode>,
): readonly ClaimedName[] {
  const holders = new Map<string, NodeName>();
  for (const { record, compared } of existing.values()) {
    for (const name of namesOf(compared.spec)) holders.set(name, record.name);
  }
  return desiredNodes.flatMap(({ spec }) => {
    const own = existing.get(spec.name);
    const currentNames = own === undefined ? [] : namesOf(own.compared.spec);
    return namesOf(spec).flatMap((name): readonly ClaimedName[] => {
      const holder = holders.get(name);
      if (holder === undefined || holder === spec.name || currentNames.includes(name)) return [];
      return [{ node: spec.name, name, holder }];
    });
  });
}

interface NameContext {
  /** The suggested command for each node, ignoring name conflicts. */
  readonly commands: ReadonlyMap<NodeName, NextCommand | null>;
  /** Desired nodes in manifest order. */
  readonly desiredNodes: readonly NodeName[];
  /** Nodes that are not fully created yet and so cannot be recreated. */
  readonly creations: ReadonlySet<NodeName>;
}

/** Adds to each conflict the commands that transfer the name. */
export function resolveNameConflicts(claimed: readonly ClaimedName[], context: NameContext): readonly HeldName[] {
  return claimed.map((each): HeldName => {
    const freedBy = context.desiredNodes.includes(each.holder) ? 'apply' : 'destroy';
    return { ...each, freedBy, next: transferCommands(each.node, claimed, context) };
  });
}

/**
 * Orders the commands that free the names of `node`. Removed holders are destroyed first. The rest are updated
 * together, because names may move in a cycle. Empty if a holder is blocked.
 */
function transferCommands(
  node: NodeName,
  claimed: readonly ClaimedName[],
  context: NameContext,
): readonly NextCommand[] {
  const { commands } = context;
  const holders = findDependencies(node, claimed, context);
  if (holders.some((holder) => (commands.get(holder) ?? null) === null)) return [];
  const prerequisites = ['destroy', 'recreate', 'resize'].flatMap((command): readonly NextCommand[] => {
    const needed = holders.filter((holder) => command === 'resize' || !updatesNode(holder, commands.get(holder)));
    const names = needed.flatMap((holder) => commandArguments(command, commands.get(holder)));
    return names.length === 0 ? [] : [[command, ...new Set(names)]];
  });
  const [first] = prerequisites;
  const recreated = first?.[0] === 'recreate' ? context.desiredNodes.filter((name) => first.includes(name)) : [];
  if (!isSelfContained(recreated, { claimed, context })) {
    return recreateCycle(node, claimed, context) ?? prerequisites;
  }
  const remainingHolders = holders.filter((holder) => updatesNode(holder, commands.get(holder)));
  if (remainingHolders.length === 0) return prerequisites;
  const transfer = groupCommand(node, { remainingHolders, claimed, context });
  return transfer === null ? prerequisites : [...prerequisites, transfer];
}

/** Breaks a cycle of name and address conflicts by recreating all its nodes. Null if one cannot be recreated. */
function recreateCycle(
  node: NodeName,
  claimed: readonly ClaimedName[],
  { commands, desiredNodes, creations }: NameContext,
): readonly NextCommand[] | null {
  const cycle = new Set([node]);
  for (const member of cycle) {
    for (const each of claimed) if (each.node === member) cycle.add(each.holder);
    const args = commandArguments('recreate', commands.get(member));
    for (const name of desiredNodes) if (args.includes(name)) cycle.add(name);
  }
  const names = desiredNodes.filter((name) => cycle.has(name));
  return names.some((name) => creations.has(name)) ? null : [['recreate', ...names]];
}

/** True if the command targets this node and does not destroy it. */
function updatesNode(name: NodeName, command: NextCommand | null | undefined): boolean {
  const [verb, ...names] = command ?? ['destroy'];
  return verb !== 'destroy' && (names.length === 0 || names.includes(name));
}

/** Returns the nodes that must change before or together with `node` to free its names. */
function findDependencies(
  node: NodeName,
  claimed: readonly ClaimedName[],
  { commands, desiredNodes }: NameContext,
): readonly NodeName[] {
  const dependencies = new Set([node]);
  for (const member of dependencies) {
    for (const each of claimed) if (each.node === member) dependencies.add(each.holder);
    for (const name of partnersOf(member, { commands, desiredNodes })) dependencies.add(name);
  }
  dependencies.delete(node);
  return [...dependencies];
}

/** Returns the nodes that must be updated in one command with `name`, including itself. */
function partnersOf(
  name: NodeName,
  { commands, desiredNodes }: Pick<NameContext, 'commands' | 'desiredNodes'>,
): readonly NodeName[] {
  const command = commands.get(name);
  return updatesNode(name, command) ? desiredNodes.filter((other) => command?.slice(1).includes(other)) : [];
}

function commandArguments(command: string, suggestion: NextCommand | null | undefined): readonly string[] {
  return suggestion?.[0] === command ? suggestion.slice(1) : [];
}

interface TransferGroup {
  readonly remainingHolders: readonly NodeName[];
  readonly claimed: readonly ClaimedName[];
  readonly context: NameContext;
}

/** Finds the first command that frees names of the remaining holders and has no prerequisite. */
function groupCommand(node: NodeName, transfer: TransferGroup): NextCommand | null {
  const { remainingHolders, context } = transfer;
  const { commands, desiredNodes, creations } = context;
  const labWideCommand = remainingHolders.map((name) => commands.get(name)).find((command) => command?.length === 1);
  if (labWideCommand !== undefined && labWideCommand !== null) return labWideCommand;
  // A resize does not update names, so `up` must follow it.
  const verb = (name: NodeName): string => (commands.get(name)?.[0] === 'recreate' ? 'recreate' : 'up');
  const all = updatesNode(node, commands.get(node)) ? [node, ...remainingHolders] : remainingHolders;
  for (const command of ['up', 'recreate']) {
    for (const group of [all, remainingHolders, ...remainingHolders.map((name) => [name])]) {
      const names = desiredNodes.filter((name) => group.includes(name) && verb(name) === command);
      if (isSelfContained(names, transfer) && names.some((name) => remainingHolders.includes(name)))
        return [command, ...names];
    }
  }
  // Names in a cycle move at once, so if one node needs a recreate, all do.
  const names = desiredNodes.filter((name) => all.includes(name));
  return isSelfContained(names, transfer) && !names.some((name) => creations.has(name)) ? ['recreate', ...names] : null;
}

/** True if these nodes depend only on each other and on nodes that are destroyed first. */
function isSelfContained(
  names: readonly NodeName[],
  { claimed, context }: Omit<TransferGroup, 'remainingHolders'>,
): boolean {
  const isMet = ({ node, holder }: ClaimedName): boolean =>
    !names.includes(node) || names.includes(holder) || !context.desiredNodes.includes(holder);
  const partners = names.flatMap((name) => partnersOf(name, context));
  return claimed.every(isMet) && partners.every((name) => names.includes(name));
}
