import type { Result } from '../core/errors/result.ts';
import type { ActionOf } from '../core/plan/actions.ts';
import type { ShareProcess, ShareServer } from '../core/shares/model.ts';
import type { GitDirectory, MountPoint, UpkeepTask } from '../core/shares/upkeep.ts';
import type { WatchedShare } from '../core/shares/watch.ts';
import type { ShareSpec } from '../core/spec/spec.ts';
import type { Running } from '../core/state/permits.ts';
import type { ProcessIdentity } from '../core/state/process-identity.ts';
import type { ForwardLogin, VmTarget } from './backend.ts';

/** The virtiofsd processes of VMs. Each serves one directory to one VM, and exits with that VM. */
export interface ShareServers {
  /** Finds a virtiofsd that this user can run. Fails with `tool_missing` or `share_needs_root`. */
  find(): Promise<Result<ShareServer>>;
  /**
   * Starts a share's server in its own session and waits until it listens, or fails with `command_failed`. The socket
   * must not have a server already.
   */
  launch(permit: Running<ActionOf<'start_shares' | 'start_vm'>>, share: ShareProcess): Promise<Result<ProcessIdentity>>;
  /** Terminates all servers of these sockets. Fails if any remains. */
  stop(
    permit: Running<ActionOf<'start_shares' | 'start_vm' | 'stop_vm' | 'suspend_vm' | 'remove_runtime'>>,
    sockets: readonly string[],
  ): Promise<Result<void>>;
  /** Returns the sockets that have a running server. */
  served(sockets: readonly string[]): readonly string[];
  /** Whether the share server with this command line lets its guest cache. */
  isCaching(argv: readonly string[]): boolean;
  /** Whether a directory is a Git directory, or lies in one. */
  isInGitDirectory(source: string): boolean;
  /** Returns the Git directories among about the first `limit` directories of a share. */
  findGitDirectories(source: string, limit: number): readonly GitDirectory[];
  /** Creates the missing directories of `guest_dirs`, and returns those that now exist. Follows no link. */
  createMountPoints(
    source: string,
    paths: readonly string[],
    options: { readonly withParents: boolean },
  ): readonly MountPoint[];
}

/**
 * A node with `watch` has a watcher: a process on the host that raises file events in the guest, and keeps the guest's
 * clock in step. It exits with its VM. Only `start` and `stop` fail, so the other methods accept a missing watcher.
 */
export interface ShareWatchers {
  /** Starts the watcher unless it is running. Ends a hold, and clears the recorded problems. Does not wait for the guest. */
  start(target: VmTarget, config: WatcherConfig): Promise<Result<void>>;
  /** Keeps the watcher away from the guest's shares and clock, until the next `start` or the end of this process. */
  hold(target: VmTarget): Promise<void>;
  /** Waits briefly until the guest has seen all edits so far. */
  flush(target: VmTarget): Promise<void>;
  /** Returns true if the watcher's session has done every task. */
  runUpkeep(target: VmTarget, tasks: readonly UpkeepTask[]): Promise<boolean>;
  /** Null if the watcher is not running, or does not answer. */
  inspect(target: VmTarget): Promise<WatcherReport | null>;
  /** The VM must be proven gone. */
  stop(target: VmTarget): Promise<void>;
}

export interface WatcherConfig {
  readonly vmPid: number;
  readonly login: ForwardLogin;
  readonly shares: readonly WatchedShare[];
  /** All shares of the node, whose mount points and worktrees the watcher follows. */
  readonly nodeShares: readonly ShareSpec[];
  /** Present if the guest keeps its own time. With a boot ID, that ends at a reboot. */
  readonly keptClock?: { readonly bootId: string | null } | undefined;
}

export interface WatcherReport {
  /** Why the last login failed. Null if the watcher is connected, or is still logging in. */
  readonly loginProblem: string | null;
  /** The host's limit that keeps a directory from being watched. */
  readonly exhaustedLimit: 'max_user_watches' | 'max_user_instances' | null;
  /** The host's queue of events has overflowed. */
  readonly hasOverflowed: boolean;
  /** The edits for which the guest could not raise an event, with the host path of the last. */
  readonly refused: { readonly count: number; readonly path: string } | null;
}
