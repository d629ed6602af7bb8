// What each warning means and what to do about it. Only `paddock explain` loads this table.
import type { WarningReason } from '../warnings/catalog.ts';

/** One or two sentences each. */
export const warningExplanations: Readonly<Record<WarningReason, string>> = {
  // The lab and the host
  ssh_config_not_updated:
    'The command has finished, but the installed SSH configuration may be outdated. Fix the cause, then run paddock ssh-config --install.',
  state_not_durable:
    "A finished step was recorded, but could not be synced to disk, so a power failure could lose the record. Check the host's storage.",
  state_not_updated:
    'The state is unusable or does not list a VM, so stop ends the VMs without recording that. To rebuild the state, run paddock recover --adopt.',
  logs_not_truncated:
    "A node's log could not be cut to its size limit, and keeps growing. Check the permissions of the file.",
  manifest_not_saved:
    'The operation continues, but its history has no copy of the manifest. Check the free space in the lab directory.',
  operation_not_archived:
    'The operation has finished, but paddock history will not list it. Check the free space in the lab directory.',
  base_image_not_stored:
    'The lab could not keep its own copy of a base image, and still depends on the image cache. Fix the cause and run paddock up before you delete that image.',
  lab_image_used:
    "The image cache could not supply the image, so Paddock uses the lab's own copy, which may be older. To get the current image, run paddock image pull NAME.",
  template_not_saved:
    'The lab was built, but the next build cannot start from it. The message and cache.notSaved give the cause.',
  snapshot_lost_nodes:
    'A snapshot cannot restore a node that was destroyed or recreated after the save, or whose saved disk was deleted. Restore the other nodes by name, or save a new snapshot.',
  rolling_back:
    'The command did not succeed, and Paddock is undoing its unfinished changes. Wait for the result, which gives the cause.',
  destroy_incomplete: 'An earlier destroy did not finish. Run paddock destroy NODE again.',
  recreate_incomplete: 'An earlier recreate did not finish. To finish it, run paddock recreate NODE.',
  superseded_instance_left:
    'A recreate has replaced the node, but the files of the old instance remain. To delete them, run paddock up NODE.',
  variables_not_applied:
    'The manifest changes variables that this command does not apply. To apply them, run paddock up NODE.',
  disk_not_reattached:
    'A detached disk outlives a recreate or destroy, but the new node reattaches it only with persistent: true. If the node already has the empty disk, copy the data with disk export --retained and disk import.',
  disks_detached:
    'The manifest or the restored snapshot lacks these data disks, so they were detached and retained with their data. To reattach them, list them in vm_disks and run paddock reload NODE.',
  project_tools_unknown:
    'The manifest cannot be read, so setup does not know which optional tools it needs. Fix the manifest, and run paddock setup again.',
  kvm_denied:
    'The host has KVM, but you may not open /dev/kvm, so the guests use slow software emulation. The message says how to get access.',
  guests_emulated:
    'No hardware accelerator is usable, so the guests use slow software emulation. For the cause, run paddock doctor.',
  forwarding_prohibited:
    "The node's SSH server forbids TCP forwarding, which paddock proxy needs. Allow it, choose another node, or use vm_ports.",
  guests_without_dns:
    "Guests use only the first IPv4 name server in the host's /etc/resolv.conf, which is absent or does not answer. List a working server first, or set vm_dns.",
  memory_overcommitted:
    'The guests may use more memory than the host has available, and the host could then kill a VM. Lower vm_mem, or start fewer nodes.',
  disk_space_overcommitted:
    'The disks are sparse, and can grow beyond the free space of the host, which would pause the VMs. Free some space, or use smaller disks.',
  address_shared:
    'Two nodes have the same address, so only one of them can run. Recreating the older node moves it to its address in the manifest, but erases its root disk.',
  network_fault:
    'A partition or a delay that was injected into the network is still active. To remove it, run paddock network heal.',
  switch_not_connected:
    'The network switch cannot connect to the VM, so the node cannot reach its peers. Run paddock restart NODE.',
  host_not_connected:
    "The host has lost its link to the lab's network, as after a reboot. Run paddock network connect to restore the link, or paddock network disconnect to remove it.",
  host_device_left:
    "The host link's tap device still exists, and reserves the subnet. To delete it, run paddock network disconnect.",
  capture_interrupted:
    'The network switch stopped during a capture. The capture continues when a node starts again, or ends with Ctrl-C.',
  tun_unusable:
    'You cannot open /dev/net/tun, so a node cannot use its tap device. Get read and write access to that file before you start the lab.',
  addresses_not_bridged:
    "The host has no route to the nodes' addresses. Run paddock network connect, or use the forwards in vm_ports.",
  server_names_redirected:
    'A node with vm_address stands for a real server, whose name leads to the lab while the entries are installed. Before a real deployment, run paddock hosts uninstall.',
  host_name_taken:
    'The hosts file already maps this name to another address, so Paddock left it out. Remove that entry, or use another name.',

  // VMs
  monitor_unavailable:
    "The VM is running, but QEMU's monitor is gone or does not answer. Run paddock restart NODE, or paddock stop --force NODE if the VM is hung.",
  halted_vm_restarted:
    'The guest had halted while QEMU kept running, so Paddock boots the node again. For the cause, run paddock logs NODE.',
  vm_not_in_state:
    'A VM of this lab is running, but the state does not list it. Stop it with paddock stop NODE, or register it with paddock recover --adopt.',
  stopped_by_signal:
    "QEMU's monitor was unavailable, so the VM was ended by a signal, without a shutdown. Check the guest's recent writes after the next start.",
  stopped_by_quit:
    "The guest did not shut down, so QEMU was told to quit. Check the guest's recent writes after the next start.",
  ssh_port_moved:
    "Another program has the node's SSH port, so the node got a new port. Regenerate any saved output of paddock inventory or paddock ssh-config.",
  forward_moved:
    'The host port of a forward is in use, so the forward moved to a free port. To see the current ports, run paddock status.',
  forward_moved_in_copy:
    'Two labs cannot listen on the same host port, so the forward has another port in the copy. To see the current ports, run paddock status.',
  forward_moved_for_checkout:
    'Another worktree or clone of the repository has the fixed host port, so the forward gets a free port and keeps it. To see the current ports, run paddock status.',
  forwards_not_open: 'The node is not running, so its port forwards are closed. To open them, run paddock start NODE.',
  forwards_closed:
    'The node is running, but some of its port forwards accept no connections. To reopen them, run paddock up NODE.',
  forwards_lack_directory:
    "A forward to localhost keeps a socket in the lab's runtime directory, which is not private, or is gone and cannot be created. Repair that path, or set XDG_RUNTIME_DIR to another directory and run paddock restart NODE.",
  forward_full:
    'A forward to localhost serves 300 connections per guest port at a time, and further clients wait. The server may be stuck or paused in a debugger, which does not affect other ports.',
  relay_replaced:
    "Paddock started the process that serves the lab's networks, forwards and file events again. The nodes kept running, but clients must connect again.",
  server_on_loopback:
    'A forward leads to a port on which the guest listens only on 127.0.0.1 or ::1. Name localhost in the entry of vm_ports, as in "3000:localhost:3000".',
  no_memory_headroom:
    'QEMU started only without the address space that it reserves for adding memory. The node works, but a change of vm_mem will restart it.',
  machine_type_replaced:
    "The installed QEMU lacks the node's machine type, so the node now uses another. No action is needed, although the guest may see different hardware.",
  still_suspended:
    'A suspended node cannot shut down. Run paddock resume NODE before you stop it, or discard its memory with paddock stop --force NODE.',
  not_suspended: 'The node has no saved memory to resume from. To boot it, run paddock start NODE.',
  host_cpu_changed:
    "The host's CPU or kernel has changed since the memory was saved, so the guest may use CPU features that are now missing. If programs crash, run paddock restart NODE.",
  saved_memory_left:
    'The memory that a suspend saved is no longer needed, but could not be deleted. It only takes up space, so fix the cause in the message when convenient.',
  sync_failed:
    'The guest did not flush its file systems before a save or a restore, so saved or detached disks may lack recent writes. For a consistent copy, stop the node and save again.',

  // Disks
  snapshot_restore_unfinished:
    'The restore of a lab snapshot did not finish on this node. Run the same paddock snapshot restore again.',
  restore_unfinished: 'The restore of a data disk was interrupted. Run the same paddock disk restore again.',
  disk_deleted:
    'A disk file was deleted, moved or replaced while its VM is running, so writes no longer reach that path. Copy out the data that you need before you stop the VM.',
  disk_missing:
    'A disk file is absent, empty or not a regular file. Restore the file, or replace the disk with the command in the message.',
  disk_cut_off:
    'A disk file is truncated. Restore the complete file, or export the readable part of a data disk before rebuilding the node.',
  layer_truncated:
    'A cloned disk received only the first part of its source, so its files may be corrupt. Clone the snapshot again, and move any new data to that clone.',
  steps_pending_after_import:
    'The next up will run provisioning steps on the imported data. To skip a step, run paddock provision --step NAME --mark-done NODE.',
  file_system_not_grown:
    'The disk has grown, but its file system has not. Fix the cause and run paddock up NODE, unless the message tells you to grow it yourself.',
  disk_not_reformatted:
    'A data disk has a damaged file system, and Paddock did not reformat it. Fix the cause in the message, or repair the file system in the guest.',
  disk_damaged:
    'A data disk had a damaged file system, and the message says what became of it. If it names a snapshot, stop the node and run paddock disk restore to get the old data back.',

  // Archives
  share_not_imported:
    'An import attaches no directory of this host. To share one, add vm_shares to a manifest and run paddock reload --shares.',
  forward_made_local:
    'An imported forward listens only on 127.0.0.1. To open it to other machines, set its address in vm_ports and run paddock up.',
  bridge_not_imported:
    'The exported lab used a bridge, but the imported lab uses vm_network: user. To keep the bridge, import with --bridge.',
  protection_not_imported:
    'An import turns vm_protect off. To protect the nodes again, set it in a manifest and run paddock up.',
  accelerator_replaced:
    'This host lacks the accelerator that the exported lab asked for, so vm_accel became auto. No action is needed.',
  architecture_pinned:
    'The guests have another architecture than this host, so they use slow software emulation. For full speed, import the archive on a host of their architecture.',
  firmware_vars_replaced:
    "The node's UEFI variables do not fit the firmware of this host, and were reset. If the guest relies on its own boot entries, add them again.",
  source_key_exported:
    'The disks come from a clone, the cache, an image or an import, so the archive may contain the control key of the lab that built them. If that is another lab that still exists, export it too, which replaces its key.',
  project_exported:
    "A step with run_on: control copied the manifest's directory into a guest, so the archive contains it. Check those files for passwords before you share the archive.",
  control_key_not_replaced:
    'The guest still accepts the control key that is in the archive. To replace the key, run paddock up NODE.',

  // Shares
  share_needs_host_uid:
    'The shares will use 9p, which maps no user IDs, so the login user may be unable to write to your files. A new node gets your uid unless you are root, and needs node_admin_uid: host for that if it has a persistent disk.',
  share_takes_host_uid:
    'Neither 9p nor an old virtiofsd on a host that restricts user namespaces maps IDs, so the login user of a new node with a writable share gets your uid. To give it to all nodes, set node_admin_uid: host.',
  share_ids_differ:
    'The login user cannot create files in a share, because virtiofsd cannot map its IDs to yours. Use virtiofsd 1.13 or newer, or set node_admin_uid: host and recreate the lab.',
  share_ids_not_mapped:
    "The share's server does not map the login user's current IDs to yours. To map them, run paddock restart NODE.",
  share_cached:
    'The node was started with a cache that can hide host edits from a running program, also in a Git directory. Run paddock restart NODE.',
  share_open_file_limit:
    "The share's server is near its limit of open files, or that limit is low for a cached share. Raise the hard limit of your shell with sudo prlimit --pid $$ --nofile=:524288, then run paddock restart NODE.",
  share_server_exited:
    "The share's server on the host has exited, so access from the guest hangs. Run paddock restart NODE.",
  share_source_replaced:
    'The shared directory was replaced on the host, and the guest still uses the old one. To share the new directory, run paddock restart NODE.',
  share_source_unusable:
    'The path of a share is no longer a usable directory, so the next start will fail. Restore the directory, or edit vm_shares and run paddock reload --shares NODE.',
  share_unprotected:
    'Paddock could not mount a directory of guest_dirs or a Git directory, or could not write the files that Git needs in the node. Repair sudo or free space on the root disk, and the next command tries again.',
  share_guest_dir_unmounted:
    "An entry of guest_dirs would hide a tracked file, which Git in the node would take for deleted. The node uses the host's directory until no file there is tracked, and keeps its own contents meanwhile.",
  share_guest_dir_conflict:
    "Git tracks a file below an entry of guest_dirs, and showing the host's copy would hide a different copy of the node's. Git in the node refuses until you delete one of them, and both sides then have the other.",
  share_guest_dir_emptied:
    "A copy for another checkout keeps only the entries of guest_dirs that hold dependencies, because a build tool would take the other checkout's outputs for current. Repeat the steps that have filled the other entries.",
  share_guest_dir_leaked:
    "The host removed or replaced a directory of guest_dirs, a program in the node used the host's directory before the mount returned, and files there changed meanwhile. Check them; paddock up NODE clears the warning once a command has shown it.",
  share_worktree_unshared:
    'A worktree lies outside the shares, so Git on the host can prune its index, and recreate, destroy and purge erase its files. Move it into the checkout, or remove it.',
  share_directory_unwatched:
    'No safe file event announces a directory that the host has created, so some programs miss the edits in it. Restart the named program.',
  share_watcher_stopped:
    'The watcher, which raises file events, refreshes cached shares, restores the mounts of guest_dirs and serves vm_auto_ports, is not running. Run paddock up NODE.',
  share_watcher_disconnected:
    'The watcher of shares and ports cannot log in to the guest or use sudo there, and keeps trying. Repair the login, or run paddock restart NODE.',
  share_watch_limit:
    'The host or the guest has reached an inotify limit, so file events are late or missing. Raise the named setting with sysctl, and for the host then run paddock up NODE.',
  share_events_lost:
    "The host's queue of file events overflowed, or the guest could not raise an event for a file. Follow the message, then run paddock up NODE to clear the warning.",
  session_starts_at_home:
    "In a project with workdir, ssh or exec starts in the guest's home directory. Change to a shared directory, or run paddock up if workdir is new.",
  shares_detached:
    "A restore returns a node to the shares that it had at the save. To attach the manifest's shares again, run paddock reload --shares NODE.",

  // Guests
  guest_setup_limited:
    'The node is usable, but a part of its setup or user data did not succeed. Fix the cause and run paddock up NODE, which repeats the setup but not the user data.',
  guest_setup_failed: 'The last setup of the guest failed. To retry it, run paddock up NODE.',
  guest_locked_out:
    'The guest refuses new SSH logins or sudo, and the warning names the cause. Run the command below it, or repair the guest with paddock console --root NODE.',
  guest_silent:
    'The VM is running, but the guest does not answer over SSH. Wait for it with paddock start NODE, or read its console with paddock logs NODE.',
  node_after_separator:
    'The command was not found or could not start, and its first word names a node or a group. Everything after -- is the command, so put the node or group before it, as in paddock exec NODE -- COMMAND.',
  cargo_target_shared:
    'The Cargo step that init dev wrote in 0.10 and 0.11 lets one checkout use the build results of another. Delete the step, and run paddock provision NODE --step repair-cargo, after which ~/.cache/target in the node is unused.',
  units_failed:
    'A systemd unit has failed, or was restarted after a failure within the last minute. Read its log with journalctl -u UNIT in the guest.',
  units_unchecked: 'The guest did not answer the query for failed units. Run systemctl --failed in the guest.',
  handlers_lost:
    'A failed run of Ansible notified handlers that did not run, so the node may differ from a fresh one. Restore an earlier snapshot and run the playbook again, or start on a fresh node with --force-handlers.',
  file_system_full:
    'A root or data disk has less than 1 MiB free, or no free inode. Delete files, or enlarge the disk in the manifest and run paddock resize NODE.',
  file_system_unwritable:
    'A file system refuses writes after errors, although the guest may still list it as rw. To mount it again, run paddock restart NODE.',
  mount_missing:
    'A data disk or a share is not mounted in the guest. To mount it or see the cause, run paddock up NODE.',
  guest_files_modified:
    "Paddock's entries in the guest's hosts file, mounts or SSH configuration were modified. To repair them, run paddock up NODE.",
  console_silent:
    'The serial console has shown nothing for a while, so the guest may be slow or stuck. The wait continues, and paddock console NODE lets you inspect the guest.',
  hosts_file_outdated: 'The guest has outdated node names or server addresses. To update them, run paddock up NODE.',
  control_key_outdated: 'The guest still has a previous control key. To remove it, run paddock up NODE.',
  peer_keys_outdated: 'The guest lacks the SSH host key of a peer. To add it, run paddock up NODE.',
  reseed_pending: 'The guest runs from saved memory, and may repeat random numbers. To reseed it, run paddock up NODE.',
  remount_pending:
    'The guest unmounted its 9p shares for a save, and --no-wait or an interruption left them so. Run paddock up NODE.',
  device_setup_pending:
    'The guest has not been configured since its disks, NICs or shares changed. Run paddock up NODE.',
  peer_keys_not_sent:
    'The SSH host keys of new nodes could not be sent to the control node, or changed server addresses to a peer. Run paddock up to retry.',
  control_node_stopped:
    'The control node is stopped, so it lacks the SSH host keys of the new nodes. It receives them when it starts.',

  // Closed nodes
  default_route_ignored:
    'A bridged lab has no gateway on its inventory network. Remove vm_default_route, or use vm_network: user with paddock network connect.',
  destinations_refused:
    'During this run, a node tried to reach destinations that its vm_internet list or vm_host_ports lacks, or a link-local address. paddock logs --source network names them.',
  lan_hidden:
    'A network of the nodes overlaps a route of the host, so the nodes cannot reach outside servers in that range. Move the nodes to another subnet, which needs a recreate, or skip the check with PADDOCK_ROUTE_CHECK=off.',
  way_out_peer:
    'A closed node can get out through a peer that has internet access. Set the same vm_internet on that peer.',
  way_out_server:
    'The switch cannot block the server addresses for an open node whose default route uses the management NIC. Remove vm_default_route: management.',
  way_out_share:
    'A closed node can change files on the host through a writable share. To prevent that, make the share read-only.',
  way_out_bridge:
    "Closed nodes reach the host, and any network that it routes to, through the lab's bridge. To prevent that, use vm_network: user.",
  way_out_host_link:
    'Closed nodes reach the host through the host link. To remove the link, run paddock network disconnect.',
  way_out_ssh:
    'With ssh -A, vm_forward_agent or ssh -R, a closed node reaches your SSH agent or the outside. That path closes with the connection, which exec keeps for ten minutes.',
  udp_replies_dropped:
    'A closed node with vm_default_route: management, or in a bridged lab, receives datagrams through a UDP forward, but cannot reply. Remove vm_default_route, or in a bridged lab send to the address of the node.',
  host_unfiltered:
    "A VM gets the filter for the host's loopback interface and for link-local addresses when it starts. List the ports that the node needs in vm_host_ports, run up, and restart the node.",
  closed_node_open:
    'The state has vm_internet: false, but the running VM has internet access. To close the node, run paddock restart NODE.',
  node_opened:
    'A closed node gets internet access, because its vm_internet in the manifest has changed. If that is a mistake, restore the variable and run paddock plan.',
};
