// The messages on the control socket of the switch. A switch can outlive an upgrade of Paddock, so fields may be added
// but not changed. The checks avoid zod to keep the switch's bundle small.
import type { LinkConditions } from '../../core/state/network-faults.ts';

/** Precedes the control socket on the switch's command line. The pair identifies the process. */
export const controlFlag = '--paddock-switch';

/** Level 1, which a reply does not name, knows only the inventory network. Level 2 adds the other networks. */
export const featureLevel = 2;

export interface PortConfig extends LinkConditions {
  /** The Unix socket on which the VM listens. */
  readonly socket: string;
  /** Absent for the inventory network. */
  readonly network?: string;
}

/** A request with `ports` replaces the configuration. Every reply lists the connected ports. */
export interface Message {
  readonly ports?: readonly PortConfig[];
  readonly level?: number;
}

/** A switch ignores the fields of a higher level, and would join all networks. */
export function requiredLevel(ports: readonly PortConfig[]): number {
  return ports.some(({ network }) => network !== undefined) ? 2 : 1;
}

export function parseMessage(value: unknown): Message | null {
  if (typeof value !== 'object' || value === null) return null;
  const { ports, level } = value as Record<string, unknown>;
  const message = typeof level === 'number' ? { level } : {};
  if (ports === undefined) return message;
  return Array.isArray(ports) && ports.every(isPortConfig) ? { ...message, ports } : null;
}

function isPortConfig(value: unknown): value is PortConfig {
  const { socket, network = '', partition, delayMs, lossPercent } = (value ?? {}) as Record<string, unknown>;
  return (
    typeof socket === 'string' &&
    socket.startsWith('/') &&
    typeof network === 'string' &&
    [partition, delayMs, lossPercent].every(Number.isFinite)
  );
}
