// `status`: compares the recorded state of each node with its observed VM.
import type { NodeName, Uuid } from '../../core/base/primitives.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { staleHostsWarnings } from '../../core/guest/setup.ts';
import { guestWarnings } from '../../core/guest/warnings.ts';
import { wayOutWarnings } from '../../core/network/internet.ts';
import { sharedAddressWarnings } from '../../core/plan/address-conflicts.ts';
import { selectNodes } from '../../core/plan/desired.ts';
import { vmFaults } from '../../core/plan/vm-faults.ts';
import { failedStepNames } from '../../core/provision/status.ts';
import { adoptionNote } from '../../core/recovery/adopt.ts';
import {
  describeDiscrepancy,
  describeReplacementVm,
  type Evidence,
  exitedUnexpectedly,
  observedState,
} from '../../core/recovery/evidence.ts';
import { destructionWarnings, operationNote, recreateWarnings } from '../../core/report/history.ts';
import type { NodeStatus, StatusReport } from '../../core/report/reports.ts';
import { polledShares } from '../../core/shares/watch.ts';
import { accessOf, hasInternet } from '../../core/spec/nics.ts';
import type { VmExit } from '../../core/spec/vm.ts';
import type { LabRecord, LabState, NodeRecord } from '../../core/state/model.ts';
import { isAdoptable, type OrphanedNode } from '../../core/state/orphans.ts';
import { labPaths } from '../../core/state/paths.ts';
import { settledPower } from '../../core/state/power.ts';
import { activeForwards, formatForward, nonCurrentInstances, recordedState } from '../../core/state/queries.ts';
import { resizeProgress } from '../../core/state/resize.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import type { VmInfo } from '../../ports/backend.ts';
import { findWork } from '../checkouts/work.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { diskFileWarnings } from './disks.ts';
import { autoForwards, forwardCondition, forwardWarnings } from './forwards.ts';
import type { GuestProbeOptions } from './guests.ts';
import { checkHealth } from './health.ts';
import { layerWarnings } from './layers.ts';
import { hasOutdatedVm, inspectNetwork, requireOwnProcesses } from './network.ts';
import { findOrphanedDisks, findOrphanedNodes, readStateOrLastValid, scanNodeDirectories } from './orphans.ts';
import { type BestEffortState, readBestEffortState } from './state.ts';
import { observeNodes, openVmWarnings, shareWarnings } from './vms.ts';

export interface StatusQuery {
  readonly scope: readonly string[] | null;
  /** If set, running guests are also checked over SSH. */
  readonly check?: GuestProbeOptions;
  readonly signal?: AbortSignal;
}

/**
 * Takes no lock and writes nothing on the host. Damaged state falls back to the last good version, with a note.
 * The optional guest check also corrects a wrong guest clock.
 */
export async function status(ports: EnginePorts, query: StatusQuery): Promise<Result<StatusReport>> {
  const lab = await observeLab(ports, query.scope);
  if (!lab.ok) return lab;
  const { display, observed, note, unregistered, isSelected } = lab.value;
  const { state, recorded } = display;
  const orphanedDisks = await findOrphanedDisks(ports, recorded);
  if (!orphanedDisks.ok) return markNothingChanged(orphanedDisks);
  const running = observed
    .filter(({ record, instance, evidence }) => instance === record && evidence.kind === 'running')
    .map(({ record }) => record);
  const nodes = await Promise.all(observed.map((node) => nodeStatus(ports, state, node, query)));
  // An interrupted comparison has found nothing on the host.
  if (query.signal?.aborted === true) return fail(failure('interrupted', { command: 'status' }));
  const network = await inspectNetwork(ports, state);
  const warnings = wayOutWarnings(state, { selected: observed.map(({ record }) => record) });
  return ok({
    deployment: labStatus(state?.lab ?? null, display),
    note,
    nodes:
      query.check === undefined ? nodes : await checkHealth(ports, nodes, { state, running, network, ...query.check }),
    ...(network !== null && { network }),
    ...(warnings.length > 0 && { warnings }),
    retained: state?.retained ?? [],
    unregistered,
    unregisteredDisks: orphanedDisks.value.filter(({ of }) => isSelected(of?.node)),
  });
}

interface ObservedLab extends Pick<StatusReport, 'note' | 'unregistered'> {
  readonly display: DisplayState;
  readonly observed: readonly ObservedNode[];
  readonly isSelected: (name: NodeName | undefined) => boolean;
}

/** The part of `status` that `list` needs. It examines no disk, share or network. */
export async function observeLab(ports: EnginePorts, scope: StatusQuery['scope']): Promise<Result<ObservedLab>> {
  const state = await readDisplayState(ports);
  if (!state.ok) return markNothingChanged(state);
  const { state: labState, note, recorded } = state.value;
  const orphans = await findOrphanedNodes(ports, recorded);
  if (!orphans.ok) return markNothingChanged(orphans);

  const existing = Object.values(labState?.nodes ?? {}).filter((record) => record.phase !== 'destroyed');
  const orphanNames = orphans.value.found.flatMap(({ made: identity }) => identity?.name ?? []);
  const selectable = [...existing, ...orphanNames.map((name) => ({ name, address: '' }))];
  const selected = selectNodes(scope, { nodes: selectable, skipped: [] });
  if (!selected.ok) return selected;
  const isSelected = (name: NodeName | undefined): boolean =>
    selected.value === null || (name !== undefined && selected.value.includes(name));
  const records = existing.filter(({ name }) => isSelected(name));

  const instances = records.flatMap((record) => instancesToProbe(labState, record));
  const evidence = await observeNodes(ports, instances);
  // State from a newer Paddock cannot be read, but it presumably tracks these nodes, so they are not orphans.
  const isInNewerState = (uuid: string | undefined): boolean =>
    state.value.registration === 'newer' && existing.some((record) => record.uuid === uuid);
  return ok({
    display: state.value,
    observed: records.map((record) => selectInstance(labState, record, evidence)),
    isSelected,
    note: note ?? operationNote(labState, ports.processes) ?? orphanNote(orphans.value.found),
    unregistered: orphans.value.found.filter(
      ({ made: identity }) => !isInNewerState(identity?.uuid) && isSelected(identity?.name),
    ),
  });
}

interface DisplayState extends Omit<BestEffortState, 'fromDirectories'> {
  /** The newest readable state, even if `state` was reconstructed. Null if no version is readable. */
  readonly recorded: LabState | null;
}

/** Falls back to the node.json files if the state is unreadable, outdated or from another lab. */
async function readDisplayState(ports: EnginePorts): Promise<Result<DisplayState>> {
  const stored = await readStateOrLastValid(ports);
  const recorded = stored.ok ? stored.value.state : null;
  if (!stored.ok) {
    const usable = await readBestEffortState(ports);
    return usable.ok ? ok({ ...usable.value, recorded }) : usable;
  }
  const registration = stored.value.note === null ? 'recorded' : 'lost';
  const asStored = { ...stored.value, recorded, registration, hasStoredSettings: true } as const;
  const comparison = await scanNodeDirectories(ports, recorded);
  const { isForeign = false, isOutdated = false } = comparison.ok ? comparison.value : {};
  const usable = isForeign || isOutdated ? await readBestEffortState(ports) : null;
  if (usable?.ok !== true) return ok(asStored);
  if (!isForeign) return ok({ ...usable.value, recorded });
  const id = recorded?.lab?.id ?? '';
  const note = `the state belongs to lab ${id}, which has no files here; ${usable.value.note ?? ''}`;
  return ok({ ...usable.value, note, recorded });
}

function labStatus(
  lab: LabRecord | null,
  { hasStoredSettings }: Pick<DisplayState, 'hasStoredSettings'>,
): StatusReport['deployment'] {
  if (lab === null) return null;
  const { id, envelope, control } = lab;
  const createdAt = hasStoredSettings ? lab.createdAt : null;
  return { id, createdAt, subnet: envelope.subnet, user: envelope.user, control };
}

function orphanNote(orphans: readonly OrphanedNode[]): string | null {
  // `untold` holds the reason why the status of an orphan's VM is unknown.
  const candidates = orphans.filter((orphan) => orphan.untold !== null || isAdoptable(orphan));
  const namesOf = (nodes: readonly OrphanedNode[]): readonly NodeName[] =>
    nodes.flatMap(({ made: identity }) => identity?.name ?? []);
  const unverifiable = namesOf(candidates.filter(({ untold }) => untold !== null));
  const names = namesOf(candidates);
  if (names.length === 0) return null;
  return `the state does not list ${[...new Set(names)].join(', ')}; ${adoptionNote(names, unverifiable)}`;
}

/** Includes the instances left by a recreate, because an older state version may not show that their VMs started. */
function instancesToProbe(state: LabState | null, current: NodeRecord): readonly NodeRecord[] {
  const others = state === null ? [] : nonCurrentInstances(state, current.name);
  return [current, ...others.filter((instance) => settledPower(instance) !== 'stopped')];
}

interface ObservedNode {
  readonly record: NodeRecord;
  /** The instance that `evidence` describes: `record` itself, or an instance left by a recreate. */
  readonly instance: NodeRecord;
  readonly evidence: Evidence;
}

const notProbed: Evidence = {
  kind: 'unknown',
  why: 'probe_unavailable',
  qmp: 'not_asked',
  process: 'not_asked',
  detail: 'not asked',
};

/** Prefers an instance that may be running, so that a stopped node does not hide a VM left by a recreate. */
function selectInstance(
  state: LabState | null,
  record: NodeRecord,
  evidence: ReadonlyMap<Uuid, Evidence>,
): ObservedNode {
  const active = instancesToProbe(state, record).find(({ uuid }) => evidence.get(uuid)?.kind !== 'not_running');
  const instance = active ?? record;
  return { record, instance, evidence: evidence.get(instance.uuid) ?? notProbed };
}

async function nodeStatus(
  ports: EnginePorts,
  state: LabState | null,
  node: ObservedNode,
  { check, signal }: StatusQuery,
): Promise<NodeStatus> {
  const { record, instance, evidence } = node;
  const { machine, spec, sshPort } = record;
  const live = evidence.kind === 'running' ? await inspectRunningVm(ports, instance) : null;
  const exitCause = exitedUnexpectedly(record, evidence) ? readExitCause(ports, record) : null;
  const diskWarnings = await diskFileWarnings(ports, record, evidence.kind);
  const stopRequested = isBeingStopped(state, record) || record.vm.outputs.isShuttingDown === true;
  const details = { live, exit: exitCause, lacksDisks: diskWarnings.length > 0, shutdownRequested: stopRequested };
  const openWarnings = evidence.kind === 'running' ? openVmWarnings(ports, instance) : [];
  const isClosed = !hasInternet(spec) && openWarnings.length === 0;
  const failedSteps = failedStepNames(record.provisioning);
  const faults = vmFaults(instance, evidence);
  const isPausedByFault = observedState(evidence) === 'paused' && faults.some(({ kind }) => kind === 'pause');
  const discrepancy = isPausedByFault ? null : describeDiscrepancy(record, evidence, details);
  const automatic = evidence.kind === 'running' ? await autoForwards(ports, state?.lab, instance) : [];
  const polled = polledShares(record, ports.resources);
  const checkouts = await findWork({ ports, record, ...(signal && { signal }) }, { checks: check !== undefined });
  const hasSsh = sshPort !== null && (state?.lab ?? null) !== null;
  return {
    name: record.name,
    address: record.address,
    recorded: recordedState(record),
    observed: observedNodeState(node),
    ended: exitKind(evidence, exitCause),
    reason: instance === record ? discrepancy : describeReplacementVm(evidence),
    evidence,
    accelerator: machine === null ? null : { name: machine.accelerator, reason: machine.acceleratorReason },
    cpus: live?.cpus ?? spec.cpus,
    memoryBytes: live?.memoryBytes ?? spec.memoryBytes,
    image: spec.image,
    ssh: hasSsh ? { host: '127.0.0.1', port: sshPort, user: record.labSettings.envelope.user } : null,
    ports: evidence.kind === 'running' ? activeForwards(instance) : [],
    ...(automatic.length > 0 && {
      sessionPorts: automatic.map(({ guestAddress: _, ...each }) => formatForward(each)),
    }),
    shares: spec.shares,
    ...(checkouts.length > 0 && { checkouts }),
    ...(polled.length > 0 && { polledShares: polled }),
    ...(isClosed && { ...accessOf(spec), internet: false as const }),
    pid: evidence.kind === 'running' ? evidence.pid : null,
    resize: pendingResize(record),
    ...(failedSteps.length > 0 && { failedSteps }),
    ...(faults.length > 0 && { faults }),
    guest: null,
    warnings: [...openWarnings, ...diskWarnings, ...(await nodeWarnings(ports, state, node))],
  };
}

export function observedNodeState({ record, evidence }: ObservedNode): NodeStatus['observed'] {
  return evidence.kind === 'not_running' && record.suspended !== undefined ? 'suspended' : observedState(evidence);
}

async function inspectRunningVm(ports: EnginePorts, record: NodeRecord): Promise<VmInfo | null> {
  const info = await ports.hypervisor.inspectVm(vmTarget(ports.layout, record));
  return info.ok ? info.value : null;
}

function readExitCause({ hypervisor, layout }: EnginePorts, { folder, uuid }: NodeRecord): VmExit {
  return hypervisor.readExitCause({
    logFile: layout.absolute(labPaths.qemuLog(folder)),
    serialLog: layout.absolute(labPaths.serialLog(folder)),
    sockets: layout.sockets(uuid),
  });
}

function exitKind(evidence: Evidence, cause: VmExit | null): NodeStatus['ended'] {
  if (cause === null || evidence.kind !== 'not_running') return null;
  return evidence.why === 'other_boot' ? 'host_restarted' : cause.kind;
}

function isBeingStopped(state: LabState | null, { uuid }: NodeRecord): boolean {
  const steps = state?.operation?.steps ?? [];
  return steps.some(({ action, state }) => action.kind === 'stop_vm' && action.uuid === uuid && state === 'running');
}

function pendingResize(record: NodeRecord): NodeStatus['resize'] {
  // A node that is being destroyed cannot finish its resize.
  const sizes = record.phase === 'committed' ? (resizeProgress(record) ?? []) : [];
  return sizes.length === 0 ? null : { sizes, next: ['resize', record.name] };
}

async function nodeWarnings(
  ports: EnginePorts,
  state: LabState | null,
  { record, instance, evidence }: ObservedNode,
): Promise<readonly Warning[]> {
  const { sha256 } = ports.identifiers;
  return [
    ...(await layerWarnings(ports, record)),
    ...sharedAddressWarnings(state?.nodes ?? {}, record),
    ...guestWarnings(record, state ?? { lab: null, nodes: {} }),
    ...(state === null ? [] : staleHostsWarnings(record, { state, sha256 })),
    ...(state === null || isCommandRunning(ports, state)
      ? []
      : [...destructionWarnings(record), ...recreateWarnings(state, record.name)]),
    ...(evidence.kind === 'running' ? await shareWarnings(ports, instance) : []),
    ...(evidence.kind === 'running' && state?.operation === null ? await serviceWarnings(ports, instance) : []),
    ...(evidence.kind === 'running' ? await forwardCondition(ports, instance) : []),
  ];
}

/** The relay of another build cannot be asked, so its forwards only seem to be closed. */
async function serviceWarnings(ports: EnginePorts, record: NodeRecord): Promise<readonly Warning[]> {
  const closed = await forwardWarnings(ports, record);
  if (closed.length === 0 && !hasOutdatedVm(ports, [record])) return [];
  const own = requireOwnProcesses(ports, [record], await ports.labService.inspect());
  return own.ok ? closed : [warning('service_problem', { causes: own.failures })];
}

/** Unfinished work needs no warning while the command that started it is still running. */
function isCommandRunning({ processes }: EnginePorts, { fence }: LabState): boolean {
  return fence.owner !== null && processes.checkLiveness(fence.owner.identity) !== 'gone';
}
