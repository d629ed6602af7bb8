// The lab NICs of running VMs: the transport that they use, their carrier, and their recovery from a dead switch.
import { ok, type Result } from '../../../core/errors/result.ts';
import { gatewayAddress, routeTag } from '../../../core/network/gateway.ts';
import { inventoryNetwork } from '../../../core/spec/nics.ts';
import type { VmTarget } from '../../../ports/backend.ts';
import type { Processes } from '../../../ports/host.ts';
import { queryRunState, withMonitor } from '../monitor/monitor.ts';
import { inspectRecordedProcess } from '../process/observe.ts';
import { isRestrictedVm } from '../process/process-table.ts';

const qmpTimeoutMs = 5_000;
/** Matches the whole command line, because macOS does not report the boundaries of arguments. */
const switchNicPattern = /-netdev \{"type":"stream","id":"(private|nic\d+\.([^"]+))",.*?"path":("(?:[^"\\]|\\.)*")/gu;

interface SwitchNic {
  readonly netdev: string;
  readonly network: string;
  /** The VM listens here for the switch. */
  readonly socket: string;
  /** The QEMU program that runs the VM. */
  readonly emulator: string;
  /** Absent unless the VM's default route leads to the gateway. A VM with an open management NIC is `allowed`. */
  readonly gateway?: 'allowed' | 'refused';
}

/** The NICs of a VM that use the switch. Empty unless the VM runs and belongs to this lab. */
export function findSwitchNics(target: VmTarget, processes: Processes): readonly SwitchNic[] {
  const argv = runningArgv(target, processes);
  const matches = argv.join(' ').matchAll(switchNicPattern);
  const usesGateway = argv.some((arg) => arg.includes(`asset=${routeTag}${gatewayAddress}:`));
  return Array.from(matches, ([, netdev = '', network = inventoryNetwork, quoted = '']) => ({
    netdev,
    network,
    socket: String(JSON.parse(quoted)),
    emulator: argv[0] ?? '',
    ...(usesGateway && { gateway: isRestrictedVm(argv) ? 'refused' : 'allowed' }),
  }));
}

/**
 * Sets the link of the device and not that of its netdev, which QEMU raises whenever a switch connects. The device keeps
 * its link across a reboot and in saved memory. A paused guest is notified when it continues.
 */
export function setCarriers(
  target: VmTarget,
  nics: readonly { readonly netdev: string; readonly isUp: boolean }[],
): Promise<Result<void>> {
  return withMonitor(target, qmpTimeoutMs, async (monitor) => {
    for (const { netdev, isUp } of nics) {
      const set = await monitor.run('set_link', { name: `nic-${netdev}`, up: isUp });
      if (!set.ok) return set;
    }
    return ok(undefined);
  });
}

/** True if Paddock 0.10 or earlier started the VM, whose name then lacks its key. */
export function isOutdatedVm(target: VmTarget, processes: Processes): boolean {
  const argv = runningArgv(target, processes);
  return argv.length > 0 && !argv.join(' ').includes(' -name guest=');
}

/** Empty unless the VM runs and belongs to this lab. */
function runningArgv(target: VmTarget, processes: Processes): readonly string[] {
  const recorded = inspectRecordedProcess(target, processes);
  const vm = recorded.kind === 'here' && recorded.seen === 'ours' ? processes.inspect(recorded.pid) : null;
  return vm?.kind === 'present' ? vm.argv : [];
}

/**
 * Where QEMU's end of the link is non-blocking (BSD sockets inherit that from the listener), QEMU never retries a write
 * that was waiting when the switch died, and the NIC stops sending.
 * Pausing a VM flushes its network queues, so this pauses and resumes it. A paused or unreachable VM is left alone.
 */
export async function flushTransmitQueue(target: VmTarget): Promise<void> {
  await withMonitor(target, qmpTimeoutMs, async (monitor) => {
    const state = await queryRunState(monitor);
    // Both commands are sent at once, so that a slow reply cannot leave the VM paused.
    if (state.ok && state.value === 'running') await Promise.all([monitor.run('stop'), monitor.run('cont')]);
    return ok(undefined);
  });
}
