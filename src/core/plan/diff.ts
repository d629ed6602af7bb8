// Compares desired nodes with the state and classifies the differences.
import type { NodeName } from '../base/primitives.ts';
import { pendingGuestUpdates } from '../guest/pending.ts';
import { writeDisk } from '../manifest/device-readers.ts';
import {
  type DerivedField,
  type SpecVariable,
  specVariables,
  variableNames,
  variables,
  writeValue,
} from '../manifest/variables.ts';
import { describeNic, type NicSpec } from '../spec/nics.ts';
import { sharedRawDiskOrder } from '../spec/disks.ts';
import {
  canonicalJson,
  type DiskSpec,
  type NodeSpec,
  type PortForward,
  type SharedPolicy,
  type ShareSpec,
  sizesOf,
  withSizes,
} from '../spec/spec.ts';
import { formatSize } from '../spec/units.ts';
import type { NodeRecord, LabState } from '../state/model.ts';
import { formatForwards } from '../state/queries.ts';
import { requestedSpec, isResizeOpen, observedSpec } from '../state/resize.ts';
import type { Change, CommittedNode, DesiredNode, ClassifiedChange, Outcome, PlanNode } from './model.ts';

interface Difference {
  /** Null when nothing exists. */
  readonly committed: CommittedNode | null;
  readonly isWanted: boolean;
  readonly drifts: boolean;
  readonly changes: readonly ClassifiedChange[];
}

/** Returns the most disruptive outcome that applies to a node. */
export function classify({ committed, isWanted, drifts, changes }: Difference): Outcome {
  if (committed === null) return 'create';
  if (!isWanted) return 'missing';
  if (drifts) return 'envelope-drift';
  // Some of its files are already deleted.
  if (committed.phase === 'destroying') return 'recreate';
  if (changes.some((change) => change.needs === 'recreate')) return 'recreate';
  if (changes.some((change) => change.needs === 'resize')) return 'resize';
  if (committed.phase !== 'creating') return 'unchanged';
  // An unfinished creation continues with the NICs that it began with.
  return changesNics({ changes }) ? 'recreate' : 'create';
}

/** True if the node's NICs, their names or its internet access differ from the manifest. Only a restart applies that. */
export function changesNics({ changes }: Pick<PlanNode, 'changes'>): boolean {
  return changes.some(({ needs }) => needs === 'restart');
}

/** Tells whether the plan gives internet access to an existing node, or takes it away. */
export function internetChange({ changes }: Pick<PlanNode, 'changes'>): 'opens' | 'closes' | null {
  const change = changes.find(({ path }) => path === 'vm_internet');
  if (change === undefined) return null;
  return change.to === false ? 'closes' : 'opens';
}

type ComparedPlanNode = Pick<PlanNode, 'outcome' | 'committed' | 'changes' | 'desired'>;

/**
 * True if `reload` applies all changes of a node whose outcome is `resize` or `recreate`. Added disks and changed shares
 * keep the outcome `recreate`, on which programs rely.
 */
export function isReloadable(node: ComparedPlanNode): boolean {
  const { outcome, committed, changes } = node;
  if (committed?.phase !== 'committed') return false;
  if (outcome === 'resize') return changesNics(node);
  if (outcome !== 'recreate' || hidesMount(node)) return false;
  return changes.every((change) => change.needs !== 'recreate' || isShareChange(change) || isAddedDisk(change));
}

export function changesShares({ changes }: Pick<PlanNode, 'changes'>): boolean {
  return changes.some(isShareChange);
}

/** The mount paths and names of the data disks that the node lacks. */
export function addedDiskPaths({ changes }: Pick<PlanNode, 'changes'>): readonly string[] {
  return changes.filter(isAddedDisk).map(({ path }) => path.slice('vm_disks['.length, -1));
}

function isShareChange({ path }: Change): boolean {
  return path.startsWith('vm_shares[');
}

function isAddedDisk({ path, from }: Change): boolean {
  return path.startsWith('vm_disks[') && from === null;
}

/** A guest mounts its existing disks and shares at boot, so a disk that setup then mounts above them would hide them. */
function hidesMount(node: ComparedPlanNode): boolean {
  const { disks = [], shares = [] } = node.desired?.spec ?? {};
  const added = addedDiskPaths(node);
  const mounted = [...disks.map(({ path }) => path), ...shares.map(({ guest }) => guest)].filter(
    (mount) => !added.includes(mount) && node.changes.every(({ path }) => path !== `vm_shares[${mount}]`),
  );
  return mounted.some((mount) => added.some((path) => mount.startsWith(`${path}/`)));
}

export interface ExistingNode extends CommittedNode {
  readonly record: NodeRecord;
  readonly compared: ComparedNode;
  /** The guest has updates that only `up` applies. */
  readonly hasPendingUpdates: boolean;
}

/**
 * Indexes the nodes that are not destroyed. Each is compared by its applied spec, or by its creation spec if it is only
 * partly created.
 */
export function existingNodes(state: LabState | null): ReadonlyMap<string, ExistingNode> {
  const existing = new Map<string, ExistingNode>();
  for (const record of Object.values(state?.nodes ?? {})) {
    if (record.phase === 'destroyed') continue;
    const applied = state?.lab?.applied[record.name];
    const finished = applied !== undefined && record.phase !== 'creating';
    const compared = {
      spec: finished ? applied.spec : record.spec,
      protect: applied?.protect ?? false,
      ports: finished ? applied.ports : [],
    };
    const hasPendingUpdates = state !== null && pendingGuestUpdates(record, state).length > 0;
    existing.set(record.name, { uuid: record.uuid, phase: record.phase, record, compared, hasPendingUpdates });
  }
  return existing;
}

/**
 * Lists the changed fields. During an unfinished resize, the observed, applied and requested sizes must all match the
 * desired size. The first mismatch is reported.
 */
export function compareExisting({ compared, record }: ExistingNode, desired: DesiredNode): readonly ClassifiedChange[] {
  const applied = compareNode(compared, desired);
  if (!isResizeOpen(record)) return applied;
  const against = (sizes: NodeSpec) =>
    compareNode({ ...compared, spec: withSizes(compared.spec, sizesOf(sizes)) }, desired);
  // A size that was only requested can be abandoned without a recreate.
  const requested = against(requestedSpec(record)).map((change) => ({ ...change, needs: 'resize' as const }));
  const byPath = new Map<string, ClassifiedChange>();
  for (const change of [...against(observedSpec(record)), ...applied, ...requested]) {
    if (!byPath.has(change.path)) byPath.set(change.path, change);
  }
  return [...byPath.values()];
}

/** The hashed spec and the unhashed fields that are also compared. */
interface ComparedNode {
  readonly spec: NodeSpec;
  readonly protect: boolean;
  readonly ports: readonly PortForward[];
}

const changeOrder: readonly string[] = ['address', ...variableNames, 'control'];

/** Lists the changed fields in the order of the variable table. */
function compareNode(from: ComparedNode, to: ComparedNode): readonly ClassifiedChange[] {
  const [a, b] = [from.spec, to.spec];
  // Nodes are matched by name, so the name cannot differ.
  const derived: Record<Exclude<DerivedField | keyof ComparedNode, 'name' | 'spec'>, readonly ClassifiedChange[]> = {
    address: compareValue('recreate', 'address', a.address, b.address),
    image: compareValue(variables.vm_image.change, 'vm_image', a.image, b.image),
    userDataSha256: compareValue(variables.vm_user_data.change, 'vm_user_data', formatDigest(a), formatDigest(b)),
    nics: compareNics(a.nics ?? [], b.nics ?? []),
    domain: compareValue(variables.vm_domain.change, 'vm_domain', a.domain ?? null, b.domain ?? null),
    ports: compareValue(variables.vm_ports.change, 'vm_ports', formatForwards(from.ports), formatForwards(to.ports)),
    protect: compareValue(variables.vm_protect.change, 'vm_protect', from.protect, to.protect),
    control: compareValue(variables.admin_ip.change, 'control', a.control, b.control),
  };
  const direct = specVariables.flatMap((variable) => compareVariable(variable, a, b));
  const rank = ({ path }: Change): number => changeOrder.indexOf(path.replace(/\[.*/s, ''));
  return [...direct, ...Object.values(derived).flat()].sort((left, right) => rank(left) - rank(right));
}

function compareVariable(variable: SpecVariable, a: NodeSpec, b: NodeSpec): readonly ClassifiedChange[] {
  const { name, field, change } = variable;
  if (field === 'disks') return compareDisks(a.disks, b.disks);
  if (field === 'shares') return compareShares(a.shares, b.shares);
  const needs = change === 'grow' ? growthNeeds(a[field], b[field]) : change;
  return compareValue(needs, name, writeValue(variable, a[field]), writeValue(variable, b[field]));
}

function compareValue(
  needs: ClassifiedChange['needs'],
  path: string,
  from: unknown,
  to: unknown,
): readonly ClassifiedChange[] {
  return from === to || canonicalJson(from) === canonicalJson(to) ? [] : [{ path, from, to, needs }];
}

function growthNeeds(fromBytes: number, toBytes: number): ClassifiedChange['needs'] {
  return toBytes > fromBytes ? 'resize' : 'recreate';
}

function compareShares(from: readonly ShareSpec[], to: readonly ShareSpec[]): readonly ClassifiedChange[] {
  const guests = [...new Set([...from, ...to].map((share) => share.guest))].sort();
  return guests.flatMap((guest): readonly ClassifiedChange[] => {
    const a = from.find((share) => share.guest === guest);
    const b = to.find((share) => share.guest === guest);
    return compareValue(variables.vm_shares.change, `vm_shares[${guest}]`, a ?? null, b ?? null);
  });
}

function compareNics(from: readonly NicSpec[], to: readonly NicSpec[]): readonly ClassifiedChange[] {
  const describe = (nic: NicSpec | undefined): string | null => (nic === undefined ? null : describeNic(nic));
  return (from.length > to.length ? from : to).flatMap((_, index) =>
    compareValue(variables.vm_nics.change, `vm_nics[${index}]`, describe(from[index]), describe(to[index])),
  );
}

function formatDigest({ userDataSha256 }: NodeSpec): string | null {
  return userDataSha256 === null ? null : `sha256:${userDataSha256}`;
}

/** Matches disks by id. Only growth, mount options and enabling `persistent` avoid the outcome `recreate`. */
function compareDisks(from: readonly DiskSpec[], to: readonly DiskSpec[]): readonly ClassifiedChange[] {
  const ids = [...new Set([...from, ...to].map((disk) => disk.id))].sort();
  const changes = ids.flatMap((id) => {
    const a = from.find((disk) => disk.id === id);
    const b = to.find((disk) => disk.id === id);
    if (a !== undefined && b !== undefined) return compareDisk(a, b);
    const [before, after] = [a, b].map((disk) => (disk === undefined ? null : writeDisk(disk)));
    return compareValue('recreate', `vm_disks[${(a ?? b)?.path ?? id}]`, before, after);
  });
  // The order of raw disks decides their device names.
  const [before, shared] = [sharedRawDiskOrder(from, to), sharedRawDiskOrder(to, from)];
  // A disk that is inserted before an existing raw disk would rename it.
  const wanted = sharedRawDiskOrder(to, to);
  const isInserted = shared.some((name, index) => wanted[index] !== name);
  const after = isInserted ? wanted : shared;
  return [...changes, ...compareValue('recreate', 'vm_disks[raw].order', before.join(', '), after.join(', '))];
}

function compareDisk(a: DiskSpec, b: DiskSpec): readonly ClassifiedChange[] {
  const path = `vm_disks[${a.path}]`;
  const [fromSize, toSize] = [formatSize(a.sizeBytes), formatSize(b.sizeBytes)];
  const changes: Record<Exclude<keyof DiskSpec, 'id'>, readonly ClassifiedChange[]> = {
    path: compareValue('recreate', `${path}.path`, a.path, b.path),
    sizeBytes: compareValue(growthNeeds(a.sizeBytes, b.sizeBytes), `${path}.size`, fromSize, toSize),
    fs: compareValue('recreate', `${path}.fs`, a.fs, b.fs),
    // Removing persistence puts data at risk, so `up` must not apply it.
    persistent: compareValue(b.persistent ? 'record' : 'recreate', `${path}.persistent`, a.persistent, b.persistent),
    options: compareValue('record', `${path}.options`, a.options ?? [], b.options ?? []),
  };
  return Object.values(changes).flat();
}

export interface Drift {
  /** Lab-wide settings that changed since a node was created. */
  readonly changes: readonly Change[];
  /** Nodes created with the old settings. */
  readonly outdatedNodes: ReadonlySet<NodeName>;
}

/** Compares the lab-wide settings of each existing node. An empty lab has no drift. */
export function findDrift(existing: Iterable<ExistingNode>, wanted: SharedPolicy): Drift {
  const changes = new Map<string, Change>();
  const outdatedNodes = new Set<NodeName>();
  for (const { record } of existing) {
    for (const change of compareEnvelope(record.labSettings, wanted)) {
      outdatedNodes.add(record.name);
      if (!changes.has(change.path)) changes.set(change.path, change);
    }
  }
  return { changes: [...changes.values()], outdatedNodes };
}

/**
 * Compares lab-wide settings. The default image is excluded, because it appears in the spec of each node that inherits
 * it.
 */
export function compareEnvelope(from: SharedPolicy, to: SharedPolicy): readonly Change[] {
  const pairs: readonly Change[] = [
    { path: 'subnet', from: from.envelope.subnet, to: to.envelope.subnet },
    { path: 'node_admin_username', from: from.envelope.user, to: to.envelope.user },
    { path: 'node_admin_uid', from: from.envelope.uid ?? 'default', to: to.envelope.uid ?? 'default' },
    { path: 'vm_arch', from: from.envelope.arch, to: to.envelope.arch },
    { path: 'vm_accel', from: from.runtime.accel, to: to.runtime.accel },
    { path: 'vm_network', from: from.runtime.network, to: to.runtime.network },
  ];
  return pairs.filter((pair) => pair.from !== pair.to);
}

/** Smaller guests do not boot with the memory hot-plug device, so they start without it. */
const hotplugMemoryFloorBytes = 512 * 2 ** 20;

export interface HotplugLimits {
  /** Memory at power-on. A live resize cannot go below it. */
  readonly bootMemoryBytes: number;
  /** The most CPUs that both QEMU and the guest kernel accept; null if neither limit was recorded. */
  readonly maxCpus: number | null;
  /** Headroom above boot memory: 0 if QEMU or the guest lacks hot-plug, null if not recorded. */
  readonly hotplugMemoryBytes: number | null;
}

type ResizeMode = 'live' | 'restart';

/** Decides whether a running VM needs a restart to resize. Disks always grow live. */
export function chooseResizeMode(
  from: Pick<NodeSpec, 'cpus' | 'memoryBytes'>,
  to: Pick<NodeSpec, 'cpus' | 'memoryBytes'>,
  limits: HotplugLimits,
): ResizeMode {
  const cpus = cpuResizeMode(from.cpus, to.cpus, limits);
  const memory = memoryResizeMode(from.memoryBytes, to.memoryBytes, limits);
  return cpus === 'live' && memory === 'live' ? 'live' : 'restart';
}

function cpuResizeMode(from: number, to: number, limits: HotplugLimits): ResizeMode {
  // Unplugging a CPU and then adding one or resetting crashes QEMU 7.2 under TCG, and is untested elsewhere.
  if (to < from) return 'restart';
  return limits.maxCpus === null || to <= limits.maxCpus ? 'live' : 'restart';
}

function memoryResizeMode(from: number, to: number, limits: HotplugLimits): ResizeMode {
  if (to === from) return 'live';
  const plugged = to - limits.bootMemoryBytes;
  if (limits.bootMemoryBytes < hotplugMemoryFloorBytes || plugged < 0) return 'restart';
  return limits.hotplugMemoryBytes === null || plugged <= limits.hotplugMemoryBytes ? 'live' : 'restart';
}

/** Reads the limits recorded at the last start. */
export function hotplugLimits(record: NodeRecord): HotplugLimits {
  const outputs = record.vm.outputs;
  const guest = record.guestSetup.outputs;
  // Under TCG, recent kernels ignore QEMU's spare CPU slots.
  const cpuLimits = [outputs.maxCpus ?? null, guest.possibleCpus ?? null].filter((limit) => limit !== null);
  return {
    bootMemoryBytes: outputs.bootMemoryBytes ?? record.spec.memoryBytes,
    // The guest's limit can date from an earlier boot with fewer CPUs.
    maxCpus: cpuLimits.length === 0 ? null : Math.max(record.spec.cpus, Math.min(...cpuLimits)),
    hotplugMemoryBytes: guest.hasMemoryDriver === false ? 0 : (outputs.hotplugMemoryBytes ?? null),
  };
}
