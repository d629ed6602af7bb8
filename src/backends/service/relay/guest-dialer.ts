// Opens connections to the ports of a guest through QEMU's user network, one at a time.
import { once } from 'node:events';
import { connect, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import pLimit from 'p-limit';
import type { PortForward } from '../../../core/spec/spec.ts';
import { errorCodeOrText } from '../../process/runtime-files.ts';
import type { QmpClient } from '../../qemu/monitor/qmp.ts';
import {
  forwardRule,
  guestEndpoint,
  readForwards,
  readTcpSockets,
  type TcpSockets,
} from '../../qemu/monitor/replies.ts';

export const loopback = '127.0.0.1';
/** The kernel lowers this to its own limit. */
const backlog = 4096;
const qemuTimeoutMs = 60_000;
const pollIntervalMs = 5;
/**
 * Each turn of QEMU's main loop polls its sockets, runs at most one command, and then accepts the connections that the poll
 * found. On a busy host, two commands can therefore run before QEMU accepts a connection that is older than both.
 */
const listingsUntilAccepted = 3;

export interface DialTarget {
  readonly forward: PortForward;
  /** Accepts the clients of the forward. */
  readonly server: Server;
  /** QEMU's loopback port for the same guest port. Opened by the first connection, so an idle range takes no ports. */
  qemuPort: number | null;
}

export interface Attempt {
  readonly socket: Socket;
  /** QEMU's file descriptor for the connection. Null if the guest has already answered. */
  readonly descriptor: number | null;
}

export type Dialer = Pick<GuestDialer, 'connect' | 'awaitAnswer' | 'log'>;

export class GuestDialer {
  readonly log: (problem: string) => void;
  readonly #monitor: QmpClient;
  readonly #enqueue = pLimit(1);
  readonly #netdev: string;

  constructor(monitor: QmpClient, log: (problem: string) => void, netdev = 'management') {
    this.log = log;
    this.#netdev = netdev;
    this.#monitor = monitor;
  }

  /** A refusal is an answer too. */
  async awaitAnswer({ descriptor }: Attempt, timeoutMs: number): Promise<boolean> {
    if (descriptor === null) return true;
    const deadlineMs = performance.now() + timeoutMs;
    do {
      await sleep(pollIntervalMs);
      if (!(await this.#listSockets()).unanswered.includes(descriptor)) return true;
    } while (performance.now() < deadlineMs);
    return false;
  }

  connect(guestPort: DialTarget): Promise<Attempt | null> {
    return this.#enqueue(async () => {
      // A forward that was removed while the client waited must not be opened in QEMU again.
      if (guestPort.server.listening) guestPort.qemuPort ??= await this.#openQemuPort(guestPort.forward);
      const earlier = await this.#listSockets();
      const socket = guestPort.qemuPort === null ? null : await connectToQemu(guestPort.qemuPort);
      if (socket === null) {
        guestPort.qemuPort = null;
        return null;
      }
      return { socket, descriptor: await this.#awaitAccept(earlier) };
    });
  }

  /** Returns the descriptor of the new connection, or null if the guest has answered. QEMU's backlog then has room again. */
  async #awaitAccept(earlier: TcpSockets): Promise<number | null> {
    for (let listing = 0; listing < listingsUntilAccepted; listing += 1) {
      const { all, unanswered } = await this.#listSockets();
      const descriptor = unanswered.find((each) => !earlier.unanswered.includes(each));
      if (descriptor !== undefined) return descriptor;
      if (all.some((each) => !earlier.all.includes(each))) break;
    }
    return null;
  }

  async #listSockets(): Promise<TcpSockets> {
    return readTcpSockets(await this.#runHmp('info usernet'));
  }

  /** Reuses the port that QEMU has for this guest port, which an earlier relay may have opened. */
  async #openQemuPort(forward: PortForward): Promise<number | null> {
    const existing = await this.#findQemuPort(forward);
    if (existing !== null) return existing;
    const rule = forwardRule({ ...forward, hostAddress: loopback, hostPort: 0 });
    // hostfwd_add prints nothing on success.
    const problem = (await this.#runHmp(`hostfwd_add ${this.#netdev} ${rule}`)).trim();
    if (problem !== '') this.log(problem);
    return this.#findQemuPort(forward);
  }

  async #findQemuPort(forward: PortForward): Promise<number | null> {
    const open = readForwards(await this.#runHmp('info usernet'));
    return open.find((each) => guestEndpoint(each) === guestEndpoint(forward))?.hostPort ?? null;
  }

  async #runHmp(line: string): Promise<string> {
    const request = { arguments: { 'command-line': line }, timeoutMs: qemuTimeoutMs };
    const reply = await this.#monitor.execute('human-monitor-command', request);
    if (reply.ok) return typeof reply.value === 'string' ? reply.value : '';
    this.log(`QEMU did not run "${line}" (${reply.error.detail})`);
    return '';
  }
}

async function connectToQemu(port: number): Promise<Socket | null> {
  const socket = connect({ host: loopback, port, allowHalfOpen: true, noDelay: true }).on('error', () => undefined);
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(qemuTimeoutMs) });
    return socket;
  } catch {
    socket.destroy();
    return null;
  }
}

/** Each direction ends on its own, and is read only as fast as the other socket is written. An error ends both. */
export function join(client: Socket, qemu: Socket): void {
  if (client.destroyed || qemu.destroyed) {
    abort(client);
    abort(qemu);
    return;
  }
  for (const [from, to] of [
    [client, qemu],
    [qemu, client],
  ] as const) {
    from.pipe(to);
    from.on('error', () => {
      abort(to);
    });
  }
}

/** A reset tells the peer that the stream is incomplete. Node cannot reset a socket that it is shutting down. */
export function abort(socket: Socket): void {
  if (socket.destroyed || socket.writableEnded) socket.destroy();
  else socket.resetAndDestroy();
}

/** Returns the code of the error, or null once the server listens. */
export function listen(server: Server, host: string, port: number): Promise<string | null> {
  // A failed accept, as at the open-file limit, affects only that connection.
  server.on('error', () => undefined).listen({ host, port, backlog });
  return once(server, 'listening').then(() => null, errorCodeOrText);
}
