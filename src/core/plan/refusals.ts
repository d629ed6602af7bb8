// Turns refused nodes into failures: a reason code, the facts for its message, and the commands to run instead.
import type { NodeName } from '../base/primitives.ts';
import type { NextCommand } from '../errors/classes.ts';
import type { Failure } from '../errors/result.ts';
import { hasChange } from './changes.ts';
import type { LabPlan, PlanAction, PlannedCommand, PlanNode } from './model.ts';
import { reloadOpens } from './next.ts';
import { commandArguments } from './command.ts';
import { adviseOverrides } from './image-override.ts';

/** An unchanged node is refused only if it needs a reload. */
const reasonsByOutcome = {
  create: 'not_created',
  unchanged: 'reload_required',
  resize: 'resize_required',
  recreate: 'recreate_required',
  missing: 'nodes_removed',
  'envelope-drift': 'envelope_changed',
} as const;

/** An interrupted create or destroy must be resolved before any other change, so these reasons come first. */
const unfinishedReasons = ['creation_unfinished', 'destruction_unfinished'] as const;

type RefusalReason = (typeof reasonsByOutcome)[keyof typeof reasonsByOutcome] | (typeof unfinishedReasons)[number];

/** Returns one failure for each reason. */
export function explainRefusals(refused: readonly PlanNode[], command: PlannedCommand, plan: LabPlan): Failure[] {
  return [...new Set([...unfinishedReasons, ...refused.map(reasonFor)])].flatMap((reason): Failure[] => {
    const group = refused.filter((node) => reasonFor(node) === reason);
    const nodes = namesOf(group);
    if (nodes.length === 0) return [];
    const overrides = adviseOverrides(nodes, command, plan);
    if (reason === 'envelope_changed')
      return [
        { ...driftFailure(command === 'recreate' ? 'whole_recreate_required' : reason, nodes, plan), ...overrides },
      ];
    const opened = group.filter(reloadOpens);
    const opening = opened.length > 0 && { opening: { nodes: namesOf(opened), command: reloadCommand(opened) } };
    const renames = plan.renames.filter(({ holder }) => nodes.includes(holder));
    const causes = group.map(({ name, changes, next }) => ({ name, changes, isBlocked: next === null }));
    const fields = { nodes, causes, renames, ...opening, ...overrides, next: suggestActions(group) };
    return [{ reason, ...fields }];
  });
}

/** A refusal has no command if another node blocks it. Unless another failure says so, `plan` shows the conflict. */
export function suggestPlanIfStuck(failures: readonly Failure[]): readonly Failure[] {
  const advised: Failure[] = [];
  for (const each of failures) {
    const { reason } = each;
    if (reason !== 'not_created' && reason !== 'reload_required' && reason !== 'recreate_required') return failures;
    if (each.next.length > 0 || 'opening' in each) return failures;
    advised.push({ ...each, next: [['plan']] });
  }
  return advised;
}

function reasonFor({ action, committed, desired, outcome }: PlanNode): RefusalReason {
  if (committed?.phase === 'destroying') return 'destruction_unfinished';
  return action === 'destroy' && desired !== null ? 'creation_unfinished' : reasonsByOutcome[outcome];
}

/** If the recreate is blocked, the failure suggests `plan`, which shows the reason for each node. */
export function driftFailure(
  reason: 'envelope_changed' | 'whole_recreate_required',
  nodes: readonly NodeName[],
  { drift, outdatedNodes, blockedNodes }: LabPlan,
): Failure {
  const next = [blockedNodes.length === 0 ? ['recreate', ...outdatedNodes] : ['plan']];
  return { reason, nodes, paths: drift.map(({ path }) => path), outdatedNodes, blockedNodes, next };
}

/** Suggests one command for each action, without the nodes on which it would also be refused. */
function suggestActions(nodes: readonly PlanNode[]): readonly NextCommand[] {
  const needing = (wanted: PlanAction) => nodes.filter(({ action, next }) => action === wanted && next !== null);
  const commands = [
    ['resume', ...namesOf(nodes.filter(mustResume))],
    ['up', ...namesOf(needing('create'))],
    ['resize', ...namesOf(needing('resize'))],
    reloadCommand(needing('reload').filter((node) => canReloadNow(node) && !reloadOpens(node))),
    ['recreate', ...namesOf(needing('recreate'))],
    ['destroy', ...namesOf(needing('destroy'))],
  ];
  return commands.filter((command) => command.length > 1);
}

/** A suspended node refuses a reload and a resize. */
export function mustResume({ action, committed }: PlanNode): boolean {
  return committed?.suspended === true && (action === 'reload' || action === 'resize');
}

/** False if another command must first free the node's name or address. */
function canReloadNow({ name, next, afterResume }: PlanNode): boolean {
  const [verb, ...args] = afterResume ?? next ?? [];
  return verb === 'reload' && args.includes(name);
}

function reloadCommand(nodes: readonly PlanNode[]): NextCommand {
  const shares = nodes.some((node) => hasChange(node, 'share'));
  return commandArguments({ verb: 'reload', scope: namesOf(nodes), ...(shares && { shares }) });
}

function namesOf(nodes: readonly PlanNode[]): readonly NodeName[] {
  return nodes.map(({ name }) => name);
}
