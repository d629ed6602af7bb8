// Orders the steps that create, start, resize, replace and destroy an instance.
import type { NodeSpec } from '../spec/spec.ts';
import { isPersistentDisk, type NodeRecord, type LabState } from '../state/model.ts';
import { recordedPower, settledPower } from '../state/power.ts';
import { requestedSpec, isStartDue, observedSpec } from '../state/resize.ts';
import { type Resource, allResources, allDisks } from '../state/resources.ts';
import { hasSuspendData } from '../state/suspension.ts';
import type { Action, DiskRef } from './actions.ts';

/** Returns the remaining steps of a creation, including growing reattached disks. */
export function creationActions(record: NodeRecord, vm: 'running' | 'not_running'): readonly Action[] {
  const creation = missingResourceActions(record, vm);
  const startIndex = creation.findIndex((action) => action.kind === 'start_vm');
  const before = startIndex === -1 ? creation.length : startIndex;
  const growth = reattachedDiskGrowth(record);
  return [...creation.slice(0, before), ...growth.images, ...creation.slice(before), ...growth.guest];
}

/** The memory of a copy's source matches its disks only until a VM has been started on them. */
function launchActions(record: NodeRecord): readonly Action[] {
  const target = { node: record.name, uuid: record.uuid };
  const start: Action = { kind: 'start_vm', ...target };
  const isDue = Boolean(record.origin?.memory) && record.suspended === undefined && wasNeverStarted(record);
  if (!isDue) return [start, ...suspendCleanupActions(record)];
  return [{ kind: 'attach_memory', ...target }, start, { kind: 'discard_memory', ...target }];
}

/** Each resource and the step that creates it, in order. */
const creationOrder = [
  ['node_record', 'write_node_record'],
  ['host_key', 'create_host_key'],
  ['root_disk', 'create_root_disk'],
  ['data_disk', 'create_data_disk'],
  ['seed', 'write_seed'],
  ['firmware_vars', 'create_firmware_vars'],
  ['shares', 'start_shares'],
  ['vm', 'start_vm'],
  ['guest', 'set_up_guest'],
] as const satisfies readonly (readonly [Resource['kind'], Action['kind']])[];

/** Resources that exit with the VM. */
const processResources: readonly Resource['kind'][] = ['shares', 'vm'];

/** Skips complete resources, except for processes that are no longer running. */
function missingResourceActions(record: NodeRecord, vm: 'running' | 'not_running'): readonly Action[] {
  return creationOrder.flatMap(([kind, stepKind]) =>
    allResources(record)
      // Never create over a reattached disk, even if a step on it failed.
      .filter((resource) => resource.kind === kind && resource.outputs.reattached !== true)
      .filter((resource) => resource.state !== 'complete' || (processResources.includes(kind) && vm !== 'running'))
      .flatMap((resource) =>
        kind === 'vm'
          ? launchActions(record)
          : [...rollbackActions(record, resource), createResourceAction(record, stepKind, resource)],
      ),
  );
}

/** Deletes an invalid file left by this creation before it is created again. */
function rollbackActions(record: NodeRecord, resource: Resource): readonly Action[] {
  if (resource.outputs.rollback !== 'due') return [];
  const target = { node: record.name, uuid: record.uuid };
  switch (resource.kind) {
    case 'root_disk':
      return [{ kind: 'remove_root_disk', ...target }];
    case 'data_disk':
      return [{ kind: 'remove_data_disk', ...target, ...diskOf(resource) }];
    case 'host_key':
      return [{ kind: 'remove_host_key', ...target }];
    default:
      // Other resources overwrite any existing file.
      return [];
  }
}

function createResourceAction(record: NodeRecord, kind: (typeof creationOrder)[number][1], resource: Resource): Action {
  const target = { node: record.name, uuid: record.uuid };
  if (kind !== 'create_data_disk') return { kind, ...target };
  const spec = record.origin && record.spec.disks.find(({ id }) => id === resource.disk);
  return { kind, ...target, ...diskOf(resource), ...(spec && { spec }) };
}

interface DiskGrowth {
  /** Run before the VM starts, while the images are unlocked. */
  readonly images: readonly Action[];
  /** Run once the guest is ready. */
  readonly guest: readonly Action[];
}

function reattachedDiskGrowth(record: NodeRecord): DiskGrowth {
  // A detached disk that is not persistent has no mark when it returns.
  const mayBeSmaller = ({ outputs }: Resource): boolean => outputs.reattached === true || hasNewDevices(record);
  const { name: node, uuid, spec, disks } = record;
  const images = spec.disks.flatMap(({ id: disk, sizeBytes }): readonly Action[] => {
    const resource = disks.find((each) => each.disk === disk && mayBeSmaller(each));
    const size = resource?.outputs.virtualSizeBytes;
    if (resource === undefined || typeof size !== 'number' || size >= sizeBytes) return [];
    return [{ kind: 'grow_data_disk', node, uuid, disk, diskUuid: resource.diskUuid, sizeBytes }];
  });
  return { images, guest: images.length > 0 ? [growGuestStep(record)] : guestGrowthActions(record) };
}

function hasNewDevices({ guestSetup }: NodeRecord): boolean {
  return guestSetup.outputs.devicesDue === true;
}

/** Creates or grows the files of added disks. Every start includes these steps, and so finishes an interrupted `reload`. */
export function addedDiskActions(record: NodeRecord): readonly Action[] {
  return hasNewDevices(record) ? [...missingDiskActions(record), ...reattachedDiskGrowth(record).images] : [];
}

function missingDiskActions(record: NodeRecord): readonly Action[] {
  return missingResourceActions(record, 'running').filter((action) => 'diskUuid' in action);
}

/** Starts a stopped VM, sets up its guest and grows its file systems if needed. */
export function startActions(record: NodeRecord): readonly Action[] {
  const target = { node: record.name, uuid: record.uuid };
  const shares: readonly Action[] = record.spec.shares.length > 0 ? [{ kind: 'start_shares', ...target }] : [];
  const disks = addedDiskActions(record);
  return [
    ...disks,
    ...shares,
    { kind: 'start_vm', ...target },
    ...suspendCleanupActions(record),
    { kind: 'set_up_guest', ...target },
    ...(disks.some(isGrowth) ? [growGuestStep(record)] : guestGrowthActions(record)),
  ];
}

function isGrowth({ kind }: Action): boolean {
  return kind === 'grow_root_disk' || kind === 'grow_data_disk';
}

/** Surrounds a restart with the disk growth of the resize that is requested in `record`. */
export function withDiskGrowth(record: NodeRecord, restart: readonly Action[]): readonly Action[] {
  const disks = diskActions(record);
  if (disks.length === 0) return restart;
  const isCovered = (action: Action): boolean =>
    action.kind === 'grow_guest_disks' ||
    ('disk' in action && disks.some((each) => 'disk' in each && each.disk === action.disk));
  return [...disks, ...restart.filter((action) => !isCovered(action)), growGuestStep(record)];
}

/** Deletes the data of a suspend, which includes a snapshot in each persistent disk. */
export function suspendCleanupActions(record: NodeRecord): readonly Action[] {
  return hasSuspendData(record) ? [{ kind: 'discard_memory', node: record.name, uuid: record.uuid }] : [];
}

/** Grows guest file systems if any disk has pending growth. */
export function guestGrowthActions(record: NodeRecord): readonly Action[] {
  return allDisks(record).some((resource) => resource.outputs.growthDue === true) ? [growGuestStep(record)] : [];
}

interface ResizeContext {
  readonly vm: 'running' | 'not_running';
  /** The QEMU process exists, though it may be paused. */
  readonly launched: boolean;
  /** Stop and start the VM if it runs. */
  readonly restart: boolean;
}

/**
 * Returns idempotent steps for the resize requested in `record`. Disks grow first, so that a lack of space fails before
 * the VM stops.
 */
export function resizeActions(record: NodeRecord, context: ResizeContext): readonly Action[] {
  const disks = diskActions(record);
  const start = startActions(record).filter((action) => action.kind !== 'grow_guest_disks' && !('disk' in action));
  const guest = disks.length > 0 ? [growGuestStep(record)] : guestGrowthActions(record);
  // A paused VM may never have run. In that case the steps query its sizes.
  const hasRun = context.vm === 'running' || (context.launched && recordedPower(record) === 'running');
  if (hasRun && context.restart) return [...disks, stopStep(record), ...start, ...guest];
  if (context.vm === 'running') return withGuestSetup(record, [...disks, ...vmActions(record), ...guest]);
  if (context.launched) return [...disks, ...start, ...vmActions(record), ...guest];
  return isStartDue(record) ? [...disks, ...start, ...guest] : disks;
}

function stopStep({ name: node, uuid }: NodeRecord): Action {
  return { kind: 'stop_vm', node, uuid, force: false };
}

/**
 * Setup normally runs last, to update the guest marker. A guest that was never set up needs it first, to confirm the
 * new sizes.
 */
function withGuestSetup({ name: node, uuid, guestSetup }: NodeRecord, changes: readonly Action[]): readonly Action[] {
  const setUp: Action = { kind: 'set_up_guest', node, uuid };
  return guestSetup.state === 'complete' ? [...changes, setUp] : [setUp, ...changes];
}

function growGuestStep({ name: node, uuid }: NodeRecord): Action {
  return { kind: 'grow_guest_disks', node, uuid };
}

/** Also compares the observed sizes, which can differ after a failed attempt. */
function vmActions(record: NodeRecord): readonly Action[] {
  const { name: node, uuid, spec } = record;
  const requested = requestedSpec(record);
  const observed = observedSpec(record);
  const differs = (sizeOf: (sizes: NodeSpec) => number): boolean =>
    sizeOf(requested) !== sizeOf(spec) || sizeOf(requested) !== sizeOf(observed);
  const { cpus, memoryBytes } = requested;
  return [
    ...(differs((sizes) => sizes.cpus) ? [{ kind: 'plug_cpus', node, uuid, cpus } as const] : []),
    ...(differs((sizes) => sizes.memoryBytes) ? [{ kind: 'set_memory', node, uuid, memoryBytes } as const] : []),
  ];
}

function diskActions(record: NodeRecord): readonly Action[] {
  const { name: node, uuid, spec, disks } = record;
  const requested = requestedSpec(record);
  const observed = observedSpec(record);
  const grows = (to: number, sizes: readonly (number | undefined)[]): boolean => sizes.some((size) => size !== to);
  const { rootDiskBytes: sizeBytes } = requested;
  const root: readonly Action[] = grows(sizeBytes, [spec.rootDiskBytes, observed.rootDiskBytes])
    ? [{ kind: 'grow_root_disk', node, uuid, sizeBytes }]
    : [];
  const data = requested.disks.flatMap((disk): readonly Action[] => {
    const sizes = [spec, observed].map((each) => each.disks.find((one) => one.id === disk.id)?.sizeBytes);
    const diskUuid = disks.find((resource) => resource.disk === disk.id)?.diskUuid;
    if (diskUuid === undefined || !grows(disk.sizeBytes, sizes)) return [];
    return [{ kind: 'grow_data_disk', node, uuid, disk: disk.id, diskUuid, sizeBytes: disk.sizeBytes }];
  });
  return [...missingDiskActions(record), ...root, ...data];
}

interface ReplacementContext {
  readonly current: NodeRecord;
  readonly replacement: NodeRecord;
  readonly superseded: OtherInstances['superseded'];
  /** The old VM stays paused until the new VM runs, instead of shutting down first. */
  readonly parks: boolean;
  readonly vm: 'running' | 'not_running' | 'unknown';
}

/**
 * Replaces the current instance. Files are created before the old VM stops, so that little can fail afterwards. The old
 * instance is deleted only once the new guest is ready.
 */
export function replacementActions(context: ReplacementContext): readonly Action[] {
  const { current, replacement, superseded, vm, parks } = context;
  const creation = missingResourceActions(replacement, 'not_running');
  const startIndex = creation.findIndex((action) => action.kind === 'start_vm');
  const stop: Action = { kind: 'stop_vm', node: current.name, uuid: current.uuid, force: false };
  const park: Action = { kind: 'park_vm', node: current.name, uuid: current.uuid };
  const isStopped = settledPower(current) === 'stopped' && vm === 'not_running';
  const shutdown = [...(isStopped ? [] : [stop]), ...suspendCleanupActions(current)];
  // Reattached disks can grow only after the old VM releases them.
  const growth = reattachedDiskGrowth(replacement);
  return [
    ...creation.slice(0, startIndex),
    ...(parks ? [park] : shutdown),
    ...growth.images,
    ...creation.slice(startIndex, startIndex + 1),
    ...(parks ? [stop] : []),
    ...creation.slice(startIndex + 1),
    ...growth.guest,
    ...superseded.flatMap((record) => removalActions(record, [current, replacement])),
    // This comes last, because the old record marks the recreate as unfinished.
    ...removalActions(current, [replacement]),
  ];
}

/** The replacement and the superseded instances of a node. */
export interface OtherInstances {
  /** Only a recreate resumes the replacement. Other commands ignore or remove it. */
  readonly replacement: NodeRecord | null;
  readonly superseded: readonly NodeRecord[];
}

export function findOtherInstances(state: LabState | null, name: string): OtherInstances {
  const replacement = state?.replacements[name];
  return { replacement: replacement?.replacement?.record ?? null, superseded: replacement?.superseded ?? [] };
}

export function possiblyRunningInstances({ replacement, superseded }: OtherInstances): readonly NodeRecord[] {
  return [...(replacement === null ? [] : [replacement]), ...superseded].filter(mayHaveVm);
}

/**
 * Stops non-current instances, which may lock disks that the node needs. If no start was recorded, the state may be
 * stale and the guest may have unwritten data, so the stop is graceful.
 */
export function stopActions(instances: readonly NodeRecord[]): readonly Action[] {
  return instances
    .filter(mayHaveVm)
    .map(
      (record): Action => ({ kind: 'stop_vm', node: record.name, uuid: record.uuid, force: !wasNeverStarted(record) }),
    );
}

/**
 * Removes a non-current instance, except for disks that a surviving instance uses. Its VM must be confirmed stopped.
 */
export function removalActions(
  record: NodeRecord,
  survivors: readonly NodeRecord[],
  { deletePersistent }: { readonly deletePersistent: boolean } = { deletePersistent: false },
): readonly Action[] {
  const kept = new Set(survivors.flatMap(({ disks }) => disks.map(({ diskUuid }) => diskUuid)));
  return teardownActions(record).flatMap((action): readonly Action[] => {
    if (action.kind === 'stop_vm' || action.kind === 'discard_memory') return [];
    if ('diskUuid' in action && kept.has(action.diskUuid)) return [];
    if (action.kind === 'remove_node_record') return [{ ...action, kind: 'remove_other_life' }];
    return [action.kind === 'retain_data_disk' && deletePersistent ? { ...action, kind: 'remove_data_disk' } : action];
  });
}

/** Tears down an instance. If it never ran, its new disks are deleted and its reattached disks are retained. */
export function teardownActions(record: NodeRecord): readonly Action[] {
  const neverRan = record.phase === 'creating';
  const reattached = new Set(
    record.disks.filter(({ outputs }) => outputs.reattached === true).map(({ diskUuid }) => diskUuid),
  );
  return destructionActions(record, { force: neverRan, deletePersistent: neverRan })
    .filter((action) => action.kind !== 'stop_vm' || mayHaveVm(record))
    .map((action) =>
      action.kind === 'remove_data_disk' && reattached.has(action.diskUuid)
        ? { ...action, kind: 'retain_data_disk' }
        : action,
    );
}

/** Only a recorded stop rules out a VM. A start can be missing from a restored copy of the state. */
function mayHaveVm(record: NodeRecord): boolean {
  return settledPower(record) !== 'stopped';
}

/** Reliable if the state is current, because a start is recorded before QEMU launches. */
export function wasNeverStarted({ vm }: NodeRecord): boolean {
  return vm.state === 'pending' || vm.state === 'claimed';
}

/**
 * Stops the VM first and removes the record last, so that a crash leaves the node tracked. Failed and lost resources
 * may still exist, so they are removed too.
 */
export function destructionActions(
  record: NodeRecord,
  grant: { readonly force: boolean; readonly deletePersistent: boolean },
): readonly Action[] {
  const target = { node: record.name, uuid: record.uuid };
  const remaining = (kind: Resource['kind']): readonly Resource[] =>
    allResources(record).filter(
      (resource) => resource.kind === kind && resource.state !== 'destroyed' && resource.state !== 'retained',
    );
  return [
    ...remaining('vm').map((): Action => ({ kind: 'stop_vm', ...target, force: grant.force })),
    ...remaining('vm').flatMap(() => suspendCleanupActions(record)),
    { kind: 'remove_runtime', ...target },
    ...remaining('root_disk').map((): Action => ({ kind: 'remove_root_disk', ...target })),
    ...remaining('data_disk').map(
      (resource): Action => ({ kind: diskTeardownKind(record, resource, grant), ...target, ...diskOf(resource) }),
    ),
    ...remaining('seed').map((): Action => ({ kind: 'remove_seed', ...target })),
    ...remaining('firmware_vars').map((): Action => ({ kind: 'remove_firmware_vars', ...target })),
    ...remaining('host_key').map((): Action => ({ kind: 'remove_host_key', ...target })),
    { kind: 'remove_node_record', ...target },
  ];
}

function diskTeardownKind(
  record: NodeRecord,
  resource: Resource,
  { deletePersistent }: { readonly deletePersistent: boolean },
): 'remove_data_disk' | 'retain_data_disk' {
  // A disk whose creation never started has no data to retain.
  if (deletePersistent || resource.state === 'pending' || resource.state === 'claimed') return 'remove_data_disk';
  const spec = record.spec.disks.find((disk) => disk.id === resource.disk);
  // A disk missing from the spec is retained, because its deletion was never approved.
  return spec === undefined || isPersistentDisk(record, resource.disk) ? 'retain_data_disk' : 'remove_data_disk';
}

function diskOf({ disk, diskUuid }: Resource): DiskRef {
  if (disk === null || diskUuid === null) throw new Error('a data disk without an identity');
  return { disk, diskUuid };
}
