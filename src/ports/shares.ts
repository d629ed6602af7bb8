import type { Result } from '../core/errors/result.ts';
import type { ActionOf } from '../core/plan/actions.ts';
import type { ShareProcess, ShareServer } from '../core/shares/model.ts';
import type { UpkeepProblem } from '../core/shares/upkeep.ts';
import type { KeptShare } from '../core/shares/watch.ts';
import type { PortForward } from '../core/spec/spec.ts';
import type { Running } from '../core/state/permits.ts';
import type { ProcessIdentity } from '../core/state/process-identity.ts';
import type { ForwardLogin, VmTarget } from './backend.ts';
import type { OpenFile } from './host.ts';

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
  /** The shared files that the server of a socket has open for writing. The host cannot tell which of them append. */
  writtenFiles(socket: string): readonly OpenFile[];
  /** Whether a directory is a Git directory, or lies in one. */
  isInGitDirectory(source: string): boolean;
}

/**
 * A watcher is a thread of the lab's service. It raises file events in the guest, repeats the upkeep of its shares, and serves
 * `vm_auto_ports`. It ends with its VM. Only `start` fails, so the other methods accept a missing watcher.
 */
export interface ShareWatchers {
  /** Starts the watcher in the running service, unless it has one. Ends a hold, and clears the recorded problems. Does not wait for the guest. */
  start(target: VmTarget, config: WatcherConfig): Promise<Result<void>>;
  /** Keeps the watcher away from the guest's shares and clock, until the next `start` or the end of this process. Fails unless that is certain. */
  hold(target: VmTarget): Promise<Result<void>>;
  /** Makes the guest see all edits so far, and does the upkeep. Null if the watcher is not running, or cannot do that now. */
  prepare(target: VmTarget): Promise<readonly UpkeepProblem[] | null>;
  /** Does the upkeep without a watcher. `runInGuest` runs a script as root after the upkeep's functions, and returns its output. */
  runUpkeep(
    target: VmTarget,
    config: UpkeepConfig,
    occasion: 'command' | 'setup',
    runInGuest: (script: string) => Promise<string>,
  ): Promise<readonly UpkeepProblem[]>;
  /** Creates the missing directories of `guest_dirs`. Follows no link, and never creates the share itself. */
  createMountPoints(source: string, paths: readonly string[]): void;
  /** The durable identity of a directory of `guest_dirs`. Null if it is missing, or was created after the file `before`. */
  identifyMountPoint(source: string, path: string, before?: string): string | null;
  /** The variables that select the user's Git configuration. */
  readonly gitEnvironment: UpkeepConfig['gitEnvironment'];
  readonly labs: LabLocations;
  /** Null if the watcher is not running, or does not answer. */
  inspect(target: VmTarget): Promise<WatcherReport | null>;
  /** For a running VM that no longer needs its watcher. */
  stop(target: VmTarget): Promise<Result<void>>;
  /** Keeps the watchers of all labs away from the declared ports, and gives up the automatic ports of all but these nodes. */
  claimPorts(claims: LabClaims): Promise<Result<void>>;
}

export interface UpkeepConfig {
  readonly login: Pick<ForwardLogin, 'user'>;
  readonly shares: readonly KeptShare[];
  readonly gitEnvironment: { readonly [name: string]: string };
}

export interface WatcherConfig extends UpkeepConfig {
  readonly login: ForwardLogin;
  /** Present with `vm_auto_ports`. */
  readonly autoPorts?: AutoPortsConfig | undefined;
  /** Present if the guest keeps its own time. With a boot ID, that ends at a reboot. */
  readonly keptClock?: { readonly bootId: string | null } | undefined;
}

export interface AutoPortsConfig {
  /** The lab directory. */
  readonly home: string;
  readonly node: string;
  readonly isClone: boolean;
  readonly labs: LabLocations;
}

/** Where a watcher finds the user's other labs. */
export interface LabLocations {
  readonly defaultHome: string;
  /** Each entry of these directories may be a lab directory. */
  readonly parents: readonly string[];
}

export interface LabClaims {
  /** The lab directory. */
  readonly home: string;
  /** The TCP forwards of `vm_ports`, on their chosen ports. */
  readonly declared: readonly PortForward[];
  /** The nodes with `vm_auto_ports`. */
  readonly nodes: readonly string[];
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
  readonly upkeep: readonly UpkeepProblem[];
  readonly unwatched: readonly UnwatchedDirectory[];
}

/** A program in the guest that watches the parent of a new directory, but not that directory. */
export interface UnwatchedDirectory {
  readonly path: string;
  readonly pid: number;
  readonly program: string;
}
