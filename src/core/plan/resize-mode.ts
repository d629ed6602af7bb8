// Decides whether a running VM can be resized without a restart.
import type { NodeSpec } from '../spec/spec.ts';
import type { NodeRecord } from '../state/model.ts';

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
