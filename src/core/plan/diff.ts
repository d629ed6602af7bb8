// Compares desired nodes with the state and lists the changes.
import { isBelow } from '../base/paths.ts';
import type { NodeName } from '../base/primitives.ts';
import { pendingGuestUpdates } from '../guest/pending.ts';
import { writeDisk } from '../manifest/device-readers.ts';
import {
  type DerivedField,
  type SpecVariable,
  specVariables,
  variableNames,
  writeValue,
} from '../manifest/variables.ts';
import { compareAccess, describeNic, type NicSpec, writeAccess } from '../spec/nics.ts';
import { isRawDisk, sharedRawDiskOrder } from '../spec/disks.ts';
import {
  forwardsAgent,
  isWorkdir,
  hasAutoPorts,
  type SessionOptions,
  sessionsOf,
  usesLoginShell,
  type WithSessions,
} from '../spec/sessions.ts';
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
import { retainedDisksOf } from '../state/disks.ts';
import type { NodeRecord, LabState } from '../state/model.ts';
import { formatForwards } from '../state/queries.ts';
import { requestedSpec, isResizeOpen, observedSpec } from '../state/resize.ts';
import type { Change, NodeChange, ValueKind } from './changes.ts';
import type { DesiredNode, CommittedNode } from './model.ts';

export interface ExistingNode extends CommittedNode {
  readonly record: NodeRecord;
  readonly compared: ComparedNode;
  readonly retainedPaths: readonly string[];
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
      ...sessionsOf(applied),
    };
    const retainedPaths = state === null ? [] : retainedDisksOf(state, record.name).map(({ path }) => path);
    const hasPendingUpdates = state !== null && pendingGuestUpdates(record, state).length > 0;
    existing.set(record.name, {
      uuid: record.uuid,
      phase: record.phase,
      record,
      compared,
      retainedPaths,
      hasPendingUpdates,
    });
  }
  return existing;
}

/**
 * Lists the changed fields. During an unfinished resize, the observed, applied and requested sizes must all match the
 * desired size. The first mismatch is reported.
 */
export function compareExisting(
  { compared, record, retainedPaths }: ExistingNode,
  desired: DesiredNode,
): readonly NodeChange[] {
  const applied = compareNode(compared, desired, retainedPaths);
  if (!isResizeOpen(record)) return applied;
  const against = (sizes: NodeSpec) =>
    compareNode({ ...compared, spec: withSizes(compared.spec, sizesOf(sizes)) }, desired, retainedPaths);
  // A size that was only requested can be abandoned without a recreate.
  const requested = against(requestedSpec(record)).map(
    (change): NodeChange => (change.kind === 'disk_shrunk' ? { ...change, kind: 'disk_resized' } : change),
  );
  const byPath = new Map<string, NodeChange>();
  for (const change of [...against(observedSpec(record)), ...applied, ...requested]) {
    if (!byPath.has(change.path)) byPath.set(change.path, change);
  }
  return [...byPath.values()];
}

/** The hashed spec and the unhashed fields that are also compared. */
interface ComparedNode extends WithSessions {
  readonly spec: NodeSpec;
  readonly protect: boolean;
  readonly ports: readonly PortForward[];
}

/** The kind of a change to a variable, by the class that its descriptor declares. */
const variableKinds = { record: 'setting', resize: 'vm_resized', restart: 'nic', recreate: 'fixed_property' } as const;

/** Lists the changed fields in the order of the variable table. */
function compareNode(from: ComparedNode, to: ComparedNode, retainedPaths: readonly string[]): readonly NodeChange[] {
  const [a, b] = [from.spec, to.spec];
  const value = (kind: ValueKind, name: string, before: unknown, after: unknown) =>
    [name, compareValue(kind, name, before, after)] as const;
  // Nodes are matched by name, so the name cannot differ.
  const derived: Record<
    Exclude<
      DerivedField | keyof ComparedNode | keyof SessionOptions,
      'name' | 'spec' | 'destinations' | 'sessions' | 'workdirs' | 'checkouts'
    >,
    ReturnType<typeof value>
  > = {
    address: value('fixed_property', 'address', a.address, b.address),
    image: value('fixed_property', 'vm_image', a.image, b.image),
    userDataSha256: value('fixed_property', 'vm_user_data', formatDigest(a), formatDigest(b)),
    nics: ['vm_nics', compareNics(a.nics ?? [], b.nics ?? [])],
    internet: value(accessKind(a, b), 'vm_internet', writeAccess(a), writeAccess(b)),
    serverAddresses: value('setting', 'vm_server_addresses', a.serverAddresses ?? [], b.serverAddresses ?? []),
    domain: value('setting', 'vm_domain', a.domain ?? null, b.domain ?? null),
    ports: value('setting', 'vm_ports', formatForwards(from.ports), formatForwards(to.ports)),
    protect: value(to.protect ? 'setting' : 'protection_removed', 'vm_protect', from.protect, to.protect),
    forwardAgent: value('setting', 'vm_forward_agent', forwardsAgent(from), forwardsAgent(to)),
    loginShell: value('setting', 'vm_login_shell', usesLoginShell(from), usesLoginShell(to)),
    autoPorts: value('setting', 'vm_auto_ports', hasAutoPorts(from), hasAutoPorts(to)),
    control: value('control_role', 'control', a.control, b.control),
  };
  const byName = new Map(Object.values(derived));
  for (const variable of specVariables) byName.set(variable.name, compareVariable(variable, a, b, retainedPaths));
  const changes = ['address', ...variableNames, 'control'].flatMap((name) => byName.get(name) ?? []);
  return [...changes, ...compareCheckouts(a, b), ...compareWorkdirs(from, to)];
}

/** A copy is made once. Its directory on the host can move, and then only says where the work returns to. */
function compareCheckouts({ checkouts: from = [] }: NodeSpec, { checkouts: to = [] }: NodeSpec): readonly NodeChange[] {
  return [...new Set([...from, ...to].map(({ guest }) => guest))].flatMap((guest) => {
    const [a, b] = [from, to].map((all) => all.find((each) => each.guest === guest));
    const path = `vm_shares[${guest}]`;
    if (a === undefined || b === undefined)
      return compareValue('fixed_property', `${path}.private`, a !== undefined, b !== undefined);
    return [
      ...compareValue('fixed_property', `${path}.same_path`, a.samePath !== undefined, b.samePath !== undefined),
      ...compareValue('checkout_moved', `${path}.host`, a.host, b.host),
      ...compareValue('setting', `${path}.guest_dirs`, a.guestDirs ?? [], b.guestDirs ?? []),
    ];
  });
}

function compareWorkdirs(from: ComparedNode, to: ComparedNode): readonly NodeChange[] {
  return [...to.spec.shares, ...(to.spec.checkouts ?? [])].flatMap(({ guest }) =>
    compareValue('setting', `vm_shares[${guest}].workdir`, isWorkdir(from, guest), isWorkdir(to, guest)),
  );
}

function compareVariable(
  variable: SpecVariable,
  a: NodeSpec,
  b: NodeSpec,
  retainedPaths: readonly string[],
): readonly NodeChange[] {
  const { name, field, change } = variable;
  if (field === 'disks') return compareDisks(a, b, retainedPaths);
  if (field === 'shares') return compareShares(a.shares, b.shares);
  const [from, to] = [writeValue(variable, a[field]), writeValue(variable, b[field])];
  return compareValue(change === 'grow' ? sizeKind(a[field], b[field]) : variableKinds[change], name, from, to);
}

function compareValue(kind: ValueKind, path: string, from: unknown, to: unknown): readonly NodeChange[] {
  return from === to || canonicalJson(from) === canonicalJson(to) ? [] : [{ kind, path, from, to }];
}

function accessKind(from: NodeSpec, to: NodeSpec): ValueKind {
  const order = compareAccess(to, from);
  if (order === 0) return 'setting';
  return order > 0 ? 'internet_opened' : 'internet_closed';
}

function sizeKind(fromBytes: number, toBytes: number): ValueKind {
  return toBytes > fromBytes ? 'disk_resized' : 'disk_shrunk';
}

function compareShares(from: readonly ShareSpec[], to: readonly ShareSpec[]): readonly NodeChange[] {
  const guests = [...new Set([...from, ...to].map((share) => share.guest))].sort();
  return guests.flatMap((guest): readonly NodeChange[] => {
    const a = from.find((share) => share.guest === guest);
    const b = to.find((share) => share.guest === guest);
    return compareValue('share', `vm_shares[${guest}]`, a ?? null, b ?? null);
  });
}

function compareNics(from: readonly NicSpec[], to: readonly NicSpec[]): readonly NodeChange[] {
  const describe = (nic: NicSpec | undefined): string | null => (nic === undefined ? null : describeNic(nic));
  return (from.length > to.length ? from : to).flatMap((_, index) =>
    compareValue('nic', `vm_nics[${index}]`, describe(from[index]), describe(to[index])),
  );
}

function formatDigest({ userDataSha256 }: NodeSpec): string | null {
  return userDataSha256 === null ? null : `sha256:${userDataSha256}`;
}

/** Matches disks by id. */
function compareDisks(current: NodeSpec, desired: NodeSpec, retainedPaths: readonly string[]): readonly NodeChange[] {
  const [from, to] = [current.disks, desired.disks];
  const ids = [...new Set([...from, ...to].map((disk) => disk.id))].sort();
  // The order of raw disks decides their device names.
  const [attached, wanted] = [sharedRawDiskOrder(from, from), sharedRawDiskOrder(to, to)];
  const movesRawDisk = attached.some((name, index) => wanted.includes(name) && wanted[index] !== name);
  const changes = ids.flatMap((id): readonly NodeChange[] => {
    const a = from.find((disk) => disk.id === id);
    const b = to.find((disk) => disk.id === id);
    if (b === undefined) {
      if (a === undefined) return [];
      const kind = isRawDisk(a) && movesRawDisk ? 'raw_disk_moved' : 'disk_removed';
      return [{ kind, disk: a, path: `vm_disks[${a.path}]`, from: writeDisk(a), to: null }];
    }
    if (a !== undefined) return compareDisk(a, b);
    // A detached disk can always return. Setup then repeats the mounts below it.
    const kind =
      !retainedPaths.includes(b.path) && hidesMount(b, current, desired) ? 'disk_added_above_mount' : 'disk_added';
    return [{ kind, disk: b, path: `vm_disks[${b.path}]`, from: null, to: writeDisk(b) }];
  });
  const [before, shared] = [sharedRawDiskOrder(from, to), sharedRawDiskOrder(to, from)];
  const isInserted = shared.some((name, index) => wanted[index] !== name);
  const after = isInserted ? wanted : shared;
  const orderKind = movesRawDisk ? 'raw_disk_moved' : 'raw_disk_replaced';
  return [...changes, ...compareValue(orderKind, 'vm_disks[raw].order', before.join(', '), after.join(', '))];
}

/** A guest mounts its existing disks and shares at boot, so a disk that setup then mounts above them would hide them. */
function hidesMount(added: DiskSpec, current: NodeSpec, desired: NodeSpec): boolean {
  const disks = desired.disks.filter(({ id }) => current.disks.some((disk) => disk.id === id));
  const shares = desired.shares.filter((share) => current.shares.map(canonicalJson).includes(canonicalJson(share)));
  const mounts = [
    ...disks.map(({ path }) => path),
    ...shares.flatMap(({ guest, samePath }) => [guest, samePath ?? guest]),
  ];
  return mounts.some((mount) => isBelow(mount, added.path));
}

function compareDisk(a: DiskSpec, b: DiskSpec): readonly NodeChange[] {
  const path = `vm_disks[${a.path}]`;
  const [fromSize, toSize] = [formatSize(a.sizeBytes), formatSize(b.sizeBytes)];
  // Removing persistence puts data at risk, so `up` must not apply it.
  const persistenceKind = b.persistent ? 'disk_setting' : 'fixed_property';
  const changes: Record<Exclude<keyof DiskSpec, 'id'>, readonly NodeChange[]> = {
    path: compareValue('fixed_property', `${path}.path`, a.path, b.path),
    sizeBytes: compareValue(sizeKind(a.sizeBytes, b.sizeBytes), `${path}.size`, fromSize, toSize),
    fs: compareValue('fixed_property', `${path}.fs`, a.fs, b.fs),
    persistent: compareValue(persistenceKind, `${path}.persistent`, a.persistent, b.persistent),
    options: compareValue('disk_setting', `${path}.options`, a.options ?? [], b.options ?? []),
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
