// Lists the commands that apply a whole plan, in the order to run them.
import type { NodeName } from '../base/primitives.ts';
import type { NextCommand } from '../errors/classes.ts';
import { orderSuggestions } from '../errors/hints.ts';
import { hasChange } from './changes.ts';
import { commandArguments, type PlanCommand } from './command.ts';
import type { Plan, PlanNode } from './model.ts';

/** The command that each node has yet to get. */
type Remaining = Map<NodeName, PlanCommand['verb']>;

/** Nodes that need the same command share it. Advice for the nodes that the plan cannot finish comes last. */
export function planCommands(plan: Plan): readonly NextCommand[] {
  const { nodes, blocked, scope } = plan;
  const remaining: Remaining = new Map();
  for (const { name, action } of nodes) {
    if (action === 'create') remaining.set(name, recreatesLab(plan) ? 'recreate' : 'up');
    else if (action !== 'none') remaining.set(name, action === 'start' || action === 'update' ? 'up' : action);
  }
  const commands: NextCommand[] = [];
  const served: string[] = [];
  for (let batch = nextBatch(plan, remaining); batch !== null; batch = nextBatch(plan, remaining)) {
    const { verb, members } = batch;
    const names = members.map(({ name }) => name);
    const suspended = members.filter(({ committed }) => committed?.suspended === true).map(({ name }) => name);
    if (suspended.length > 0 && (verb === 'reload' || verb === 'resize')) commands.push(['resume', ...suspended]);
    const shares = verb === 'reload' && members.some((node) => hasChange(node, 'share'));
    commands.push(commandArguments({ verb, scope: verb === 'recreate' && recreatesLab(plan) ? 'lab' : names, shares }));
    served.push(...names);
    for (const { name, desired, leaves, pending } of members) {
      const needsUp = verb === 'resize' ? leaves.length + pending.length > 0 : verb === 'destroy' && desired !== null;
      if (needsUp) remaining.set(name, recreatesLab(plan) ? 'recreate' : 'up');
      else remaining.delete(name);
    }
  }
  const isServed = (names: readonly string[]): boolean => names.some((name) => served.includes(name));
  const unresolved = blocked.filter((block) => !isServed(block.nodes));
  if (scope === null && remaining.size === 0 && unresolved.length === 0) {
    if (commands.at(-1)?.[0] === 'up') return [...commands.slice(0, -1), ['up']];
    // A new control node leaves guest setup pending on the nodes that earlier commands have finished.
    const movesControl = nodes.some((node) => hasChange(node, 'control_role'));
    return movesControl && commands.length > 1 ? [...commands, ['up']] : commands;
  }
  const waiting = nodes.flatMap(({ name, next, afterResume }) =>
    remaining.has(name) && next !== null ? [next, afterResume ?? next] : [],
  );
  const advice = orderSuggestions([...unresolved.flatMap(({ next }) => next), ...waiting]);
  return [...commands, ...advice.filter(([, ...names]) => !isServed(names))];
}

function recreatesLab({ drift, outdatedNodes }: Plan): boolean {
  return drift.length > 0 && outdatedNodes.length === 0;
}

/** Finds the first command that can run now, for as many nodes as possible. */
function nextBatch(plan: Plan, remaining: Remaining): { verb: PlanCommand['verb']; members: PlanNode[] } | null {
  const done = plan.nodes.filter(({ name }) => !remaining.has(name));
  for (const [index, verb] of (['reload', 'reload', 'destroy', 'recreate', 'resize', 'up'] as const).entries()) {
    let members = plan.nodes.filter(({ name, next }) => next !== null && remaining.get(name) === verb);
    // Closed nodes are opened by a separate reload, which the user can leave out.
    if (index === 0) members = members.filter((node) => !hasChange(node, 'internet_opened'));
    while (members.length > 0) {
      const available = [...done, ...members].map(({ name }) => name);
      const ready = members.filter((node) => awaitedNodes(plan, node, verb).every((name) => available.includes(name)));
      if (ready.length === members.length) return { verb, members };
      members = ready;
    }
  }
  return null;
}

/** The nodes that must first release an address, a name or an old lab-wide setting, or do so in the same command. */
function awaitedNodes(plan: Plan, node: PlanNode, verb: PlanCommand['verb']): readonly NodeName[] {
  if (verb === 'destroy') return [];
  if (recreatesLab(plan)) return plan.nodes.map(({ name }) => name);
  const conflicts = [...plan.takenAddresses, ...(verb === 'resize' ? [] : plan.heldNames)];
  const holders = conflicts.filter((conflict) => conflict.node === node.name).map(({ holder }) => holder);
  return node.isOutdated || node.action === 'create' ? [...holders, ...plan.outdatedNodes] : holders;
}
