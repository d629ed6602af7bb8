// The configuration of the switch, as the lab's service gets and reports it.
import type { LinkConditions } from '../../core/state/network-faults.ts';
import type { HostRecords, OutboundFilter } from '../../ports/network.ts';

export interface PortConfig extends Omit<LinkConditions, 'carrier'> {
  /** The Unix socket on which the VM listens. */
  readonly socket: string;
  /** Absent for the inventory network. */
  readonly network?: string;
  /** Selects the port for a capture or a cut. */
  readonly node?: string;
  /** Marks an uplink, which does not keep the switch alive. The switch ends the link through this monitor. */
  readonly hostMonitor?: string;
  /** Marks the gateway's own port, and the NICs that route through it. A `refused` NIC gets only what its filter passes. */
  readonly gateway?: 'self' | 'allowed' | 'refused';
  readonly filter?: OutboundFilter;
  /** On the gateway's own port: the IPv4 addresses that no node may reach through it. */
  readonly blocked?: readonly string[];
  /** The NIC's actual carrier, absent if it is up. The switch only stores this and reports it back. */
  readonly carrier?: 'down' | 'unknown';
}

/** Null matches every port. The inventory network is the empty string. */
export interface PortFilter {
  readonly node: string | null;
  readonly network: string | null;
}

/** Asks for a login link, which replaces the NIC's previous link for the same protocol. */
export interface LoginRequest {
  /** The socket of the NIC's port. */
  readonly nic: string;
  /** An IPv4 address of the NIC. */
  readonly address: string;
  /** The relay listens here. */
  readonly socket: string;
  /** Asks for a link that carries UDP forwards instead. */
  readonly protocol?: 'udp';
}

/** The switch connects to the relay within this time, or not at all. */
export const loginLinkTimeoutMs = 2_000;

export interface SwitchState {
  readonly ports: readonly PortConfig[];
  readonly hosts: HostRecords;
}

export function usesGateway({ gateway, filter }: PortConfig): boolean {
  return (
    gateway === 'allowed' ||
    (filter !== undefined && (filter.destinations?.length !== 0 || filter.loopbackPorts.length > 0))
  );
}

/** A monitor serves one client at a time, so an uplink has a second monitor for its watchdog. */
export function watchdogMonitor(monitor: string): string {
  return `${monitor.replace(/\.mon$/u, '')}.end`;
}
