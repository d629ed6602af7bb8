// The ports with which an operation reaches guests, or lets the user's OpenSSH reach them.
import type { NodeName, Uuid } from '../../core/base/primitives.ts';
import type { Result } from '../../core/errors/result.ts';
import type { PortForward } from '../../core/spec/spec.ts';
import type { GuestOutput, GuestTarget } from '../../ports/guest.ts';
import type { SshConfigFiles } from '../../ports/host.ts';
import type { AutoPortList } from '../../ports/network.ts';
import type { Layout, StateStore } from '../../ports/state.ts';
import type { EnginePorts } from '../runtime/ports.ts';

export interface NodeQuery {
  /** A node, or a group with one member. Null selects the control node, or the only node. */
  readonly node: string | null;
  /** The calling command, for error messages. */
  readonly command: string;
}

/** What a session with a guest needs on the user's machine. The lab itself may be on a server. */
export interface GuestAccess extends Pick<EnginePorts, 'guest' | 'events' | 'clock' | 'resources' | 'home' | 'layout'> {
  findGuest(query: NodeQuery & { readonly signal: AbortSignal }): Promise<Result<GuestTarget>>;
  /** Waits a limited time for a change of the node's `vm_auto_ports`. Null if they are not served. */
  awaitPorts(
    uuid: Uuid,
    wait: { readonly knownAtMs: number; readonly signal: AbortSignal },
  ): Promise<AutoPortList | null>;
  /** Makes the ports of a remote lab reachable on this machine, and returns them with their local numbers. */
  mirrorPorts?(node: NodeName, ports: readonly PortForward[]): Promise<readonly PortForward[]>;
  /** A lab that cannot be read has no nodes. */
  overview(): Promise<LabOverview>;
  /** Warns about the ports of the host that the node was refused since this time. Absent for a remote lab. */
  explainRefusals?(node: NodeName, since: string): Promise<void>;
}

export interface LabOverview {
  /** The control node comes first. */
  readonly nodes: readonly string[];
  /** The version of the state. */
  readonly version: number | null;
  readonly hasOpenOperation: boolean;
}

export interface SshConfigPorts {
  readonly layout: Layout;
  readonly store: StateStore;
  readonly sshConfig: SshConfigFiles;
}

export interface NodeOutput extends GuestOutput {
  readonly node: NodeName;
  /** The number of selected nodes. */
  readonly nodeCount: number;
}
