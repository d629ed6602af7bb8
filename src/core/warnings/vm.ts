// Warnings about a VM's process, its power state and its saved memory.
import { describeProgram, type PortHolder } from '../errors/hints.ts';
import { describeMonitorProblem, type MonitorProblem, describeHalt, type Halt } from '../spec/vm.ts';
import { type Caused, defineWarning, describeCauses, type OnNode } from './fields.ts';

export const vmWarningTexts = {
  monitor_unavailable: defineWarning<MonitorProblem>(
    (f) => describeMonitorProblem(f),
    "The VM is running, but QEMU's monitor is gone or does not answer. Run paddock restart NODE, or paddock stop --force NODE if the VM is hung.",
  ),
  halted_vm_restarted: defineWarning<Halt>(
    (f) => `${describeHalt(f)}, so the node boots again`,
    'The guest had halted while QEMU kept running, so Paddock boots the node again. For the cause, run paddock logs NODE.',
  ),
  vm_not_in_state: defineWarning<OnNode & { pid: number }>(
    (f, run) => `its VM is running as pid ${f.pid} but is not in the state. To stop it, run: ${run(['stop', f.node])}`,
    'A VM of this lab is running, but the state does not list it. Stop it with paddock stop NODE, or register it with paddock recover --adopt.',
  ),
  stopped_by_signal: defineWarning(
    () => 'QEMU was terminated by a signal without a clean shutdown, because its monitor was unavailable',
    "QEMU's monitor was unavailable, so the VM was ended by a signal, without a shutdown. Check the guest's recent writes after the next start.",
  ),
  stopped_by_quit: defineWarning(
    () => 'the guest did not shut down, so QEMU was told to quit. Unwritten data is lost',
    "The guest did not shut down, so QEMU was told to quit. Check the guest's recent writes after the next start.",
  ),
  ssh_port_moved: defineWarning<{ from: number; to: number; holder: PortHolder | null }>(
    (f) =>
      `SSH port ${f.from} is in use by ${describeProgram(f.holder)}, so SSH moved to port ${f.to}. Regenerate any saved connection inventory`,
    "Another program has the node's SSH port, so the node got a new port. Regenerate any saved output of paddock inventory or paddock ssh-config.",
  ),
  forward_moved: defineWarning<{ forward: string; to: number }>(
    (f) => `the host port of forward ${f.forward} is in use, so the forward moved to port ${f.to}`,
    'The host port of a forward is in use, so the forward moved to a free port. To see the current ports, run paddock status.',
  ),
  auto_port_moved: defineWarning<{ guestPort: number; from: number; to: number }>(
    (f) =>
      `port ${f.guestPort} is now at localhost:${f.to}, because another program or lab has taken localhost:${f.from}`,
    'A port of vm_auto_ports could not get its previous host port back, so the old address no longer leads to this node. To choose the host port, add it to vm_ports.',
  ),
  forward_moved_in_copy: defineWarning<{ forward: string; to: number }>(
    (f) => `forward ${f.forward} moved to host port ${f.to} in this lab`,
    'Two labs cannot listen on the same host port, so the forward has another port in the copy. To see the current ports, run paddock status.',
  ),
  forward_moved_for_checkout: defineWarning<{ forward: string; lab: string; to: number | null }>(
    (f) =>
      `lab ${f.lab} of another checkout has the host port of forward ${f.forward}, so the forward ${f.to === null ? 'will move to a free port' : `moved to port ${f.to}`}`,
    'Another worktree or clone of the repository has the fixed host port, so the forward gets a free port and keeps it. To see the current ports, run paddock status.',
  ),
  ports_not_claimed: defineWarning(
    describeCauses,
    "The lab's host ports could not be recorded, so vm_auto_ports of another lab may take one while its node is stopped. The next change of the lab tries again.",
  ),
  forwards_not_open: defineWarning<OnNode>(
    (f, run) => `not running, so its port forwards are closed. To open them, run ${run(['start', f.node])}`,
    'The node is not running, so its port forwards are closed. To open them, run paddock start NODE.',
  ),
  forwards_closed: defineWarning<OnNode & { forwards: readonly string[] }>(
    (f, run) =>
      `${f.forwards.length} of its port forwards accept no connections. To reopen them, run ${run(['up', f.node])}`,
    'The node is running, but some of its port forwards accept no connections. To reopen them, run paddock up NODE.',
  ),
  forwards_lack_directory: defineWarning<OnNode & { directory: string }>(
    (f, run) =>
      `its forwards to localhost reset every connection, because ${f.directory} is not private or cannot be created. Repair that path, or set XDG_RUNTIME_DIR to another directory and run ${run(['restart', f.node])}`,
    "A forward to localhost keeps a socket in the lab's runtime directory, which is not private, or is gone and cannot be created. Repair that path, or set XDG_RUNTIME_DIR to another directory and run paddock restart NODE.",
  ),
  forward_full: defineWarning<{ port: number }>(
    (f) =>
      `the forward to localhost:${f.port} has reached its limit of connections, so further clients wait. Check that the server in the guest responds`,
    'A forward to localhost serves 300 connections per guest port at a time, and further clients wait. The server may be stuck or paused in a debugger, which does not affect other ports.',
  ),
  relay_replaced: defineWarning(
    () =>
      "the lab's service had ended or was of another build, and was started again. Open shells, and connections through the lab's forwards and gateway, have ended",
    "Paddock started the process that serves the lab's networks, forwards and file events again. The nodes kept running, but clients must connect again.",
  ),
  service_problem: defineWarning(
    describeCauses,
    "A request to the lab's service has failed, and the command went on without it. The warning has the cause.",
  ),
  server_on_loopback: defineWarning<OnNode & { port: number; entry: string }>(
    (f, run) =>
      `the server on port ${f.port} listens only on localhost, which its forward does not reach. Write "${f.entry}" for that port in vm_ports, and run ${run(['up', f.node])}`,
    'A forward leads to a port on which the guest listens only on 127.0.0.1 or ::1. Name localhost in the entry of vm_ports, as in "3000:localhost:3000".',
  ),
  no_memory_headroom: defineWarning<{ output: string }>(
    (f) =>
      `QEMU started only without memory headroom, so a change of vm_mem will restart the node. The first attempt failed with: ${f.output || 'no message'}`,
    'QEMU started only without the address space that it reserves for adding memory. The node works, but a change of vm_mem will restart it.',
  ),
  machine_type_replaced: defineWarning<{ from: string; to: string }>(
    (f) => `the installed QEMU has no machine type ${f.from}, so the node now uses ${f.to}`,
    "The installed QEMU lacks the node's machine type, so the node now uses another. No action is needed, although the guest may see different hardware.",
  ),

  still_suspended: defineWarning<OnNode>(
    (f, run) =>
      `still suspended. For a clean shutdown, first run ${run(['resume', f.node])}. To discard its memory, run ${run(['stop', '--force', f.node])}`,
    'A suspended node cannot shut down. Run paddock resume NODE before you stop it, or discard its memory with paddock stop --force NODE.',
  ),
  not_suspended: defineWarning<OnNode>(
    (f, run) => `not suspended. To boot it, run ${run(['start', f.node])}`,
    'The node has no saved memory to resume from. To boot it, run paddock start NODE.',
  ),
  host_cpu_changed: defineWarning<OnNode & { from: string; to: string }>(
    (f, run) =>
      `the host CPU or kernel changed from ${f.from} to ${f.to} since the memory was saved, so the guest may use CPU features that are now missing. If programs crash, run ${run(['restart', f.node])}`,
    "The host's CPU or kernel has changed since the memory was saved, so the guest may use CPU features that are now missing. If programs crash, run paddock restart NODE.",
  ),
  saved_memory_left: defineWarning<Caused>(
    (f, run) => `could not delete the saved memory: ${describeCauses(f, run)}`,
    'The memory that a suspend saved is no longer needed, but could not be deleted. It only takes up space, so fix the cause in the message when convenient.',
  ),
  sync_failed: defineWarning<{ timedOut: boolean }>(
    (f) =>
      `sync ${f.timedOut ? 'timed out' : 'failed'} in the guest, so saved or detached disks may lack recent writes`,
    'The guest did not flush its file systems before a save or a restore, so saved or detached disks may lack recent writes. For a consistent copy, stop the node and save again.',
  ),
};
