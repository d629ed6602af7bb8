// Accepts the TCP connections to a VM's forwarded ports and passes them to QEMU one at a time.
// QEMU's user network listens with a backlog of 1, so the kernel drops most connections of a burst that reaches it.
import { createServer, type Socket } from 'node:net';
import pLimit, { type LimitFunction } from 'p-limit';
import { leadsToLoopback, type PortForward } from '../../core/spec/spec.ts';
import { forwardRule } from '../qemu/monitor/replies.ts';
import { abort, type GuestDialer, type DialTarget, join, listen } from './guest-dialer.ts';
import type { LoopbackTunnel } from './loopback-tunnel.ts';

/** Connections that follow each other within this time form a burst. */
const burstGapMs = 1_000;
/** How long each attempt in a burst waits for the guest to answer. */
const attemptTimeoutsMs = [250, 500, 1_000, 2_000];

interface Listener extends DialTarget {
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
      listener.server.close();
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
    server.on('connection', (client) => {
      client.on('error', () => undefined);
      if (leadsToLoopback(forward)) void this.#tunnel.pass(client, forward);
      else void listener.enqueue(() => this.#pass(client, listener));
    });
    return (await listen(server, forward.hostAddress, forward.hostPort)) ? listener : null;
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
