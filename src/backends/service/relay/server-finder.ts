// Finds the node's SSH server among the ports of one guest address. If there are several, the host key decides.
import type { Server, Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { SshRoute } from '../../../ports/backend.ts';
import { abort, type Attempt, type Dialer, type DialTarget, loopback } from './guest-dialer.ts';
import { lacksHostKey, peekBanner, scanHostKey } from './ssh-probes.ts';

/** A guest whose network is up accepts or refuses a connection within this time, unless a firewall drops it. */
export const answerTimeoutMs = 1_000;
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

interface Place {
  readonly route: SshRoute;
  /** Accepts the clients. */
  readonly server: Server;
  /** Absent for the management address. */
  readonly guestAddress?: string;
}

/** The search for the server of one client. */
export class Search {
  readonly attempts = new Map<Candidate, Attempt>();
  /** The attempts whose server has not been identified yet. */
  readonly undecided = new Set<Attempt>();
  /** The SSH servers that have another host key. */
  readonly others: Candidate[] = [];
  /** Resolves to `socket` when the search is over. */
  readonly result: Promise<Socket | null>;
  /** Resolves when every port has been dialed. */
  dialed: Promise<unknown> = Promise.resolve();
  /** The connection to the server, with its banner unread. */
  socket: Socket | null = null;
  isOver = false;
  isCanceled = false;
  readonly #dialer: Dialer;
  #resolve: (socket: Socket | null) => void = () => undefined;

  constructor(dialer: Dialer) {
    this.#dialer = dialer;
    this.result = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  get isRefused(): boolean {
    return this.isOver && this.socket === null && this.attempts.size > 0;
  }

  /** Waits for the result, however slow the server is. Returns null early if the guest accepts no connection in time. */
  async settle(timeoutMs: number): Promise<Socket | null> {
    await Promise.race([this.result, this.dialed.then(() => sleep(timeoutMs))]);
    for (const attempt of this.undecided) {
      if (this.isOver || (await this.#dialer.awaitAnswer(attempt, 0))) return this.result;
    }
    return this.socket;
  }

  end(socket: Socket | null): void {
    if (this.isOver) return;
    this.isOver = true;
    this.socket = socket;
    this.#resolve(socket);
  }

  cancel(): void {
    this.isCanceled = true;
    this.end(null);
    for (const { socket } of this.attempts.values()) abort(socket);
  }
}

export class ServerFinder {
  readonly #dialer: Dialer;
  readonly #hostKeys: readonly string[];
  readonly #candidates: readonly Candidate[];
  #lastVerified: Candidate | null;
  #firstMismatchMs: number | null = null;

  constructor(dialer: Dialer, { route, server, ...address }: Place, previous: ServerFinder | null = null) {
    this.#dialer = dialer;
    this.#hostKeys = route.hostKeys;
    this.#candidates = route.guestPorts.map((guestPort) => ({
      forward: { hostAddress: loopback, hostPort: route.hostPort, guestPort, ...address },
      server,
      qemuPort: null,
      verifiedAs: null,
      scan: null,
    }));
    const lastPort = previous === null ? undefined : previous.#lastVerified?.forward.guestPort;
    this.#lastVerified = this.#candidates.find(({ forward }) => forward.guestPort === lastPort) ?? null;
  }

  /** Keeps later searches from waiting for the port that answered last. */
  forget(): void {
    for (const candidate of this.#candidates) candidate.verifiedAs = null;
  }

  search(): Search {
    const search = new Search(this.#dialer);
    const dialed = this.#dial(search);
    search.dialed = dialed;
    void dialed.then((trials) => this.#conclude(search, trials));
    return search;
  }

  async #dial(search: Search): Promise<readonly Promise<void>[]> {
    const trials: Promise<void>[] = [];
    for (const candidate of this.#candidates) {
      if (search.isOver) break;
      const attempt = await this.#dialer.connect(candidate);
      if (attempt === null) continue;
      if (search.isCanceled) abort(attempt.socket);
      search.attempts.set(candidate, attempt);
      search.undecided.add(attempt);
      const trial = this.#try(candidate, attempt.socket, search).finally(() => search.undecided.delete(attempt));
      trials.push(trial);
      if (candidate.verifiedAs !== null) await Promise.race([trial, sleep(answerTimeoutMs)]);
    }
    return trials;
  }

  async #conclude(search: Search, trials: readonly Promise<void>[]): Promise<void> {
    const finished = Promise.all(trials);
    // The end of the first trial shows that the guest's network is up.
    await Promise.race([finished, Promise.race(trials).then(() => this.#abandonUnanswered(search))]);
    await finished;
    this.#passToChangedKey(search);
    abandonAttempts(search);
    search.end(null);
  }

  async #try(candidate: Candidate, socket: Socket, search: Search): Promise<void> {
    const banner = await peekBanner(socket);
    if (this.#candidates.length === 1) {
      if (socket.bytesRead > 0) search.end(socket);
      return;
    }
    if (banner === null) {
      if (!search.isCanceled) candidate.verifiedAs = null;
      return;
    }
    const appearance = [banner, ...(await this.#openPortsBefore(candidate, search))].join(' ');
    if (candidate.verifiedAs !== appearance) {
      const key = await this.#scan(candidate);
      if (key === null || !this.#hostKeys.includes(key)) {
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

  async #abandonUnanswered({ attempts, socket: chosen }: Search): Promise<void> {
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
    if (search.isOver || search.others.length === 0) return;
    this.#firstMismatchMs ??= performance.now();
    const hasWaited = performance.now() - this.#firstMismatchMs > otherServerGraceMs;
    const isLikely = (each: Candidate): boolean => each === this.#lastVerified || hasWaited;
    const candidate = this.#candidates.find((each) => search.others.includes(each) && isLikely(each));
    if (candidate !== undefined) this.#pass(search, candidate);
  }

  #pass(search: Search, candidate: Candidate): void {
    const socket = search.attempts.get(candidate)?.socket;
    if (search.isOver || socket === undefined) return;
    search.end(socket);
    void lacksHostKey(socket, this.#hostKeys).then((isLacking) => {
      if (isLacking) candidate.verifiedAs = null;
    });
    setTimeout(abandonAttempts, lateBannerTimeoutMs, search);
  }
}

function abandonAttempts({ attempts, socket: chosen }: Search): void {
  for (const { socket } of attempts.values()) if (socket !== chosen) abort(socket);
}
