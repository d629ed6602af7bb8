// The work of a watcher: it stays logged in to the guest, delivers the host's edits, and keeps the guest's clock in step.
import { EventEmitter, once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { UpkeepTask } from '../../../core/shares/upkeep.ts';
import type { ForwardLogin } from '../../../ports/backend.ts';
import type { WatcherConfig, WatcherReport } from '../../../ports/shares.ts';
import { type ClockMode, clockStepMs } from './clock.ts';
import { EditQueue } from './edit-queue.ts';
import type { Greeting, GuestSession } from './guest-session.ts';
import { observeKernelEvents } from './kernel-events.ts';
import { timeMarginMs } from './tree.ts';
import { UpkeepQueue } from './upkeep-queue.ts';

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
  /** `wake` and `edit` give the main loop work. It emits `progress` after each piece of it. */
  readonly #signals = new EventEmitter().setMaxListeners(0);
  readonly #upkeep = new UpkeepQueue();
  #config: WatcherConfig;
  #problems: WatcherReport = { loginProblem: null, exhaustedLimit: null, hasOverflowed: false, refused: null };
  #activity: 'login' | 'work' | 'rest' | 'offline' = 'login';
  #isHeld = false;
  /** The monotonic time of the last flush. */
  #urgentUntilMs = 0;
  /** The monotonic time of the oldest edit on which the guest may be working. */
  #sentSinceMs = Infinity;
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
    await this.#waitUntil(() => this.#activity !== 'work', holdTimeoutMs);
  }

  release(): void {
    this.#isHeld = false;
    this.#lastClockCheck = null;
    this.#wake();
  }

  async flush(): Promise<void> {
    // An event that is older than the request arrives in the same turn of the event loop at the latest.
    await nextTurn();
    const untilMs = performance.now();
    this.#urgentUntilMs = untilMs;
    // Later edits do not count, because a file that never rests would delay every command.
    const isDelivered = (): boolean =>
      !this.#isClockSuspect() && Math.min(this.#sentSinceMs, ...this.#queues.map(({ oldestMs }) => oldestMs)) > untilMs;
    const isOver = (): boolean => this.#isHeld || this.#activity === 'offline' || isDelivered();
    if (isOver()) return;
    this.#wake();
    await this.#waitUntil(isOver, this.#isClockSuspect() ? flushTimeoutsMs.login : flushTimeoutsMs.edits);
  }

  /** Returns false if the guest has not done every task. */
  async runUpkeep(tasks: readonly UpkeepTask[]): Promise<boolean> {
    if (this.#isHeld || this.#activity === 'offline' || this.#activity === 'login') return false;
    const isDone = this.#upkeep.add(tasks);
    this.#wake();
    return isDone;
  }

  /** Repeats a failed login, so that the report is current. */
  async inspect(): Promise<void> {
    if (this.#isHeld || this.#problems.loginProblem === null) return;
    this.#wake();
    await this.#waitUntil(() => this.#activity !== 'login', inspectTimeoutMs);
  }

  report(): WatcherReport {
    return this.#problems;
  }

  async #run(): Promise<never> {
    for (let delayMs = retryDelaysMs.first; ; delayMs = Math.min(2 * delayMs, retryDelaysMs.last)) {
      const servedMs = this.#isHeld ? 0 : await this.#runSession();
      if (servedMs > retryDelaysMs.last) delayMs = retryDelaysMs.first;
      await this.#rest('offline', delayMs, ['wake']);
    }
  }

  /** Returns the time from the login to the end of the session. */
  async #runSession(): Promise<number> {
    this.#activity = 'login';
    const session = this.#openSession(this.#config.login);
    const greeting = await session.greet();
    const startedMs = performance.now();
    if (greeting !== null) {
      this.#note({ loginProblem: null });
      await this.#serve(session, greeting);
    }
    this.#note({ loginProblem: await session.ended });
    this.#lastClockCheck = null;
    return performance.now() - startedMs;
  }

  /** Returns when the session has ended. */
  async #serve(session: GuestSession, { bootId, seenUntilMs }: Greeting): Promise<void> {
    const link = { isOpen: true };
    void session.ended.then(() => {
      link.isOpen = false;
      this.#signals.emit('wake');
    });
    for (const queue of this.#queues) queue.restart(seenUntilMs);
    this.#upkeep.restart();
    while (link.isOpen) {
      if (this.#isHeld) {
        await this.#rest('rest', clockIntervalMs, ['wake']);
        continue;
      }
      this.#activity = 'work';
      if (this.#isClockDue()) {
        await this.#checkClock(session, bootId);
        await this.#upkeep.followHost(session, this.#config.nodeShares);
      } else {
        const hasServed = await this.#upkeep.serve(session);
        if (!(await this.#deliver(session)) && !hasServed) await this.#awaitEdits();
      }
      this.#signals.emit('progress');
    }
  }

  /** Sends one batch for each share. Returns false if no edit was ready. */
  async #deliver(session: GuestSession): Promise<boolean> {
    let hasSent = false;
    for (const queue of this.#queues) {
      const { oldestMs } = queue;
      const edits = queue.take(this.#urgentUntilMs);
      if (edits.length === 0) continue;
      hasSent = true;
      this.#sentSinceMs = oldestMs;
      const missed = await session.deliver(edits);
      this.#sentSinceMs = Infinity;
      for (const path of queue.settle(edits, missed))
        this.#note({ refused: { count: (this.#problems.refused?.count ?? 0) + 1, path } });
    }
    return hasSent;
  }

  #awaitEdits(): Promise<void> {
    return this.#queues.every(({ isEmpty }) => isEmpty)
      ? this.#rest('rest', clockIntervalMs, ['wake', 'edit'])
      : this.#rest('rest', pendingPollMs, ['wake']);
  }

  /** Also tells the guest how far it is, so that a guest that continues from saved memory can ask for the rest. */
  async #checkClock(session: GuestSession, bootId: string): Promise<void> {
    let mode: ClockMode = this.#lastClockCheck === null ? 'exact' : 'tolerant';
    const isCurrent = this.#queues.every(({ isEmpty, tree }) => isEmpty && !tree.isScanning);
    const seenUntilMs = isCurrent && this.#problems.exhaustedLimit === null ? Date.now() - timeMarginMs : null;
    for (let check = 0; check < maxClockChecks; check += 1) {
      const sentMs = Date.now();
      const guestMs = await session.readClock(seenUntilMs);
      const receivedMs = Date.now();
      if (guestMs === null || this.#isHeld || this.#keepsClock(bootId)) break;
      const stepMs = clockStepMs({ sentMs, receivedMs, guestMs }, mode);
      if (stepMs === 0 && receivedMs - sentMs <= maxRoundTripMs) break;
      if (stepMs === 0) continue;
      await session.stepClock(stepMs);
      mode = 'after_step';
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
    this.#signals.emit('progress');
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

  async #waitUntil(condition: () => boolean, timeoutMs: number): Promise<void> {
    const signal = AbortSignal.timeout(timeoutMs);
    while (!condition() && !signal.aborted) await once(this.#signals, 'progress', { signal }).catch(() => undefined);
  }
}
