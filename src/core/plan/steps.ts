// Expands grants into authorized steps, including rollbacks.
import { type Instant, type NodeName, unreachable, type Uuid } from '../base/primitives.ts';
import { withDevicesDue } from '../guest/pending.ts';
import { snapshotName } from '../spec/disks.ts';
import type { PortForward } from '../spec/spec.ts';
import { type DiskLayout, withDisks } from '../state/disk-layout.ts';
import type { NodeRecord, RetainedDisk, LabState } from '../state/model.ts';
import { withShares } from '../state/nodes.ts';
import { isParked, settledPower } from '../state/power.ts';
import { stopDiscardsMemory } from '../state/suspension.ts';
import {
  type Action,
  type ActionOf,
  type Authorized,
  type DiskRef,
  givenUpDisks,
  type Grant,
  noNode,
} from './actions.ts';
import { sharedAddress } from './address-conflicts.ts';
import {
  addedDiskActions,
  creationActions,
  destructionActions,
  teardownActions,
  guestGrowthActions,
  type OtherInstances,
  removalActions,
  replacementActions,
  resizeActions,
  startActions,
  stopActions,
  suspendCleanupActions,
  withDiskGrowth,
} from './step-sequences.ts';

/** Grants that act on the lifecycle of one node. */
export type StepGrant = Extract<
  Grant,
  { kind: 'create' | 'converge' | 'start' | 'stop' | 'suspend' | 'restart' | 'resize' | 'recreate' | 'destroy' }
>;

interface NodeObservation {
  /** For a new node, a record with every resource pending. */
  readonly record: NodeRecord;
  /** `unknown` is allowed only for grants that stop the VM, because the driver verifies the stop. */
  readonly vm: 'running' | 'not_running' | 'unknown';
  /** Whether the guest responded. A silent guest is set up again. */
  readonly guest: 'ready' | 'silent' | 'not_asked';
  /** The QEMU process exists, though it may be paused. */
  readonly launched?: boolean;
  readonly others?: OtherInstances;
  /** A recreate parks the running VM instead of shutting it down. */
  readonly parks?: boolean;
  /** New port forwards for a running VM. Absent if unchanged. */
  readonly forwards?: readonly PortForward[];
  /** The edited `vm_internet` list. Absent if unchanged. */
  readonly destinations?: readonly string[] | undefined;
  /** The disks after a `reload` that adds or detaches some, and the retained disks among them. */
  readonly newDisks?: DiskLayout & { readonly retained: readonly RetainedDisk[] };
}

const noOtherInstances: OtherInstances = { replacement: null, superseded: [] };

/** Returns the steps for a grant in execution order. */
export function stepActions(grant: Authorized<StepGrant>, observed: NodeObservation): readonly Authorized<Action>[] {
  // A disk that the new instance does not take over is retained first, so an interruption leaves it in place.
  const deletions = givenUpDisks(grant).map((disk) => retainedDiskRemoval(grant.node, disk));
  return [...actionsOf(grant, observed), ...deletions].map((action) => action as Authorized<Action>);
}

/** A retained disk has no instance, so its own UUID identifies the step. */
function retainedDiskRemoval(node: NodeName, { disk, diskUuid }: DiskRef): Action {
  return { kind: 'remove_retained_disk', node, uuid: diskUuid, disk, diskUuid };
}

interface LabContext {
  readonly retained: readonly RetainedDisk[];
  /** The lab id, or a fresh UUID if the lab no longer exists. */
  readonly uuid: Uuid;
}

/** Returns the steps that follow the last node: deleting retained disks and, for a purge, the state. */
export function labCleanupActions(
  grant: Authorized<Extract<Grant, { kind: 'purge' | 'delete_retained' }>>,
  { retained, uuid }: LabContext,
): readonly Authorized<Action>[] {
  const disks = retained.map((disk) => retainedDiskRemoval(disk.node, disk));
  const home: readonly Action[] = grant.kind === 'purge' ? [{ kind: 'erase_home', node: noNode, uuid }] : [];
  return [...disks, ...home].map((action) => action as Authorized<Action>);
}

function actionsOf(grant: StepGrant, observed: NodeObservation): readonly Action[] {
  const current = withDestinations(currentInstanceActions(grant, observed), observed);
  const { replacement, superseded } = observed.others ?? noOtherInstances;
  const others = replacement === null ? superseded : [replacement, ...superseded];
  switch (grant.kind) {
    case 'recreate':
      return replacement === null ? withInstanceCleanup(current, observed) : [...stopActions(superseded), ...current];
    case 'converge':
      return withInstanceCleanup(current, observed);
    case 'destroy':
      return [
        ...stopActions(others),
        ...others.flatMap((instance) => removalActions(instance, [observed.record], grant)),
        ...current,
      ];
    case 'create':
    case 'start':
    case 'suspend':
    case 'stop':
    case 'restart':
    case 'resize':
      return [...stopActions(others), ...current];
    default:
      return unreachable(grant);
  }
}

/** A VM never starts with its previous list. */
function withDestinations(actions: readonly Action[], { record, destinations }: NodeObservation): readonly Action[] {
  if (destinations === undefined) return actions;
  const start = Math.max(
    0,
    actions.findIndex(({ kind }) => kind === 'start_vm'),
  );
  return actions.toSpliced(start, 0, { kind: 'set_destinations', node: record.name, uuid: record.uuid, destinations });
}

/** Stops non-current instances first, and deletes them once the current guest is ready. */
function withInstanceCleanup(
  current: readonly Action[],
  { record, others = noOtherInstances }: NodeObservation,
): readonly Action[] {
  const instances = others.replacement === null ? others.superseded : [others.replacement, ...others.superseded];
  return [
    ...stopActions(instances),
    ...current,
    ...instances.flatMap((instance) => removalActions(instance, [record])),
  ];
}

function currentInstanceActions(grant: StepGrant, observed: NodeObservation): readonly Action[] {
  const { record } = observed;
  const target = { node: record.name, uuid: record.uuid };
  switch (grant.kind) {
    case 'create':
      return creationActions(record, requireKnownPower(observed));
    case 'recreate':
      return recreateActions(observed);
    case 'converge':
    case 'start':
      return requireKnownPower(observed) === 'running'
        ? [...forwardActions(observed), ...pendingGuestActions(observed)]
        : startActions(record);
    case 'stop':
      return powerOffActions(observed, grant);
    case 'suspend':
      return [{ kind: 'suspend_vm', ...target }];
    case 'restart':
      return grant.resizes === true
        ? withDiskGrowth(record, restartActions(grant, observed))
        : restartActions(grant, observed);
    case 'resize':
      return resizeActions(record, {
        vm: requireKnownPower(observed),
        launched: observed.launched ?? false,
        restart: grant.allowRestart,
      });
    case 'destroy':
      return destructionActions(record, grant);
    default:
      return unreachable(grant);
  }
}

function powerOffActions({ record, vm }: NodeObservation, { force }: { readonly force: boolean }): readonly Action[] {
  const target = { node: record.name, uuid: record.uuid };
  const stop: Action = { kind: 'stop_vm', ...target, force };
  if (stopDiscardsMemory(record, { force })) return [stop, { kind: 'discard_memory', ...target }];
  return settledPower(record) === 'stopped' && vm === 'not_running' ? [] : [stop];
}

/** Changes the devices between one stop and one start. */
function restartActions(
  { nicLayout, shares }: Extract<Grant, { kind: 'restart' }>,
  { record, newDisks }: NodeObservation,
): readonly Action[] {
  const target = { node: record.name, uuid: record.uuid };
  const actions: Action[] = [{ kind: 'stop_vm', ...target, force: false }];
  let changed = record;
  if (nicLayout !== undefined) actions.push({ kind: 'set_nics', ...target, ...nicLayout });
  if (shares !== undefined) {
    actions.push({ kind: 'set_shares', ...target, shares });
    changed = withShares(changed, shares);
  }
  if (newDisks !== undefined) {
    const { retained, ...layout } = newDisks;
    // An interrupted addition is finished first, so that every retained disk has a file.
    const isDetached = (action: Action): boolean =>
      'disk' in action && layout.disks.every(({ id }) => id !== action.disk);
    actions.push(...addedDiskActions(record).filter(isDetached), { kind: 'set_disks', ...target, ...layout });
    changed = withDevicesDue(withDisks(changed, layout, retained));
  }
  return [...actions, ...startActions(changed)];
}

/** If the replacement is already current, only its start and setup remain. */
function recreateActions(observed: NodeObservation): readonly Action[] {
  const { record: current, vm, others, parks = false } = observed;
  if (others === undefined || others.replacement === null) {
    return requireKnownPower(observed) === 'running'
      ? [...forwardActions(observed), ...pendingGuestActions(observed)]
      : startActions(current);
  }
  return replacementActions({ current, vm, parks, replacement: others.replacement, superseded: others.superseded });
}

function forwardActions({ record, forwards }: NodeObservation): readonly Action[] {
  const { name: node, uuid } = record;
  return forwards === undefined ? [] : [{ kind: 'forward_ports', node, uuid, ports: forwards }];
}

function pendingGuestActions({ record, guest }: NodeObservation): readonly Action[] {
  const { name: node, uuid, guestSetup } = record;
  const isSetUp = guestSetup.state === 'complete' && guest !== 'silent';
  return [
    ...suspendCleanupActions(record),
    ...(isSetUp ? [] : [{ kind: 'set_up_guest', node, uuid } as const]),
    ...guestGrowthActions(record),
  ];
}

/** Callers must refuse to start a VM whose power state is unknown. */
function requireKnownPower({ vm, record }: NodeObservation): 'running' | 'not_running' {
  if (vm === 'unknown') throw new Error(`node ${record.name}: a start was asked for without evidence about its VM`);
  return vm;
}

/**
 * Rolls back a recreate whose new VM never ran, and restarts or continues the old VM if it was running. An empty result
 * implies nothing about the old instance.
 */
export function recreateRollbackActions(
  grant: Authorized<Extract<Grant, { kind: 'recreate' }>>,
  state: LabState,
  before: { readonly vm: 'running' | 'not_running' },
): readonly Authorized<Action>[] {
  const current = state.nodes[grant.node];
  const replacement = state.replacements[grant.node]?.replacement ?? null;
  if (current === undefined || replacement === null) return [];
  const restarts =
    before.vm === 'running' &&
    (isParked(current) || (settledPower(current) ?? 'stopped') === 'stopped') &&
    sharedAddress(state.nodes, current) === null;
  const start = restarts ? startActions(current) : [];
  const launchLength = start.findIndex(({ kind }) => kind === 'start_vm') + 1;
  // The new VM holds the disks and port, so it stops first. The old VM starts before cleanup.
  const actions = [
    ...stopActions([replacement.record]),
    ...start.slice(0, launchLength),
    ...removalActions(replacement.record, [current]),
    ...start.slice(launchLength),
  ];
  return actions.map((action) => action as Authorized<Action>);
}

/** Rolls back an uncommitted creation. Reattached disks are retained. */
export function creationRollbackActions(
  grant: Authorized<Extract<Grant, { kind: 'create' }>>,
  state: LabState,
): readonly Authorized<Action>[] {
  const name: NodeName = grant.node;
  const record = state.nodes[name];
  if (record?.phase !== 'creating') return [];
  return teardownActions(record).map((action) => action as Authorized<Action>);
}

interface ReformatContext {
  readonly record: NodeRecord;
  readonly at: Instant;
  /** Existing snapshot names by disk UUID. */
  readonly existingSnapshots: ReadonlyMap<Uuid, readonly string[]>;
}

/**
 * Reformats the data disks that guest setup proved damaged, then repeats setup. Only for
 * `up --reset-corrupt-disks`, which `authorize` refuses for a protected node.
 */
export function reformatActions(
  _setUp: Authorized<ActionOf<'set_up_guest'>>,
  { record, at, existingSnapshots }: ReformatContext,
): readonly Authorized<Action>[] {
  const { name: node, uuid, disks } = record;
  const reformats = disks.flatMap(({ disk, diskUuid, outputs }): readonly Action[] => {
    const { damage: proof } = outputs;
    if (typeof proof !== 'string') return [];
    const snapshot = snapshotName('reset', { at, taken: existingSnapshots.get(diskUuid) ?? [] });
    return [{ kind: 'reset_data_disk', node, uuid, disk, diskUuid, snapshot, proof }];
  });
  if (reformats.length === 0) return [];
  return [...reformats, { kind: 'set_up_guest', node, uuid } as const].map((action) => action as Authorized<Action>);
}

interface PeerUpdate {
  /** The control instance after the command finishes. */
  readonly control: Pick<NodeRecord, 'name' | 'uuid'>;
  /** Nodes whose host keys the control node lacks. */
  readonly peers: readonly NodeName[];
}

/** Grants that can give a node a new host key. */
const hostKeyGrants: ReadonlySet<Grant['kind']> = new Set(['create', 'converge', 'recreate']);

/**
 * Sends new host keys to the control node. Permission to create a peer covers this step, even if the control node is
 * out of scope.
 */
export function peerUpdateActions(
  grants: readonly Authorized<Grant>[],
  { control, peers }: PeerUpdate,
): readonly Authorized<Action>[] {
  const { name: node, uuid } = control;
  const createsPeer = grants.some(
    (grant: Grant) => hostKeyGrants.has(grant.kind) && peers.some((name) => name === grant.node),
  );
  const action: Action = { kind: 'introduce_peers', node, uuid };
  return createsPeer ? [action as Authorized<Action>] : [];
}

/** Grants that can change the lab's server addresses. */
const addressGrants: ReadonlySet<Grant['kind']> = new Set([...hostKeyGrants, 'restart', 'destroy']);

/** Permission to change the addresses of a node covers the update of its peers, even if they are out of scope. */
export function addressUpdateActions(
  grants: readonly Authorized<Grant>[],
  peers: readonly NodeRecord[],
): readonly Authorized<Action>[] {
  if (!grants.some(({ kind }) => addressGrants.has(kind))) return [];
  return peers.map(({ name: node, uuid }) => ({ kind: 'introduce_peers', node, uuid }) as Authorized<Action>);
}

/** Authorizes a user-requested stop of a VM that has no usable record. */
export function stopOrphanAction(
  vm: { readonly name: NodeName; readonly uuid: Uuid },
  { force }: { readonly force: boolean },
): Authorized<ActionOf<'stop_vm'>> {
  return { kind: 'stop_vm', node: vm.name, uuid: vm.uuid, force } as Authorized<ActionOf<'stop_vm'>>;
}
