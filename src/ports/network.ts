// The interfaces through which the engine inspects the host's network devices and supervises a lab's service and its switch.
import type { Uuid } from '../core/base/primitives.ts';
import type { Result } from '../core/errors/result.ts';
import type { TcpConnection } from '../core/guest/listeners.ts';
import type { HostNetworkState } from '../core/network/bridge.ts';
import type { LoopbackPorts } from '../core/network/loopback-ports.ts';
import type { RefusedDestination } from '../core/network/refusals.ts';
import type { SwitchStatus } from '../core/report/reports.ts';
import type { PortForward } from '../core/spec/spec.ts';
import type { LinkConditions } from '../core/state/network-faults.ts';
import type { LockCheck } from '../core/state/permits.ts';
import type { VmTarget } from './backend.ts';

export interface HostNetwork {
  /** Reads the devices and IPv4 routes without root. Fails with `bridge_unsupported` on a host other than Linux. */
  inspect(): Promise<Result<HostNetworkState>>;
}

/** The host's IPv4 configuration at the time of each call. Cheap enough for `plan`. */
export interface HostRouting {
  addresses(): readonly string[];
  /** In CIDR notation, without the routes to labs. On macOS, only the networks of the interfaces. */
  routes(): readonly string[];
}

/** The one process that holds a lab's switch, and the relay and the watcher of each VM. */
export interface LabService {
  /** Read-only. */
  inspect(): Promise<ServiceObservation>;
  /**
   * Starts an empty service, in place of one of another build. Returns false if one of this build responds. Fails if
   * the lab's service exists but does not answer, or if the lab has `former` processes.
   */
  start(lock: LockCheck): Promise<Result<boolean>>;
  /** Frees the host ports of a VM that is proven gone, and ends its watcher. */
  release(lock: LockCheck, target: VmTarget): Promise<Result<void>>;
  /** Null if the service has no watcher for the VM. With `wait`, waits a limited time for a list that is not the one with this time. */
  listAutoPorts(
    uuid: Uuid,
    wait?: { readonly knownAtMs: number; readonly signal: AbortSignal },
  ): Promise<Result<AutoPortList | null>>;
}

export type ServiceObservation =
  | {
      readonly state: 'running';
      readonly pid: number;
      /** The VMs that have a relay, and those that have a watcher. */
      readonly relayed: readonly Uuid[];
      readonly watched: readonly Uuid[];
      /** The host ports that `vm_auto_ports` holds. It gives them up for a forward of `vm_ports`. */
      readonly autoHostPorts: readonly number[];
    }
  /** `outdated`: the service is of another build. `former`: the lab has the processes of a release without a service. */
  | { readonly state: 'outdated' | 'former' | 'unresponsive' | 'not_running'; readonly pid: number | null };

/** The listeners of a node with `vm_auto_ports`. Times are those of the lab's host. */
export interface AutoPortList {
  readonly changedAtMs: number;
  readonly ports: readonly AutoPort[];
  /** Why a listener is not forwarded. */
  readonly problem: string | null;
  /** The watcher's first login has not yet brought the guest's listeners, and has not failed. */
  readonly isPending?: boolean;
}

export interface AutoPort extends PortForward {
  readonly openedAtMs: number;
  /** The host port that the guest's port had before, and could not get back. */
  readonly lostHostPort?: number;
  /** The forward is one of `vm_ports`, which reaches the listener already. */
  readonly isDeclared?: true;
}

export interface GuestConnections {
  readonly vm: VmTarget;
  /** Of the inventory NIC. */
  readonly mac: string;
  readonly connections: readonly TcpConnection[];
}

export interface LabSwitch {
  /** True if the VM runs, and is too old for the lab's service. */
  isOutdated(vm: VmTarget): boolean;
  /** Read-only. Null if no VM needs a switch. */
  inspect(config: SwitchConfig): Promise<SwitchObservation | null>;
  /**
   * Connects the VMs and the host, and applies their conditions. Starts a service as `LabService.start` does.
   * Idempotent. The lab works without the host link and the gateway, so each fails only if it is the `purpose`.
   * The same holds for a carrier that cannot be set. `inspect` then reports its node as pending.
   */
  connect(lock: LockCheck, config: SwitchConfig, purpose?: ConnectPurpose): Promise<Result<void>>;
  /** Resets those of the connections that the gateway has lost. The others continue. */
  probe(request: GuestConnections): Promise<void>;
  /** Terminates the service, the host link and the gateway, and deletes their files, if no VM needs them. */
  stopIfUnused(lock: LockCheck, config: SwitchConfig): Promise<Result<void>>;
  /**
   * Passes on frames until the signal aborts or the switch exits, beginning with an empty batch. Returns false at once if
   * no switch of this build responds.
   */
  capture(filter: CaptureFilter, signal: AbortSignal, onBatch: (batch: CaptureBatch) => void): Promise<boolean>;
  /** Reads these logs, once a running switch has brought them up to date. A missing log is empty. */
  readRefusals(logs: readonly string[]): Promise<readonly (readonly RefusedDestination[])[]>;
}

export type ConnectPurpose = 'host link' | 'gateway' | 'carrier' | StartPurpose | undefined;

interface StartPurpose {
  /** The VM that the caller is starting. The carriers of other starting VMs are left to their own steps. */
  readonly starting: Uuid;
  /** The VM was just launched without saved memory, so all of its NICs have a carrier. */
  readonly isNew: boolean;
}

export interface SwitchConfig {
  /** Every instance of the lab. Those that are not running or use another transport are ignored. */
  readonly members: readonly SwitchMember[];
  /** The lab's subnet if the host is to be connected to it, or else null. */
  readonly hostSubnet: string | null;
  /** The names for which the switch itself answers DNS queries. */
  readonly hosts?: HostRecords;
  /** The gateway carries no traffic to these addresses. */
  readonly serverAddresses?: readonly string[];
}

/** The IPv4 and IPv6 addresses of each full name and alias in the lab. */
export type HostRecords = Readonly<Record<string, readonly string[]>>;

export interface SwitchObservation extends SwitchStatus {
  /** The switch has other `hosts` or `serverAddresses` than the configuration, if that has them. */
  readonly isStale?: true;
}

/** Null matches all. With a node, a capture has the frames that the node sends and receives. */
export interface CaptureFilter {
  readonly node: string | null;
  readonly network: string | null;
}

export interface CaptureBatch {
  /** Whole pcap records. */
  readonly records: Uint8Array;
  readonly frames: number;
  /** The frames that the switch has left out since the last batch. */
  readonly dropped: number;
}

export interface SwitchMember {
  readonly vm: VmTarget;
  readonly conditionsOn: (network: string) => LinkConditions;
  /** The VM has just been launched, so it was not connected to an earlier switch. */
  readonly isStarting: boolean;
  /** Applies if the VM's management NIC is restricted. */
  readonly filter: OutboundFilter;
}

/** What a node reaches through the gateway. */
export interface OutboundFilter {
  /** The `vm_internet` list. Absent for an open node. */
  readonly destinations?: readonly string[];
  readonly loopbackPorts: LoopbackPorts;
  /** The file in which the switch counts the refusals. */
  readonly log: string;
}
