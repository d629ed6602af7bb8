// Serves the SSH port of a node whose server can move, or whose firewall may block the management NIC. Each connection
// goes to wherever the server answers, so the clients keep one address and need no knowledge of the change.
import { createServer, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { SshRoute } from '../../../ports/backend.ts';
import { type Dialer, join, listen, loopback } from './guest-dialer.ts';
import { answerTimeoutMs, type Search, ServerFinder } from './server-finder.ts';

const retryIntervalMs = 100;
/** A busy guest can miss a request for a login link, so a client repeats the request for this long. */
const linkRetryMs = 10_000;
/** A booting guest can configure its inventory NIC first, so the management NIC gets this many further attempts. */
const confirmations = 2;

interface Dialers {
  readonly management: Dialer;
  /** Absent if the VM does not route through the gateway. */
  readonly inventory?: Dialer | undefined;
}

/** The searches for one client. */
interface Login {
  readonly searches: Map<Search, ServerFinder>;
  isOver: boolean;
}

export class SshRouter {
  readonly route: SshRoute;
  readonly #server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => void this.#serve(client));
  readonly #management: ServerFinder;
  readonly #fallbacks: readonly ServerFinder[];
  /** The fallback that works, for as long as the management NIC does not. */
  #activeFallback: ServerFinder | null = null;

  /** `previous` is the router that this one replaces. It knows where a changed host key would appear. */
  constructor({ management, inventory }: Dialers, route: SshRoute, previous: SshRouter | null = null) {
    this.route = route;
    const place = { route, server: this.#server };
    this.#management = new ServerFinder(management, place, previous === null ? null : previous.#management);
    this.#fallbacks = inventory
      ? (route.fallbackAddresses ?? []).map((guestAddress) => new ServerFinder(inventory, { ...place, guestAddress }))
      : [];
  }

  get usesFallback(): boolean {
    return this.#activeFallback !== null;
  }

  /** Returns false if the port is busy. */
  async open(): Promise<boolean> {
    return (await listen(this.#server, loopback, this.route.hostPort)) === null;
  }

  /** Established connections continue. */
  close(): void {
    this.#server.close();
  }

  async #serve(client: Socket): Promise<void> {
    const login: Login = { searches: new Map(), isOver: false };
    client.on('error', () => {
      finish(login, null);
    });
    const socket = await this.#find(login);
    for (const [search, finder] of login.searches) {
      if (socket !== null && search.socket === socket)
        this.#activeFallback = finder === this.#management ? null : finder;
    }
    if (this.usesFallback) this.#management.forget();
    finish(login, socket);
    if (socket === null) client.destroy();
    else join(client, socket);
  }

  /** Prefers the management NIC, because no network fault affects it. */
  async #find(login: Login): Promise<Socket | null> {
    let direct = start(login, this.#management);
    if (this.#fallbacks.length === 0) return direct.result;
    const isKnownBlocked = this.usesFallback;
    // Among many dropped attempts, one can look accepted because it reuses the descriptor of another.
    const settleDirect = (timeoutMs: number): Promise<Socket | null> =>
      isKnownBlocked ? Promise.race([direct.settle(0), sleep(answerTimeoutMs, null)]) : direct.settle(timeoutMs);
    if ((await settleDirect(answerTimeoutMs)) !== null) return direct.socket;

    const fallback = this.#tryFallbacks(login, direct.isOver && !isKnownBlocked ? 0 : linkRetryMs);
    const ended = fallback.then(() => 'ended' as const);
    // A refusal usually means that the server is about to start, which the fallback must not delay.
    while ((await Promise.race([ended, direct.result])) === null && !isKnownBlocked && !login.isOver) {
      if ((await Promise.race([ended, sleep(retryIntervalMs)])) === 'ended') break;
      direct = start(login, this.#management);
    }
    if (direct.socket !== null) return direct.socket;
    const socket = await fallback;
    if ((await settleDirect(0)) !== null) return direct.socket;
    if (socket !== null) return isKnownBlocked ? socket : ((await this.#retryManagement(login)) ?? socket);

    // A silent guest may be booting or paused, so its client keeps waiting.
    const searches = [...login.searches.keys()];
    const late = searches.find((each) => each.socket !== null);
    if (late !== undefined) return late.socket;
    if (direct.isOver || searches.some((each) => each.isRefused)) return null;
    return Promise.race(searches.filter((each) => !each.isOver).map((each) => each.result));
  }

  /** Tries one address after the other, because OpenSSH penalizes the source of a connection that is not used. */
  async #tryFallbacks(login: Login, retryMs: number): Promise<Socket | null> {
    const deadlineMs = performance.now() + retryMs;
    const searches: Search[] = [];
    for (const finder of new Set([this.#activeFallback, ...this.#fallbacks])) {
      if (finder === null || login.isOver) continue;
      const search = await startDialed(login, finder, deadlineMs);
      searches.push(search);
      if ((await search.settle(answerTimeoutMs)) !== null) return search.socket;
    }
    const late = await Promise.all(searches.map((search) => search.settle(answerTimeoutMs)));
    const socket = late.find((each) => each !== null) ?? null;
    if (socket === null && !login.isOver) this.#activeFallback = null;
    return socket;
  }

  async #retryManagement(login: Login): Promise<Socket | null> {
    for (let attempt = 0; attempt < confirmations && !login.isOver; attempt += 1) {
      const socket = await start(login, this.#management).settle(answerTimeoutMs);
      if (socket !== null) return socket;
    }
    return null;
  }
}

function start(login: Login, finder: ServerFinder): Search {
  const search = finder.search();
  login.searches.set(search, finder);
  return search;
}

/** Repeats a search that could not dial the guest at all. */
async function startDialed(login: Login, finder: ServerFinder, deadlineMs: number): Promise<Search> {
  for (;;) {
    const search = start(login, finder);
    await search.dialed;
    if (search.attempts.size > 0 || performance.now() >= deadlineMs) return search;
    await sleep(retryIntervalMs);
    if (login.isOver) return search;
  }
}

function finish(login: Login, chosen: Socket | null): void {
  if (login.isOver) return;
  login.isOver = true;
  for (const search of login.searches.keys()) if (chosen === null || search.socket !== chosen) search.cancel();
}
