// Defines actions (single mutations) and grants (permission to run them).
import * as z from 'zod';
import type { Brand, NodeName, Uuid } from '../base/primitives.ts';
import {
  flag,
  type Infer,
  matching,
  nodeName,
  nonNegativeInt,
  positiveInt,
  recordOf,
  text,
  uuid,
} from '../base/schema.ts';
import { type NicLayout, nicLayoutShape } from '../spec/nics.ts';
import { type DiskSpec, diskSpecSchema, nodeSpecSchema, portForwardSchema, type ShareSpec } from '../spec/spec.ts';

/** `uuid` identifies the VM instance. A recreated node gets a new one. */
const onNode = { node: nodeName, uuid };
/** `disk` is a DiskSpec.id. */
const onDisk = { ...onNode, disk: text, diskUuid: uuid };
/** `snapshot` names a lab snapshot. */
const onSnapshot = { ...onNode, snapshot: text };
/** The file of a `disk import`. `isSmaller` compares it with the disk. */
const fromFile = () => ({
  source: z.strictObject({ file: text, format: z.enum(['qcow2', 'raw']), sizeBytes: positiveInt }),
  isSmaller: flag,
});

/** The mutation that a step performs on one artifact of one node. */
export type Action = Infer<typeof actionSchema>;
// Lazy to shorten start-up: the state contains actions only while an operation is open.
export const actionSchema = z.lazy(() =>
  z.discriminatedUnion('kind', [
    action('write_node_record', onNode),
    action('create_host_key', onNode),
    action('create_root_disk', onNode),
    // A copy has no saved manifest, so `spec` tells an adoption what the disk is.
    action('create_data_disk', { ...onDisk, spec: diskSpecSchema.exactOptional() }),
    action('write_seed', onNode),
    action('create_firmware_vars', onNode),
    // Makes a new copy a suspended node, with the memory of its source.
    action('attach_memory', onNode),
    // `shares` is the complete list for a stopped VM.
    action('set_shares', { ...onNode, shares: nodeSpecSchema.shape.shares, savedTag: nonNegativeInt.exactOptional() }),
    // Replaces the added NICs and the interface names of a stopped VM.
    action('set_nics', { ...onNode, ...nicLayoutShape }),
    action('set_destinations', { ...onNode, destinations: z.array(text) }),
    // `disks` is the complete list for a stopped VM. A disk that it leaves out is retained. No file changes.
    action('set_disks', {
      ...onNode,
      disks: nodeSpecSchema.shape.disks,
      diskUuids: recordOf(/^[a-z][a-z0-9-]*$/u, uuid),
    }),
    // Starts one server process per share, before QEMU connects to them.
    action('start_shares', onNode),
    action('start_vm', onNode),
    action('set_up_guest', onNode),
    // Sends the host keys of its peers to the control node, which is `node`.
    action('introduce_peers', onNode),
    // `ports` is the complete list for a running VM, except for the SSH forward.
    action('forward_ports', { ...onNode, ports: z.array(portForwardSchema) }),
    action('stop_vm', { ...onNode, force: flag }),
    // Saves the VM's memory and ends QEMU.
    action('suspend_vm', onNode),
    action('park_vm', onNode),
    // Ends a suspension and deletes the data that `suspend_vm` wrote.
    action('discard_memory', onNode),
    action('plug_cpus', { ...onNode, cpus: positiveInt }),
    // Grows or shrinks a running VM, but never below its boot memory.
    action('set_memory', { ...onNode, memoryBytes: positiveInt }),
    action('grow_root_disk', { ...onNode, sizeBytes: positiveInt }),
    action('grow_data_disk', { ...onDisk, sizeBytes: positiveInt }),
    // Grows partitions and file systems to fill their disks.
    action('grow_guest_disks', onNode),
    // Reformats a damaged file system after saving the disk as `snapshot`. `proof` is the damage that the guest found.
    action('reset_data_disk', { ...onDisk, snapshot: text, proof: text }),
    // Saves the disk as `before`, then restores `snapshot` at the current size.
    action('restore_data_disk', { ...onDisk, snapshot: text, before: text, sizeBytes: positiveInt }),
    action('delete_snapshot', { ...onDisk, snapshot: text }),
    action('import_root_disk', { ...onNode, ...fromFile() }),
    action('import_data_disk', { ...onDisk, ...fromFile() }),
    // Prepares a guest with 9p shares for `save_vm`. `continue_vm` mounts them again.
    action('unmount_shares', onSnapshot),
    action('pause_vm', onSnapshot),
    action('save_vm', onSnapshot),
    action('save_disks', onSnapshot),
    action('continue_vm', onSnapshot),
    action('revert_disks', onSnapshot),
    action('delete_saved_vm', onSnapshot),
    // Shares the node's part of a snapshot as frozen files.
    action('freeze_node', onSnapshot),
    action('remove_runtime', onNode),
    action('remove_root_disk', onNode),
    action('remove_data_disk', onDisk),
    action('retain_data_disk', onDisk),
    action('remove_seed', onNode),
    action('remove_firmware_vars', onNode),
    action('remove_host_key', onNode),
    action('remove_node_record', onNode),
    // Deletes the directory of an instance that was replaced or never ran.
    action('remove_other_life', onNode),
    // `node` is the former owner of the disk.
    action('remove_retained_disk', onDisk),
    // Ends a purge by deleting the login key, closed operations and the state. `node` is a placeholder.
    action('erase_home', { node: matching<NodeName>(/^/, 'text'), uuid }),
  ]),
);

function action<Kind extends string, Fields extends z.ZodRawShape>(kind: Kind, fields: Fields) {
  return z.strictObject({ kind: z.literal(kind), ...fields });
}

export type ActionKind = Action['kind'];

export type ActionOf<K extends ActionKind> = Extract<Action, { kind: K }>;

/** Marks a value that a command may act on. Only authorize*.ts and steps.ts apply this brand. */
export type Authorized<T> = T & Brand<'Authorized'>;

/** What a command may do with one node. */
export type Grant =
  /** `givenUp` lists the persistent disks that are deleted once the new guest is ready, instead of being reattached. */
  | { readonly kind: 'create'; readonly node: NodeName; readonly givenUp?: readonly DiskRef[] }
  /** `up` on an unchanged node: starts it if needed and finishes its setup and cleanup. */
  | { readonly kind: 'converge'; readonly node: NodeName }
  | { readonly kind: 'start'; readonly node: NodeName }
  | { readonly kind: 'suspend'; readonly node: NodeName }
  | { readonly kind: 'stop'; readonly node: NodeName; readonly force: boolean }
  /** `shares`, `nicLayout` and `disks`, if present, replace those of the node while it is stopped. `disks` only adds. */
  | {
      readonly kind: 'restart';
      readonly node: NodeName;
      readonly shares?: readonly ShareSpec[];
      readonly nicLayout?: NicLayout;
      readonly disks?: readonly DiskSpec[];
      /** The node also gets the sizes of the manifest. */
      readonly resizes?: true;
    }
  | { readonly kind: 'resize'; readonly node: NodeName; readonly allowRestart: boolean }
  | { readonly kind: 'recreate'; readonly node: NodeName; readonly givenUp?: readonly DiskRef[] }
  | { readonly kind: 'destroy'; readonly node: NodeName; readonly force: boolean; readonly deletePersistent: boolean }
  /** Deletes all retained disks, or the one that the user names. */
  | { readonly kind: 'delete_retained'; readonly node: null }
  /** Deletes the retained disks, keys and state of the whole lab. */
  | { readonly kind: 'purge'; readonly node: null }
  /** Requires an explicit node, disk and snapshot. A manifest never implies it. */
  | { readonly kind: 'restore_disk' | 'delete_snapshot'; readonly node: NodeName };

export interface DiskRef {
  readonly disk: string;
  readonly diskUuid: Uuid;
}

export function givenUpDisks(grant: Grant | undefined): readonly DiskRef[] {
  return grant !== undefined && 'givenUp' in grant ? grant.givenUp : [];
}

/** Commands that need a grant from one of the authorize*.ts modules. */
export type MutatingCommand = Infer<typeof mutatingCommandSchema>;
export const mutatingCommandSchema = z.enum([
  'up',
  'reload',
  'resize',
  'recreate',
  'start',
  'stop',
  'restart',
  'suspend',
  'resume',
  'destroy',
  'purge',
  'disk restore',
  'disk import',
  'disk delete-snapshot',
  'disk delete',
  'snapshot save',
  'snapshot restore',
  'snapshot delete',
  'clone',
  'export',
  'import',
  'image commit',
]);

/** Placeholder for lab-wide actions. It is not a valid node name, so it cannot collide. */
export const noNode = '-' as NodeName;
