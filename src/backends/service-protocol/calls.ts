// The calls that a lab's service answers on its socket. Each connection carries one request and one reply.
import { join } from 'node:path';
import type { Uuid } from '../../core/base/primitives.ts';
import type { AutoPortList, GuestConnections } from '../../ports/network.ts';
import type { WatcherConfig, WatcherReport } from '../../ports/shares.ts';
import type { RelayConfig, RelayState } from './relay.ts';
import type { PortFilter, SwitchState } from './switch.ts';

declare const PADDOCK_SERVICE_BUILD: string;

/** The hash of the service's bundles, which the build inserts. A service ignores the requests of every other build. */
export function serviceBuild(): string {
  return PADDOCK_SERVICE_BUILD;
}

/** Precedes the socket on the service's command line. The pair identifies the process. */
export const serviceFlag = '--paddock-service';

/** `directory` is the lab's runtime directory. */
export function serviceSocket(directory: string): string {
  return join(directory, 'service.ctl');
}

interface OfVm {
  readonly uuid: Uuid;
}

/** The service stays connected to a monitor of the VM, and releases the VM when that monitor closes. */
export interface VmAccess extends OfVm {
  readonly monitor: string;
  /** Receives the problems of the VM's relay and watcher. */
  readonly log: string;
}

export interface ServiceState {
  readonly pid: number;
  /** Null until the switch is configured. */
  readonly network: SwitchState | null;
  readonly relayed: readonly Uuid[];
  readonly watched: readonly Uuid[];
  readonly autoHostPorts: readonly number[];
}

/** A call about a relay or a watcher that does not exist returns null. An exception is logged, and becomes the reply's `error`. */
export interface Calls {
  /** Also brings the logs of refusals up to date. */
  inspect(request: object): ServiceState;
  /** Replaces the configuration. The result lists only the connected ports. */
  configureSwitch(request: SwitchState): SwitchState;
  /** Makes a guest send a segment on each connection, which a gateway that does not know the connection resets. */
  probe(request: Omit<GuestConnections, 'vm'> & { readonly nic: string }): null;
  /** Turns the connection into a capture, instead of a reply. */
  capture(request: PortFilter): null;
  configureRelay(request: { readonly vm: VmAccess; readonly config: RelayConfig }): Promise<RelayState>;
  inspectRelay(request: OfVm): RelayState | null;
  /** `script` is the watcher's bundle in the caller's installation, which outlasts the service's own. */
  startWatcher(request: {
    readonly vm: VmAccess;
    readonly config: WatcherConfig;
    readonly script: string;
  }): Promise<null>;
  askWatcher(
    request: OfVm & { readonly method: 'hold' | 'prepare' | 'inspect'; readonly pid: number },
  ): Promise<WatcherReport | null>;
  stopWatcher(request: OfVm): Promise<null>;
  /** Waits a limited time for a list that is not the one with this time. */
  listAutoPorts(request: OfVm & { readonly knownAtMs: number | null }): Promise<AutoPortList | null>;
  /** Frees the VM's host ports, and ends its watcher. */
  release(request: OfVm): Promise<null>;
  /** False if a VM still has a relay or a watcher. */
  exitIfUnused(request: object): boolean;
}

export type RequestOf<Name extends keyof Calls> = Parameters<Calls[Name]>[0];
export type ResultOf<Name extends keyof Calls> = Awaited<ReturnType<Calls[Name]>>;

/** The socket is private, so a message with this build's hash comes from this code and needs no further check. */
export interface Message {
  readonly protocol: string;
  readonly name?: keyof Calls;
  /** The request or the result. */
  readonly value?: unknown;
  readonly error?: string;
}

export const maxPortWaitMs = 20_000;

/** How long the service waits for a watcher's thread. A guest that does not answer delays the first three. */
export const watcherTimeoutsMs = {
  hold: 35_000,
  prepare: 10_000,
  inspect: 25_000,
  start: 20_000,
  // A thread that waits for a file system which hangs must not delay the service's own work.
  declare: 4_000,
  noteVmEvent: 4_000,
  close: 4_000,
} as const;
