// The private network of running VMs: the transport that they use, and their recovery from a dead switch.
import { ok } from '../../../core/errors/result.ts';
import type { MulticastGroup } from '../../../core/spec/devices.ts';
import type { VmTarget } from '../../../ports/backend.ts';
import type { Processes } from '../../../ports/host.ts';
import { privateNetdev } from '../process/args.ts';
import { inspectRecordedProcess } from '../process/observe.ts';
import { withVm } from '../monitor/qmp.ts';
import { readStatus } from '../monitor/replies.ts';

const qmpTimeoutMs = 5_000;
/** Matches the whole command line, because macOS does not report the boundaries of arguments. */
const switchSocketPattern = /-netdev \{"type":"stream","id":"private",.*?"path":("(?:[^"\\]|\\.)*")/u;

/** The socket on which a VM listens for the switch. Null unless the VM runs, belongs to this lab and uses a switch. */
export function findSwitchSocket(target: VmTarget, processes: Processes): string | null {
  const recorded = inspectRecordedProcess(target, processes);
  const vm = recorded.kind === 'here' && recorded.seen === 'ours' ? processes.inspect(recorded.pid) : null;
  if (vm?.kind !== 'present') return null;
  const quoted = switchSocketPattern.exec(vm.argv.join(' '))?.[1];
  return quoted === undefined ? null : String(JSON.parse(quoted));
}

export function isMulticastInUse(group: MulticastGroup, processes: Processes): boolean {
  const netdev = JSON.stringify(privateNetdev({ transport: 'multicast', ...group }));
  return processes.findByArguments(['-netdev', netdev]).length > 0;
}

/**
 * Where QEMU's end of the link is non-blocking (BSD sockets inherit that from the listener), QEMU never retries a write
 * that was waiting when the switch died, and the NIC stops sending.
 * Pausing a VM flushes its network queues, so this pauses and resumes it. A paused or unreachable VM is left alone.
 */
export async function flushTransmitQueue(target: VmTarget): Promise<void> {
  const options = { timeoutMs: qmpTimeoutMs };
  await withVm(target, target.sockets.monitor, {
    ...options,
    then: async (client) => {
      const state = await client.execute('query-status', options);
      // Both commands are sent at once, so that a slow reply cannot leave the VM paused.
      if (state.ok && readStatus(state.value)?.status === 'running')
        await Promise.all([client.execute('stop', options), client.execute('cont', options)]);
      return ok(undefined);
    },
  });
}
