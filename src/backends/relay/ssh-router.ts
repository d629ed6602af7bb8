// Serves the SSH port of a node whose server can move. Each connection goes to the guest port that answers with the
// node's host key, so the clients keep one address and need no knowledge of the move.
import { createServer, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { SshRoute } from '../../ports/backend.ts';
import { abort, type Attempt, type GuestDialer, type DialTarget, join, listen, loopback } from './guest-dialer.ts';
import { lacksHostKey, peekBanner, scanHostKey } from './ssh-probes.ts';

/** A guest whose network is up accepts or refuses a connection within this time, unless a firewall drops it. */
const answerTimeoutMs = 1_000;
/** How long the other ports have to identify themselves after a client has been served. */
const lateBannerTimeoutMs = 5_000;
/** At boot, another server can start this much earlier than the node's. */
const otherServerGraceMs = 60_000;

interface Candidate extends DialTarget {
  /**
   * The banner, and the preferred ports that were open, when this port showed the node's key. The key is not checked
   * again until either differs, because a check costs a key exchange, for which OpenSSH also penalizes the client.
   */
  verifiedAs: string | null;
  /** Concurrent clients share one check. */
  scan: Promise<string | null> | null;
}

/** The search for the server of one client. */
interface Search {
  readonly client: Socket;
  readonly attempts: Map<Candidate, Attempt>;
  /** The SSH servers that have another host key. */
  readonly others: Candidate[];
  chosen: Socket | null;
}

export class SshRouter {
  readonly route: SshRoute;
  readonly #dialer: GuestDialer;
  readonly #server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => void this.#serve(client));
  readonly #candidates: readonly Candidate[];
  #lastVerified: Candidate | null;
  #firstMismatchMs: number | null = null;

  /** `previous` is the router that this one replaces. It knows where a changed host key would appear. */
  constructor(dialer: GuestDialer, route: SshRoute, previous: SshRouter | null = null) {
    this.route = route;
    this.#dialer = dialer;
    this.#candidates = route.guestPorts.map((guestPort) => ({
      forward: { hostAddress: loopback, hostPort: route.hostPort, guestPort },
      server: this.#server,
      qemuPort: null,
      verifiedAs: null,
      scan: null,
    }));
    const lastPort = previous === null ? undefined : previous.#lastVerified?.forward.guestPort;
    this.#lastVerified = this.#candidates.find(({ forward }) => forward.guestPort === lastPort) ?? null;
  }

  /** Returns false if the port is busy. */
  open(): Promise<boolean> {
    return listen(this.#server, loopback, this.route.hostPort);
  }

  /** Established connections continue. */
  close(): void {
    this.#server.close();
  }

  async #serve(client: Socket): Promise<void> {
    const search: Search = { client, attempts: new Map(), others: [], chosen: null };
    client.on('error', () => {
      abandonAttempts(search);
    });
    const trials: Promise<void>[] = [];
    for (const candidate of this.#candidates) {
      if (search.chosen !== null || client.destroyed) break;
      const attempt = await this.#dialer.connect(candidate);
      if (attempt === null) continue;
      search.attempts.set(candidate, attempt);
      const trial = this.#try(candidate, attempt.socket, search);
      trials.push(trial);
      if (candidate.verifiedAs !== null) await Promise.race([trial, sleep(answerTimeoutMs)]);
    }
    const finished = Promise.all(trials);
    // The end of the first trial shows that the guest's network is up.
    await Promise.race([finished, Promise.race(trials).then(() => this.#abandonUnanswered(search))]);
    await finished;
    this.#passToChangedKey(search);
    abandonAttempts(search);
    if (search.chosen === null) client.destroy();
  }

  async #try(candidate: Candidate, socket: Socket, search: Search): Promise<void> {
    const banner = await peekBanner(socket);
    if (banner === null) {
      if (!search.client.destroyed) candidate.verifiedAs = null;
      return;
    }
    const appearance = [banner, ...(await this.#openPortsBefore(candidate, search))].join(' ');
    if (candidate.verifiedAs !== appearance) {
      const key = await this.#scan(candidate);
      if (key === null || !this.route.hostKeys.includes(key)) {
        candidate.verifiedAs = null;
        if (key !== null) search.others.push(candidate);
        return;
      }
      candidate.verifiedAs = appearance;
    }
    this.#lastVerified = candidate;
    this.#firstMismatchMs = null;
    this.#pass(search, candidate);
  }

  async #openPortsBefore(candidate: Candidate, { attempts }: Search): Promise<readonly number[]> {
    const open: number[] = [];
    for (const [other, attempt] of attempts) {
      if (other === candidate) break;
      if ((await this.#dialer.awaitAnswer(attempt, 0)) && attempt.socket.readable) open.push(other.forward.guestPort);
    }
    return open;
  }

  async #scan(candidate: Candidate): Promise<string | null> {
    if (candidate.qemuPort === null) return null;
    candidate.scan ??= scanHostKey(candidate.qemuPort)
      .catch((error: unknown) => {
        this.#dialer.log(`cannot check the host key (${String(error)})`);
        return null;
      })
      .finally(() => {
        candidate.scan = null;
      });
    return await candidate.scan;
  }

  async #abandonUnanswered({ attempts, chosen }: Search): Promise<void> {
    await sleep(answerTimeoutMs);
    for (const attempt of attempts.values()) {
      const { socket } = attempt;
      const isWaiting = socket !== chosen && socket.readable && socket.bytesRead === 0;
      if (isWaiting && !(await this.#dialer.awaitAnswer(attempt, 0))) abort(socket);
    }
  }

  /**
   * If the node's server has a new key, the client must see that key to report it. Any other server stays hidden, so
   * that the client keeps waiting for the node's.
   */
  #passToChangedKey(search: Search): void {
    if (search.chosen !== null || search.others.length === 0) return;
    this.#firstMismatchMs ??= performance.now();
    const hasWaited = performance.now() - this.#firstMismatchMs > otherServerGraceMs;
    const isLikely = (each: Candidate): boolean => each === this.#lastVerified || hasWaited;
    const candidate = this.#candidates.find((each) => search.others.includes(each) && isLikely(each));
    if (candidate !== undefined) this.#pass(search, candidate);
  }

  #pass(search: Search, candidate: Candidate): void {
    const socket = search.attempts.get(candidate)?.socket;
    if (search.chosen !== null || socket === undefined) return;
    search.chosen = socket;
    join(search.client, socket);
    void lacksHostKey(socket, this.route.hostKeys).then((isLacking) => {
      if (isLacking) candidate.verifiedAs = null;
    });
    setTimeout(abandonAttempts, lateBannerTimeoutMs, search);
  }
}

function abandonAttempts({ attempts, chosen }: Search): void {
  for (const { socket } of attempts.values()) if (socket !== chosen) abort(socket);
}
