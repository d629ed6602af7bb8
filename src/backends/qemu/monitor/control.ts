// Changes a running VM over QMP: resumes it, adds CPUs and resizes its memory.
import { setTimeout as sleep } from 'node:timers/promises';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import { ioError } from '../../../core/spec/vm.ts';
import { type VmTarget, type Together, immediately } from '../../../ports/backend.ts';
import type { QemuHost } from '../files.ts';
import { type Monitor, queryRunState, refused, withMonitor } from './monitor.ts';
import { queryDiskStall } from '../process/observe.ts';
import { type CpuSlot, type MemoryDevice, readCpuSlots, readMemoryBytes, readMemoryDevice } from './replies.ts';

const qmpTimeoutMs = 10_000;
const pollMs = 100;
/** QEMU retries a failed write as soon as the VM resumes, so a repeated failure shows within this time. */
const ioErrorWatchMs = 1_500;
const cpuPlugTimeoutMs = 5_000;
const cpuPollMs = 50;
/** The ID that args.ts gives the virtio-mem device. */
const memoryDeviceId = 'memory';
const memoryTimeoutMs = 300_000;
/** A resize ends after this long without progress. Under TCG, a gigabyte takes several seconds. */
const memoryIdleTimeoutMs = 20_000;

/** Resumes a VM and confirms that it is running. Idempotent. */
export function resumeVm(target: VmTarget, together: Together = immediately): Promise<Result<void>> {
  return withMonitor(target, qmpTimeoutMs, async (monitor) => {
    const before = await queryRunState(monitor);
    if (!before.ok) return before;
    const resumed = await together(() => monitor.run('cont'));
    if (!resumed.ok) return resumed;
    const deadline = performance.now() + (before.value === ioError ? ioErrorWatchMs : 0);
    for (;;) {
      const state = await queryRunState(monitor);
      if (!state.ok) return state;
      if (state.value === ioError) return reportDiskStall(monitor);
      if (state.value !== 'running') return refused(monitor, 'cont', `the VM is still ${state.value}`);
      if (performance.now() >= deadline) return ok(undefined);
      await sleep(pollMs);
    }
  });
}

async function reportDiskStall({ client, node }: Monitor): Promise<Result<never>> {
  const stall = await queryDiskStall(client, qmpTimeoutMs);
  return fail(failure('vm_disk_stalled', { node, file: stall?.file ?? null, noSpace: stall?.noSpace ?? false }));
}

/** Adds CPUs one at a time until the VM has at least `count`. */
export function plugCpus(target: VmTarget, count: number): Promise<Result<{ readonly cpus: number }>> {
  return withMonitor(target, qmpTimeoutMs, async (monitor) => {
    for (;;) {
      const slots = await queryCpuSlots(monitor);
      if (!slots.ok) return slots;
      const cpus = countCpus(slots.value);
      if (cpus >= count) return ok({ cpus });
      const added = await addCpu(monitor, slots.value);
      if (!added.ok) return added;
    }
  });
}

/** Fills the first free slot and waits until QEMU lists the new CPU. */
async function addCpu(monitor: Monitor, slots: readonly CpuSlot[]): Promise<Result<void>> {
  const slot = slots.find(({ isOccupied }) => !isOccupied);
  if (slot === undefined) return refused(monitor, 'device_add', 'the VM has no free CPU slot');
  // The ID is derived from the slot, so QEMU rejects a duplicate.
  const id = `cpu-${Object.values(slot.props).join('-')}`;
  const added = await monitor.run('device_add', { driver: slot.type, id, ...slot.props });
  if (!added.ok) return added;
  const deadline = performance.now() + cpuPlugTimeoutMs;
  for (;;) {
    const current = await queryCpuSlots(monitor);
    if (!current.ok) return current;
    if (countCpus(current.value) > countCpus(slots)) return ok(undefined);
    if (performance.now() >= deadline) return refused(monitor, 'device_add', 'the CPU was accepted but did not appear');
    await sleep(cpuPollMs);
  }
}

async function queryCpuSlots(monitor: Monitor): Promise<Result<readonly CpuSlot[]>> {
  const reply = await monitor.run('query-hotpluggable-cpus');
  if (!reply.ok) return reply;
  const slots = readCpuSlots(reply.value);
  return slots === null ? refused(monitor, 'device_add', 'malformed CPU list') : ok(slots);
}

function countCpus(slots: readonly CpuSlot[]): number {
  return slots.filter((slot) => slot.isOccupied).length;
}

interface MemorySize {
  /** Boot memory plus hot-plugged memory. */
  readonly memoryBytes: number;
}

/** Resizes the virtio-mem device so that the VM has `totalBytes`, and returns the size that the guest reached. */
export function setMemory(
  target: VmTarget,
  totalBytes: number,
  host: Pick<QemuHost, 'memoryStallTimeoutMs'>,
): Promise<Result<MemorySize>> {
  return withMonitor(target, qmpTimeoutMs, async (monitor) => {
    const current = await queryMemory(monitor);
    if (!current.ok) return current;
    const { memoryBytes, device } = current.value;
    if (memoryBytes === totalBytes) return ok({ memoryBytes });
    if (device === null) return refused(monitor, 'qom-set', 'the VM was started without memory headroom');
    const bootBytes = memoryBytes - device.sizeBytes;
    const deviceBytes = totalBytes - bootBytes;
    if (deviceBytes < 0) return refused(monitor, 'qom-set', 'memory cannot shrink below its size at boot');
    const requested = await requestDeviceSize(monitor, deviceBytes);
    if (!requested.ok) return requested;
    const reached = await waitForDeviceSize(monitor, deviceBytes, host.memoryStallTimeoutMs ?? memoryIdleTimeoutMs);
    if (!reached.ok || reached.value.memoryBytes <= totalBytes) return reached;
    // Withdraw the rest of the request. Otherwise the guest keeps trying to free memory and kills its own processes.
    const withdrawn = await requestDeviceSize(monitor, reached.value.memoryBytes - bootBytes);
    return withdrawn.ok ? reached : withdrawn;
  });
}

function requestDeviceSize(monitor: Monitor, bytes: number): Promise<Result<unknown>> {
  const path = `/machine/peripheral/${memoryDeviceId}`;
  return monitor.run('qom-set', { path, property: 'requested-size', value: bytes });
}

/** Waits until the device has this size or stops making progress. A timeout is not a failure. */
async function waitForDeviceSize(monitor: Monitor, bytes: number, idleTimeoutMs: number): Promise<Result<MemorySize>> {
  const hardDeadline = performance.now() + memoryTimeoutMs;
  let lastBytes = -1;
  let deadline = 0;
  for (;;) {
    const current = await queryMemory(monitor);
    if (!current.ok) return current;
    const { memoryBytes, device } = current.value;
    const sizeBytes = device?.sizeBytes ?? 0;
    if (sizeBytes !== lastBytes) deadline = Math.min(hardDeadline, performance.now() + idleTimeoutMs);
    if (sizeBytes === bytes || performance.now() >= deadline) return ok({ memoryBytes });
    lastBytes = sizeBytes;
    await sleep(pollMs);
  }
}

export async function queryMemory(
  monitor: Monitor,
): Promise<Result<MemorySize & { readonly device: MemoryDevice | null }>> {
  const devices = await monitor.run('query-memory-devices');
  if (!devices.ok) return devices;
  const summary = await monitor.run('query-memory-size-summary');
  if (!summary.ok) return summary;
  const memoryBytes = readMemoryBytes(summary.value);
  if (memoryBytes === null) return refused(monitor, 'qom-set', 'malformed QMP reply');
  return ok({ memoryBytes, device: readMemoryDevice(devices.value, memoryDeviceId) });
}
