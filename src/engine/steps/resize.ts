// Steps that change a node's CPUs, memory and disk sizes. Each change is made in QEMU and then confirmed in the guest.
import { describeFailures } from '../../core/errors/catalog.ts';
import { fail, type Failed, failure, type Failure, ok, type Reason, type Result } from '../../core/errors/result.ts';
import { type DiskGrowth, parseNamedNumber, parseDiskGrowth } from '../../core/guest/results.ts';
import type { ActionOf } from '../../core/plan/actions.ts';
import { diskSerial, rootSerial } from '../../core/spec/devices.ts';
import { diskPath, hasRawDisk } from '../../core/spec/disks.ts';
import { formatSize } from '../../core/spec/units.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { updateNode } from '../../core/state/nodes.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { Running } from '../../core/state/permits.ts';
import { type Resource, allDisks, mapResources, withOutputs } from '../../core/state/resources.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { VmTarget } from '../../ports/backend.ts';
import { inspectDataDisk } from '../inspect/disks.ts';
import { type Effect, type NodeContext, getNodeRecord, vmTarget } from '../runtime/context.ts';
import type { StepUpdate, RecordUpdate } from '../runtime/step-runner.ts';
import { attachBaseImage } from './base-images.ts';
import { orDiskFull } from './disk-full.ts';
import { inspectRootDisk } from './disks.ts';
import { runInGuest } from './guest-session.ts';

const kib = 1024;
/** Hot-plugging normally takes under a second, but can be slower on a busy host or under TCG. */
const hotplugTimeoutSeconds = 30;
/** Growing a file system takes seconds, or about a minute on a slow disk. */
const growTimeoutMs = 300_000;
/** The kernel's page metadata takes 1/64 of added memory, which the guest's total may or may not include. */
const memoryTolerance = 1 / 64;
/** These failures have their own remedy and affect more than the resize, so they are reported unchanged. */
const passThroughReasons: ReadonlySet<Reason> = new Set(['interrupted', 'identity_mismatch', 'vm_disk_stalled']);

const notMounted = 'the disk grew, but its contents did not, because no whole-disk file system is mounted';

const unmountedWarning = `${notMounted}. Mount it, and the next up will grow it`;
const unmanagedWarning = `${notMounted}. Grow the contents manually in the guest`;

/** Hot-plugs CPUs and brings them online. Records the counts that QEMU and the guest report. */
const plugCpus: Effect<'plug_cpus'> = async (context, permit, record) => {
  const { hypervisor, layout } = context.ports;
  const target = vmTarget(layout, getNodeRecord(context));
  const requested = permit.cpus;
  const plugged = await hypervisor.plugCpus(permit, target);
  const cpus = plugged.ok ? plugged.value.cpus : await readVmSize(context, target, 'cpus');
  if (cpus !== null) {
    const recorded = await record({ outputs: { cpus } });
    if (!recorded.ok) return recorded;
  }
  const attempt = {
    variable: 'vm_cpu',
    asked: String(requested),
    seen: String(cpus ?? 'unknown'),
    restart: 'helps',
  } as const;
  if (!plugged.ok) return failResize(context, attempt, plugged.failures);
  if (plugged.value.cpus > requested) return failResize(context, attempt, 'removing CPUs requires a restart');
  const online = await runHotplugScript(context, 'online-cpus', [requested]);
  if (!online.ok) return failResize(context, { ...attempt, seen: 'unknown' }, online.failures);
  const guestCpus = parseNamedNumber(online.value, 'cpus') ?? 0;
  const maxCpus = parseNamedNumber(online.value, 'possible') ?? requested;
  // Recording the kernel's CPU limit makes the next resize plan a restart.
  const recordedInGuest = await record({ outputs: maxCpus < requested ? { guestCpus, maxCpus } : { guestCpus } });
  if (!recordedInGuest.ok) return recordedInGuest;
  if (guestCpus === requested) return ok({});
  const inGuest = { ...attempt, seen: String(guestCpus) };
  return failResize(context, inGuest, `QEMU has ${String(cpus)} CPUs, but the guest did not bring all of them online`);
};

/** Resizes the memory of a running VM. Records the sizes that QEMU and the guest report. */
const setMemory: Effect<'set_memory'> = async (context, permit, record) => {
  const { hypervisor, layout } = context.ports;
  const target = vmTarget(layout, getNodeRecord(context));
  const requested = permit.memoryBytes;
  const attempt: ResizeAttempt = {
    variable: 'vm_mem',
    asked: formatSize(requested),
    seen: 'unknown',
    restart: 'helps',
  };
  const reserved = await prepareMemoryHotplug(context, target, record);
  if (!reserved.ok) return failResize(context, attempt, reserved.failures);
  const changed = await hypervisor.setMemory(permit, target);
  const memoryBytes = changed.ok ? changed.value.memoryBytes : await readVmSize(context, target, 'memoryBytes');
  if (memoryBytes !== null) {
    const recorded = await record({ outputs: { memoryBytes } });
    if (!recorded.ok) return recorded;
  }
  const inQemu = { ...attempt, seen: memoryBytes === null ? 'unknown' : formatSize(memoryBytes) };
  if (!changed.ok) return failResize(context, inQemu, changed.failures);
  if (memoryBytes !== requested)
    return failResize(context, inQemu, 'the guest did not accept or release enough memory');
  const expectedBytes = requested - reserved.value;
  const toleranceBytes = Math.round(requested * memoryTolerance);
  const online = await onlineMemory(context, expectedBytes, toleranceBytes);
  if (!online.ok) return failResize(context, attempt, online.failures);
  if (Math.abs(online.value - expectedBytes) <= toleranceBytes) return ok({ outputs: { guestMemoryBytes: requested } });
  const guestMemoryBytes = online.value + reserved.value;
  const recorded = await record({ outputs: { guestMemoryBytes } });
  if (!recorded.ok) return recorded;
  const inGuest = { ...attempt, seen: `${Math.round(guestMemoryBytes / kib / kib)}MiB` };
  return failResize(context, inGuest, `QEMU has ${formatSize(requested)}, but the guest reports a different size`);
};

/**
 * Makes the guest bring new memory online as it arrives, and returns the bytes that its kernel reserves and never counts.
 * That size is recorded once per start: measured after an incomplete change, it would hide the missing memory.
 */
async function prepareMemoryHotplug(
  context: NodeContext,
  target: VmTarget,
  record: RecordUpdate,
): Promise<Result<number>> {
  const info = await context.ports.hypervisor.inspectVm(target);
  if (!info.ok) return info;
  const counted = await onlineMemory(context, 0, info.value.memoryBytes);
  if (!counted.ok) return counted;
  const outputs = getNodeRecord(context).vm.outputs;
  const cached = outputs.guestReservedBytes ?? null;
  if (cached !== null) return ok(cached);
  const guestReservedBytes = Math.max(0, info.value.memoryBytes - counted.value);
  const recorded = await record({ outputs: { guestReservedBytes } });
  return recorded.ok ? ok(guestReservedBytes) : recorded;
}

/** Brings memory online, and returns the guest's total in bytes once it is within tolerance or the wait times out. */
async function onlineMemory(
  context: NodeContext,
  expectedBytes: number,
  toleranceBytes: number,
): Promise<Result<number>> {
  const bounds = [expectedBytes - toleranceBytes, expectedBytes + toleranceBytes];
  const boundsKib = bounds.map((bytes) => Math.max(0, Math.round(bytes / kib)));
  const output = await runHotplugScript(context, 'online-memory', boundsKib);
  return output.ok ? ok((parseNamedNumber(output.value, 'memory-kib') ?? 0) * kib) : output;
}

function runHotplugScript(
  context: NodeContext,
  script: 'online-cpus' | 'online-memory',
  values: readonly number[],
): Promise<Result<string>> {
  const timeoutMs = (hotplugTimeoutSeconds + 60) * 1000;
  return runInGuest(context, script, { arguments: [...values, hotplugTimeoutSeconds].map(String), timeoutMs });
}

/** Reads the actual size from the probe monitor after a failed change. Returns null if that also fails. */
async function readVmSize(context: NodeContext, target: VmTarget, key: 'cpus' | 'memoryBytes'): Promise<number | null> {
  const info = await context.ports.hypervisor.inspectVm(target);
  return info.ok ? info.value[key] : null;
}

const growRootDisk: Effect<'grow_root_disk'> = (context, permit) =>
  growImage(context, permit, {
    variable: 'vm_disk',
    file: labPaths.rootDisk(getNodeRecord(context).folder),
    inspect: () => prepareRootDisk(context, permit),
  });

/** Growing the disk of a stopped node opens its backing file, which may have moved. */
async function prepareRootDisk(
  context: NodeContext,
  permit: Running<ActionOf<'grow_root_disk'>>,
): Promise<Result<void>> {
  const record = getNodeRecord(context);
  const inspected = await inspectRootDisk(context, record);
  if (!inspected.ok) return inspected;
  const vm = await context.ports.hypervisor.observe(vmTarget(context.ports.layout, record));
  return vm.kind === 'not_running' ? attachBaseImage(context, permit) : inspected;
}

const growDataDisk: Effect<'grow_data_disk'> = (context, permit) => {
  const path = diskPath(getNodeRecord(context).spec, permit.disk);
  const file = labPaths.dataDisk(permit.diskUuid);
  const inspect = () => inspectDataDisk(context.ports, { node: context.name, path, file });
  return growImage(context, permit, { variable: `vm_disks[${path}].size`, file, inspect });
};

/** Grows an image in place and records its new size. The `grow_guest_disks` step then grows the file system. */
async function growImage(
  context: NodeContext,
  permit: Running<ActionOf<'grow_root_disk' | 'grow_data_disk'>>,
  disk: { readonly variable: string; readonly file: string; readonly inspect: () => Promise<Result<unknown>> },
): Promise<Result<StepUpdate>> {
  const { hypervisor, layout } = context.ports;
  const inspected = await disk.inspect();
  if (!inspected.ok) return inspected;
  const file = layout.absolute(disk.file);
  const target = vmTarget(layout, getNodeRecord(context));
  const grown = await orDiskFull(context, file, await hypervisor.growDisk(permit, { file, target }));
  const requested = formatSize(permit.sizeBytes);
  const attempt = { variable: disk.variable, asked: requested, seen: 'unknown', restart: 'does_not_help' } as const;
  if (!grown.ok) return failResize(context, attempt, grown.failures);
  const { virtualSizeBytes } = grown.value;
  if (virtualSizeBytes === permit.sizeBytes) return ok({ outputs: { virtualSizeBytes, growthDue: true } });
  const actual = formatSize(virtualSizeBytes);
  if (virtualSizeBytes < permit.sizeBytes)
    return failResize(context, { ...attempt, seen: actual }, 'the disk did not grow');
  const detail = `the disk is already larger and cannot shrink. Set its size to ${actual} in the manifest and resize again`;
  return failResize(context, { ...attempt, seen: actual, restart: 'needs_larger_size' }, detail);
}

/**
 * Grows the partition and file system of each enlarged disk. A failure fails `resize`, but only warns in other
 * commands. Failed and unmounted disks stay pending, so the next command retries them. A layout that the user created
 * (`foreign`) is left alone and warns once. For a raw disk, the step only waits until the guest sees the new size.
 */
const growGuestDisks: Effect<'grow_guest_disks'> = async (context, _permit, record) => {
  const pending = findPendingDisks(context);
  const [first] = pending;
  if (first === undefined) return ok({});
  const output = await runInGuest(context, 'grow-disks', {
    arguments: pending.map(({ serial, sizeBytes, isRaw }) => `${serial}=${isRaw === true ? 'raw=' : ''}${sizeBytes}`),
    timeoutMs: growTimeoutMs,
  });
  const isResize = context.session.state.operation?.command === 'resize';
  if (!output.ok) {
    const attempt = { variable: first.variable, asked: formatSize(first.sizeBytes), seen: 'unknown' } as const;
    const failed = failResize(context, { ...attempt, restart: 'does_not_help' }, output.failures);
    if (isResize) return failed;
    for (const each of failed.failures) {
      warn(context, first.variable, each.reason === 'resize_unfinished' ? each.detail : each.reason);
    }
    return ok({});
  }
  const growths = parseDiskGrowth(output.value);
  const recorded = await record({ change: updateNode(context.name, (node) => recordGrowth(node, pending, growths)) });
  if (!recorded.ok) return recorded;
  for (const { serial, variable } of pending) {
    if (growths.get(serial)?.kind === 'foreign') warn(context, variable, unmanagedWarning);
  }
  const [failed] = pending.flatMap((disk) => {
    const growth = growthOf(disk, growths);
    return growth.kind === 'failed' ? [{ disk, detail: growth.detail }] : [];
  });
  if (failed === undefined || !isResize) return ok({});
  const { variable, sizeBytes } = failed.disk;
  const attempt = {
    variable,
    asked: formatSize(sizeBytes),
    seen: 'less in the guest',
    restart: 'does_not_help',
  } as const;
  return failResize(context, attempt, failed.detail);
};

interface PendingDisk {
  readonly resource: Resource;
  readonly serial: string;
  readonly sizeBytes: number;
  readonly variable: string;
  readonly isRaw?: boolean;
}

function findPendingDisks(context: NodeContext): readonly PendingDisk[] {
  const record = getNodeRecord(context);
  const { spec } = record;
  return allDisks(record).flatMap((resource): readonly PendingDisk[] => {
    const sizeBytes = resource.outputs.virtualSizeBytes ?? null;
    if (resource.outputs.growthDue !== true || sizeBytes === null) return [];
    if (resource.disk === null) return [{ resource, serial: rootSerial, sizeBytes, variable: 'vm_disk' }];
    const serial = diskSerial(resource.disk, context.ports.identifiers.sha256);
    const variable = `vm_disks[${diskPath(spec, resource.disk)}].size`;
    return [{ resource, serial, sizeBytes, variable, isRaw: hasRawDisk(spec, resource.disk) }];
  });
}

function growthOf({ serial }: PendingDisk, growths: ReadonlyMap<string, DiskGrowth>): DiskGrowth {
  return growths.get(serial) ?? { kind: 'failed', detail: 'the guest reported no result for this disk' };
}

function recordGrowth(
  node: NodeRecord,
  pending: readonly PendingDisk[],
  growths: ReadonlyMap<string, DiskGrowth>,
): NodeRecord {
  return mapResources(node, (resource) => {
    const disk = pending.find((each) => each.resource.kind === resource.kind && each.resource.disk === resource.disk);
    return disk === undefined ? resource : withOutputs(resource, growthOutputs(growthOf(disk, growths)));
  });
}

/** A blank disk needs no growth, because a file system created later fills the whole disk. */
function growthOutputs(growth: DiskGrowth): Resource['outputs'] {
  switch (growth.kind) {
    case 'grown':
    case 'blank':
    case 'foreign':
    case 'raw':
      return { growthDue: false, growthBlocker: null };
    case 'unmounted':
      return { growthBlocker: unmountedWarning };
    case 'failed':
      return { growthBlocker: `the file system did not grow with the disk: ${growth.detail}` };
  }
}

function warn({ name: node, ports }: NodeContext, variable: string, problem: string): void {
  ports.events.emit({ kind: 'warning', node, warning: warning('file_system_not_grown', { variable, problem }) });
}

interface ResizeAttempt {
  /** The manifest variable, such as `vm_mem`. */
  readonly variable: string;
  /** The requested size, formatted for the message. */
  readonly asked: string;
  /** The observed size, formatted for the message. */
  readonly seen: string;
  /** Selects the advice: resize with a restart, only retry, or first correct the size in the manifest. */
  readonly restart: 'helps' | 'does_not_help' | 'needs_larger_size';
}

/** Builds a `resize_unfinished` failure with the requested size, the observed size and the cause. */
function failResize(context: NodeContext, attempt: ResizeAttempt, cause: string | readonly Failure[]): Failed {
  if (typeof cause === 'string')
    return fail(failure('resize_unfinished', { node: context.name, ...attempt, detail: cause }));
  const passedThrough = cause.filter(({ reason }) => passThroughReasons.has(reason));
  if (passedThrough.length > 0) return fail(...passedThrough);
  // An unresponsive QEMU cannot restart cleanly. It either recovers or must be stopped by force.
  const isHung = cause.some(({ reason }) => reason === 'vm_unreachable' || reason === 'vm_hangs');
  const restart = isHung ? 'vm_unresponsive' : attempt.restart;
  const detail = describeFailures(cause);
  return fail(failure('resize_unfinished', { node: context.name, ...attempt, restart, detail }));
}

export const resizeEffects = {
  grow_guest_disks: growGuestDisks,
  set_memory: setMemory,
  grow_root_disk: growRootDisk,
  grow_data_disk: growDataDisk,
  plug_cpus: plugCpus,
};
