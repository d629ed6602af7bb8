// The reference text for each reason code, shown by `paddock explain` and in schemas/reasons.md.
import type { Reason } from './result.ts';

/** One or two sentences, then the commands that usually help, without the leading `paddock`. */
type ReasonHelp = readonly [explanation: string, ...commands: string[]];

export const explanations: Readonly<Record<Reason, ReasonHelp>> = {
  // Manifest files and YAML syntax
  manifest_not_found: [
    'There is no manifest at the given path or in the default locations. Select one with -f, or create one.',
    'init',
  ],
  manifest_not_regular: ['The manifest path is a directory or a special file. Pass a regular file to -f.'],
  manifest_too_large: ['The manifest exceeds the size limit. Check that -f names the right file.'],
  manifest_unreadable: ['The manifest cannot be read. Check its permissions and those of its directory.'],
  manifest_not_utf8: ['The manifest is not UTF-8 text. Save it as UTF-8.'],
  user_data_unreadable: ['The vm_user_data file cannot be read. Check its path and permissions.'],
  user_data_refused: ['The vm_user_data file is not cloud-init user data that Paddock accepts.'],
  yaml_syntax: ['The file is not valid YAML. Check the indentation and quoting at the reported position.'],
  control_character: ['The file contains a control character that YAML forbids. Remove it.'],
  tab_character: ['A line is indented with a tab. Use spaces.'],
  merge_conflict_marker: [
    'The file contains an unresolved version control conflict. Resolve it and delete the markers.',
  ],
  several_documents: ['The file contains several YAML documents. Keep one per file.'],
  duplicate_key: ['A mapping has the same key twice. Remove one of them.'],
  unknown_alias: ['A YAML alias has no matching anchor. Define the anchor before the alias.'],
  alias_cycle: ['A YAML alias is inside the value that it refers to. Move it out of that value.'],
  key_not_text: ['A key is a list, a mapping or a tagged value. Use plain text.'],
  bad_merge_key: ['The value of a YAML merge key must be a mapping or a list of mappings.'],
  merge_conflict: ['Two YAML merge keys give one key different values. Set that key explicitly.'],
  complaints_cut_short: ['Validation stopped at the error limit. Fix the reported errors and validate again.'],
  expansion_too_large: ['The YAML aliases expand to too many values. Use group variables to share settings.'],
  too_much_syntax: ['The file has too many YAML tokens. Move large values that Paddock does not need elsewhere.'],
  nesting_too_deep: ['The YAML exceeds the nesting limit. Flatten it.'],

  // Hosts and groups
  manifest_empty: ['The manifest is empty. Add the group all with at least one host.'],
  manifest_is_ini: ['The file is an INI inventory. Convert it to YAML with ansible-inventory.'],
  duplicate_address: ['Two hosts have the same address. Change one, or set vm_skip: true on it.'],
  not_a_mapping: ['A part of the inventory must be a mapping but has another type. Check its colons and indentation.'],
  unknown_group_key: ['A group has a key other than hosts, vars and children. Check its spelling and indentation.'],
  group_cycle: ['A group contains itself through its children. Remove one of those entries.'],
  host_range: ['A host range is malformed, empty or too large. A valid example is 10.10.10.[11:13].'],
  host_not_address: ['A host has no IPv4 address. Use an address as its key or in ansible_host, or set vm_skip: true.'],
  address_reserved: ['A host has a reserved address. Use an address from .2 to .254.'],
  address_not_private: ['A host address must be in 10.0.0.0/8, 172.16.0.0/12 or 192.168.0.0/16.'],
  subnet_taken_by_qemu: ['QEMU uses 10.0.2.0/24 for its own network. Choose another subnet.'],
  subnet_mixed: ['The nodes are in different subnets. Put them all in one /24.'],
  no_managed_hosts: ['The manifest has no hosts, or all are skipped. Add a host or remove vm_skip.'],
  too_many_hosts: ['The manifest has more nodes than a lab supports. Skip some with vm_skip, or split the lab.'],
  duplicate_node_name: ['Two hosts have the same node name. Rename one.'],
  group_conflict: [
    'Two assignments of equal precedence give a host different values. Remove one, or set the variable on the host.',
  ],
  not_uniform: ['A lab-wide variable differs between nodes. Set it once in all.vars.'],

  // Variables
  unknown_variable: ['A variable looks like a Paddock setting but is not one. Check its spelling.'],
  misplaced_variable: [
    'A variable is at the wrong level of the manifest. Check its indentation, and move it to the place that the error names.',
  ],
  wrong_type: ['A value has the wrong type, such as a list instead of a number.'],
  ambiguous_scalar: [
    'YAML 1.1 and 1.2 read the value differently, so Ansible and Paddock could disagree. Use the spelling that the error shows.',
  ],
  jinja_value: ['A variable that Paddock reads contains a Jinja template. Use a literal value.'],
  tagged_value: ['A variable that Paddock reads has a YAML tag, such as !vault. Use an untagged value.'],
  out_of_range: ['A value is outside the range that its variable allows.'],
  bad_size: ['A size cannot be parsed. Write a number and a unit, such as 4GiB.'],
  size_granularity: ['A size is not a multiple of the required unit. Round it as the error suggests.'],
  bad_choice: ['A value is not among the choices for its variable. The error lists them.'],
  bad_node_name: ['A node name cannot be used as a host name. The error states the rule.'],
  bad_user_name: ['The guest user name is malformed or reserved. Choose another name.'],
  bad_user_id: ['The numeric ID cannot be used for the guest user. The error states the rule.'],
  bad_address: ['A value is not a valid IPv4 address, such as 10.10.10.10.'],
  bad_image: ['The value of vm_image is not a well-formed image selector.'],
  bad_version: ['The value of vm_version is not a well-formed image version.'],
  version_conflict: ['Both vm_image and vm_version select a version. Keep only one selection.'],
  bad_path: ['A path in the manifest is malformed. The error states the rule.'],
  forbidden_path: ['A mount point is reserved for the guest system. Use another directory, such as /data.'],
  bad_disk_id: ['A disk path ends in a space. Remove it.'],
  duplicate_disk: ['Two disk paths on a node produce the same disk ID. Change one path.'],
  disk_too_small: ['A data disk is too small for its file system. Increase its size.'],
  duplicate_share: ['The mount point of a share is already in use on the node. Choose another.'],
  covering_share: ['A share would hide a data disk. Mount it beside or inside the disk.'],
  too_many_disks: ['A node has more data disks than Paddock supports. Combine some of them.'],
  too_many_shares: ['A node has more shares than Paddock supports. Share a common parent directory.'],
  bad_alias: ['A node alias cannot be used as a host name. The error states the rule.'],
  duplicate_alias: ['An alias is already a node name or another alias. Make it unique in the lab.'],
  bad_port_forward: ['An entry in vm_ports is invalid. A valid example is "8080:80".'],
  duplicate_port: ['Two forwards use the same host port. Change one of them.'],
  unknown_field: ['An entry, such as a disk or share, has an unknown field. The error lists the valid fields.'],
  missing_field: ['An entry, such as a disk or share, lacks a required field.'],
  admin_not_managed: [
    'The host selected as the control node is not a managed node. Select a host that is listed and not skipped.',
  ],

  // Plans and node selection
  resize_required: [
    'The CPU count, memory or disk size changed. A resize applies the change and keeps all data.',
    'resize <node>',
  ],
  recreate_required: [
    'A change cannot be applied to the existing node. Revert it, or recreate the node, which erases the root disk and non-persistent data disks.',
    'recreate <node>',
  ],
  nodes_removed: [
    'An existing node is missing or skipped in the manifest. Restore its entry, or destroy it, which deletes all but its persistent disks.',
    'destroy <node>',
  ],
  envelope_changed: [
    'A lab-wide setting, such as the subnet, changed. Revert it, or recreate the nodes, which erases root disks and non-persistent data disks.',
    'plan',
    'recreate',
  ],
  whole_recreate_required: [
    'A lab-wide change cannot be applied to only some nodes. Revert it, or recreate them together, which erases root disks and non-persistent data disks.',
    'plan',
    'recreate',
  ],
  not_created: ['The node is in the manifest but has not been created.', 'up <node>'],
  address_taken: [
    'Another node still has the address. Choose a different address, or move or destroy that node first.',
    'plan',
  ],
  name_held: [
    'Another node still has the name or alias. Choose a different one, or update or destroy that node first.',
    'plan',
  ],
  creation_unfinished: [
    'The configuration changed after an unfinished creation began. Revert the change, or destroy the node and create it again.',
    'destroy <node>',
  ],
  destruction_unfinished: [
    'An earlier destroy did not finish. Finish it before using the node name again.',
    'destroy <node>',
  ],
  node_protected: [
    'The command would delete data of a protected node. To allow it, set vm_protect: false and run up first.',
  ],
  whole_only: ['The command or option applies to the whole lab and takes no node names.'],
  node_name_empty: ['A node argument is empty. Check for an unset shell variable.'],
  node_pattern: ['A node argument is a pattern. Use full node names.'],
  node_repeated: ['A node is listed twice on the command line. List it once.'],
  node_skipped: ['The selected host is skipped, so Paddock does not manage it. Set vm_skip: false to make it a node.'],
  unknown_node: ['No node has the given name. Check its spelling and the selected lab.'],
  plan_changed: [
    'The plan no longer matches the hash given to --expect-plan. Review it again, with --dry-run for destroy and purge, and use the new hash.',
    'plan',
  ],
  not_supported_yet: ['Reserved for a valid setting that cannot be applied. No setting causes this error.'],

  // State and recovery
  state_stale: ['Another command changed the state first. Run the command again.'],
  state_not_durable: [
    "The state could not be synced to disk, so the command stopped. Check the host's storage before retrying.",
  ],
  state_damaged: [
    "The latest state file is unreadable. Restore it, or rebuild the state from the lab's files.",
    'recover --adopt',
    'status',
  ],
  state_outdated: [
    "The state is older than the lab's files or history. Restore the newer state, or update it from those files.",
    'recover --adopt',
    'status',
  ],
  state_newer_schema: [
    'A newer Paddock wrote the state. Upgrade to change the lab; status, ssh and stop still work.',
    'status',
  ],
  fenced: ['Another command took over the lab lock, so this command stopped.'],
  deployment_busy: ['Another command holds the lab lock. Retry when it has finished.'],
  owner_unverifiable: [
    'A command on another machine or in another pid namespace holds the lab lock. Use recover --accept only if you are sure that it has exited.',
  ],
  operation_interrupted: ['An earlier operation was interrupted and must be resolved first.', 'recover --dry-run'],
  recovery_undecided: [
    'Recovery cannot determine the outcome of an interrupted step. Use recover --accept only after checking it yourself.',
    'recover --dry-run',
  ],
  vm_runs: ['A VM cannot be recorded as stopped, because it is running.', 'stop <node>'],
  unregistered_nodes: [
    'Paddock found nodes that the state does not list. Restore the state directory, or adopt them.',
    'recover --adopt',
    'status',
  ],
  not_adopted: [
    'Some orphaned nodes could not be adopted and still block changes. The error gives the remedy for each.',
  ],
  unregistered_disks: [
    'The lab directory has retained disks that the state does not list. Adopt them, or move them out of the directory.',
    'recover --adopt',
  ],
  adoption_conflict: [
    'The orphaned nodes cannot form one lab. Stop the unwanted node, move its directory out of the lab, and adopt again.',
  ],
  operation_unknown: ['The ID matches no operation in the history, or more than one.', 'history'],
  outcome_unrecorded: ['A step completed, but its result could not be saved in the state.', 'recover --dry-run'],

  // The host
  disk_full: ['A host file system is full. Free some space and retry.'],
  read_only: ['A host file system is read-only. Make it writable and retry.'],
  file_error: ['A file operation failed on the host. The error gives the path and the system error code.'],
  home_unusable: ['The path cannot be the lab directory. Choose a directory that you own with --home or PADDOCK_HOME.'],
  foreign_file: ['A file that Paddock did not create is at a path that it needs. Move the file and retry.'],
  unknown_file: ['A directory contains files that Paddock does not track and will not delete. Move them and retry.'],
  path_too_long: ['A socket path exceeds the system limit. Set XDG_RUNTIME_DIR to a shorter path.'],
  network_port_taken: ["Another program uses the UDP port of the lab's private network. Free the port and retry."],
  port_taken: ['Another program or node uses a required host port. Free it, or choose another port.'],
  port_unusable: [
    'A forward uses a privileged port or an address that this host does not have. Choose a higher port or a local address in vm_ports.',
  ],
  tool_missing: ['A required program is not installed or not on PATH.', 'doctor'],
  kvm_unusable: ['KVM is absent, inaccessible or not working, so guests use slow software emulation.', 'doctor'],
  proxy_port_unavailable: ['The proxy cannot listen on its port. Choose another port with --port.'],
  packages_unmanaged: [
    "Setup needs apt, dnf, pacman or Homebrew. Install the equivalent packages with this host's package manager.",
  ],
  packages_need_root: ['Setup cannot become root to install packages. Run the command in the error as root.'],
  packages_incomplete: ['Some tools are still missing after their packages were installed. Check PATH.'],
  disk_space_short: ['The host has too little free disk space for the operation. Free some space and retry.'],
  memory_short: ['A node requests more memory than the host has in total. Lower vm_mem.'],

  // VMs and shares
  bios_missing: ["QEMU's BIOS firmware is missing. Reinstall the seabios package."],
  accelerator_unavailable: ['The requested accelerator does not work on this host. Set vm_accel: auto.'],
  qemu_exited: ['QEMU exited before the guest started. Check its output in the error.'],
  command_failed: ['An external program failed. Check its output in the error.'],
  stop_unconfirmed: ['Paddock cannot confirm that QEMU has exited, so its disks may still be in use.', 'status <node>'],
  identity_mismatch: [
    "Paddock cannot verify that a process or socket belongs to the node's VM, so it did not act on it.",
  ],
  vm_unreachable: ["Paddock could not connect to QEMU's monitor, so the request was not sent."],
  disk_deleted: [
    'A disk file was deleted, moved or replaced under a running VM. Copy out the data you need before stopping the VM.',
  ],
  guest_still_up: [
    'The guest did not shut down in time. Run stop again to keep waiting; stop --force loses unwritten data.',
  ],
  guest_unwritten: [
    "A disk error paused the VM, so it cannot shut down. Fix the host's storage and stop again; stop --force loses unwritten data.",
  ],
  vm_hangs: [
    'Neither QEMU nor the guest responds. A forced stop ends the VM but loses unwritten data.',
    'stop --force <node>',
  ],
  vm_refused: ['QEMU rejected a monitor command. The error quotes its reply.'],
  vm_disk_stalled: [
    'A disk error, such as a full host file system, paused the VM. Fix the cause, then resume it.',
    'start <node>',
  ],
  vm_paused: ['The command needs a running guest, but the VM is paused.', 'status <node>', 'start <node>'],
  vm_outcome_unknown: ['QEMU did not answer a request, which may have taken effect. Check the node before retrying.'],
  share_needs_root: [
    'Without root, virtiofsd needs user namespaces. Before version 1.13 it also needs subordinate IDs: see usermod --add-subuids and --add-subgids.',
  ],
  share_no_way: [
    'The guest kernel has no 9p, and virtiofs is unavailable. Install virtiofsd, or use another image.',
    'doctor',
  ],
  switch_left: ["The lab's network switch did not exit. The error names its process."],
  faults_need_switch: ["Only the lab's switch can inject network faults, and this lab uses another transport."],
  share_server_left: ['A virtiofsd process did not exit. The error lists its socket.'],
  share_source: ['The host directory of a share is missing or unusable. Restore it before starting the node.'],
  share_overlap: [
    "A share overlaps Paddock's own directories or another share. Two shares may overlap only if both are read-only.",
  ],
  console_busy: ['Another session is attached to the console. Detach it first.'],
  firmware_mismatch: [
    "A node's UEFI variable store needs a firmware build of another flash size. Reinstall that build.",
  ],
  qemu_too_old: ['QEMU lacks a required feature. Install QEMU 7.2 or newer.'],
  evidence_unknown: [
    'Paddock cannot determine whether the VM is running. Use recover --accept only if you are sure that it has stopped, because two VMs on one disk can corrupt it.',
    'status <node>',
  ],
  vm_of_other_home: ['The VM runs from another copy of the lab directory. Use it from there, or stop it there first.'],
  vm_not_running: ['The command needs a running VM.', 'start <node>'],
  node_suspended: ['The command cannot act on a node whose memory is saved. Resume the node first.', 'start <node>'],
  memory_not_savable: [
    'A shared directory or the accelerator prevents saving memory. Stop the node, or save a snapshot with --disk-only.',
  ],
  saved_memory_unusable: [
    'The saved memory is incomplete, a disk has changed, or this QEMU cannot load it. Use the QEMU and accelerator that saved it, or discard the memory and boot from the disks.',
    'stop --force <node>',
    'start <node>',
  ],
  no_deployment: [
    'The lab directory has no lab. Check the working directory, --lab and --home, or create the lab.',
    'up',
  ],
  nothing_desired: [
    'No manifest was found, and none has been applied before. Select one with -f, or create one.',
    'init',
  ],
  user_data_absent: [
    'The original vm_user_data file is unavailable or has changed. Use a manifest that points to the original.',
  ],

  // Images
  image_unknown: ['No catalog or local image matches the name.', 'image list'],
  image_absent: ['The image is not in the cache. Build or import it first.', 'image build <recipe>'],
  image_not_local: ['The catalog image has not been downloaded.', 'image pull <image>'],
  image_not_published: [
    'The publisher lists no matching build or checksum. Check the version, architecture and mirror.',
  ],
  image_pin_unavailable: [
    'The pinned build is neither intact in the cache nor still published. Restore the file, or update to a current build.',
    'image update <image>',
  ],
  download_failed: ['A download failed. Retry to resume it, or set PADDOCK_MIRROR to another server.'],
  checksum_mismatch: ['The file does not match its expected checksum and was not cached. Check the source and retry.'],
  image_exists: ['A different image already has that name. Import under another name.', 'image list'],
  image_damaged: [
    'A cached image is missing or has changed. Pull, build or import it again.',
    'image build <recipe> --force',
  ],
  image_record_damaged: [
    "An image's metadata file is unreadable. Move it elsewhere, then pull, build or import the image again.",
  ],
  image_refused: ['The file cannot be a base image. The error names the requirement that it fails.'],
  image_name_wrong: [
    'An image name must start with a letter or digit and contain only a-z, 0-9, dot, dash and underscore.',
  ],
  image_unreadable: ['A file cannot be read as a disk image. Check that it is complete.'],
  image_too_large: ['The root disk is smaller than its image. Increase vm_disk.'],
  image_chain_broken: [
    'A root disk or its base image is damaged or has changed. Restore the original; a recreate erases the root disk and non-persistent data disks.',
  ],
  recipe_unknown: ['No build recipe has that name. The error lists the recipes.'],
  recipe_needs: ['The host lacks a dependency of the image recipe. Install it and build again.'],
  recipe_failed: ["The image build failed. Check the recipe's output in the error."],

  // Guests and SSH
  guest_not_ready: ['The guest did not accept an SSH login. Check its boot log.', 'logs <node>'],
  guest_script_refused: ["The guest did not run one of Paddock's scripts. Check that SSH and sudo work in the guest."],
  guest_script_late: ["One of Paddock's scripts timed out in the guest. Check the load and retry."],
  guest_script_cut_off: [
    "One of Paddock's scripts ended without a result, for example during a reboot. Check the guest and retry.",
  ],
  guest_spec_unexplained: [
    'The guest was set up for a different configuration. Restore the matching disk, or recreate the node, which erases the root disk and non-persistent data disks.',
    'recreate <node>',
  ],
  guest_identity: [
    "The guest's SSH host key or instance ID does not match the node. Either it changed in the guest, or another machine answered.",
  ],
  command_too_long: ['The guest command exceeds the SSH length limit. Send long input on stdin, or copy it as a file.'],
  path_unusable: ['A host path on the command line cannot be used. Check its location, type and permissions.'],
  path_in_home: ['The path is inside the lab directory, which is reserved for Paddock. Choose a path outside it.'],
  path_above_home: [
    'The destination contains the lab directory, so the copy could overwrite it. Choose a new directory.',
  ],
  copy_failed: ['A copy to or from the guest failed. Some files may have been copied.'],
  script_unreadable: ['The provision script cannot be read. Check its path and permissions.'],
  exec_failed: ['The command of exec --all returned a nonzero status on a node. The other nodes still ran it.'],
  script_failed: ['The provision script returned a nonzero status. Status 255 can also mean that SSH failed.'],
  script_timed_out: ['The provision script exceeded its timeout and was terminated. Its changes remain in the guest.'],
  ssh_config_left_alone: ['Paddock cannot safely edit your SSH configuration. Make the edit that the error shows.'],
  ssh_config_path: ['A path has a character that an OpenSSH configuration cannot contain. Connect with paddock ssh.'],

  // Disks and resizing
  disk_in_the_way: ['A different file is at the path of a new disk. Move it and retry.'],
  node_file_missing: [
    'A file that the node needs is missing or empty. Restore it; rebuilding the node erases the root disk and non-persistent data disks.',
  ],
  disk_cut_off: [
    'A disk file is truncated. Restore the complete file, or export the readable part of a data disk before rebuilding the node.',
    'disk export <node> <path> <file>',
  ],
  retained_incompatible: [
    'A retained disk does not match the manifest. Adjust the manifest to keep its data, or delete the disk.',
  ],
  kept_disk_lost: [
    'The file of a retained disk is missing or truncated. Restore it, or delete the disk to start with an empty one.',
    'disk list',
  ],
  unknown_disk: ['The node has no data disk at that path.', 'disk list'],
  unknown_snapshot: ['The disk has no snapshot with that name.', 'disk list'],
  disk_in_use: ['The disk operation needs a stopped VM.', 'stop <node>'],
  data_disk_broken: ['A data disk file is damaged or has been replaced. Restore the original file.'],
  disk_attached: ['The disk belongs to an existing node. Only retained disks can be deleted separately.', 'disk list'],
  disk_retained: ["The disk's node was destroyed. Create the node again, or export the disk.", 'up <node>'],
  snapshot_limit: [
    'A restore first takes a snapshot, but the disk is at its limit. Delete a snapshot that you do not need.',
    'disk list',
  ],
  snapshot_exists: ['The disk already has a snapshot with that name.'],
  restore_unfinished: [
    'An interrupted restore left the disk inconsistent. Run the restore again.',
    'disk restore <node> <path> <snapshot>',
  ],
  snapshot_not_found: ['The lab has no complete snapshot with that name.', 'snapshot list'],
  snapshot_name_taken: [
    'A save never overwrites a snapshot. Choose another name, or delete the snapshot.',
    'snapshot list',
  ],
  snapshot_unusable: [
    'A node of the snapshot was destroyed or recreated, which deleted its saved memory and root disk. The other nodes can be restored by name.',
    'snapshot restore <name> <node>',
  ],
  snapshot_damaged: ['A file that holds part of the snapshot was deleted or replaced. Restore the original file.'],
  snapshot_restore_unfinished: [
    'A restore ended before all disks were rewound, so its nodes cannot start. Run it again.',
    'snapshot restore <name> <node>',
  ],
  disk_snapshot_in_use: [
    'The disk snapshot is part of a lab snapshot, which can be deleted only as a whole.',
    'snapshot delete <name>',
  ],
  change_unfinished: [
    'A snapshot command needs an interrupted start, resize or recreate to be finished first.',
    'status',
  ],
  export_exists: ['The export destination already exists. Choose another file name.'],
  resize_unfinished: [
    'The node did not reach the requested size. Another resize resumes the change, and some changes need --restart.',
    'resize <node>',
  ],
  resize_needs_restart: ['The new size cannot be applied while the VM runs.', 'resize --restart <node>'],
  memory_in_use: [
    'The guest is using the memory that the resize would remove. Free memory in the guest, or resize with a restart.',
    'resize --restart <node>',
  ],

  // The command line
  usage_error: ['An argument or option is missing or invalid. Run the command with --help.'],
  unknown_command: ['Paddock has no command with that name.', 'help'],
  confirmation_required: [
    'The command needs confirmation but has no terminal. Review its effects, then repeat it with --yes.',
  ],
  declined: ['The confirmation prompt was canceled or did not get the expected answer.'],
  command_not_available: ['Reserved for a command that cannot be used. No command causes this error.'],
  interrupted: ['A signal, such as Ctrl-C, stopped the command. Completed changes remain in effect.'],
  manifest_exists: ['The file already exists, and init does not overwrite files. Choose another path with -f.'],
  working_directory_gone: ['The working directory no longer exists. Change directory, or use absolute paths.'],
  lab_unknown: ['No lab has the name in --lab or PADDOCK_LAB. Only up and init create a lab.', 'list'],
  lab_name_taken: [
    'The lab belongs to another project. Choose another name, or attach the lab to this project.',
    'list',
  ],
  lab_not_empty: ['The lab still has nodes, disks or state. Purge it before you forget it.', 'list'],
  lab_record_damaged: ['The file that names the project of a lab is invalid. Delete it and attach the lab again.'],
  project_moved: ['The project directory was renamed or moved. Attach its lab to the new directory.', 'list'],
  log_absent: ['The node has not written the requested log.'],
  output_failed: ['Paddock could not write to stdout. The output is incomplete, but any changes remain in effect.'],
  internal_error: ['This is a bug in Paddock. Run the command again with -v and report the output.'],

  // The host's bridge and /etc/hosts
  bridge_unsupported: ['Bridged networking needs a Linux host. Set vm_network: user.'],
  bridge_not_requested: ['Only a lab with vm_network: bridge needs network devices on the host.'],
  bridge_not_installed: [
    'The bridge or the tap device of a node is missing. A host reboot removes both.',
    'network install',
  ],
  bridge_taken: ["Another lab or program owns the subnet's device. Each bridged lab needs its own subnet."],
  bridge_in_use: ['A running node or a foreign device is attached to the bridge.', 'stop'],
  subnet_collides: ["The host already routes part of the lab's subnet. Give the nodes addresses in another subnet."],
  tun_unusable: ['QEMU needs read and write access to /dev/net/tun to use a tap device.'],
  root_required: ['The change needs root, and sudo is missing or refused. Run the command as root with --user.'],
  host_change_failed: ['A command that ran as root failed. Running it again completes the remaining changes.'],
  hosts_block_damaged: ["A marker of the lab's block in /etc/hosts is missing, repeated or out of order."],
};
