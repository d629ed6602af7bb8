// The interface through which the engine runs commands in guests and manages SSH keys.
import type { NodeName, Uuid } from '../core/base/primitives.ts';
import type { Result } from '../core/errors/result.ts';
import type { SessionDefaults, SessionVariables } from '../core/guest/job.ts';
import type { Lockout } from '../core/guest/lockout.ts';
import type { ObservedGuest } from '../core/guest/results.ts';
import type { GuestScript } from '../core/guest/scripts.ts';
import type { Forwarding } from '../core/guest/session.ts';
import type { ScpCopy, SshConnection } from '../core/guest/ssh.ts';
import type { WorkdirShare } from '../core/guest/workdir.ts';
import type { StepEnd, StepLaunch } from '../core/provision/launch.ts';
import type { Unprotected } from '../core/shares/upkeep.ts';
import type { ProgramOutput } from './host.ts';

/** Guest access over the system's SSH client. Host keys are always pinned, never trusted on first use. */
export interface Guest {
  /**
   * Retries until the guest presents the pinned key and expected instance ID. Fails with `guest_not_ready` on timeout,
   * and immediately with `guest_identity` on a mismatch. `work` runs in the same SSH session; its result is reported as
   * by `runScript` and does not affect readiness. That login stays open for the next command.
   */
  awaitReady(target: GuestTarget, wait: ReadyWait, work?: OnReadyScript): Promise<Result<ReadyGuest>>;
  /**
   * Makes one attempt of up to 10 s. Fails like `awaitReady`, or with `interrupted` on abort. Only `awaitReady` is sure
   * to report the CPU limit, memory driver, kernel, login IDs and interfaces.
   */
  check(target: GuestTarget, signal?: AbortSignal): Promise<Result<GuestInfo>>;
  /** Logs in without an open connection, and runs sudo. A timeout is `inconclusive`. */
  tryNewLogin(target: GuestTarget, signal: AbortSignal): Promise<Lockout | 'accepted' | 'inconclusive'>;
  /**
   * Call it when new logins fail. Reserves an open connection for `run` until a login succeeds again, so that no other
   * method mistakes the guest for healthy. Returns false if no connection works.
   */
  keepOldConnection(target: GuestTarget): Promise<boolean>;
  /** Runs a read-only shell script with sudo over a reserved connection. Returns its stdout, which a failure cuts short. */
  queryOldConnection(target: GuestTarget, script: string, signal: AbortSignal): Promise<string>;
  /**
   * Runs a command, or a login shell if it is empty, with inherited stdio. Argument boundaries are preserved. Returns
   * the exit status: 255 if ssh failed (ssh prints why), 128 + n after signal n. An abort passes its signal to the
   * command, and waits for it. Fails with `command_too_long` or `session_not_stored` before running anything.
   */
  run(target: GuestTarget, command: readonly string[], options: GuestRunOptions): Promise<Result<number>>;
  /**
   * Like `run`, but streams the output to a callback and allocates no terminal. Inherits stdin unless it is a terminal.
   * Fails with `interrupted` on abort.
   */
  capture(target: GuestTarget, run: CaptureRequest): Promise<Result<number>>;
  /**
   * Runs a built-in script as root. The guest verifies the script and its input first, and runs one script at a time. A
   * nonzero exit status is not a failure. Fails like `check`, or with `guest_script_refused` (nothing ran),
   * `guest_script_late` (timed out) or `guest_script_cut_off` (progress unknown, so scripts must be idempotent). If the
   * caller dies, the script continues until its timeout. It logs in only if no open connection is current.
   */
  runScript(target: GuestTarget, run: ScriptRequest): Promise<Result<ScriptResult>>;
  /**
   * Runs a user's script once it has arrived in full, and streams its output with backpressure. Returns the exit
   * status: 124 on timeout, 255 if ssh failed. Fails with `command_failed` if the guest does not enforce the timeout,
   * and `interrupted` on abort. On disconnect, the guest kills the script's whole session.
   */
  provision(target: GuestTarget, run: GuestProvisionRequest): Promise<Result<number>>;
  /**
   * Starts, follows or cancels an attempt of a provisioning step, and waits for its end. The step outlives the
   * connection. Following an attempt that has not started prevents its start. Fails with `guest_not_ready` if the
   * connection is lost, with `guest_script_refused`, or with `interrupted` on abort.
   */
  runStep(target: GuestTarget, request: StepRequest): Promise<Result<StepEnd>>;
  /** Copies files, or fails with `copy_failed`. Files copied before a failure or abort remain. */
  copy(target: GuestTarget, options: CopyOptions): Promise<Result<void>>;
  /**
   * Writes these entries to known_hosts. Other entries stay while their key files exist, because another command may be
   * creating those guests. Idempotent. Call it after creating the keys and before starting the VMs.
   */
  pinHostKeys(entries: readonly HostKeyEntry[]): Promise<Result<void>>;
  /**
   * Closes the connections that the other methods keep open to a VM, and ends the commands that use them. Call
   * it when the VM stops or its memory is restored. Idempotent, and does not wait for the guest.
   */
  disconnect(uuid: Uuid): Promise<void>;
  /** Serves SOCKS on a loopback port until the connection ends or the signal aborts. Fails if it never listened. */
  proxy(target: GuestTarget, request: ProxyRequest): Promise<Result<void>>;
  /** Reports `tool_missing` for each required SSH program that is not installed. Starts no process. */
  requireTools(): Result<void>;
  /** Returns the text of a bundled script. */
  readScript(script: GuestScript): Promise<string>;
  /** Returns the lab's public login key, generating the pair on first use. */
  loginKey(): Promise<Result<string>>;
  /** Returns the named control key, generating it on first use. Deletes earlier control keys, which are obsolete. */
  controlKey(name: Uuid): Promise<Result<GuestKey>>;
}

export interface ReadyWait {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** The guest's saved memory was loaded, so its SSH server is expected to be up, and its clock to be behind. */
  readonly runsFromMemory?: boolean;
  /** The guest boots in seconds, so the first probes of its SSH server do not back off. */
  readonly isAccelerated?: boolean;
}

export interface ScriptRequest {
  readonly script: GuestScript;
  readonly arguments: readonly string[];
  /** Pass secrets here, because every user of the guest can see arguments. */
  readonly stdin?: string;
  /** The script's timeout. Waiting for an earlier script to finish can take the same time again. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** A built-in script to run, without arguments, as soon as the guest is ready. */
export interface OnReadyScript {
  readonly script: GuestScript;
  readonly timeoutMs: number;
  /** Returns the script's stdin, or null to skip the script. */
  readonly input: (info: GuestInfo) => Promise<string | null>;
}

export interface ReadyGuest {
  readonly info: GuestInfo;
  /** Null when nothing was run. */
  readonly scriptResult: Result<ScriptResult> | null;
}

/** `stdout` has at most 1 MiB. */
export type ScriptResult = ProgramOutput;

export interface GuestTarget extends Omit<SshConnection, 'control'> {
  /** For messages only. */
  readonly name: NodeName;
  /** The ID that the guest reports, if that is not `uuid`. */
  readonly instanceId?: Uuid;
  /** The public host key of a copy's source, which is pinned only until the guest has its own. */
  readonly inheritedHostKey?: string;
  /** What the node wants for a user's session. `agent` and `enterDirectory` put that into effect. */
  readonly sessions?: {
    readonly forwardAgent: boolean;
    readonly loginShell?: boolean;
    /** With `vm_auto_ports`: the session prints the addresses that open after this time of the lab's host. */
    readonly portsSinceMs?: number | undefined;
    readonly workdirs: readonly WorkdirShare[];
  };
  /** The guest path of the node's first private checkout. */
  readonly checkout?: string | undefined;
  readonly unprotected?: Unprotected | undefined;
  /** Puts `vm_login_shell` into effect. */
  readonly login?: SessionDefaults | undefined;
  /** For a user's command or shell. They travel on the input of a session, so no process list shows them. */
  readonly variables?: SessionVariables | undefined;
  /** Runs a user's command as root. */
  readonly sudo?: boolean | undefined;
  /** Present for a closed node. */
  readonly internet?: false;
  /** An arm64 node under HVF, whose CPU may have SME without SVE. */
  readonly isOnAppleSilicon?: true;
  /** The node's `vm_boot_timeout`, which replaces the default limits of a wait for its login. */
  readonly bootTimeoutMs?: number;
}

export interface GuestOutput {
  readonly from: 'stdout' | 'stderr';
  readonly text: string;
}

export interface GuestRunOptions {
  readonly terminal: 'auto' | 'never';
  /** Requires `terminal: 'auto'`. Such a session has its own connection, so the forwards end with it. */
  readonly forwarding?: Forwarding;
  /** Called before the command if a new login has failed. The lock-out is undefined if the guest was silent. */
  readonly onFailedLogin?: (lockout: Lockout | undefined) => void;
  readonly signal: AbortSignal;
}

export interface CaptureRequest {
  /** Runs in the home directory, and omits what the login shell's start-up files write to stdout. */
  readonly isInternal?: true;
  /** A user's command, which gets the signal of an abort, as with `run`. */
  readonly isJob?: true;
  /** Gives the command no input or these bytes, instead of this process's stdin. */
  readonly stdin?: 'none' | Uint8Array;
  /** For an internal command: its whole input, which ends with the item `end`. */
  readonly stdinStream?: AsyncIterable<Uint8Array | 'end'>;
  /** For an internal command: receives stdout, which `onOutput` then does not. */
  readonly onBytes?: (bytes: Uint8Array) => Promise<void>;
  /** For an internal command: follows `stdin` once it resolves. */
  readonly finalInput?: Promise<string>;
  readonly command: readonly string[];
  readonly signal: AbortSignal;
  readonly onOutput: (output: GuestOutput) => Promise<void>;
  /** Called if exit status 255 is known to come from ssh. Not every connection can tell. */
  readonly onConnectionFailure?: (kind: ConnectionFailure) => void;
}

/** After `no_login` the command has not run. After `lost` it may have. */
export type ConnectionFailure = 'no_login' | 'lost';

export interface ProxyRequest {
  readonly port: number;
  readonly signal: AbortSignal;
  readonly onListening: () => Promise<void>;
  /** The guest's SSH server has refused to forward a connection. */
  readonly onProhibited: () => void;
}

export interface GuestProvisionRequest {
  readonly script: Uint8Array;
  readonly sudo: boolean;
  readonly timeoutSeconds: number;
  readonly signal: AbortSignal;
  readonly onOutput: (output: GuestOutput) => Promise<void>;
}

export interface StepRequest {
  readonly id: string;
  readonly work: StepLaunch | 'follow' | 'cancel';
  readonly signal: AbortSignal;
  /** Receives stdout and stderr as one stream. */
  readonly onOutput: (text: string) => void;
  /** Called if the request is known not to have reached the guest. */
  readonly onFailedLogin?: () => void;
}

export interface CopyOptions extends Omit<ScpCopy, 'progress'> {
  /** `auto` shows progress on a terminal. */
  readonly progress: 'auto' | 'never';
  readonly signal: AbortSignal;
}

export interface HostKeyEntry {
  readonly uuid: Uuid;
  /** `ssh-ed25519 AAAA…` */
  readonly publicKey: string;
}

/** Information collected while logging in to a verified guest. */
export interface GuestInfo extends ObservedGuest {
  readonly instanceId: Uuid;
}

/** An SSH key pair generated on the host for a guest. */
export interface GuestKey {
  /** The contents of the OpenSSH private key file, including newlines. */
  readonly privateKey: string;
  /** `ssh-ed25519 AAAA…` */
  readonly publicKey: string;
}
