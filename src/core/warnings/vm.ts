// Warnings about a VM's process, its power state and its saved memory.
import type { CommandFormatter } from '../errors/classes.ts';
import { describeProgram, type PortHolder } from '../errors/hints.ts';
import { describeMonitorProblem, type MonitorProblem, describeHalt, type Halt } from '../spec/vm.ts';
import { type Caused, describeCauses, type OnNode } from './fields.ts';

export const vmWarningTexts = {
  monitor_unavailable: (f: MonitorProblem) => describeMonitorProblem(f),
  halted_vm_restarted: (f: Halt) => `${describeHalt(f)}, so the node boots again`,
  vm_not_in_state: (f: OnNode & { pid: number }, run: CommandFormatter) =>
    `its VM is running as pid ${f.pid} but is not in the state. To stop it, run: ${run(['stop', f.node])}`,
  stopped_by_signal: () =>
    'QEMU was terminated by a signal without a clean shutdown, because its monitor was unavailable',
  stopped_by_quit: () => 'the guest did not shut down, so QEMU was told to quit. Unwritten data is lost',
  ssh_port_moved: (f: { from: number; to: number; holder: PortHolder | null }) =>
    `SSH port ${f.from} is in use by ${describeProgram(f.holder)}, so SSH moved to port ${f.to}. Regenerate any saved connection inventory`,
  forward_moved: (f: { forward: string; to: number }) =>
    `the host port of forward ${f.forward} is in use, so the forward moved to port ${f.to}`,
  forward_moved_in_copy: (f: { forward: string; to: number }) =>
    `forward ${f.forward} moved to host port ${f.to} in this lab`,
  forward_moved_for_checkout: (f: { forward: string; lab: string; to: number | null }) =>
    `lab ${f.lab} of another checkout has the host port of forward ${f.forward}, so the forward ${f.to === null ? 'will move to a free port' : `moved to port ${f.to}`}`,
  forwards_not_open: (f: OnNode, run: CommandFormatter) =>
    `not running, so its port forwards are closed. To open them, run ${run(['start', f.node])}`,
  forwards_closed: (f: OnNode & { forwards: readonly string[] }, run: CommandFormatter) =>
    `${f.forwards.length} of its port forwards accept no connections. To reopen them, run ${run(['up', f.node])}`,
  forwards_lack_directory: (f: OnNode & { directory: string }, run: CommandFormatter) =>
    `its forwards to localhost reset every connection, because ${f.directory} is not private or cannot be created. Repair that path, or set XDG_RUNTIME_DIR to another directory and run ${run(['restart', f.node])}`,
  forward_full: (f: { port: number }) =>
    `the forward to localhost:${f.port} has reached its limit of connections, so further clients wait. Check that the server in the guest responds`,
  relay_replaced: () =>
    "the lab's service had ended, did not answer or was of another release, and was started again. Open shells, and connections through the lab's forwards and gateway, have ended",
  server_on_loopback: (f: OnNode & { port: number; entry: string }, run: CommandFormatter) =>
    `the server on port ${f.port} listens only on localhost, which its forward does not reach. Write "${f.entry}" for that port in vm_ports, and run ${run(['up', f.node])}`,
  no_memory_headroom: (f: { output: string }) =>
    `QEMU started only without memory headroom, so a change of vm_mem will restart the node. The first attempt failed with: ${f.output || 'no message'}`,
  machine_type_replaced: (f: { from: string; to: string }) =>
    `the installed QEMU has no machine type ${f.from}, so the node now uses ${f.to}`,

  still_suspended: (f: OnNode, run: CommandFormatter) =>
    `still suspended. For a clean shutdown, first run ${run(['resume', f.node])}. To discard its memory, run ${run(['stop', '--force', f.node])}`,
  not_suspended: (f: OnNode, run: CommandFormatter) => `not suspended. To boot it, run ${run(['start', f.node])}`,
  host_cpu_changed: (f: OnNode & { from: string; to: string }, run: CommandFormatter) =>
    `the host CPU or kernel changed from ${f.from} to ${f.to} since the memory was saved, so the guest may use CPU features that are now missing. If programs crash, run ${run(['restart', f.node])}`,
  saved_memory_left: (f: Caused, run: CommandFormatter) =>
    `could not delete the saved memory: ${describeCauses(f, run)}`,
  sync_failed: (f: { timedOut: boolean }) =>
    `sync ${f.timedOut ? 'timed out' : 'failed'} in the guest, so saved or detached disks may lack recent writes`,
};
