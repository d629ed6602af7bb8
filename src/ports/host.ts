// The interfaces through which the engine uses the host: processes, files, resources, prompts and time.
import type { Instant, Position, Uuid } from '../core/base/primitives.ts';
import type { ListingFilter, ShareListing } from '../core/copy/shares.ts';
import type { NextCommand } from '../core/errors/classes.ts';
import type { PortUnusableFields } from '../core/errors/host.ts';
import type { PortHolder } from '../core/errors/hints.ts';
import type { Result } from '../core/errors/result.ts';
import type { Event } from '../core/events.ts';
import type { UserData } from '../core/guest/cloud-init.ts';
import type { ImageSelector } from '../core/image/selector.ts';
import type { VarsFile, VarsOwners } from '../core/manifest/vars-files.ts';
import type { StepFile } from '../core/provision/prepare.ts';
import type { FileTree } from '../core/provision/trees.ts';
import type { ImageLock } from '../core/recovery/evidence.ts';
import type { NeededTool, ToolHost } from '../core/spec/host-tools.ts';
import type { Protocol } from '../core/spec/spec.ts';
import type { ProcessIdentity } from '../core/state/process-identity.ts';
import type { SharedDirectory } from '../core/shares/paths.ts';

/**
 * Runs programs without a shell, in `cwd` or `/`. Their environment is limited to PATH, HOME, USER, LOGNAME, TMPDIR,
 * LANG=C, LC_ALL=C and `env`.
 */
export interface Programs {
  /**
   * Runs a program to completion and captures stdout. Fails with `tool_missing`, `interrupted` (abort) or
   * `command_failed` (unaccepted status, signal, timeout or too much output). No process of the program's session
   * outlives the call.
   */
  run(request: ProgramRequest): Promise<Result<ProgramOutput>>;
  /** Like `run`, but streams the output with backpressure instead of capturing it. Returns the exit status. */
  relay(request: RelayRequest): Promise<Result<number>>;
  /**
   * Runs a program interactively, with inherited stdio and environment and no timeout. Returns the exit status, or 128
   * + n for signal n. An abort forwards the signal named in its reason. If stdout fails, the program is terminated: as
   * if by SIGPIPE when the reader is gone, otherwise with `output_failed`.
   */
  attach(request: AttachRequest): Promise<Result<number>>;
}

export interface ProgramRequest {
  /** Absolute path, or a name that is looked up on PATH. */
  readonly executable: string;
  readonly arguments: readonly string[];
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
  /** A promise is written when it resolves, unless the program has exited by then. */
  readonly stdin?: string | Uint8Array | Promise<string | Uint8Array>;
  /** Added to the clean environment. */
  readonly env?: { readonly [name: string]: string };
  readonly cwd?: string;
  /** Exit statuses that count as success. Defaults to `[0]`. */
  readonly accept?: readonly number[];
  /** Defaults to 16 MiB. */
  readonly maxStdoutBytes?: number;
  /** Called for each line of stdout and stderr while the program runs. */
  readonly onLine?: (line: string, from: 'stdout' | 'stderr') => void;
  /** The package to suggest in `tool_missing`. Defaults to the program's name. */
  readonly packages?: string;
  /** Kills the program when Paddock dies, even by SIGKILL, so that a long job is not orphaned. */
  readonly killOnParentExit?: true;
}

export interface RelayRequest extends Omit<ProgramRequest, 'maxStdoutBytes' | 'onLine' | 'stdin'> {
  readonly stdin?: string | Uint8Array;
  /** Sends no EOF after `stdin`. The pipe stays open until either process exits. */
  readonly keepsStdinOpen?: true;
  /** With `keepsStdinOpen`: sent after `stdin`, as fast as the program reads it. The item `end` sends EOF. */
  readonly stdinStream?: AsyncIterable<Uint8Array | 'end'>;
  /** With `keepsStdinOpen`: sent once it resolves, and followed by EOF. */
  readonly finalInput?: Promise<string | Uint8Array>;
  readonly inheritsStdin?: true;
  readonly onOutput: (chunk: { readonly from: 'stdout' | 'stderr'; readonly text: string }) => Promise<void>;
  /** Receives stdout as bytes. `onOutput` then receives only stderr. */
  readonly onStdoutBytes?: (chunk: Uint8Array) => Promise<void>;
}

export interface ProgramOutput {
  readonly exitStatus: number;
  readonly stdout: string;
  /** The last 20 lines, at most 4 KiB. */
  readonly stderr: string;
}

export interface AttachRequest
  extends Pick<ProgramRequest, 'executable' | 'arguments' | 'cwd' | 'packages' | 'killOnParentExit'> {
  readonly signal: AbortSignal;
  /** The status with which the program exits after it has handled a signal. */
  readonly statusAfterSignal?: number;
  /** Added to the environment of this process. */
  readonly env?: { readonly [name: string]: string };
  /** Runs the program outside this process's group, so that the terminal's signals do not reach it. */
  readonly job?: JobStreams;
}

type OutputFilter = (chunks: AsyncIterable<Uint8Array>) => AsyncIterable<Uint8Array>;

/** A stream that is not set here is inherited. */
interface JobStreams {
  readonly input?: AsyncIterable<Uint8Array> | undefined;
  readonly stdout?: OutputFilter | undefined;
  readonly stderr?: OutputFilter | undefined;
  /** The program writes both kinds of output to stdout, so passing that on cannot reorder them. */
  readonly isJoined?: boolean;
}

/** The manifest and the files it names, read-only. */
export interface ManifestFiles {
  /** Replaces the default image of every manifest. */
  readonly imageOverride?: ImageSelector | undefined;
  /**
   * Reads `file` (`-` for stdin) or, if it is null, the first default manifest name that exists in `cwd`. Accepts only
   * regular UTF-8 files of up to 4 MiB. Fails with `manifest_not_found`, or with `working_directory_gone` if `cwd` is
   * needed but null.
   */
  read(source: { readonly file: string | null; readonly cwd: string | null }): Promise<Result<ManifestText>>;
  /** The files in `group_vars/` and `host_vars/` beside the manifest, lowest precedence first. Stdin has none. */
  readVarsFiles(manifest: ManifestText, owners: VarsOwners): Promise<Result<readonly VarsFile[]>>;
  /**
   * Reads user-data files relative to `directory`, keyed by the path as written. Accepts only regular files of up to 1
   * MiB, and rejects content that cloud-init is known to ignore.
   */
  readUserData(
    files: readonly UserDataFile[],
    directory: string | null,
  ): Promise<Result<ReadonlyMap<string, UserData>>>;
  /** Reads a script or a playbook. Fails with `step_file_unusable`. */
  inspectStepFile(file: NamedFile): Promise<Result<StepFile>>;
  /** Checks the size of a tree and computes its digest. Fails with `step_file_unusable`. */
  inspectTree(tree: FileTree): Promise<Result<StepFile>>;
  /** Fails with `step_file_unusable`. */
  checkOverrides(directory: OverridesDirectory): Promise<Result<void>>;
  /** Reads the real path and the `.git` file of a shared directory, and checks its `guestDirs`. Runs no program. */
  inspectShare(directory: string, guestDirs: readonly string[]): Promise<SharedDirectory>;
  /** Lists everything below a shared directory, up to a limit. */
  listShare(directory: string, filter: ListingFilter): Promise<ShareListing>;
  /** Returns the certificates of a PEM or DER file as PEM. Fails with `step_file_unusable`. */
  readCertificates(file: NamedFile): Promise<Result<string>>;
  /** Makes a relative or `~` path absolute. Null if the path is relative and `directory` is null. */
  expandPath(path: string, directory: string | null): Promise<string | null>;
}

export interface NamedFile {
  /** The step or variable that names the file. */
  readonly subject: string;
  /** Absolute. */
  readonly path: string;
}

export interface OverridesDirectory extends NamedFile {
  readonly project: string;
  /** Present if the directory must reach the control node as a part of the project. */
  readonly sent?: Pick<FileTree, 'excluded'> | undefined;
}

export interface ManifestText {
  /** The name for diagnostics: the `-f` argument, the default name that was found, or `<stdin>`. */
  readonly file: string;
  /** Absolute; null for stdin. */
  readonly path: string | null;
  /** The base for relative paths: the manifest's directory, or the working directory for stdin. Null if deleted. */
  readonly folder: string | null;
  readonly text: string;
  /** Lower-case hex over the bytes of the file. */
  readonly sha256: string;
}

export interface UserDataFile {
  readonly node: string;
  /** As written in the manifest. */
  readonly path: string;
  /** The node's position in the manifest, for diagnostics. */
  readonly at: Position;
}

/** The process table, read-only. */
export interface Processes {
  /** Identity of this process. */
  self(): ProcessIdentity;
  /** Looks up a pid in the current pid namespace. On macOS, arguments other than JSON objects are split at spaces. */
  inspect(pid: number): ProcessObservation;
  /**
   * A process is `gone` only with proof: its host has rebooted, or its pid is absent, a zombie or reused within the
   * same boot and pid namespace. Age is never proof.
   */
  checkLiveness(recorded: ProcessIdentity): 'alive' | 'gone' | 'unverifiable';
  /**
   * Finds processes whose argv contains these consecutive arguments. Unreadable processes and other pid namespaces are
   * omitted, so an empty result does not prove absence. On macOS, words inside a longer argument match too, so callers
   * must also check the program.
   */
  findByArguments(args: readonly string[]): readonly PresentProcess[];
  /** The regular files that a process has open, with their current paths. Null if access is denied. */
  openFiles(pid: number): readonly OpenFile[] | null;
  /** How many file descriptors a process holds, and its limit. Null if the host does not reveal them. */
  descriptorUsage(pid: number): DescriptorUsage | null;
  /** The process that keeps an IPv4 address and port from being bound. Null if this user cannot see it. */
  findPortHolder(address: string, port: number, protocol: Protocol): PortHolder | null;
  /** Returns a check that opens no file. Where locks are not listed, a writer counts as holding a lock. */
  readFileLocks(): (path: string) => ImageLock;
}

export interface DescriptorUsage {
  readonly open: number;
  readonly limit: number;
}

export interface OpenFile {
  /** Ends in ` (deleted)` if the file was unlinked. */
  readonly path: string;
  readonly dev: bigint;
  readonly ino: bigint;
  /** On Linux, the path of a descriptor that can write. It ends with the descriptor's number. */
  readonly writer?: string;
}

export type PresentProcess = Extract<ProcessObservation, { kind: 'present' }>;

export type ProcessObservation =
  | { readonly kind: 'present'; readonly identity: ProcessIdentity; readonly argv: readonly string[] }
  /** `isExiting`: the main thread has ended, but another thread still holds the files, locks and ports. */
  | { readonly kind: 'zombie'; readonly isExiting?: true }
  | { readonly kind: 'absent' }
  | { readonly kind: 'unreadable'; readonly detail: string };

/**
 * The lab's SSH configuration fragment and its `Include` in the user's configuration. Edits fail with
 * `ssh_config_left_alone` if the user's file is a symlink, hard-linked, read-only, owned by another user or changed
 * concurrently.
 */
export interface SshConfigFiles {
  /** Absolute path of the fragment. */
  readonly fragment: string;
  /** Reads the fragment. Null if it does not exist. */
  current(): Promise<Result<string | null>>;
  /** Writes the fragment. Leaves out and returns the names of `userConfig`, and of every `installedIn` so far. */
  write(text: string, userConfig: string, installedIn?: string): Promise<Result<readonly string[]>>;
  /** Adds the `Include` before the first `Host` or `Match`, unless it is there. */
  include(config: string): Promise<Result<'included' | 'was_there'>>;
  /**
   * Updates the `Include` after the lab directory was moved, but not after it was copied. Call it before `write`, which
   * overwrites the record of the old location.
   */
  updateIncludeAfterMove(config: string): Promise<Result<void>>;
  /**
   * Removes the `Include`, even if it points to the lab's location before a move. Changes nothing else, including an
   * `Include` inside a `Host` block. The fragment stays, because another configuration may include it.
   */
  exclude(config: string): Promise<Result<'excluded' | 'was_not_there'>>;
}

/** Why a port cannot be bound. `no such address` means that the address is not local. */
export type PortProblem = 'taken' | PortUnusableFields['problem'];

/** Read-only queries of the host's capacity. */
export interface HostResources {
  /** Free bytes for this user on the file system that holds the nearest existing parent of `path`, and its mount point. */
  diskSpace(path: string): Promise<Result<{ readonly freeBytes: number; readonly mountPoint: string }>>;
  /** `belowLimitBytes` is the unused part of a memory limit, such as that of a container. */
  memory(): { readonly totalBytes: number; readonly availableBytes: number; readonly belowLimitBytes?: number };
  cpus(): number;
  /** The CPU's model and flags and the kernel release, which decide the CPU features of an accelerated guest. */
  cpuIdentity(): string;
  /** Whether this user may open a ping socket, through which QEMU sends the pings of guests. */
  canPing(): boolean;
  /** Under WSL2, whether a path without links leads to a directory of Windows, whose edits raise no file events. */
  isOnWindowsDrive(path: string): boolean;
  /** The user who runs Paddock. */
  uid(): number;
  /** That user's primary group. */
  gid(): number;
  arch(): 'amd64' | 'arm64';
  /** A loopback TCP port that nothing listens on, avoiding `taken`. */
  freeLoopbackPort(taken: readonly number[]): Promise<Result<number>>;
  /** Why this process cannot listen on the port, or null if it can. */
  checkPort(address: string, port: number, protocol?: Protocol): Promise<PortProblem | null>;
}

/** The distribution's packages on this host. */
export interface HostPackages {
  readonly user: 'root' | 'ordinary';
  /** Detects the package manager. Starts no process. */
  host(): ToolHost;
  /** Returns the tools that are neither on PATH nor in a known distribution directory. Starts no process. */
  missing(tools: readonly NeededTool[]): readonly NeededTool[];
  /**
   * Describes the installation without running it. Fails with `packages_unmanaged` without a manager, and with
   * `packages_need_root` without root or passwordless sudo.
   */
  plan(tools: readonly NeededTool[]): Promise<Result<InstallPlan>>;
  /** Updates the package lists and installs the tools. Fails with `command_failed`. */
  install(
    tools: readonly NeededTool[],
    options: { readonly onLine: (line: string) => void; readonly signal: AbortSignal },
  ): Promise<Result<void>>;
}

export interface InstallPlan {
  readonly packages: readonly string[];
  /** The shell command to show to the user. */
  readonly command: string;
}

/** Asks the user for confirmation. A missing terminal never counts as approval. */
export interface Approver {
  confirm(question: Confirmation): Promise<Answer>;
}

export interface Confirmation {
  /** Printable lines that list what will be deleted and what will be kept. */
  readonly lines: readonly string[];
  /** The text that the user must type. Anything else declines. */
  readonly expected: string;
  /** The command's name, for the error message. */
  readonly command: string;
  /** The arguments that repeat the command without a prompt. */
  readonly nonInteractiveCommand: NextCommand;
}

export type Answer =
  | { readonly kind: 'approved' }
  | { readonly kind: 'no_terminal' }
  /** `typed` is the trimmed input, or null after end of input or an interrupt. */
  | { readonly kind: 'declined'; readonly typed: string | null };

/** Reads logs that may grow or be truncated concurrently. Never follows symlinks. */
export interface LogFiles {
  /** The last `lines` lines, at most 4 MiB of them; null when there is no such file. */
  tail(path: string, lines: number): Promise<Result<string | null>>;
  /**
   * Yields the tail and then new text, until an abort or the file's deletion. Restarts from the beginning after
   * truncation. Never splits a multibyte character.
   */
  follow(path: string, options: { readonly lines: number; readonly signal: AbortSignal }): AsyncIterable<string>;
}

/** Wall-clock time is for timestamps only. Timeouts use monotonic time. */
export interface Clock {
  now(): Instant;
  /** Milliseconds from an arbitrary start; never goes back. */
  monotonicMs(): number;
  /** Resolves after `ms`, or at once when the signal is aborted; never rejects. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
}

/** Randomness and hashing, which the pure core cannot import. */
export interface Identifiers {
  uuid(): Uuid;
  /** 32 digits of lower-case hex, 122 bits of them random. */
  token(): string;
  /** Returns 64 lower-case hex digits. Strings are encoded as UTF-8. */
  readonly sha256: (content: string | Uint8Array) => string;
}

/** Creates files that belong to the user rather than to the lab. */
export interface NewFiles {
  /** Uses the user's umask. Fails with `manifest_exists` if the path exists, even as a dangling symlink. */
  create(path: string, text: string): Promise<Result<void>>;
  /** Atomically replaces an existing file, and keeps its mode. Follows a link. */
  replace(path: string, text: string): Promise<Result<void>>;
}

/** Reads the user's provisioning scripts. */
export interface ScriptFiles {
  /** Reads up to 16 MiB from a file, a pipe or `-` (stdin), or fails with `script_unreadable`. Converts CRLF to LF. */
  read(path: string, signal: AbortSignal): Promise<Result<Uint8Array>>;
}

/** Receives progress events. Never throws or blocks, so a slow terminal cannot delay an operation. */
export interface EventSink {
  emit(event: Event): void;
}
