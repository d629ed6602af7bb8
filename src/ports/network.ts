// The interfaces through which the engine inspects the host's network devices and supervises a lab's switch.
import type { Result } from '../core/errors/result.ts';
import type { HostNetworkState } from '../core/network/bridge.ts';
import type { SwitchStatus } from '../core/report/reports.ts';
import type { MulticastGroup } from '../core/spec/devices.ts';
import type { LinkConditions } from '../core/state/network-faults.ts';
import type { LockCheck } from '../core/state/permits.ts';
import type { VmTarget } from './backend.ts';

export interface HostNetwork {
  /** Reads the devices and IPv4 routes without root. Fails with `bridge_unsupported` on a host other than Linux. */
  inspect(): Promise<Result<HostNetworkState>>;
}

/** Methods take every instance of the lab, and ignore those that are not running or use another transport. */
export interface LabSwitch {
  /** True if a running VM is on this multicast group instead of a switch. */
  isMulticastInUse(group: MulticastGroup): boolean;
  /** Read-only. Null if no VM needs a switch. */
  inspect(members: readonly SwitchMember[]): Promise<SwitchStatus | null>;
  /** Connects the VMs and applies their conditions. Starts a switch unless a recent enough one responds. Idempotent. */
  connect(lock: LockCheck, members: readonly SwitchMember[]): Promise<Result<void>>;
  /** Terminates the switch and deletes its files if no VM needs it. */
  stopIfUnused(lock: LockCheck, members: readonly SwitchMember[]): Promise<Result<void>>;
}

export interface SwitchMember {
  readonly vm: VmTarget;
  readonly conditionsOn: (network: string) => LinkConditions;
  /** The VM has just been launched, so it was not connected to an earlier switch. */
  readonly isStarting: boolean;
}
