// Finds host names, aliases and server addresses that the manifest moves from one node (the holder) to another, and
// suggests the commands that transfer them.
import type { NodeName } from '../base/primitives.ts';
import { serverAddressesOf, withoutPrefix } from '../spec/addresses.ts';
import { namesOf, type NodeSpec } from '../spec/spec.ts';
import { namedNodes, type PlanCommand } from './command.ts';
import type { HeldName } from './conflicts.ts';
import type { ExistingNode } from './diff.ts';
import type { DesiredNode } from './model.ts';

export type ClaimedName = Pick<HeldName, 'node' | 'name' | 'holder'>;

/**
 * Finds names that move between nodes. They are unique in the manifest, but a node outside the scope keeps its applied
 * names.
 */
export function claimedNames(
  desiredNodes: readonly DesiredNode[],
  existing: ReadonlyMap<string, ExistingNode>,
): readonly ClaimedName[] {
  const specs = [...desiredNodes, ...[...existing.values()].map(({ compared }) => compared)].map(({ spec }) => spec);
  const servers = new Set(specs.flatMap(serverAddressesOf));
  const claimsOf = (spec: NodeSpec) => [...namesOf(spec), ...addressesOf(spec).filter((each) => servers.has(each))];
  const holders = new Map<string, NodeName>();
  for (const { record, compared } of existing.values()) {
    for (const name of claimsOf(compared.spec)) holders.set(name, record.name);
  }
  return desiredNodes.flatMap(({ spec }) => {
    const own = existing.get(spec.name);
    const currentNames = own === undefined ? [] : claimsOf(own.compared.spec);
    return claimsOf(spec).flatMap((name): readonly ClaimedName[] => {
      const holder = holders.get(name);
      if (holder === undefined || holder === spec.name || currentNames.includes(name)) return [];
      return [{ node: spec.name, name, holder }];
    });
  });
}

function addressesOf(spec: NodeSpec): readonly string[] {
  const added = (spec.nics ?? []).flatMap(({ addresses }) => addresses.map(withoutPrefix));
  return [...new Set([spec.address, ...serverAddressesOf(spec), ...added])];
}

interface Conflicts {
  readonly claims: readonly ClaimedName[];
  /** The next command of each node, ignoring name conflicts. Null if the node is blocked. */
  readonly commands: ReadonlyMap<NodeName, PlanCommand | null>;
  /** Desired nodes in manifest order. */
  readonly desiredNodes: readonly NodeName[];
  /** Nodes that are not fully created yet, and so cannot be reloaded or recreated. */
  readonly creations: ReadonlySet<NodeName>;
}

type RenamingVerb = 'up' | 'reload' | 'recreate';

/** Adds to each claim the commands that transfer the name. */
export function resolveNameConflicts(conflicts: Conflicts): readonly HeldName[] {
  return conflicts.claims.map((claim): HeldName => {
    const freedBy = conflicts.desiredNodes.includes(claim.holder) ? 'apply' : 'destroy';
    return { ...claim, freedBy, next: transferCommands(claim.node, conflicts) };
  });
}

/** Orders the commands that free the names of `node`. Empty if a holder is blocked. */
function transferCommands(node: NodeName, conflicts: Conflicts): readonly PlanCommand[] {
  const dependencies = reachableFrom(node, (name) => [...holdersOf(name, conflicts), ...partnersOf(name, conflicts)]);
  const holders = dependencies.filter((name) => name !== node);
  if (holders.some((name) => commandOf(name, conflicts) === null)) return [];

  // The command of a waiting holder destroys it, or moves another node out of its way.
  const ready = holders.filter((name) => isUpdatedByOwnCommand(name, conflicts));
  const waiting = holders.filter((name) => !ready.includes(name));
  const destroyed = targetsOf('destroy', waiting, conflicts);
  const recreated = targetsOf('recreate', waiting, conflicts);
  const resized = targetsOf('resize', holders, conflicts);

  const commands: PlanCommand[] = [];
  if (destroyed.length > 0) commands.push({ verb: 'destroy', scope: destroyed });
  if (recreated.length > 0) commands.push({ verb: 'recreate', scope: recreated });
  if (resized.length > 0) commands.push({ verb: 'resize', scope: resized });

  if (destroyed.length === 0 && !isSelfContained(recreated, conflicts)) {
    const cycle = recreateCycle(node, conflicts);
    return cycle === null ? commands : [cycle];
  }
  const update = ready.length === 0 ? null : updateHolders(node, ready, conflicts);
  return update === null ? commands : [...commands, update];
}

/** Breaks a cycle of name and address conflicts by recreating all its nodes. */
function recreateCycle(node: NodeName, conflicts: Conflicts): PlanCommand | null {
  const cycle = reachableFrom(node, (name) => [
    ...holdersOf(name, conflicts),
    ...inManifestOrder(targetsOf('recreate', [name], conflicts), conflicts),
  ]);
  return jointCommand('recreate', cycle, conflicts);
}

/** Finds a command that gives some of the holders their new names and can run now. It covers as many nodes as it can. */
function updateHolders(node: NodeName, holders: readonly NodeName[], conflicts: Conflicts): PlanCommand | null {
  for (const holder of holders) {
    const command = commandOf(holder, conflicts);
    if (command?.scope === 'lab') return command;
  }
  const all = isUpdatedByOwnCommand(node, conflicts) ? [node, ...holders] : holders;
  const groups = [all, holders, ...holders.map((name) => [name])];
  for (const verb of ['up', 'reload', 'recreate'] as const) {
    for (const group of groups) {
      const scope = inManifestOrder(group, conflicts).filter((name) => renamingVerb(name, conflicts) === verb);
      if (scope.some((name) => holders.includes(name)) && isSelfContained(scope, conflicts))
        return jointCommand(verb, scope, conflicts);
    }
  }
  // Names in a cycle move at once, so all of its nodes get the most disruptive command that one of them needs.
  if (!isSelfContained(inManifestOrder(all, conflicts), conflicts)) return null;
  const needsRecreate = all.some((name) => renamingVerb(name, conflicts) === 'recreate');
  return jointCommand(needsRecreate ? 'recreate' : 'reload', all, conflicts);
}

/** The command that gives a node its new names. A resize does not, so `up` must follow it. */
function renamingVerb(name: NodeName, conflicts: Conflicts): RenamingVerb {
  const verb = commandOf(name, conflicts)?.verb;
  return verb === 'recreate' || verb === 'reload' ? verb : 'up';
}

/** One command for all of these nodes. Null if it cannot create one of them, or would erase one that needs no recreate. */
function jointCommand(verb: RenamingVerb, names: readonly NodeName[], conflicts: Conflicts): PlanCommand | null {
  const scope = inManifestOrder(names, conflicts);
  if (verb !== 'up' && scope.some((name) => conflicts.creations.has(name))) return null;
  const keepsDisks = (name: NodeName) =>
    isUpdatedByOwnCommand(name, conflicts) && renamingVerb(name, conflicts) !== 'recreate';
  if (verb === 'recreate' && scope.some(keepsDisks)) return null;
  return { verb, scope, shares: verb === 'reload' && scope.some((name) => commandOf(name, conflicts)?.shares) };
}

/** True if these nodes depend only on each other and on nodes that are destroyed first. */
function isSelfContained(names: readonly NodeName[], conflicts: Conflicts): boolean {
  for (const name of names) {
    const needed = [...inManifestOrder(holdersOf(name, conflicts), conflicts), ...partnersOf(name, conflicts)];
    if (needed.some((other) => !names.includes(other))) return false;
  }
  return true;
}

function commandOf(name: NodeName, { commands }: Conflicts): PlanCommand | null {
  return commands.get(name) ?? null;
}

function isUpdatedByOwnCommand(name: NodeName, conflicts: Conflicts): boolean {
  const command = commandOf(name, conflicts);
  if (command === null || command.verb === 'destroy') return false;
  return command.scope === 'lab' || command.scope.includes(name);
}

/** The nodes that hold a name that `name` claims. */
function holdersOf(name: NodeName, { claims }: Conflicts): readonly NodeName[] {
  return claims.filter(({ node }) => node === name).map(({ holder }) => holder);
}

/** The nodes that must be updated in one command with `name`, including itself. */
function partnersOf(name: NodeName, conflicts: Conflicts): readonly NodeName[] {
  const command = commandOf(name, conflicts);
  if (command === null || !isUpdatedByOwnCommand(name, conflicts)) return [];
  return inManifestOrder(namedNodes(command), conflicts);
}

/** Collects the nodes that are named by those commands of `names` that have this verb. */
function targetsOf(verb: PlanCommand['verb'], names: readonly NodeName[], conflicts: Conflicts): readonly NodeName[] {
  const targets = new Set<NodeName>();
  for (const name of names) {
    const command = commandOf(name, conflicts);
    if (command?.verb === verb) for (const target of namedNodes(command)) targets.add(target);
  }
  return [...targets];
}

/** Also drops the nodes that are not in the manifest. */
function inManifestOrder(names: readonly NodeName[], { desiredNodes }: Conflicts): readonly NodeName[] {
  return desiredNodes.filter((name) => names.includes(name));
}

/** Includes `start`. */
function reachableFrom(start: NodeName, neighbors: (name: NodeName) => readonly NodeName[]): readonly NodeName[] {
  const reached = new Set([start]);
  // Set iteration also visits the entries added here.
  for (const name of reached) for (const neighbor of neighbors(name)) reached.add(neighbor);
  return [...reached];
}
