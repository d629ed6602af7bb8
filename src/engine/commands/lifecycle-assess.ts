// Inspects the VMs, the host and the lab directory to decide what a lifecycle command must do for each node. Read-only.
import type { Uuid } from '../../core/base/primitives.ts';
import { fail, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { isReseedDue } from '../../core/guest/wake.ts';
import type { Authorized, Grant } from '../../core/plan/actions.ts';
import type { StateCommand } from '../../core/plan/authorize-state.ts';
import { possiblyRunningInstances, type OtherInstances, findOtherInstances } from '../../core/plan/step-sequences.ts';
import {
  type Evidence,
  isOutOfReach,
  unknownVmFailure,
  haltFailures,
  needsReboot,
} from '../../core/recovery/evidence.ts';
import { launchedInstance, type LaunchedInstance } from '../../core/recovery/verdicts.ts';
import type { NodeRecord, LabState } from '../../core/state/model.ts';
import { needsPowerReconciliation, settledPower, recordedPower } from '../../core/state/power.ts';
import { allInstances } from '../../core/state/queries.ts';
import { allResources } from '../../core/state/resources.ts';
import { stopDiscardsMemory } from '../../core/state/suspension.ts';
import type { Warning } from '../../core/warnings/catalog.ts';
import { requireNoDiskLoss } from '../inspect/disks.ts';
import { prefetchGuestProbes, type GuestProbe } from '../inspect/guests.ts';
import { requireDisksRegistered, requireRegistered } from '../inspect/orphans.ts';
import { observeNodes, monitorWarnings } from '../inspect/vms.ts';
import type { PreflightResult } from '../preflight/findings.ts';
import type { ForwardRequest } from '../preflight/forwards.ts';
import { preflight } from '../preflight/preflight.ts';
import { checkMemorySavable } from '../preflight/saved-vm.ts';
import type { EnginePorts, StateRequest } from '../runtime/ports.ts';

const nodeGrantKinds = ['start', 'stop', 'restart', 'suspend', 'destroy'] as const;
type NodeGrant = Extract<Grant, { kind: (typeof nodeGrantKinds)[number] }>;

interface GrantedNode {
  readonly grant: Authorized<NodeGrant>;
  readonly record: NodeRecord;
  /** Instances left by an interrupted recreate. */
  readonly others: OtherInstances;
}

/** The work that one node needs, given the observed state of its VM. */
export interface LifecycleNeed extends GrantedNode {
  /** `set_up` means that the VM is running but its guest is not known to be ready. */
  readonly need: 'start' | 'set_up' | 'stop' | 'restart' | 'suspend' | 'destroy' | 'nothing';
  readonly vm: Evidence['kind'];
  /** The result of the SSH probe. Only `start` probes a guest, and only if its VM is running. */
  readonly guest: 'ready' | 'silent' | 'not_asked';
  /** `vm_halted` if the guest has halted. */
  readonly haltFailures: readonly Failure[];
  readonly monitorWarnings: readonly Warning[];
  /** The instance that has a QEMU process: the current one (`own`), one left by a recreate (`other`), or `none`. */
  readonly launched: LaunchedInstance;
}

/**
 * Decides what each node needs. A VM in an unknown state is never started, because it could run twice. Stopping or
 * destroying it is allowed unless that is certain to fail: the stop step must prove its exit before later steps run.
 */
export async function assessLifecycleNeeds(
  ports: EnginePorts,
  grants: readonly Authorized<Grant>[],
  state: LabState,
): Promise<Result<readonly LifecycleNeed[]>> {
  const nodes = grants.filter(isNodeGrant).flatMap((grant): readonly GrantedNode[] => {
    const record = state.nodes[grant.node];
    return record === undefined ? [] : [{ grant, record, others: findOtherInstances(state, grant.node) }];
  });
  const pendingEvidence = observeNodes(ports, nodes.flatMap(instancesOf), { retry: true });
  // A guest that is recorded as ready may have stopped responding, so `start` probes it.
  const starting = nodes.flatMap(({ grant, record }) => (grant.kind === 'start' ? record : []));
  const probes = prefetchGuestProbes(ports, starting);
  const evidence = await pendingEvidence;
  const failures: Failure[] = [];
  for (const node of nodes) {
    const needsKnownVm = node.grant.kind !== 'stop' && node.grant.kind !== 'destroy';
    for (const { name, uuid } of instancesOf(node)) {
      const vm = evidence.get(uuid);
      if (vm?.kind === 'unknown' && (needsKnownVm || isOutOfReach(vm))) failures.push(unknownVmFailure(name, vm));
    }
  }
  failures.push(...nodes.flatMap((node) => dataLossFailures(ports, node)));
  if (failures.length > 0) return fail(...failures);
  return ok(await Promise.all(nodes.map((node) => assessNode(node, evidence, probes.get(node.record.uuid)))));
}

function isNodeGrant(grant: Authorized<Grant>): grant is Authorized<NodeGrant> {
  return nodeGrantKinds.some((kind) => kind === grant.kind);
}

function instancesOf({ record, others }: GrantedNode): readonly NodeRecord[] {
  return [record, ...possiblyRunningInstances(others)];
}

/** Checks in advance that no persistent disk would be lost, because a partly destroyed node is unusable. */
function dataLossFailures(ports: EnginePorts, { grant, record }: GrantedNode): readonly Failure[] {
  if (grant.kind !== 'destroy') return [];
  const safe = requireNoDiskLoss(ports, record, grant.deletePersistent || grant.force ? 'none' : 'kept');
  return safe.ok ? [] : safe.failures;
}

async function assessNode(
  node: GrantedNode,
  evidence: ReadonlyMap<Uuid, Evidence>,
  probe: GuestProbe | undefined,
): Promise<LifecycleNeed> {
  const { grant, record, others } = node;
  const observed = evidence.get(record.uuid);
  const isStart = grant.kind === 'start';
  // A paused, halted or unrecorded VM counts as not running, because the start step takes it over.
  const needsTakeover =
    observed?.kind === 'running' &&
    (observed.paused || needsReboot(observed) || (isStart && needsPowerReconciliation(record)));
  const vm = needsTakeover ? 'not_running' : (observed?.kind ?? 'unknown');
  const guest = isStart && vm === 'running' ? await awaitProbe(probe) : 'not_asked';
  const launched = launchedInstance({ own: record, others }, evidence);
  const assessed: LifecycleNeed = {
    ...node,
    vm,
    guest,
    launched,
    haltFailures: haltFailures(record.name, observed),
    monitorWarnings: monitorWarnings(observed),
    need: decideNeed(node, evidence, guest),
  };
  return isReseedDue(record) ? withForcedSetup(assessed) : assessed;
}

/** A guest that is not recorded as running has no probe. It counts as silent, so the command waits for it. */
async function awaitProbe(probe: GuestProbe | undefined): Promise<LifecycleNeed['guest']> {
  return probe !== undefined && (await probe).ok ? 'ready' : 'silent';
}

function decideNeed(
  node: GrantedNode,
  evidence: ReadonlyMap<Uuid, Evidence>,
  guest: LifecycleNeed['guest'],
): LifecycleNeed['need'] {
  const { grant, record } = node;
  if (grant.kind === 'destroy' || grant.kind === 'restart') return grant.kind;
  if (grant.kind === 'start') {
    if (guest === 'not_asked') return 'start';
    return record.guestSetup.state === 'complete' && guest === 'ready' ? 'nothing' : 'set_up';
  }
  if (grant.kind === 'suspend') {
    const isUnfinished = record.suspended !== undefined && settledPower(record) !== 'stopped';
    return isUnfinished || evidence.get(record.uuid)?.kind === 'running' ? 'suspend' : 'nothing';
  }
  return stopDiscardsMemory(record, grant) || needsStop(node, evidence) ? 'stop' : 'nothing';
}

function needsStop(node: GrantedNode, evidence: ReadonlyMap<Uuid, Evidence>): boolean {
  // A VM that exited by itself still needs the stop step, which updates the state.

  const hasExited = instancesOf(node).every(({ uuid }) => evidence.get(uuid)?.kind === 'not_running');
  return !hasExited || recordedPower(node.record) !== 'stopped';
}

/** Unlike `start`, `resume` boots no guest. */
export function withoutColdBoot(node: LifecycleNeed): LifecycleNeed {
  return node.launched !== 'own' && node.record.suspended === undefined ? { ...node, need: 'nothing' } : node;
}

/** Sets up a guest even if it is ready. Setup reseeds it and corrects its clock. */
export function withForcedSetup(node: LifecycleNeed): LifecycleNeed {
  return node.guest === 'ready' ? { ...node, need: 'set_up', guest: 'silent' } : node;
}

/** Checks that the memory of every node that will be suspended can be saved. */
export function preflightSuspends(ports: EnginePorts, needs: readonly LifecycleNeed[]): Promise<Result<void>> {
  const saving = needs.flatMap(({ need, record }) =>
    need === 'suspend' && record.suspended === undefined ? record : [],
  );
  return checkMemorySavable(ports, saving, 'suspend');
}

type PowerNeed = Pick<LifecycleNeed, 'need' | 'launched' | 'record'>;

/** Lists the forwards that each changed node will open. A running VM already holds its ports. */
export function appliedForwards({ lab }: LabState, needs: readonly PowerNeed[]): readonly ForwardRequest[] {
  return needs
    .filter(({ need }) => need !== 'nothing')
    .map(({ need, launched, record: { name: node } }) => {
      const opensPorts = launched === 'none' && (need === 'start' || need === 'restart');
      return { node, forwards: opensPorts ? (lab?.applied[node]?.ports ?? []) : [], isDisruptive: false };
    });
}

/** Checks the host for the VMs that will start. Returns null if there are none. */
export async function preflightStarts(
  ports: EnginePorts,
  state: LabState,
  needs: readonly PowerNeed[],
  portConflicts: readonly Failure[],
): Promise<Result<PreflightResult | null>> {
  const starting = needs.filter((node) => node.need === 'start' || node.need === 'restart');
  if (starting.length === 0 || state.lab === null) return ok(null);
  const { envelope, runtime } = state.lab;
  const arch = envelope.arch === 'native' ? ports.resources.arch() : envelope.arch;
  const starts = starting.filter((node) => node.launched === 'none').map((node) => node.record);
  const restarts = starting
    .filter(({ need, launched }) => launched === 'other' || (launched === 'own' && need === 'restart'))
    .map((node) => node.record);
  const sharing = Object.values(state.nodes)
    .filter(({ phase }) => phase !== 'destroyed')
    .map(({ name, spec }) => ({ node: name, shares: spec.shares }));
  return preflight(ports, {
    arch,
    labId: state.lab.id,
    runtime,
    creates: [],
    replaces: [],
    disksToReattach: [],
    starts,
    restarts,
    resizes: [],
    portConflicts,
    userData: new Map(),
    sharesByNode: sharing,
  });
}

/**
 * Rejects files that would make a purge fail halfway, and orphaned nodes that the command would miss or confuse with
 * tracked nodes. `stop` tolerates copies of a node directory, because it acts on processes and deletes nothing.
 */
export async function checkLabContents(
  ports: EnginePorts,
  { command, request }: { readonly command: StateCommand; readonly request: StateRequest },
  reviewed: { readonly state: LabState | null; readonly grants: readonly Authorized<Grant>[] },
): Promise<Result<void>> {
  const nothingToDo = reviewed.grants.length === 0;
  const isLabWide = command === 'purge' || (command === 'destroy' && request.scope === null);
  const names = reviewed.grants.flatMap(({ node }) => node ?? []);
  if (reviewed.state !== null && (command === 'destroy' || command === 'purge')) {
    // The operation checks every file again. Checking here fails before the prompt, and in a dry run.
    const deleted = allInstances(reviewed.state).filter(
      ({ name, phase }) => phase !== 'destroyed' && names.includes(name),
    );
    const checked = await ports.home.refuseSymlinks(deleted.map(({ folder }) => folder));
    if (!checked.ok) return checked;
  }
  const registered = await requireRegistered(ports, reviewed.state, nothingToDo || isLabWide ? 'all' : names);
  if (!registered.ok && command === 'stop' && registered.failures.every((error) => isOnlyCopies(error, reviewed.state)))
    return ok(undefined);
  if (!registered.ok || command !== 'purge') return registered;
  const disks = await requireDisksRegistered(ports, reviewed.state, 'purge');
  if (!disks.ok) return disks;
  return ports.home.checkErasable(recordedPaths(reviewed.state));
}

/** True if the failure reports only copies of tracked nodes' directories. */
function isOnlyCopies(error: Failure, state: LabState | null): boolean {
  if (error.reason !== 'unregistered_nodes' || error.stateLabId !== null || state === null) return false;
  const recorded = new Set<string>(allInstances(state).map(({ uuid }) => uuid));
  return error.found.every(
    ({ made: identity, misplaced }) => misplaced !== null && identity !== null && recorded.has(identity.uuid),
  );
}

function recordedPaths(state: LabState | null): readonly string[] {
  const instances = (state === null ? [] : allInstances(state)).filter((node) => node.phase !== 'destroyed');
  return [
    ...instances.flatMap((record) => [
      record.folder,
      ...allResources(record).flatMap((resource) => resource.file ?? []),
    ]),
    ...(state?.retained ?? []).map((disk) => disk.file),
  ];
}
