// The work of a watcher: it stays logged in to the guest, delivers the host's edits, and keeps the guest's clock in step.
import { EventEmitter, once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ForwardLogin } from '../../ports/backend.ts';
import type { WatcherConfig, WatcherReport } from '../../ports/share-watcher.ts';
import { clockStepMs } from './clock.ts';
import { EditQueue } from './edit-queue.ts';
import type { Greeting, GuestSession } from './guest-session.ts';
import { observeKernelEvents } from './kernel-events.ts';
import { timeMarginMs } from './tree.ts';

const clockIntervalMs = 3_000;
/** A reply that took longer says little about the clock, so the check is repeated. */
const maxRoundTripMs = 60;
const maxClockChecks = 5;
/** The wall clock has jumped if it gains this much on the monotonic clock, which stops while the host sleeps. */
const jumpMs = 100;
const retryDelaysMs = { first: 250, last: 4_000 };
const pendingPollMs = 15;
/** The guest's cache expires after a second, so a longer wait for edits would gain nothing. */
const flushTimeoutsMs = { edits: 1_500, login: 5_000 };
const holdTimeoutMs = 30_000;
const inspectTimeoutMs = 15_000;

export class Watcher {
  readonly #queues: readonly EditQueue[];
  readonly #openSession: (login: ForwardLogin) => GuestSession;
  /** `wake` and `edit` give the main loop work. It emits `rest` when it has none. */
  readonly #signals = new EventEmitter().setMaxListeners(0);
  #config: WatcherConfig;
  #problems: WatcherReport = { loginProblem: null, exhaustedLimit: null, hasOverflowed: false, refused: null };
  #activity: 'login' | 'work' | 'rest' | 'offline' = 'login';
  #isHeld = false;
  #flushes = 0;
  #lastClockCheck: { readonly wallMs: number; readonly monotonicMs: number } | null = null;
  /** The host's time up to which all edits are known to have been reported. */
  #reportedUntilMs = Date.now() - timeMarginMs;

  constructor(config: WatcherConfig, openSession: (login: ForwardLogin) => GuestSession) {
    this.#config = config;
    this.#openSession = openSession;
    this.#queues = config.shares.map((share) => new EditQueue(share, () => this.#signals.emit('edit')));
    observeKernelEvents({
      onEvent: (directory, name) => {
        for (const { tree } of this.#queues) tree.onKernelEvent(directory, name);
      },
      onOverflow: () => {
        this.#note({ hasOverflowed: true });
        this.#reopenTrees();
      },
      onLimit: (exhaustedLimit) => {
        this.#note({ exhaustedLimit });
      },
    });
    for (const { tree } of this.#queues) tree.open(Date.now());
    void this.#run();
  }

  /** The shares must be those that the watcher was created with. */
  start(config: WatcherConfig): void {
    this.#config = config;
    // The limit may have been raised.
    if (this.#problems.exhaustedLimit !== null) this.#reopenTrees();
    this.#note({ exhaustedLimit: null, hasOverflowed: false, refused: null });
    this.release();
  }

  /** A guest that is saved within a batch would set old modification times after each restore. */
  async hold(): Promise<void> {
    this.#isHeld = true;
    if (this.#activity === 'work') await this.#awaitRest(holdTimeoutMs);
  }

  release(): void {
    this.#isHeld = false;
    this.#lastClockCheck = null;
    this.#wake();
  }

  async flush(): Promise<void> {
    // An event that is older than the request arrives in the same turn of the event loop at the latest.
    await nextTurn();
    if (this.#isHeld || this.#activity === 'offline') return;
    const isDone = this.#queues.every(({ isEmpty }) => isEmpty) && !this.#isClockSuspect();
    if (this.#activity === 'rest' && isDone) return;
    this.#flushes += 1;
    this.#wake();
    await this.#awaitRest(this.#isClockSuspect() ? flushTimeoutsMs.login : flushTimeoutsMs.edits);
    this.#flushes -= 1;
  }

  /** Repeats a failed login, so that the report is current. */
  async inspect(): Promise<void> {
    if (this.#isHeld || this.#problems.loginProblem === null) return;
    this.#wake();
    await this.#awaitRest(inspectTimeoutMs);
  }

  report(): WatcherReport {
    return this.#problems;
  }

  async #run(): Promise<never> {
    for (let delayMs = retryDelaysMs.first; ; delayMs = Math.min(2 * delayMs, retryDelaysMs.last)) {
      if (!this.#isHeld) {
        this.#activity = 'login';
        const session = this.#openSession(this.#config.login);
        const greeting = await session.greet();
        if (greeting !== null) {
          this.#note({ loginProblem: null });
          await this.#serve(session, greeting);
          delayMs = retryDelaysMs.first;
        }
        this.#note({ loginProblem: await session.ended });
        this.#lastClockCheck = null;
      }
      await this.#rest('offline', delayMs, ['wake']);
    }
  }

  /** Returns when the session has ended. */
  async #serve(session: GuestSession, { bootId, seenUntilMs }: Greeting): Promise<void> {
    const link = { isOpen: true };
    void session.ended.then(() => {
      link.isOpen = false;
      this.#signals.emit('wake');
    });
    for (const queue of this.#queues) queue.restart(seenUntilMs);
    while (link.isOpen) {
      if (this.#isHeld) {
        await this.#rest('rest', clockIntervalMs, ['wake']);
        continue;
      }
      this.#activity = 'work';
      if (this.#isClockDue()) await this.#checkClock(session, bootId);
      else if (await this.#deliver(session)) await nextTurn();
      else if (this.#queues.every(({ isEmpty }) => isEmpty))
        await this.#rest('rest', clockIntervalMs, ['wake', 'edit']);
      else if (this.#flushes > 0) await nextTurn();
      else await this.#rest('rest', pendingPollMs, ['wake']);
    }
  }

  /** Sends one batch for each share. Returns false if no edit was ready. */
  async #deliver(session: GuestSession): Promise<boolean> {
    let hasSent = false;
    for (const queue of this.#queues) {
      const edits = queue.take(this.#flushes > 0 ? 'urgent' : 'patient');
      if (edits.length === 0) continue;
      hasSent = true;
      for (const path of queue.settle(edits, await session.deliver(edits)))
        this.#note({ refused: { count: (this.#problems.refused?.count ?? 0) + 1, path } });
    }
    return hasSent;
  }

  /** Also tells the guest how far it is, so that a guest that continues from saved memory can ask for the rest. */
  async #checkClock(session: GuestSession, bootId: string): Promise<void> {
    const mode = this.#lastClockCheck === null ? 'exact' : 'tolerant';
    const isCurrent = this.#queues.every(({ isEmpty, tree }) => isEmpty && !tree.isScanning);
    const seenUntilMs = isCurrent && this.#problems.exhaustedLimit === null ? Date.now() - timeMarginMs : null;
    for (let check = 0; check < maxClockChecks; check += 1) {
      const sentMs = Date.now();
      const guestMs = await session.readClock(seenUntilMs);
      const receivedMs = Date.now();
      if (guestMs === null || this.#isHeld || this.#keepsClock(bootId)) break;
      const stepMs = clockStepMs({ sentMs, receivedMs, guestMs }, mode);
      if (stepMs !== 0) await session.stepClock(stepMs);
      else if (receivedMs - sentMs <= maxRoundTripMs) break;
    }
    this.#reportedUntilMs = seenUntilMs ?? this.#reportedUntilMs;
    this.#lastClockCheck = { wallMs: Date.now(), monotonicMs: performance.now() };
  }

  #keepsClock(bootId: string): boolean {
    const { keptClock } = this.#config;
    return keptClock !== undefined && (keptClock.bootId ?? bootId) === bootId;
  }

  #isClockSuspect(): boolean {
    const last = this.#lastClockCheck;
    return last === null || Math.abs(Date.now() - last.wallMs - (performance.now() - last.monotonicMs)) > jumpMs;
  }

  #isClockDue(): boolean {
    const elapsedMs = performance.now() - (this.#lastClockCheck?.monotonicMs ?? 0);
    // A timer may fire slightly early.
    return this.#isClockSuspect() || elapsedMs > clockIntervalMs - pendingPollMs;
  }

  #reopenTrees(): void {
    for (const { tree } of this.#queues) tree.reopen(this.#reportedUntilMs);
  }

  #note(problems: Partial<WatcherReport>): void {
    this.#problems = { ...this.#problems, ...problems };
  }

  #wake(): void {
    if (this.#activity === 'offline') this.#activity = 'login';
    this.#signals.emit('wake');
  }

  #rest(activity: 'rest' | 'offline', timeoutMs: number, signals: readonly ('wake' | 'edit')[]): Promise<void> {
    this.#activity = activity;
    this.#signals.emit('rest');
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        for (const signal of signals) this.#signals.off(signal, end);
        resolve();
      };
      const timer = setTimeout(end, timeoutMs);
      for (const signal of signals) this.#signals.on(signal, end);
    });
  }

  async #awaitRest(timeoutMs: number): Promise<void> {
    await once(this.#signals, 'rest', { signal: AbortSignal.timeout(timeoutMs) }).catch(() => undefined);
  }
}
