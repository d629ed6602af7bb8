// The properties of each step kind, in one table.
import type { ResourceKind } from '../state/resources.ts';
import type { ActionKind } from './actions.ts';

/** Describes a step kind for state transitions, crash recovery, the event log and progress output. */
export interface StepKind {
  /** The node resource whose state follows the step, if any. */
  readonly resource: ResourceKind | null;
  /** What the step does to `resource`. A `change` leaves the resource usable even if the step fails or is interrupted. */
  readonly effect: 'make' | 'use' | 'change' | 'remove' | 'retain';
  /** Resources that are destroyed together with `resource`. */
  readonly children?: readonly ResourceKind[];
  readonly recovery: RecoveryRule;
  /** Text for the event log when the step completes. Failures are logged regardless. */
  readonly event?: string;
  /** Progress text, shown after the node name. */
  readonly label: string;
  /** Whether the step gets a progress line without `-v`. */
  readonly milestone: boolean;
  /** The result reported for a node when this is its last step. */
  readonly result?: 'ready' | 'running' | 'stopped' | 'suspended' | 'resized' | 'destroyed';
}

/**
 * Selects the evidence and the verdict for an interrupted step. A `repeatable` step checks the current state before it
 * acts, so recovery needs no evidence and the next command runs it again.
 */
export type RecoveryRule = 'starts_vm' | 'stops_vm' | 'works_in_vm' | 'makes_file' | 'removes_file' | 'repeatable';

/** The step kinds that recovery judges by inspecting files. */
export type FileStepKind = {
  [K in ActionKind]: (typeof table)[K]['recovery'] extends 'makes_file' | 'removes_file' ? K : never;
}[ActionKind];

/** Marks the start of an instance in the event log. Stored events are matched against this text, so it must not change. */
export const creationBegan = 'creation began';

const table = {
  write_node_record: {
    resource: 'node_record',
    effect: 'make',
    recovery: 'makes_file',
    event: creationBegan,
    label: 'creating the node',
    milestone: true,
  },
  create_host_key: {
    resource: 'host_key',
    effect: 'make',
    recovery: 'makes_file',
    label: 'generating the SSH host key',
    milestone: false,
  },
  create_root_disk: {
    resource: 'root_disk',
    effect: 'make',
    recovery: 'makes_file',
    label: 'creating the root disk',
    milestone: false,
  },
  create_data_disk: {
    resource: 'data_disk',
    effect: 'make',
    recovery: 'makes_file',
    event: 'data disk made',
    label: 'creating a data disk',
    milestone: false,
  },
  write_seed: {
    resource: 'seed',
    effect: 'make',
    recovery: 'makes_file',
    label: 'writing the cloud-init seed',
    milestone: false,
  },
  create_firmware_vars: {
    resource: 'firmware_vars',
    effect: 'make',
    recovery: 'makes_file',
    label: 'copying the firmware variables',
    milestone: false,
  },
  attach_memory: {
    resource: null,
    effect: 'change',
    recovery: 'repeatable',
    label: 'attaching the saved memory',
    milestone: false,
  },
  // Has no resource, because it adds or removes the `shares` resource.
  set_shares: {
    resource: null,
    effect: 'change',
    recovery: 'repeatable',
    event: 'shares changed',
    label: 'changing the shares',
    milestone: true,
  },
  set_nics: {
    resource: null,
    effect: 'change',
    recovery: 'repeatable',
    event: 'NICs changed',
    label: 'changing the NICs',
    milestone: true,
  },
  set_destinations: {
    resource: null,
    effect: 'change',
    recovery: 'repeatable',
    event: 'allowed destinations changed',
    label: 'changing the allowed destinations',
    milestone: true,
  },
  set_disks: {
    resource: null,
    effect: 'change',
    recovery: 'repeatable',
    event: 'data disks changed',
    label: 'changing the data disks',
    milestone: true,
  },
  // Stops any leftover servers first, so it is safe to repeat.
  start_shares: {
    resource: 'shares',
    effect: 'make',
    recovery: 'repeatable',
    label: 'starting the shared directory servers',
    milestone: false,
  },
  start_vm: {
    resource: 'vm',
    effect: 'make',
    recovery: 'starts_vm',
    event: 'VM started',
    label: 'starting QEMU',
    milestone: true,
    result: 'running',
  },
  set_up_guest: {
    resource: 'guest',
    effect: 'make',
    recovery: 'works_in_vm',
    event: 'guest ready',
    label: 'waiting for the guest',
    // The effect announces the wait together with its timeout.
    milestone: false,
    result: 'ready',
  },
  // The effect records its own event.
  introduce_peers: {
    resource: 'guest',
    effect: 'change',
    recovery: 'repeatable',
    label: 'updating known hosts',
    milestone: false,
  },
  // Has no resource: the VM keeps running if a port cannot be forwarded.
  forward_ports: {
    resource: null,
    effect: 'use',
    recovery: 'repeatable',
    event: 'ports forwarded',
    label: 'forwarding ports',
    milestone: true,
  },
  // A stopped VM still exists. Only remove_runtime destroys it.
  stop_vm: {
    resource: 'vm',
    effect: 'use',
    recovery: 'stops_vm',
    event: 'VM stopped',
    label: 'stopping the VM',
    milestone: true,
    result: 'stopped',
  },
  park_vm: {
    resource: 'vm',
    effect: 'change',
    recovery: 'repeatable',
    event: 'VM paused until its replacement runs',
    label: 'pausing the old VM',
    milestone: true,
  },
  suspend_vm: {
    resource: 'vm',
    effect: 'change',
    recovery: 'repeatable',
    event: 'VM suspended',
    label: 'saving memory',
    milestone: true,
    result: 'suspended',
  },
  discard_memory: {
    resource: 'vm',
    effect: 'change',
    recovery: 'repeatable',
    label: 'deleting the saved memory',
    milestone: false,
  },
  plug_cpus: {
    resource: 'vm',
    effect: 'change',
    recovery: 'repeatable',
    event: 'CPUs added',
    label: 'adding CPUs',
    milestone: true,
    result: 'resized',
  },
  set_memory: {
    resource: 'vm',
    effect: 'change',
    recovery: 'repeatable',
    event: 'memory changed',
    label: 'resizing memory',
    milestone: true,
    result: 'resized',
  },
  grow_root_disk: {
    resource: 'root_disk',
    effect: 'change',
    recovery: 'repeatable',
    event: 'root disk grown',
    label: 'growing the root disk',
    milestone: true,
    result: 'resized',
  },
  grow_data_disk: {
    resource: 'data_disk',
    effect: 'change',
    recovery: 'repeatable',
    event: 'data disk grown',
    label: 'growing a data disk',
    milestone: true,
    result: 'resized',
  },
  // Tracked on the root disk, because a failure does not invalidate guest setup.
  grow_guest_disks: {
    resource: 'root_disk',
    effect: 'change',
    recovery: 'repeatable',
    event: 'file systems grown',
    label: 'growing file systems in the guest',
    milestone: true,
    result: 'resized',
  },
  // Checks for its snapshot and confirms the damage on every run. The effect records its own event.
  reset_data_disk: {
    resource: 'data_disk',
    effect: 'change',
    recovery: 'repeatable',
    label: 'reformatting a damaged data disk',
    milestone: true,
  },
  restore_data_disk: {
    resource: 'data_disk',
    effect: 'change',
    recovery: 'repeatable',
    event: 'data disk restored from a snapshot',
    label: 'restoring a data disk',
    milestone: true,
  },
  delete_snapshot: {
    resource: 'data_disk',
    effect: 'change',
    recovery: 'repeatable',
    event: 'snapshot of a data disk deleted',
    label: 'deleting a data disk snapshot',
    milestone: true,
  },
  import_root_disk: {
    resource: 'root_disk',
    effect: 'change',
    recovery: 'repeatable',
    event: 'root disk imported from a file',
    label: 'importing the root disk',
    milestone: true,
  },
  import_data_disk: {
    resource: 'data_disk',
    effect: 'change',
    recovery: 'repeatable',
    event: 'data disk imported from a file',
    label: 'importing a data disk',
    milestone: true,
  },
  // The steps of a lab snapshot have no resource, because they span the VM and all of its disks.
  unmount_shares: {
    resource: null,
    effect: 'change',
    recovery: 'repeatable',
    label: 'unmounting the shares',
    milestone: true,
  },
  pause_vm: { resource: null, effect: 'change', recovery: 'repeatable', label: 'pausing the VM', milestone: false },
  save_vm: {
    resource: null,
    effect: 'change',
    recovery: 'repeatable',
    event: 'memory and disks saved in a snapshot',
    label: 'saving memory and disks',
    milestone: true,
  },
  save_disks: {
    resource: null,
    effect: 'change',
    recovery: 'repeatable',
    event: 'disks saved in a snapshot',
    label: 'saving the disks',
    milestone: true,
  },
  continue_vm: {
    resource: null,
    effect: 'change',
    recovery: 'repeatable',
    label: 'continuing the VM',
    milestone: false,
  },
  revert_disks: {
    resource: null,
    effect: 'change',
    recovery: 'repeatable',
    event: 'disks restored from a snapshot',
    label: 'restoring the disks',
    milestone: true,
  },
  delete_saved_vm: {
    resource: null,
    effect: 'change',
    recovery: 'repeatable',
    event: 'snapshot data deleted',
    label: 'deleting snapshot data',
    milestone: true,
  },
  freeze_node: {
    resource: null,
    effect: 'change',
    recovery: 'repeatable',
    event: 'copied',
    label: 'freezing the disks',
    milestone: true,
  },
  remove_runtime: {
    resource: 'vm',
    effect: 'remove',
    children: ['guest', 'shares'],
    recovery: 'repeatable',
    label: 'deleting sockets and logs',
    milestone: false,
  },
  remove_root_disk: {
    resource: 'root_disk',
    effect: 'remove',
    recovery: 'removes_file',
    event: 'root disk deleted',
    label: 'deleting the root disk',
    milestone: true,
  },
  remove_data_disk: {
    resource: 'data_disk',
    effect: 'remove',
    recovery: 'removes_file',
    event: 'data disk deleted',
    label: 'deleting a data disk',
    milestone: true,
  },
  // Changes only the state.
  retain_data_disk: {
    resource: 'data_disk',
    effect: 'retain',
    recovery: 'repeatable',
    event: 'data disk kept',
    // `recreate --delete-persistent` deletes the disk later.
    label: 'detaching a persistent disk',
    milestone: true,
  },
  remove_seed: {
    resource: 'seed',
    effect: 'remove',
    recovery: 'removes_file',
    label: 'deleting the cloud-init seed',
    milestone: false,
  },
  remove_firmware_vars: {
    resource: 'firmware_vars',
    effect: 'remove',
    recovery: 'removes_file',
    label: 'deleting the firmware variables',
    milestone: false,
  },
  remove_host_key: {
    resource: 'host_key',
    effect: 'remove',
    recovery: 'removes_file',
    label: 'deleting the SSH host key',
    milestone: false,
  },
  remove_node_record: {
    resource: 'node_record',
    effect: 'remove',
    recovery: 'removes_file',
    event: 'destroyed',
    label: 'deleting the node directory',
    milestone: false,
    result: 'destroyed',
  },
  remove_other_life: {
    resource: 'node_record',
    effect: 'remove',
    recovery: 'removes_file',
    label: 'deleting the unused instance',
    milestone: false,
    result: 'ready',
  },
  // The node that owned the disk may no longer have a record.
  remove_retained_disk: {
    resource: 'data_disk',
    effect: 'remove',
    recovery: 'removes_file',
    event: 'kept data disk deleted',
    label: 'deleting a retained disk',
    milestone: true,
  },
  erase_home: {
    resource: null,
    effect: 'remove',
    recovery: 'repeatable',
    label: 'deleting keys and state',
    milestone: true,
  },
} satisfies Record<ActionKind, StepKind>;

export const stepKinds: Readonly<Record<ActionKind, StepKind>> = table;
