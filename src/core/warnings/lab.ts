// Warnings about the lab as a whole: its selection, its state, its operations and the host.
import { displaySize } from '../base/text.ts';
import type { CommandFormatter, NextCommand } from '../errors/classes.ts';
import { shortImageName } from '../image/selector.ts';
import { describeEmulation, type KvmProblem } from '../spec/vm.ts';
import { describeFault, type NetworkFault } from '../state/network-faults.ts';
import { type Caused, describeCauses, type OnNode } from './fields.ts';

export const labWarningTexts = {
  ssh_config_not_updated: (f: Caused, run: CommandFormatter) => `ssh configuration: ${describeCauses(f, run)}`,

  state_not_durable: describeCauses,
  /** `problem` says what is wrong with the state. */
  state_not_updated: (f: { problem: string }) => `${f.problem}; the state will not be updated`,
  logs_not_truncated: describeCauses,
  manifest_not_saved: () => 'could not save the manifest for this operation',
  operation_not_archived: () => 'could not archive the finished operation',
  base_image_not_stored: (f: Caused & { image: string }, run: CommandFormatter) =>
    `the lab has no copy of its base image ${f.image}: ${describeCauses(f, run)}`,
  lab_image_used: (f: Caused & { image: string }, run: CommandFormatter) =>
    `using the lab's own copy of ${shortImageName(f.image)}: ${f.causes.length === 0 ? 'it is not in the image cache' : describeCauses(f, run)}`,
  template_not_saved: (f: { problem: string }) => `the lab was not saved as a template: ${f.problem}`,
  snapshot_lost_nodes: (f: { snapshot: string; nodes: readonly string[] }) =>
    `snapshot ${f.snapshot} can no longer restore ${f.nodes.join(', ')}`,

  rolling_back: () => 'rolling back the unfinished changes',
  destroy_incomplete: (f: OnNode, run: CommandFormatter) =>
    `destroy is incomplete: ${run(['destroy', f.node])} finishes it`,
  recreate_incomplete: (f: OnNode & { finish: NextCommand; canRollBack: boolean }, run: CommandFormatter) => {
    const summary = `recreate is incomplete: ${run(f.finish)} finishes it`;
    if (!f.canRollBack) return summary;
    return `${summary}, and ${run(['up', f.node])} rolls it back if the manifest needs no recreate`;
  },
  superseded_instance_left: (f: OnNode, run: CommandFormatter) =>
    `recreate is incomplete: the superseded instance still exists, and ${run(['up', f.node])} deletes it`,
  variables_not_applied: (f: OnNode & { variables: readonly string[] }, run: CommandFormatter) =>
    `${f.variables.join(', ')}: not changed. To apply the manifest, run ${run(['up', f.node])}`,
  disk_not_reattached: (f: OnNode & { path: string }) =>
    `${f.node} gets an empty disk ${f.path}, and its detached disk stays retained. After a recreate or destroy, a disk is reattached only if it is listed with persistent: true`,
  disks_detached: (f: OnNode & { paths: readonly string[] }, run: CommandFormatter) =>
    `${f.paths.join(', ')}: detached and retained. To reattach a disk, list it in vm_disks and run ${run(['reload', f.node])}`,

  project_tools_unknown: (f: Caused, run: CommandFormatter) =>
    `skipping the tools that the manifest may need: ${describeCauses(f, run)}`,
  kvm_denied: (f: { problem: 'denied' | 'no_group'; detail: string }) => describeEmulation(f.problem, f.detail),
  guests_emulated: (f: { problem: KvmProblem | null; detail: string }) => describeEmulation(f.problem, f.detail),
  forwarding_prohibited: (_: object) =>
    'the SSH server refused to forward a connection. Set AllowTcpForwarding yes in its sshd_config, or run the proxy through another node',
  guests_without_dns: (f: { server: string | null }) =>
    `guests have no DNS unless they set vm_dns: they use only the first IPv4 name server in /etc/resolv.conf, and ${f.server === null ? 'there is none' : `${f.server} does not answer`}. List a working IPv4 server first`,
  memory_overcommitted: (f: { addedBytes: number; availableBytes: number }) =>
    `the guests may use ${displaySize(f.addedBytes)} more memory, but only ${displaySize(f.availableBytes)} is available`,
  disk_space_overcommitted: (f: { mountPoint: string }) =>
    `the disks can grow beyond the free space on the file system at ${f.mountPoint}`,

  address_shared: (f: { holder: string; older: string }, run: CommandFormatter) =>
    `${f.holder} has the same address, so only one of them can run. To move ${f.older} to its manifest address, run ${run(['recreate', f.older])}`,
  network_fault: (f: { fault: NetworkFault }, run: CommandFormatter) =>
    `network fault: ${describeFault(f.fault)}; to remove it, run ${run(['network', 'heal'])}`,
  switch_not_connected: (f: OnNode, run: CommandFormatter) =>
    `the network switch cannot connect to its VM. To reconnect it, run ${run(['restart', f.node])}`,
  host_not_connected: (_: object, run: CommandFormatter) =>
    `the host is no longer on the lab's network. Run ${run(['network', 'connect'])} or ${run(['network', 'disconnect'])}`,
  host_device_left: (f: { device: string }, run: CommandFormatter) =>
    `the tap device ${f.device} still reserves the subnet. To delete it, run ${run(['network', 'disconnect'])}`,
  capture_interrupted: () => 'the network switch has stopped; the capture continues when it runs again',
  tun_unusable: describeCauses,
  addresses_not_bridged: () =>
    'the host can reach these addresses directly only after network connect, or with vm_network: bridge',
  server_names_redirected: (f: { names: readonly string[] }, run: CommandFormatter) =>
    `the lab takes over the names of real servers (${f.names.join(', ')}), so a deployment from this computer would reach the lab instead. Before you deploy, run ${run(['hosts', 'uninstall'])}`,
  host_name_taken: (f: { name: string; address: string; file: string }) =>
    `skipping ${f.name}, because ${f.file} already maps it to ${f.address}`,
};
