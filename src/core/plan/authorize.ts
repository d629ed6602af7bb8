// Decides what `up`, `reload`, `resize` and `recreate` may do with each node of a plan. A table maps the command and
// the node's outcome to a grant (permission to act) or a refusal. The engine cannot act without a grant.
import type { NodeName } from '../base/primitives.ts';
import type { PlanFailures, Reloads } from '../errors/plan.ts';
import { fail, failure, type Failure, ok, type Result } from '../errors/result.ts';
import { nicLayoutOf } from '../spec/nics.ts';
import type { Authorized, Grant, GrantKind } from './actions.ts';
import { isProtected, blockerFailures } from './blockers.ts';
import { addedDiskPaths, changesNics, changesShares, internetChange } from './diff.ts';
import type { Outcome, PlannedCommand, LabPlan, PlanNode } from './model.ts';
import { actionBlockers } from './next.ts';

interface AuthorizeRequest {
  readonly command: PlannedCommand;
  readonly plan: LabPlan;
  /** `resize --restart`: restart running VMs even if they could be resized live. */
  readonly restart?: boolean;
  /** `reload --shares`: apply changed shares with a restart. */
  readonly shares?: boolean;
}

interface PlanDecision {
  readonly node: PlanNode;
  readonly authority: Authority;
}

/** Returns the grants in plan order. If any node is refused, the whole command fails and reports every refusal. */
export function authorize({
  command,
  plan,
  restart = false,
  shares = false,
}: AuthorizeRequest): Result<readonly Authorized<Grant>[]> {
  const row = authorityRow(command, plan);
  const decisions = plan.nodes.map((node): PlanDecision => {
    const reloads = command === 'reload' && canReload(node, { shares });
    return { node, authority: reloads ? { grant: 'restart' } : lookUpAuthority(node, row, plan) };
  });
  const failures = [
    ...unfinishedFailures(decisions),
    ...outcomeFailures(decisions, plan),
    ...driftFailures(decisions, plan),
    ...refusedNodeBlockers(decisions),
    ...recreateProtectionFailures(decisions, command),
    ...takenAddressFailures(decisions, plan),
    ...nameFailures(decisions, plan),
  ];
  return failures.length > 0 ? fail(...failures) : ok(decisions.flatMap((each) => planGrants(each, { restart })));
}

/** Sizes alone are left to `resize`, unless an interrupted command has begun to apply them. */
function canReload(node: PlanNode, { shares }: { readonly shares: boolean }): boolean {
  if (node.outcome === 'resize' && node.isResizing === true) return true;
  return node.action === 'reload' && (shares || !changesShares(node));
}

/** `recreate` has two rows, because only a whole-lab recreate may change lab-wide settings. */
type AuthorityRow = 'up' | 'reload' | 'resize' | 'recreate nodes' | 'recreate whole';

type Refusal =
  | 'not_created'
  | 'reload_required'
  | 'resize_required'
  | 'recreate_required'
  | 'nodes_removed'
  | 'envelope_changed'
  | 'whole_recreate_required';

export type Authority =
  | { readonly grant: Extract<GrantKind, 'create' | 'converge' | 'restart' | 'resize' | 'recreate'> }
  | { readonly refuse: Refusal; readonly ifAllOutdatedSelected?: 'recreate' }
  | { readonly nothing: 'to do' };

const create = { grant: 'create' } as const;
const converge = { grant: 'converge' } as const;
const restart = { grant: 'restart' } as const;
const resize = { grant: 'resize' } as const;
const recreate = { grant: 'recreate' } as const;

/**
 * Permissions by command and plan outcome. `ifAllOutdatedSelected` is granted instead of the refusal if the command
 * selects every node that still has outdated lab-wide settings (the envelope).
 */
export const authorityTable = {
  up: {
    create,
    unchanged: converge,
    resize: { refuse: 'resize_required' },
    recreate: { refuse: 'recreate_required' },
    missing: { refuse: 'nodes_removed' },
    'envelope-drift': { refuse: 'envelope_changed' },
  },
  reload: {
    create: { refuse: 'not_created' },
    unchanged: restart,
    resize: { refuse: 'resize_required' },
    recreate: { refuse: 'recreate_required' },
    missing: { refuse: 'nodes_removed' },
    'envelope-drift': { refuse: 'envelope_changed' },
  },
  resize: {
    create: { refuse: 'not_created' },
    unchanged: { nothing: 'to do' },
    resize,
    recreate: { refuse: 'recreate_required' },
    missing: { refuse: 'nodes_removed' },
    'envelope-drift': { refuse: 'envelope_changed' },
  },
  'recreate nodes': {
    create: { refuse: 'not_created' },
    unchanged: recreate,
    resize: recreate,
    recreate,
    missing: { refuse: 'nodes_removed' },
    'envelope-drift': { refuse: 'whole_recreate_required', ifAllOutdatedSelected: 'recreate' },
  },
  'recreate whole': {
    create,
    unchanged: recreate,
    resize: recreate,
    recreate,
    missing: { refuse: 'nodes_removed' },
    'envelope-drift': recreate,
  },
} as const satisfies { readonly [R in AuthorityRow]: { readonly [O in Outcome]: Authority } };

function authorityRow(command: PlannedCommand, plan: LabPlan): AuthorityRow {
  if (command !== 'recreate') return command;
  return plan.scope === null ? 'recreate whole' : 'recreate nodes';
}

function lookUpAuthority(node: PlanNode, row: AuthorityRow, plan: LabPlan): Authority {
  const { outcome, effects, committed } = node;
  if (row === 'up' && outcome === 'unchanged' && changesNics(node)) {
    // `up` never restarts a node, but it can change the NICs of a node that it boots anyway. It never opens a closed node.
    const boots = effects.starts && committed?.suspended !== true;
    return boots && internetChange(node) !== 'opens' ? restart : { refuse: 'reload_required' };
  }
  const authority: Authority = authorityTable[row][outcome];
  if (!('refuse' in authority) || authority.ifAllOutdatedSelected === undefined || plan.outdatedNodes.length === 0)
    return authority;
  const selectsAllOutdated = plan.outdatedNodes.every((name) => plan.nodes.some((node) => node.name === name));
  return selectsAllOutdated ? { grant: authority.ifAllOutdatedSelected } : authority;
}

/** An interrupted create or destroy must be resolved before any other change to the node. */
function unfinishedFailures(decisions: readonly PlanDecision[]): readonly Failure[] {
  const creations = decisions.filter(({ node }) => isChangedCreation(node)).map(({ node }) => node.name);
  const destructions = decisions.filter(({ node }) => isDestruction(node)).map(({ node }) => node.name);
  return [
    ...(creations.length > 0 ? [failure('creation_unfinished', { nodes: creations })] : []),
    ...(destructions.length > 0 ? [failure('destruction_unfinished', { nodes: destructions })] : []),
  ];
}

/** True if the node's creation was interrupted and its manifest entry has changed since. */
function isChangedCreation(node: PlanNode): boolean {
  return node.committed?.phase === 'creating' && node.outcome !== 'create' && node.outcome !== 'missing';
}

function isDestruction(node: PlanNode): boolean {
  return node.committed?.phase === 'destroying';
}

/** Reports the refusals from the table, one failure per reason. Interrupted nodes are reported separately. */
function outcomeFailures(decisions: readonly PlanDecision[], plan: LabPlan): readonly Failure[] {
  const byReason = new Map<Refusal, NodeName[]>();
  for (const { node, authority } of decisions) {
    if (!('refuse' in authority) || isChangedCreation(node) || isDestruction(node)) continue;
    byReason.set(authority.refuse, [...(byReason.get(authority.refuse) ?? []), node.name]);
  }
  return [...byReason].map(([reason, nodes]) => refusalFailure(reason, nodes, plan));
}

/** The failure lists blocked nodes, so that its hint does not suggest a command that would also be refused. */
function refusalFailure(reason: Refusal, nodes: readonly NodeName[], plan: LabPlan): Failure {
  const { outdatedNodes, blockedNodes } = plan;
  const hasBlocker = (name: NodeName): boolean => blockedNodes.includes(name);
  const cannotGetAddress = (name: NodeName): boolean =>
    plan.takenAddresses.some(({ node, next }) => node === name && next === null);
  const suspendedAmong = (names: readonly NodeName[]): { readonly suspended?: readonly NodeName[] } => {
    const suspended = plan.nodes.filter(({ name, committed }) => names.includes(name) && committed?.suspended === true);
    return suspended.length === 0 ? {} : { suspended: suspended.map(({ name }) => name) };
  };
  const reloads = plan.nodes.filter(({ name, action }) => nodes.includes(name) && action === 'reload');
  switch (reason) {
    case 'envelope_changed':
      return failure(reason, { nodes, paths: driftPaths(plan), outdatedNodes, blockedNodes });
    case 'whole_recreate_required':
      return failure(reason, { nodes, outdatedNodes, blockedNodes });
    case 'reload_required': {
      const restarts = reloads.flatMap(({ changes }) => changes.filter(({ needs }) => needs === 'restart'));
      const variables = [...new Set(restarts.map(({ path }) => path.replace(/\[.*/su, '')))];
      return failure(reason, { nodes, variables, ...describeReloads(reloads), ...suspendedAmong(nodes) });
    }
    case 'resize_required':
      return failure(reason, { nodes, ...suspendedAmong(nodes), ...describeReloads(reloads) });
    case 'recreate_required': {
      const blocked = nodes.filter((name) => hasBlocker(name) || cannotGetAddress(name));
      return failure(reason, {
        nodes,
        blocked,
        ...describeReloads(reloads),
        ...suspendedAmong(reloads.map(({ name }) => name)),
        ...recreateCauses(nodes, plan),
      });
    }
    case 'not_created': {
      const isNewName = (name: NodeName): boolean => plan.renames.some(({ node }) => node === name);
      return failure(reason, { nodes, blocked: nodes.filter((name) => hasBlocker(name) || isNewName(name)) });
    }
    case 'nodes_removed': {
      const renames = plan.renames.filter(({ holder }) => nodes.includes(holder));
      return failure(reason, { nodes, blocked: nodes.filter(hasBlocker), ...(renames.length > 0 && { renames }) });
    }
  }
}

function describeReloads(reloads: readonly PlanNode[]): Reloads {
  if (reloads.length === 0) return {};
  const namesOf = (nodes: readonly PlanNode[]): readonly NodeName[] => nodes.map(({ name }) => name);
  const isReady = ({ name, next, afterResume }: PlanNode): boolean => {
    const [verb, ...args] = afterResume ?? next ?? [];
    return verb === 'reload' && args.includes(name);
  };
  return {
    reloadable: namesOf(reloads),
    waiting: namesOf(reloads.filter((node) => !isReady(node))),
    opened: namesOf(reloads.filter((node) => internetChange(node) === 'opens')),
    keepsShares: !reloads.some(changesShares),
  };
}

/** Lists, for each node, the fields that force a recreate and the current sizes of the disks that would shrink. */
function recreateCauses(
  names: readonly NodeName[],
  plan: LabPlan,
): Pick<PlanFailures['recreate_required'], 'changedFields' | 'shrunkDisks'> {
  const nodes = plan.nodes.filter(({ name }) => names.includes(name));
  const causes = nodes.map(({ name, changes }) => [name, changes.filter(({ needs }) => needs === 'recreate')] as const);
  const paths = causes.map(([name, changes]) => [name, changes.map(({ path }) => path)] as const);
  const sizes = causes.map(([name, changes]) => {
    const smaller = changes.filter(({ path }) => path === 'vm_disk' || path.endsWith('.size'));
    return [name, smaller.map(({ path, from }) => `${path} = ${String(from)}`)] as const;
  });
  return { changedFields: Object.fromEntries(paths), shrunkDisks: Object.fromEntries(sizes) };
}

/** Refuses to create a node whose lab-wide settings would differ from those of its peers. */
function driftFailures(decisions: readonly PlanDecision[], plan: LabPlan): readonly Failure[] {
  if (plan.drift.length === 0 || decisions.some(({ node }) => node.outcome === 'envelope-drift')) return [];
  const nodes = decisions.filter(({ authority }) => 'grant' in authority && authority.grant === 'create');
  if (nodes.length === 0 || plan.scope === null) return [];
  const { outdatedNodes, blockedNodes } = plan;
  const names = nodes.map(({ node }) => node.name);
  return [failure('envelope_changed', { nodes: names, paths: driftPaths(plan), outdatedNodes, blockedNodes })];
}

/** A refusal suggests another command, so also report anything that would block that command. */
function refusedNodeBlockers(decisions: readonly PlanDecision[]): readonly Failure[] {
  const refused = decisions.filter(({ authority }) => 'refuse' in authority);
  return blockerFailures(refused.map(({ node }) => ({ name: node.name, obstacles: actionBlockers(node) })));
}

function driftPaths(plan: LabPlan): readonly string[] {
  return plan.drift.map((change) => change.path);
}

function recreateProtectionFailures(decisions: readonly PlanDecision[], command: PlannedCommand): readonly Failure[] {
  const nodes = decisions
    .filter(({ node, authority }) => isRecreate(authority) && isPlanNodeProtected(node))
    .map(({ node }) => node.name);
  return nodes.length > 0 ? [failure('node_protected', { nodes, command })] : [];
}

function isPlanNodeProtected({ desired, changes }: PlanNode): boolean {
  const wasProtected = changes.some(({ path, from }) => path === 'vm_protect' && from === true);
  return desired !== null && isProtected({ desired, wasProtected });
}

/**
 * An address is available if its holder moves in the same command. Conflicts that no command resolves are also reported
 * when the recreate is only suggested.
 */
function takenAddressFailures(decisions: readonly PlanDecision[], plan: LabPlan): readonly Failure[] {
  const recreated = new Set(decisions.flatMap(({ node, authority }) => (isRecreate(authority) ? [node.name] : [])));
  const needingAddress = new Set(decisions.flatMap((each) => (takesAddress(each) ? [each.node.name] : [])));
  const needingRecreate = new Set(
    decisions.flatMap(({ node, authority }) => (requiresRecreate(authority) ? [node.name] : [])),
  );
  return plan.takenAddresses
    .filter(({ node, holder, freedBy, next }) => {
      const isFreedByThisCommand = freedBy === 'recreate' && recreated.has(holder);
      const isUnresolvable = next === null;
      return (needingAddress.has(node) && !isFreedByThisCommand) || (needingRecreate.has(node) && isUnresolvable);
    })
    .map((taken) => failure('address_taken', taken));
}

/** Resizing a stopped VM does not start it, so it needs no address. */
function takesAddress({ node: { effects }, authority }: PlanDecision): boolean {
  return 'grant' in authority && (authority.grant !== 'resize' || effects.starts || effects.restarts);
}

/** A name is available if the same command updates its holder. A resize does not update names. */
function nameFailures(decisions: readonly PlanDecision[], plan: LabPlan): readonly Failure[] {
  const updated = new Set(
    decisions.flatMap(({ node, authority }) =>
      'grant' in authority && authority.grant !== 'resize' ? [node.name] : [],
    ),
  );
  return plan.heldNames
    .filter(({ node, holder }) => updated.has(node) && !updated.has(holder))
    .map((held) => failure('name_held', held));
}

function requiresRecreate(authority: Authority): boolean {
  return 'refuse' in authority && authority.refuse === 'recreate_required';
}

function isRecreate(authority: Authority): boolean {
  return 'grant' in authority && authority.grant === 'recreate';
}

function planGrants(
  { node, authority }: PlanDecision,
  { restart }: { readonly restart: boolean },
): readonly Authorized<Grant>[] {
  if (!('grant' in authority)) return [];
  const { name } = node;
  // A resize may restart the VM only if the plan announced it or the user requested it.
  if (authority.grant === 'resize') {
    return [authorized({ kind: 'resize', node: name, allowRestart: restart || node.effects.restarts })];
  }
  if (authority.grant === 'restart' && node.desired !== null) {
    const { spec } = node.desired;
    const shares = changesShares(node) && { shares: spec.shares };
    const nics = changesNics(node) && { nicLayout: nicLayoutOf(spec) };
    const disks = addedDiskPaths(node).length > 0 && { disks: spec.disks };
    const sizes = node.changes.some(({ needs }) => needs === 'resize') && { resizes: true as const };
    return [authorized({ kind: 'restart', node: name, ...shares, ...nics, ...disks, ...sizes })];
  }
  return [authorized({ kind: authority.grant, node: name })];
}

function authorized(grant: Grant): Authorized<Grant> {
  return grant as Authorized<Grant>;
}
