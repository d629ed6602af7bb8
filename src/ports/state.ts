// The interfaces to the lab directory: the state, the operation history, node files and the lock queue.
import type { Instant, NodeName, Uuid } from '../core/base/primitives.ts';
import type { Result } from '../core/errors/result.ts';
import type { ActionOf } from '../core/plan/actions.ts';
import type { VmSockets } from '../core/spec/vm.ts';
import type { ArchivedOperation, Operation, LabState } from '../core/state/model.ts';
import type { Running } from '../core/state/permits.ts';
import type { DirectoryOwner } from '../core/state/serialize.ts';

/** Stores the lab's state as numbered versions. Reads take no lock and write nothing. */
export interface StateStore {
  /**
   * Returns the latest state, or null if there is none. An older schema is migrated in memory only. Fails with
   * `state_damaged`, which reports the last good version, or `state_newer_schema`.
   * If `known` is still the latest version, it may be returned without reading its file again.
   */
  read(known?: LabState): Promise<Result<LabState | null>>;
  /** Returns the latest readable state, or null. For commands that only display information. */
  readLastGood(): Promise<Result<LabState | null>>;
  /**
   * Atomically and durably commits `next` as the version after `base`, which is null for the first commit. A base with
   * an older schema is backed up first. Fails with `state_stale` if another commit won, and with `state_not_durable` if
   * the version is visible but the directory sync failed. Other write errors leave the state unchanged.
   */
  commit(base: LabState | null, next: LabState, options?: WriteOptions): Promise<Result<LabState>>;
  /** If the state was read from an older schema, returns that schema and the path of the next commit's backup. */
  schemaBackupOf(state: LabState): SchemaBackup | null;
  /**
   * Commits `next` on top of a damaged latest version, which is kept. Fails with `state_stale` if the latest version is
   * readable or another commit won. Never supersedes a newer schema.
   */
  rebuild(next: LabState): Promise<Result<LabState>>;
  /**
   * Finishes a purge by deleting all versions. `last` must be empty and the latest, or this fails with `state_stale`.
   * Deletes the oldest first, so a crash leaves the empty state.
   */
  discard(last: LabState): Promise<Result<void>>;
  /**
   * Writes a closed operation to `operations/<id>/operation.json` and keeps the last 200. If the lock was lost, fails
   * with `fenced` without overwriting files or recreating directories.
   */
  archive(operation: Operation, options: ArchiveOptions): Promise<Result<void>>;
  /** Saves the resolved manifest as `operations/<id>/manifest.yml`, mode 0600. Fails with `fenced` like `archive`. */
  saveManifest(operation: Operation, options: SaveManifestOptions): Promise<Result<void>>;
  /** The most recently archived operation that held the lock. Null if it is missing or unreadable. */
  lastClosed(): Promise<Operation | null>;
  /** Lists archived operations, newest first. Damaged files are reported separately. */
  operations(): Promise<Result<ArchivedOperations>>;
  /** The path of an operation's saved manifest, or null if it has none. */
  savedManifestPath(operation: Operation): Promise<string | null>;
  /** The text of an operation's saved manifest. Null if it is missing or unreadable. */
  readSavedManifest(operation: Operation): Promise<string | null>;
}

/**
 * How a write handles a full file system. `delete_reserve` deletes the reserve files and retries; use it when an old
 * version may be the last good state. `delete_old_versions` then also deletes old versions; it is for commands that stop,
 * delete or only record, because a full disk must not prevent stopping a VM.
 */
export type DiskFullPolicy = 'fail' | 'delete_reserve' | 'delete_old_versions';

interface WriteOptions {
  /** Defaults to `fail`. */
  readonly whenFull?: DiskFullPolicy;
}

export interface ArchiveOptions extends WriteOptions {
  /** The lock token of the operation's owner. Null for an operation that is not recorded in the state. */
  readonly owner: string | null;
}

export interface SaveManifestOptions extends Pick<ArchiveOptions, 'owner'> {
  readonly manifestText: string;
}

export interface SchemaBackup {
  readonly schema: number;
  /** The absolute path of the backup. Only a purge deletes it. */
  readonly file: string;
}

export interface ArchivedOperations {
  readonly operations: readonly ArchivedOperation[];
  readonly damaged: readonly { readonly file: string; readonly problem: string }[];
}

/**
 * The node files that the backend does not create. Paths are absolute. Files are created exclusively with mode 0600
 * regardless of umask, and symlinks are rejected.
 */
export interface NodeFiles {
  /** Durably creates the node directory and its node.json. Accepts an identical existing file. */
  writeNodeRecord(
    permit: Running<ActionOf<'write_node_record'>>,
    directory: string,
    json: string,
  ): Promise<Result<void>>;
  /** Atomically replaces the node.json of an existing instance. */
  replaceNodeRecord(
    permit: Running<ActionOf<'start_vm' | 'set_shares' | 'set_nics' | 'set_destinations' | 'set_disks'>>,
    directory: string,
    json: string,
  ): Promise<Result<void>>;
  /** Generates the guest's ed25519 host key and returns the public key without a comment. */
  createHostKey(permit: Running<ActionOf<'create_host_key'>>, file: string): Promise<Result<string>>;
  /** Reads an existing host key pair. The private key is the unmodified OpenSSH file. */
  readHostKey(file: string): Promise<Result<{ readonly privateKey: string; readonly publicKey: string }>>;
  /** Describes a path without following symlinks. Errors are returned as `unreadable`. */
  probe(file: string): Promise<FileProbeResult>;
  /** Returns the files that are absent, empty or not regular files. */
  missing(files: readonly string[]): Promise<Result<readonly string[]>>;
  /** Returns modification times without following symlinks. Omits absent and unreadable files. */
  lastWritten(files: readonly string[]): Promise<ReadonlyMap<string, Instant>>;
  /** Writes the cloud-init seed volume. Replaces an existing seed only if the same node creation wrote it. */
  writeSeed(permit: Running<ActionOf<'write_seed'>>, file: string, bytes: Uint8Array): Promise<Result<void>>;
  /** Checks that a directory can be shared and returns its identity. With `worktree`, it must be that one's repository. */
  probeShare(source: string, worktree?: string): Promise<ShareProbe>;
  /** Rechecks the file's identity and deletes it. Idempotent. A symlink or directory fails with `foreign_file`. */
  removeFile(permit: Running<RemoveFileAction>, file: string): Promise<Result<void>>;
  /** Deletes the sockets and pid file of an exited VM. Idempotent. Other file types fail with `foreign_file`. */
  removeSockets(
    permit: Running<ActionOf<'remove_runtime'>>,
    files: { readonly sockets: readonly string[]; readonly lock: string },
  ): Promise<Result<void>>;
  /** Deletes known files and then the directory. Any other file is kept and reported as `unknown_file`. */
  removeNodeDirectory(
    permit: Running<ActionOf<'remove_node_record' | 'remove_other_life'>>,
    directory: string,
  ): Promise<Result<void>>;
}

export type FileProbeResult =
  | { readonly kind: 'absent' }
  /** `text` for a file of at most 64 KiB, else null. */
  | { readonly kind: 'file'; readonly sizeBytes: number; readonly text: string | null }
  | { readonly kind: 'other'; readonly what: string }
  | { readonly kind: 'unreadable'; readonly detail: string };

/** `identity` identifies the directory independently of its path. */
export type ShareProbe =
  | {
      readonly problem: null;
      readonly identity: string;
      /** Also holds after a host reboot. Null unless the file system is known to have stable file handles. */
      readonly durableIdentity: string | null;
    }
  /** The source is missing, is not a directory, has a symlink in its path or belongs to another user. */
  | { readonly problem: string };

/** Actions that delete a single file. */
export type RemoveFileAction = ActionOf<
  | 'remove_root_disk'
  | 'remove_data_disk'
  | 'remove_seed'
  | 'remove_firmware_vars'
  | 'remove_host_key'
  | 'remove_retained_disk'
>;

/** The lab directory as a whole. Listings are sorted, and empty if the directory does not exist. */
export interface LabDirectory {
  /** Lists `nodes/` without following symlinks. */
  listNodeDirectories(): Promise<Result<readonly NodeDirectory[]>>;
  /** Maps the regular files in a node directory to their sizes in bytes. `directory` is relative to the lab directory. */
  listNodeFiles(directory: string): Promise<Result<ReadonlyMap<string, number>>>;
  /** Lists the data disks in `disks/`, relative to the lab directory. */
  diskFiles(): Promise<Result<readonly string[]>>;
  /** True if neither the lab directory nor a socket of one of its VMs exists. */
  isUnused(): Promise<boolean>;
  /** Lists the names of the control keys. */
  controlKeys(): Promise<Result<readonly Uuid[]>>;
  /** True if the path, which need not exist, resolves to the lab directory or a location inside it. */
  contains(path: string): Promise<boolean>;
  /** True if the lab directory is inside `directory` at any depth, after resolving symlinks. */
  isInside(directory: string): Promise<boolean>;
  /**
   * Stores a verified image as the lab's own base image: a hard link, or a copy across file systems. The file appears
   * atomically and its name determines its content, so this needs neither a step nor the lock.
   */
  storeBase(digest: string, source: string): Promise<Result<void>>;
  /** Deletes the lab's base images except those with these digests. */
  pruneBases(
    permit: Running<ActionOf<'remove_node_record' | 'remove_other_life'>>,
    usedDigests: readonly string[],
  ): Promise<Result<void>>;
  /** Fails with `foreign_file` if any component of these paths below the lab directory is a symlink. Read-only. */
  refuseSymlinks(paths: readonly string[]): Promise<Result<void>>;
  /** Reports `unknown_file` for each directory that would block `erase` once the `recorded` paths are deleted. */
  checkErasable(recorded: readonly string[]): Promise<Result<void>>;
  /**
   * Deletes keys, archived operations and empty directories, but not the state or the image cache. Unrecognized files
   * are kept and reported as `unknown_file`.
   */
  erase(permit: Running<ActionOf<'erase_home'>>): Promise<Result<void>>;
  /** Lists the relative paths of unrecognized files that a purge leaves. Omits those that `checkErasable` reports. */
  listUnknownFiles(): Promise<readonly string[]>;
  /**
   * Truncates logs over 8 MiB in these node directories, in place and without following symlinks. Needs no permit,
   * because nothing depends on old log output.
   */
  truncateLogs(directories: readonly string[]): Promise<Result<void>>;
}

export interface NodeDirectory {
  readonly name: string;
  /** The owner according to `node.json`. Null if that file is missing or damaged. */
  readonly identity: DirectoryOwner | null;
  /** The node name taken from the directory name. Set only for a non-empty directory without a known owner. */
  readonly fallbackName: NodeName | null;
  /** True if the guest has written to its console log. */
  readonly hasRun: boolean;
}

/** Reduces contention between commands that wait for the lock. Only a commit of the fence grants the lock itself. */
export interface LockQueue {
  /**
   * Takes the ticket to be the next owner of this epoch, or returns null if another command holds it. A dead command
   * may appear to hold it forever, so callers wait only briefly once the lock is free. Never fails: if the queue is
   * unavailable, commands proceed without it.
   */
  tryEnter(epoch: number): Promise<QueueTicket | null>;
}

export interface QueueTicket {
  readonly epoch: number;
  /** True if another command may have taken the ticket. The holder must then check the fence again. */
  compromised(): boolean;
  leave(): Promise<void>;
}

/** The absolute locations of a lab's files on this host. */
export interface Layout {
  /** The lab's name. Absent for a lab directory that the user chose. */
  readonly name?: string;
  readonly home: string;
  readonly cache: string;
  /** Resolves a path that the state stores relative to the lab directory. */
  absolute(relative: string): string;
  /** The directories that can hold the sockets of any of the user's labs. */
  readonly runtimeDirectories: readonly string[];
  /** The longest socket path that this host allows, in bytes. */
  readonly socketPathLimit: number;
  /** Their length is independent of the lab's path, but a long XDG_RUNTIME_DIR can exceed `socketPathLimit`. */
  sockets(uuid: Uuid): VmSockets;
}
