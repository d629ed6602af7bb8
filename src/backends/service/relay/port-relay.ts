// Accepts the TCP connections to a VM's forwarded ports and passes them to QEMU one at a time.
// QEMU's user network listens with a backlog of 1, so the kernel drops most connections of a burst that reaches it.
import { createServer, type Server, type Socket } from 'node:net';
import pLimit, { type LimitFunction } from 'p-limit';
import { ipv6Loopback, leadsToLoopback, type PortForward, wantsIpv6Loopback } from '../../../core/spec/spec.ts';
import { forwardRule } from '../../qemu/monitor/replies.ts';
import { abort, type GuestDialer, type DialTarget, join, listen } from './guest-dialer.ts';
import type { LoopbackTunnel } from './loopback-tunnel.ts';

/** Connections that follow each other within this time form a burst. */
const burstGapMs = 1_000;
/** How long each attempt in a burst waits for the guest to answer. */
const attemptTimeoutsMs = [250, 500, 1_000, 2_000];
const serverOptions = { allowHalfOpen: true, pauseOnConnect: true, noDelay: true };
/** Leaves files for connections if a node has 2,048 forwards and a process can open only 4,096 files. */
const maxIpv6Listeners = 1_024;

interface Listener extends DialTarget {
  /** Accepts the clients on ::1. Null if the forward or the host lacks that address. */
  ipv6: Server | null;
  /** Each port has its own queue, so that a slow server does not delay the others. */
  readonly enqueue: LimitFunction;
  lastPassedAtMs: number;
  /** The guest ignored every attempt for one connection, so the rest of this burst is passed without waiting. */
  isSilent: boolean;
}

export class PortRelay {
  readonly #dialer: GuestDialer;
  readonly #tunnel: LoopbackTunnel;
  /** By forward rule. */
  readonly #listeners = new Map<string, Listener>();

  constructor(dialer: GuestDialer, tunnel: LoopbackTunnel) {
    this.#tunnel = tunnel;
    this.#dialer = dialer;
  }

  /** The forwards whose ports are open. */
  get forwards(): readonly PortForward[] {
    return [...this.#listeners.values()].map(({ forward }) => forward);
  }

  /** Listens on exactly these ports, except those that are busy. Established connections continue. */
  async configure(forwards: readonly PortForward[]): Promise<void> {
    const wanted = new Map(forwards.map((forward) => [forwardRule(forward), forward]));
    for (const [rule, listener] of this.#listeners) {
      // A forward to port 22 uses QEMU's SSH port, which the SSH router may have taken over.
      listener.qemuPort = null;
      if (wanted.has(rule)) continue;
      listener.ipv6?.close();
      listener.server.close();
      this.#listeners.delete(rule);
    }
    for (const [rule, forward] of wanted) {
      const listener = this.#listeners.get(rule) ?? (await this.#listen(forward));
      if (listener !== null) this.#listeners.set(rule, listener);
    }
  }

  /** Null if the port is busy on either address, because `localhost` must not lead to another program. */
  async #listen(forward: PortForward): Promise<Listener | null> {
    const server = createServer(serverOptions);
    const listener: Listener = {
      forward,
      server,
      ipv6: null,
      qemuPort: null,
      enqueue: pLimit(1),
      lastPassedAtMs: -Infinity,
      isSilent: false,
    };
    this.#accept(server, listener);
    if ((await listen(server, forward.hostAddress, forward.hostPort)) !== null) return null;
    if (!wantsIpv6Loopback(forward) || this.#listeners.size >= maxIpv6Listeners) return listener;
    const ipv6 = this.#accept(createServer(serverOptions), listener);
    const errorCode = await listen(ipv6, ipv6Loopback, forward.hostPort);
    if (errorCode === null) listener.ipv6 = ipv6;
    if (errorCode !== 'EADDRINUSE') return listener;
    server.close();
    return null;
  }

  #accept(server: Server, listener: Listener): Server {
    const { forward } = listener;
    return server.on('connection', (client) => {
      client.on('error', () => undefined);
      if (leadsToLoopback(forward)) void this.#tunnel.pass(client, forward);
      else void listener.enqueue(() => this.#pass(client, listener));
    });
  }

  async #pass(client: Socket, listener: Listener): Promise<void> {
    const isInBurst = performance.now() - listener.lastPassedAtMs < burstGapMs;
    if (!isInBurst) listener.isSilent = false;
    const answered = isInBurst && !listener.isSilent ? await this.#connectUntilAnswered(listener) : null;
    const qemu = answered ?? (await this.#dialer.connect(listener))?.socket;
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
      const attempt = await this.#dialer.connect(listener);
      if (attempt === null) return null;
      if (await this.#dialer.awaitAnswer(attempt, timeoutMs)) return attempt.socket;
      abort(attempt.socket);
    }
    listener.isSilent = true;
    return null;
  }
}
