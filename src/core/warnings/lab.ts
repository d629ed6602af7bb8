// Warnings about the lab as a whole: its selection, its state, its operations and the host.
import { displaySize } from '../base/text.ts';
import type { NextCommand } from '../errors/classes.ts';
import { shortImageName } from '../image/selector.ts';
import { describeEmulation, type KvmProblem } from '../spec/vm.ts';
import { describeFault, type NetworkFault } from '../state/network-faults.ts';
import { type Caused, defineWarning, describeCauses, type OnNode } from './fields.ts';

export const labWarningTexts = {
  ssh_config_not_updated: defineWarning<Caused>(
    (f, run) => `ssh configuration: ${describeCauses(f, run)}`,
    'The command has finished, but the installed SSH configuration may be outdated. Fix the cause, then run paddock ssh-config --install.',
  ),

  state_not_durable: defineWarning(
    describeCauses,
    "A finished step was recorded, but could not be synced to disk, so a power failure could lose the record. Check the host's storage.",
  ),
  /** `problem` says what is wrong with the state. */
  state_not_updated: defineWarning<{ problem: string }>(
    (f) => `${f.problem}; the state will not be updated`,
    'The state is unusable or does not list a VM, so stop ends the VMs without recording that. To rebuild the state, run paddock recover --adopt.',
  ),
  logs_not_truncated: defineWarning(
    describeCauses,
    "A node's log could not be cut to its size limit, and keeps growing. Check the permissions of the file.",
  ),
  manifest_not_saved: defineWarning(
    () => 'could not save the manifest for this operation',
    'The operation continues, but its history has no copy of the manifest. Check the free space in the lab directory.',
  ),
  operation_not_archived: defineWarning(
    () => 'could not archive the finished operation',
    'The operation has finished, but paddock history will not list it. Check the free space in the lab directory.',
  ),
  base_image_not_stored: defineWarning<Caused & { image: string }>(
    (f, run) => `the lab has no copy of its base image ${f.image}: ${describeCauses(f, run)}`,
    'The lab could not keep its own copy of a base image, and still depends on the image cache. Fix the cause and run paddock up before you delete that image.',
  ),
  lab_image_used: defineWarning<Caused & { image: string }>(
    (f, run) =>
      `using the lab's own copy of ${shortImageName(f.image)}: ${f.causes.length === 0 ? 'it is not in the image cache' : describeCauses(f, run)}`,
    "The image cache could not supply the image, so Paddock uses the lab's own copy, which may be older. To get the current image, run paddock image pull NAME.",
  ),
  template_not_saved: defineWarning<{ problem: string }>(
    (f) => `the lab was not saved as a template: ${f.problem}`,
    'The lab was built, but the next build cannot start from it. The message and cache.notSaved give the cause.',
  ),
  snapshot_lost_nodes: defineWarning<{ snapshot: string; nodes: readonly string[] }>(
    (f) => `snapshot ${f.snapshot} can no longer restore ${f.nodes.join(', ')}`,
    'A snapshot cannot restore a node that was destroyed or recreated after the save, or whose saved disk was deleted. Restore the other nodes by name, or save a new snapshot.',
  ),

  rolling_back: defineWarning(
    () => 'rolling back the unfinished changes',
    'The command did not succeed, and Paddock is undoing its unfinished changes. Wait for the result, which gives the cause.',
  ),
  destroy_incomplete: defineWarning<OnNode>(
    (f, run) => `destroy is incomplete: ${run(['destroy', f.node])} finishes it`,
    'An earlier destroy did not finish. Run paddock destroy NODE again.',
  ),
  recreate_incomplete: defineWarning<OnNode & { finish: NextCommand; canRollBack: boolean }>((f, run) => {
    const summary = `recreate is incomplete: ${run(f.finish)} finishes it`;
    if (!f.canRollBack) return summary;
    return `${summary}, and ${run(['up', f.node])} rolls it back if the manifest needs no recreate`;
  }, 'An earlier recreate did not finish. To finish it, run paddock recreate NODE.'),
  superseded_instance_left: defineWarning<OnNode>(
    (f, run) => `recreate is incomplete: the superseded instance still exists, and ${run(['up', f.node])} deletes it`,
    'A recreate has replaced the node, but the files of the old instance remain. To delete them, run paddock up NODE.',
  ),
  variables_not_applied: defineWarning<OnNode & { variables: readonly string[] }>(
    (f, run) => `${f.variables.join(', ')}: not changed. To apply the manifest, run ${run(['up', f.node])}`,
    'The manifest changes variables that this command does not apply. To apply them, run paddock up NODE.',
  ),
  disk_not_reattached: defineWarning<OnNode & { path: string }>(
    (f) =>
      `${f.node} gets an empty disk ${f.path}, and its detached disk stays retained. After a recreate or destroy, a disk is reattached only if it is listed with persistent: true`,
    'A detached disk outlives a recreate or destroy, but the new node reattaches it only with persistent: true. If the node already has the empty disk, copy the data with disk export --retained and disk import.',
  ),
  disks_detached: defineWarning<OnNode & { paths: readonly string[] }>(
    (f, run) =>
      `${f.paths.join(', ')}: detached and retained. To reattach a disk, list it in vm_disks and run ${run(['reload', f.node])}`,
    'The manifest or the restored snapshot lacks these data disks, so they were detached and retained with their data. To reattach them, list them in vm_disks and run paddock reload NODE.',
  ),

  project_tools_unknown: defineWarning<Caused>(
    (f, run) => `skipping the tools that the manifest may need: ${describeCauses(f, run)}`,
    'The manifest cannot be read, so setup does not know which optional tools it needs. Fix the manifest, and run paddock setup again.',
  ),
  kvm_denied: defineWarning<{ problem: 'denied' | 'no_group'; detail: string }>(
    (f) => describeEmulation(f.problem, f.detail),
    'The host has KVM, but you may not open /dev/kvm, so the guests use slow software emulation. The message says how to get access.',
  ),
  guests_emulated: defineWarning<{ problem: KvmProblem | null; detail: string }>(
    (f) => describeEmulation(f.problem, f.detail),
    'No hardware accelerator is usable, so the guests use slow software emulation. For the cause, run paddock doctor.',
  ),
  forwarding_prohibited: defineWarning(
    () =>
      'the SSH server refused to forward a connection. Set AllowTcpForwarding yes in its sshd_config, or run the proxy through another node',
    "The node's SSH server forbids TCP forwarding, which paddock proxy needs. Allow it, choose another node, or use vm_ports.",
  ),
  guests_without_dns: defineWarning<{ server: string | null }>(
    (f) =>
      `guests have no DNS unless they set vm_dns: they use only the first IPv4 name server in /etc/resolv.conf, and ${f.server === null ? 'there is none' : `${f.server} does not answer`}. List a working IPv4 server first`,
    "Guests use only the first IPv4 name server in the host's /etc/resolv.conf, which is absent or does not answer. List a working server first, or set vm_dns.",
  ),
  memory_overcommitted: defineWarning<{ addedBytes: number; availableBytes: number }>(
    (f) =>
      `the guests may use ${displaySize(f.addedBytes)} more memory, but only ${displaySize(f.availableBytes)} is available`,
    'The guests may use more memory than the host has available, and the host could then kill a VM. Lower vm_mem, or start fewer nodes.',
  ),
  disk_space_overcommitted: defineWarning<{ mountPoint: string }>(
    (f) => `the disks can grow beyond the free space on the file system at ${f.mountPoint}`,
    'The disks are sparse, and can grow beyond the free space of the host, which would pause the VMs. Free some space, or use smaller disks.',
  ),

  address_shared: defineWarning<{ holder: string; older: string }>(
    (f, run) =>
      `${f.holder} has the same address, so only one of them can run. To move ${f.older} to its manifest address, run ${run(['recreate', f.older])}`,
    'Two nodes have the same address, so only one of them can run. Recreating the older node moves it to its address in the manifest, but erases its root disk.',
  ),
  network_fault: defineWarning<{ fault: NetworkFault }>(
    (f, run) => `network fault: ${describeFault(f.fault)}; to remove it, run ${run(['network', 'heal'])}`,
    'A partition or a delay that was injected into the network is still active. To remove it, run paddock network heal.',
  ),
  switch_not_connected: defineWarning<OnNode>(
    (f, run) => `the network switch cannot connect to its VM. To reconnect it, run ${run(['restart', f.node])}`,
    'The network switch cannot connect to the VM, so the node cannot reach its peers. Run paddock restart NODE.',
  ),
  host_not_connected: defineWarning(
    (_, run) =>
      `the host is no longer on the lab's network. Run ${run(['network', 'connect'])} or ${run(['network', 'disconnect'])}`,
    "The host has lost its link to the lab's network, as after a reboot. Run paddock network connect to restore the link, or paddock network disconnect to remove it.",
  ),
  host_device_left: defineWarning<{ device: string }>(
    (f, run) =>
      `the tap device ${f.device} still reserves the subnet. To delete it, run ${run(['network', 'disconnect'])}`,
    "The host link's tap device still exists, and reserves the subnet. To delete it, run paddock network disconnect.",
  ),
  capture_interrupted: defineWarning(
    () => 'the network switch has stopped; the capture continues when it runs again',
    'The network switch stopped during a capture. The capture continues when a node starts again, or ends with Ctrl-C.',
  ),
  tun_unusable: defineWarning(
    describeCauses,
    'You cannot open /dev/net/tun, so a node cannot use its tap device. Get read and write access to that file before you start the lab.',
  ),
  addresses_not_bridged: defineWarning(
    () => 'the host can reach these addresses directly only after network connect, or with vm_network: bridge',
    "The host has no route to the nodes' addresses. Run paddock network connect, or use the forwards in vm_ports.",
  ),
  server_names_redirected: defineWarning<{ names: readonly string[] }>(
    (f, run) =>
      `the lab takes over the names of real servers (${f.names.join(', ')}), so a deployment from this computer would reach the lab instead. Before you deploy, run ${run(['hosts', 'uninstall'])}`,
    'A node with vm_address stands for a real server, whose name leads to the lab while the entries are installed. Before a real deployment, run paddock hosts uninstall.',
  ),
  host_name_taken: defineWarning<{ name: string; address: string; file: string }>(
    (f) => `skipping ${f.name}, because ${f.file} already maps it to ${f.address}`,
    'The hosts file already maps this name to another address, so Paddock left it out. Remove that entry, or use another name.',
  ),
};
