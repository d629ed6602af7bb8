// Accepts the TCP connections to a VM's forwarded ports and passes them to QEMU one at a time.
// QEMU's user network listens with a backlog of 1, so the kernel drops most connections of a burst that reaches it.
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import pLimit, { type LimitFunction } from 'p-limit';
import type { PortForward } from '../../core/spec/spec.ts';
import type { QmpClient } from '../qemu/monitor/qmp.ts';
import { forwardRule, guestEndpoint, readForwards, readUnanswered } from '../qemu/monitor/replies.ts';

const loopback = '127.0.0.1';
/** The kernel lowers this to its own limit. */
const backlog = 4096;
const qemuTimeoutMs = 60_000;
/** Connections that follow each other within this time form a burst. */
const burstGapMs = 1_000;
/** How long each attempt in a burst waits for the guest to answer. */
const attemptTimeoutsMs = [250, 500, 1_000, 2_000];
const pollIntervalMs = 5;

interface Listener {
  readonly forward: PortForward;
  readonly server: Server;
  /** QEMU's loopback port for the same guest port. Opened by the first connection, so an idle range takes no ports. */
  qemuPort: number | null;
  /** Each port has its own queue, so that a slow server does not delay the others. */
  readonly enqueue: LimitFunction;
  lastPassedAtMs: number;
  /** The guest ignored every attempt for one connection, so the rest of this burst is passed without waiting. */
  isSilent: boolean;
}

interface Attempt {
  readonly socket: Socket;
  /** QEMU's file descriptor for the connection. Null if the guest has already answered. */
  readonly descriptor: number | null;
}

export class PortRelay {
  readonly #monitor: QmpClient;
  /** By forward rule. */
  readonly #listeners = new Map<string, Listener>();
  readonly #enqueue = pLimit(1);
  readonly #logged = new Set<string>();

  constructor(monitor: QmpClient) {
    this.#monitor = monitor;
  }

  /** The forwards whose ports are open. */
  get forwards(): readonly PortForward[] {
    return [...this.#listeners.values()].map(({ forward }) => forward);
  }

  /** Listens on exactly these ports, except those that are busy. Established connections continue. */
  async configure(forwards: readonly PortForward[]): Promise<void> {
    const wanted = new Map(forwards.map((forward) => [forwardRule(forward), forward]));
    for (const [rule, { server }] of this.#listeners) {
      if (wanted.has(rule)) continue;
      server.close();
      this.#listeners.delete(rule);
    }
    for (const [rule, forward] of wanted) {
      const listener = this.#listeners.get(rule) ?? (await this.#listen(forward));
      if (listener !== null) this.#listeners.set(rule, listener);
    }
  }

  async #listen(forward: PortForward): Promise<Listener | null> {
    const server = createServer({ allowHalfOpen: true, pauseOnConnect: true, noDelay: true });
    const listener: Listener = {
      forward,
      server,
      qemuPort: null,
      enqueue: pLimit(1),
      lastPassedAtMs: -Infinity,
      isSilent: false,
    };
    // A failed accept, as at the open-file limit, affects only that connection.
    server.on('error', () => undefined);
    server.on('connection', (client) => {
      client.on('error', () => undefined);
      void listener.enqueue(() => this.#pass(client, listener));
    });
    server.listen({ host: forward.hostAddress, port: forward.hostPort, backlog });
    return once(server, 'listening').then(
      () => listener,
      () => null,
    );
  }

  async #pass(client: Socket, listener: Listener): Promise<void> {
    const isInBurst = performance.now() - listener.lastPassedAtMs < burstGapMs;
    if (!isInBurst) listener.isSilent = false;
    const answered = isInBurst && !listener.isSilent ? await this.#connectUntilAnswered(listener) : null;
    const qemu = answered ?? (await this.#connect(listener))?.socket;
    if (qemu === undefined) abort(client);
    else join(client, qemu);
    listener.lastPassedAtMs = performance.now();
  }

  /**
   * A guest ignores a connection while its server's backlog is full, and QEMU asks again only after 6 s and more. A new
   * connection asks at once. No data has been passed yet, so an abandoned attempt loses nothing.
   */
  async #connectUntilAnswered(listener: Listener): Promise<Socket | null> {
    for (const timeoutMs of attemptTimeoutsMs) {
      const attempt = await this.#connect(listener);
      if (attempt === null) return null;
      if (await this.#awaitAnswer(attempt, timeoutMs)) return attempt.socket;
      abort(attempt.socket);
    }
    listener.isSilent = true;
    return null;
  }

  /** A refusal is an answer too. */
  async #awaitAnswer({ descriptor }: Attempt, timeoutMs: number): Promise<boolean> {
    if (descriptor === null) return true;
    const deadlineMs = performance.now() + timeoutMs;
    while (performance.now() < deadlineMs) {
      await sleep(pollIntervalMs);
      if (!(await this.#listUnanswered()).includes(descriptor)) return true;
    }
    return false;
  }

  #connect(listener: Listener): Promise<Attempt | null> {
    return this.#enqueue(async () => {
      // A forward that was removed while the client waited must not be opened in QEMU again.
      if (listener.server.listening) listener.qemuPort ??= await this.#openQemuPort(listener.forward);
      const earlier = await this.#listUnanswered();
      const socket = listener.qemuPort === null ? null : await connectToQemu(listener.qemuPort);
      if (socket === null) {
        listener.qemuPort = null;
        return null;
      }
      // QEMU runs commands in the loop that also accepts connections, so its backlog has room once it has replied.
      const unanswered = await this.#listUnanswered();
      return { socket, descriptor: unanswered.find((each) => !earlier.includes(each)) ?? null };
    });
  }

  async #listUnanswered(): Promise<readonly number[]> {
    return readUnanswered(await this.#runHmp('info usernet'));
  }

  /** Reuses the port that QEMU has for this guest port, which an earlier relay may have opened. */
  async #openQemuPort(forward: PortForward): Promise<number | null> {
    const existing = await this.#findQemuPort(forward);
    if (existing !== null) return existing;
    const rule = forwardRule({ ...forward, hostAddress: loopback, hostPort: 0 });
    // hostfwd_add prints nothing on success.
    const problem = (await this.#runHmp(`hostfwd_add management ${rule}`)).trim();
    if (problem !== '') this.#log(problem);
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
    this.#log(`QEMU did not run "${line}" (${reply.error.detail})`);
    return '';
  }

  /** A client sees only a reset, so the cause goes to QEMU's log. Each text goes there once, which limits the log. */
  #log(problem: string): void {
    if (!this.#logged.has(problem)) process.stderr.write(`port relay: ${problem}\n`);
    this.#logged.add(problem);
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
function join(client: Socket, qemu: Socket): void {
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
function abort(socket: Socket): void {
  if (socket.destroyed || socket.writableEnded) socket.destroy();
  else socket.resetAndDestroy();
}
