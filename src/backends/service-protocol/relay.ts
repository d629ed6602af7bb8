// The configuration of a VM's relay, as the lab's service gets and reports it.
import type { PortForward } from '../../core/spec/spec.ts';
import type { ForwardLogin, SshRoute } from '../../ports/backend.ts';
import type { LoginRequest } from './switch.ts';

export interface RelayConfig {
  readonly forwards: readonly PortForward[];
  readonly ssh?: SshRoute | undefined;
  readonly inventory?: InventoryAccess | undefined;
  /** For UDP forwards. */
  readonly datagrams?: InventoryAccess | undefined;
  /** For the forwards to the guest's loopback interface. */
  readonly login?: ForwardLogin | undefined;
}

export interface RelayState {
  /** The forwards whose ports are open. */
  readonly forwards: readonly PortForward[];
  /** Null if the relay does not serve the SSH port. */
  readonly ssh: SshRoute | null;
  /** Logins currently go through the inventory NIC. */
  readonly usesFallback: boolean;
  /** The ports on the guest's loopback interface that have reached their limit of connections. */
  readonly fullPorts: readonly number[];
}

/** How the relay reaches the VM's inventory NIC. It stays the same for as long as the VM runs. */
export interface InventoryAccess {
  readonly emulator: string;
  readonly login: LoginRequest;
}
