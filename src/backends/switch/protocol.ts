// The messages on the control socket of the switch. A switch can outlive an upgrade of Paddock, so fields may be added
// but not changed. The checks avoid zod to keep the switch's bundle small.
import type { LinkConditions } from '../../core/state/network-faults.ts';

/** Precedes the control socket on the switch's command line. The pair identifies the process. */
export const controlFlag = '--paddock-switch';

export interface PortConfig extends LinkConditions {
  /** The Unix socket on which the VM listens. */
  readonly socket: string;
}

/** A request with `ports` replaces the configuration. Every reply lists the connected ports. */
export interface Message {
  readonly ports?: readonly PortConfig[];
}

export function parseMessage(value: unknown): Message | null {
  if (typeof value !== 'object' || value === null) return null;
  const { ports } = value as { readonly ports?: unknown };
  if (ports === undefined) return {};
  return Array.isArray(ports) && ports.every(isPortConfig) ? { ports } : null;
}

function isPortConfig(value: unknown): value is PortConfig {
  const { socket, partition, delayMs, lossPercent } = (value ?? {}) as Record<string, unknown>;
  return (
    typeof socket === 'string' && socket.startsWith('/') && [partition, delayMs, lossPercent].every(Number.isFinite)
  );
}
