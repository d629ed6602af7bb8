// The context of an operation: everything that it needs and that cannot be part of a request.
import type { CommandFormatter } from '../core/errors/classes.ts';
import { type Failure, ok, type Result } from '../core/errors/result.ts';
import type { RecordedEvent } from '../core/state/model.ts';
import type { GuestAccess, NodeOutput, SshConfigPorts } from '../engine/guests/guest-access.ts';
import type { ListedVm } from '../ports/backend.ts';
import type { StateStore } from '../ports/state.ts';
import type { Environment, LabPorts, ReadOnlyPorts, SelectedLab } from './environment.ts';

/** Ports are built on demand. They carry the caller's event sink, approver and streams. */
export interface OperationContext extends Pick<Environment, 'env' | 'cwd' | 'signal'> {
  /** For an operation that opens labs or servers by itself, such as `list`. */
  readonly environment: Environment;
  /** The values of `--lab` and `--remote`, for an operation that makes its own selection. Only a command line has them. */
  readonly labOptions?: { readonly lab: string | null; readonly remote: string | null };
  /** Adds the user's options to a command that a question suggests. */
  readonly formatCommand?: CommandFormatter;
  readonly readOnlyPorts: () => Result<ReadOnlyPorts>;
  readonly sshConfigPorts: () => Result<SshConfigPorts>;
  readonly ports: () => Promise<Result<LabPorts>>;
  /** The selected lab. Absent if the selection failed. */
  readonly selected?: SelectedLab | undefined;
  /** The context of another lab on this machine, for a command that creates it. */
  readonly contextOf: (
    lab: SelectedLab,
    changes?: Partial<Pick<Environment, 'env' | 'cwd' | 'fetchDirectory' | 'signal' | 'openEvents'>>,
  ) => OperationContext;
  /** Receives the output of a command that runs on several nodes. The result then omits the output. */
  readonly onOutput?: OutputSink;
  /** Receives the additions to a log that an operation follows. */
  readonly onLog?: (addition: LogAddition) => Promise<void>;
  /** Receives the next part of a packet capture. Returns false if it was not written, which ends the capture. */
  readonly onCapture?: (bytes: Uint8Array) => Promise<boolean>;
  /** Tells a person at once what is about to happen. Absent for structured output. */
  readonly onNotice?: (text: string) => void;
  /** Called when the proxy accepts connections. */
  readonly onListening?: (proxy: { readonly node: string; readonly port: number }) => Promise<void>;
  /** Called when the tunnel accepts connections for a forward. */
  readonly onTunnel?: (tunnel: OpenTunnel) => Promise<void>;
  /** Set if the lab is on a server. The table of operations then passes every call here. */
  readonly remote?: RemoteCalls;
  /** Set by `readingStateOnce`. */
  readonly readsStateOnce?: true;
  /** Reaches the guests of a remote lab from this machine. */
  readonly guestAccess?: GuestAccess;
  /** Lets the summaries of one `list` share a search of the host's processes, and the time that guests have to answer. */
  readonly listing?: { vms?: readonly ListedVm[]; deadline?: AbortSignal };
}

export interface RemoteCalls {
  run(operation: string, request: unknown, context: OperationContext): Promise<Result<unknown>>;
  /** Updates this machine's files after a command that may have changed the nodes. */
  finish(command: string, context: OperationContext): Promise<readonly Failure[]>;
  /** Ends the worker on the server. The end of this process does the same. */
  close(): Promise<void>;
}

export interface OpenTunnel {
  readonly node: string;
  readonly guestPort: number;
  readonly serverPort: number;
  readonly localPort: number;
}

export type LogAddition = { readonly text: string } | { readonly events: readonly RecordedEvent[] };

export type OutputSink = (output: NodeOutput) => Promise<void>;

/** Runs `run` with every port, or fails if the ports cannot be built. */
export async function withPorts<T>(
  context: OperationContext,
  run: (ports: LabPorts) => Promise<Result<T>>,
): Promise<Result<T>> {
  const ports = await context.ports();
  return ports.ok ? run(ports.value) : ports;
}

/**
 * Answers the engine's first read of the state with the read that resolved the group names. Not for an operation that
 * changes the lab, because its first read may be under the lock.
 */
export function readingStateOnce<Context extends OperationContext>(context: Context): Context {
  // A second layer would answer the engine's second read with the same state.
  if (context.readsStateOnce === true) return context;
  let earlier: ReturnType<StateStore['read']> | undefined;
  return {
    ...context,
    readsStateOnce: true,
    readOnlyPorts() {
      const ports = context.readOnlyPorts();
      if (!ports.ok) return ports;
      const { store } = ports.value;
      return ok({ ...ports.value, store: withRead(store, () => (earlier ??= store.read())) });
    },
    async ports() {
      const ports = await context.ports();
      if (!ports.ok) return ports;
      const { store } = ports.value;
      const read: StateStore['read'] = () => {
        const state = earlier ?? store.read();
        earlier = undefined;
        return state;
      };
      return ok({ ...ports.value, store: withRead(store, read) });
    },
  };
}

/** A spread would lose the methods of a store that is a class instance. */
function withRead(store: StateStore, read: StateStore['read']): StateStore {
  return new Proxy(store, {
    get(target, key): unknown {
      if (key === 'read') return read;
      const member: unknown = Reflect.get(target, key);
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });
}

/** A caller that receives the output as it arrives gets none in the report. */
export function outputOptions({ signal, onOutput }: OperationContext) {
  return onOutput === undefined ? { signal } : { signal, onOutput, maxOutputCharacters: 0 };
}
