// Decides what `up`, `reload`, `resize` and `recreate` may do with each node of a plan. A table maps the command and
// the node's action to a grant (permission to act) or a refusal. The engine cannot act without a grant.
import type { NodeName } from '../base/primitives.ts';
import { fail, failure, type Failure, ok, type Result } from '../errors/result.ts';
import { isRawDisk } from '../spec/disks.ts';
import { nicLayoutOf } from '../spec/nics.ts';
import type { DiskSpec } from '../spec/spec.ts';
import type { Authorized, Grant } from './actions.ts';
import { blockerFailures, isProtected } from './blockers.ts';
import { changesFor, hasChange, networkKinds } from './changes.ts';
import type { LabPlan, PlanAction, PlannedCommand, PlanNode } from './model.ts';
import { driftFailure, explainRefusals, suggestPlanIfStuck } from './refusals.ts';

interface AuthorizeRequest {
  readonly command: PlannedCommand;
  readonly plan: LabPlan;
  /** `resize --restart`: restart running VMs even if they could be resized live. */
  readonly restart?: boolean;
  /** `reload --shares`: apply changed shares with a restart. */
  readonly shares?: boolean;
  /** `up --reset-corrupt-disks`: reformat the data disks that prove to be corrupt. */
  readonly resetCorruptDisks?: boolean;
}

/** A kind of grant, `skip` if the command leaves the node alone, or `refuse`. */
type Permission = 'create' | 'converge' | 'restart' | 'resize' | 'recreate' | 'skip' | 'refuse';
type PermissionRule = Permission | ((node: PlanNode, request: AuthorizeRequest) => Permission);

const permissions: Record<PlanAction, Record<PlannedCommand, PermissionRule>> = {
  create: { up: 'create', reload: 'refuse', resize: 'refuse', recreate: createWithWholeLab },
  none: { up: 'converge', reload: 'restart', resize: 'skip', recreate: 'recreate' },
  start: { up: 'converge', reload: 'restart', resize: 'skip', recreate: 'recreate' },
  update: { up: 'converge', reload: 'restart', resize: 'skip', recreate: 'recreate' },
  resize: { up: 'refuse', reload: finishResize, resize: 'resize', recreate: 'recreate' },
  reload: { up: bootWithNewNics, reload: reloadIfSharesAllowed, resize: resizeBeforeReload, recreate: 'recreate' },
  recreate: { up: 'refuse', reload: 'refuse', resize: 'refuse', recreate: recreateOutdatedTogether },
  destroy: { up: 'refuse', reload: 'refuse', resize: 'refuse', recreate: 'refuse' },
};

function createWithWholeLab(_node: PlanNode, { plan }: AuthorizeRequest): Permission {
  return plan.scope === null ? 'create' : 'refuse';
}

/** Sizes alone are left to `resize`, unless an interrupted command has begun to apply them. */
function finishResize({ isResizing }: PlanNode): Permission {
  return isResizing ? 'restart' : 'refuse';
}

/** `up` never restarts a node, but it can change the NICs of a node that it boots anyway. It never opens a closed node. */
function bootWithNewNics(node: PlanNode): Permission {
  const boots = node.actionEffects.starts && node.committed?.suspended !== true;
  const needsOnlyBoot = reloadsOnlyNetwork(node) && !changesSizes(node) && !hasChange(node, 'internet_opened');
  return boots && needsOnlyBoot ? 'restart' : 'refuse';
}

function reloadIfSharesAllowed(node: PlanNode, { shares = false }: AuthorizeRequest): Permission {
  return shares || !hasChange(node, 'share') ? 'restart' : 'refuse';
}

/** Network changes can wait for a later reload. */
function resizeBeforeReload(node: PlanNode): Permission {
  if (!reloadsOnlyNetwork(node)) return 'refuse';
  return changesSizes(node) ? 'resize' : 'skip';
}

/** Lab-wide settings change only if the command selects the whole lab, or all of the nodes that remain outdated. */
function recreateOutdatedTogether(node: PlanNode, { plan: { scope, outdatedNodes } }: AuthorizeRequest): Permission {
  if (!node.isOutdated || scope === null) return 'recreate';
  return outdatedNodes.length > 0 && outdatedNodes.every((name) => scope.includes(name)) ? 'recreate' : 'refuse';
}

function reloadsOnlyNetwork(node: PlanNode): boolean {
  return changesFor(node, 'reload').every(({ kind }) => networkKinds.includes(kind));
}

function changesSizes(node: PlanNode): boolean {
  return changesFor(node, 'resize').length > 0;
}

type DecidedNode = PlanNode & { readonly permission: Permission };

/** Returns the grants in plan order. If any node is refused, the whole command fails and reports every refusal. */
export function authorize(request: AuthorizeRequest): Result<readonly Authorized<Grant>[]> {
  const { command, plan, restart = false } = request;
  const nodes = plan.nodes.map((node): DecidedNode => {
    const rule = permissions[node.action][command];
    return { ...node, permission: typeof rule === 'string' ? rule : rule(node, request) };
  });
  const refused = nodes.filter(({ permission }) => permission === 'refuse');
  const protectedNodes = namesWith(nodes.filter(isProtected), 'recreate');
  const failures = [
    ...explainRefusals(refused, command, plan),
    ...driftFailures(nodes, plan),
    // A refusal suggests another command, so also report anything that would block that command.
    ...blockerFailures(refused),
    ...(protectedNodes.length === 0 ? [] : [failure('node_protected', { nodes: protectedNodes, command })]),
    ...(request.resetCorruptDisks === true ? resetFailures(nodes) : []),
    ...conflictFailures(nodes, plan),
  ];
  if (failures.length > 0) return fail(...suggestPlanIfStuck(failures));
  return ok(nodes.flatMap((node) => grantFor(node, restart) ?? []).map((grant) => grant as Authorized<Grant>));
}

/** The data disks on which Paddock keeps a file system. */
export function formattedDisks({ desired }: PlanNode): readonly DiskSpec[] {
  return desired?.spec.disks.filter((disk) => !isRawDisk(disk)) ?? [];
}

function resetFailures(planned: readonly PlanNode[]): readonly Failure[] {
  const nodes = planned.filter((node) => isProtected(node) && formattedDisks(node).length > 0).map(({ name }) => name);
  return nodes.length === 0 ? [] : [failure('node_protected', { nodes, command: 'up --reset-corrupt-disks' })];
}

function namesWith(nodes: readonly DecidedNode[], ...kinds: readonly Permission[]): readonly NodeName[] {
  return nodes.filter(({ permission }) => kinds.includes(permission)).map(({ name }) => name);
}

/** Refuses to create a node whose lab-wide settings would differ from those of its peers. */
function driftFailures(nodes: readonly DecidedNode[], plan: LabPlan): readonly Failure[] {
  if (plan.drift.length === 0 || plan.scope === null || nodes.some(({ isOutdated }) => isOutdated)) return [];
  const created = namesWith(nodes, 'create');
  return created.length === 0 ? [] : [driftFailure('envelope_changed', created, plan)];
}

/** An address or a name is available if the same command takes it from its holder. A resize changes neither. */
function conflictFailures(nodes: readonly DecidedNode[], plan: LabPlan): readonly Failure[] {
  const recreated = namesWith(nodes, 'recreate');
  const updated = namesWith(nodes, 'create', 'converge', 'restart', 'recreate');
  const booting = nodes.filter(({ actionEffects }) => actionEffects.starts || actionEffects.restarts);
  const needingAddress = [...updated, ...namesWith(booting, 'resize')];
  const toRecreate = nodes.filter(({ action, isOutdated }) => action === 'recreate' && !isOutdated);
  const addresses = plan.takenAddresses.filter(({ node, holder, freedBy, next }) => {
    if (needingAddress.includes(node)) return freedBy !== 'recreate' || !recreated.includes(holder);
    // A conflict that no command resolves is also reported if the recreate is only suggested.
    return next === null && toRecreate.some(({ name }) => name === node);
  });
  const names = plan.heldNames.filter(({ node, holder }) => updated.includes(node) && !updated.includes(holder));
  return [
    ...addresses.map((each) => failure('address_taken', each)),
    ...names.map((each) => failure('name_held', each)),
  ];
}

function grantFor(node: DecidedNode, restart: boolean): Grant | null {
  const { name, permission: kind, desired } = node;
  if (kind === 'skip' || kind === 'refuse' || desired === null) return null;
  // A resize may restart the VM only if the plan announced it or the user requested it.
  if (kind === 'resize') return { kind, node: name, allowRestart: restart || node.actionEffects.restarts };
  if (kind !== 'restart') return { kind, node: name };
  const shares = hasChange(node, 'share') && { shares: desired.spec.shares };
  const nics = hasChange(node, ...networkKinds) && { nicLayout: nicLayoutOf(desired.spec) };
  const disks = hasChange(node, 'disk_added', 'disk_removed') && { disks: desired.spec.disks };
  return { kind, node: name, ...shares, ...nics, ...disks, ...(changesSizes(node) && { resizes: true }) };
}
