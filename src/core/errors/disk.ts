// Errors about data disks, snapshots and resizing a node.
import type { NodeName } from '../base/primitives.ts';
import { displaySize } from '../base/text.ts';
import type { FailureTexts } from './classes.ts';

export interface DiskFailures {
  unknown_disk: { readonly node: NodeName; readonly path: string; readonly known: readonly string[] };
  unknown_snapshot: {
    readonly node: NodeName;
    readonly path: string;
    readonly snapshot: string;
    readonly known: readonly string[];
  };
  /** `doing` completes "Stop the node to ...". */
  disk_in_use: { readonly node: NodeName; readonly path: string; readonly doing: string };
  /** `problem` follows the file name in the message. */
  data_disk_broken: {
    readonly node: NodeName;
    readonly path: string;
    readonly file: string;
    readonly problem: string;
  };
  /** `persistent` is true for a persistent disk. */
  disk_attached: { readonly node: NodeName; readonly path: string; readonly persistent: boolean };
  disk_retained: { readonly node: NodeName; readonly path: string };
  /** A restore first takes a snapshot, but the disk has the maximum number. `snapshot` is the restore target. */
  snapshot_limit: {
    readonly node: NodeName;
    readonly path: string;
    readonly snapshotCount: number;
    readonly snapshot: string;
  };
  snapshot_exists: { readonly file: string; readonly snapshot: string };
  restore_unfinished: { readonly node: NodeName; readonly path: string; readonly snapshot: string };
  export_exists: { readonly path: string };
}

export interface ResizeFailures {
  /** The state has the requested (`asked`) and observed (`seen`) sizes, so another resize can resume. */
  resize_unfinished: {
    readonly node: NodeName;
    /** The manifest variable, such as `vm_mem`. */
    readonly variable: string;
    readonly asked: string;
    readonly seen: string;
    readonly detail: string;
    /** Whether a restart would apply the size, or what prevents it: an unresponsive QEMU or an impossible size. */
    readonly restart: 'helps' | 'does_not_help' | 'vm_unresponsive' | 'needs_larger_size';
  };
  resize_needs_restart: { readonly node: NodeName };
  /** The running guest cannot release `takenBytes` and still have `reserveBytes` available. */
  memory_in_use: {
    readonly node: NodeName;
    readonly memoryBytes: number;
    readonly takenBytes: number;
    readonly usedBytes: number;
    readonly availableBytes: number;
    readonly reserveBytes: number;
  };
}

export const diskTexts = {
  unknown_disk: {
    class: 'usage',
    left: 'nothing',
    message: (f) =>
      `node ${f.node} has no data disk ${f.path}${f.known.length === 0 ? '' : `; it has ${f.known.join(', ')}`}`,
    next: () => [['disk', 'list']],
  },
  unknown_snapshot: {
    class: 'usage',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: disk ${f.path} has no snapshot ${f.snapshot}${f.known.length === 0 ? '; it has no snapshots' : `; it has ${f.known.join(', ')}`}`,
    next: () => [['disk', 'list']],
  },
  disk_in_use: {
    class: 'conflict',
    left: 'nothing',
    message: (f) => `node ${f.node}: disk ${f.path} is in use by the running VM. Stop the node to ${f.doing}`,
    next: (f) => [['stop', f.node]],
  },
  data_disk_broken: {
    class: 'integrity',
    left: 'known',
    message: (f) =>
      `node ${f.node}: disk ${f.path}: ${f.file} ${f.problem}. Restore the original file, or recreate the node, which replaces the disk unless it is persistent`,
  },
  disk_attached: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: disk ${f.path} is still attached, and disk delete applies only to retained disks. ${f.persistent ? `Destroy ${f.node} first, then delete the disk` : 'This disk is deleted when the node is destroyed'}`,
    next: () => [['disk', 'list']],
  },
  disk_retained: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: the node was destroyed and disk ${f.path} is retained. Create the node again first, or copy the disk with disk export`,
    next: (f) => [['up', f.node]],
  },
  snapshot_limit: {
    class: 'resource',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: disk ${f.path} already has ${String(f.snapshotCount)} snapshots, so its current contents cannot be saved before the restore. Delete a snapshot other than ${f.snapshot} with disk delete-snapshot`,
    // Only the user can decide which snapshot to delete.
    next: () => [['disk', 'list']],
  },
  snapshot_exists: {
    class: 'conflict',
    left: 'nothing',
    message: (f) => `${f.file}: snapshot ${f.snapshot} already exists`,
  },
  restore_unfinished: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: the restore of disk ${f.path} was interrupted, so its contents are inconsistent. Finish the restore first`,
    next: (f) => [['disk', 'restore', f.node, f.path, f.snapshot]],
  },
  export_exists: {
    class: 'conflict',
    left: 'nothing',
    message: (f) => `${f.path}: already exists. Choose another file name for the export`,
  },
} satisfies FailureTexts<DiskFailures>;

export const resizeTexts = {
  resize_unfinished: {
    class: 'runtime',
    left: 'known',
    message: (f) => `node ${f.node}: requested ${f.variable} = ${f.asked}, but observed ${f.seen} (${f.detail})`,
    next: (f) => [
      ...(f.restart === 'needs_larger_size' ? [] : [['resize', f.node]]),
      ...(f.restart === 'helps' ? [['resize', '--restart', f.node]] : []),
      ...(f.restart === 'vm_unresponsive' ? [['stop', '--force', f.node]] : []),
    ],
  },
  resize_needs_restart: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: the VM is running, although the state lists it as stopped. To apply the new size, resize with --restart`,
    next: (f) => [['resize', '--restart', f.node]],
  },
  memory_in_use: {
    class: 'resource',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: vm_mem = ${displaySize(f.memoryBytes)} would remove ${displaySize(f.takenBytes)}, but the guest uses ${displaySize(f.usedBytes)} and has ${displaySize(f.availableBytes)} available, of which ${displaySize(f.reserveBytes)} is reserved. Free memory in the guest, or resize with --restart`,
    next: (f) => [['resize', '--restart', f.node]],
  },
} satisfies FailureTexts<ResizeFailures>;
