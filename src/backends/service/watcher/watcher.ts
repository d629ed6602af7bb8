// The work of a watcher: it stays logged in to the guest, delivers the host's edits, repeats the upkeep of the shares
// and follows the guest's listeners. While nothing changes, it sends nothing to the guest.
import { EventEmitter, once } from 'node:events';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import pLimit from 'p-limit';
import { parseListenerReport } from '../../../core/guest/listeners.ts';
import { cacheLifetimeMs, type KeptShare } from '../../../core/shares/watch.ts';
import type { WatcherConfig, WatcherReport } from '../../../ports/shares.ts';
import { isPresent } from '../../shares/upkeep.ts';
import type { AutoPorts, DeclaredForwards } from './auto-ports.ts';
import { checkClock, type ClockSample, sleepDetector } from './clock.ts';
import { EditQueue } from './edit-queue.ts';
import type { GuestSession, SessionOptions } from './guest-session.ts';
import { isRunning, overflowDetector } from './linux.ts';
import { NewDirectories } from './new-directories.ts';
import { idlePollMs, PolledUpkeep } from './polled-upkeep.ts';
import { timeMarginMs, toText } from './tree.ts';

const markIntervalMs = 3_000;
const holderPollMs = 1_000;
const retryDelaysMs = { first: 250, last: 4_000 };
const pendingPollMs = 15;
const loginTimeoutsMs = { prepare: 5_000, inspect: 15_000 };

export class Watcher {
  readonly #queues: readonly EditQueue[];
  readonly #openSession: (options: SessionOptions) => GuestSession;
  /** `wake` and `edit` end a pause of the main loop. It emits `login` after each attempt. */
  readonly #signals = new EventEmitter().setMaxListeners(0);
  /** The session takes one request at a time. */
  readonly #turns = pLimit(1);
  readonly #upkeep: PolledUpkeep;
  readonly #ports: AutoPorts;
  readonly #hasSlept = sleepDetector(idlePollMs);
  readonly #newDirectories = new NewDirectories();
  #config: WatcherConfig;
  #problems: Omit<WatcherReport, 'upkeep' | 'unwatched'> = {
    loginProblem: null,
    exhaustedLimit: null,
    hasOverflowed: false,
    refused: null,
  };
  #guest: { readonly session: GuestSession; readonly bootId: string } | null = null;
  /** Also while it logs in. */
  #session: GuestSession | null = null;
  #isHeld = false;
  #holderCheck: NodeJS.Timeout | undefined;
  #clock: { readonly bootId: string; readonly sample: ClockSample | null } | null = null;
  /** The guest may have lost time since its clock was last read. */
  #isClockInDoubt = true;
  #markedAtMs = 0;
  #editedAtMs = 0;
  /** The time that this session has given the guest for its next greeting. */
  #storedUntilMs = 0;
  /** The host's time up to which all edits are known to have been reported. */
  #reportedUntilMs = Date.now() - timeMarginMs;

  constructor(config: WatcherConfig, ports: AutoPorts, openSession: (options: SessionOptions) => GuestSession) {
    this.#config = config;
    this.#openSession = openSession;
    this.#ports = ports;
    const onKernelEvent = overflowDetector(() => {
      this.#note({ hasOverflowed: true });
      this.#rescan();
    });
    this.#upkeep = new PolledUpkeep(config, { onKernelEvent, onDue: () => this.#signals.emit('edit') });
    const watched = config.shares.filter(({ raisesEvents, isCached }) => raisesEvents || isCached);
    this.#queues = watched.map((share) => this.#openQueue(share, onKernelEvent));
    void this.#run();
  }

  /** The shares must be those that the watcher was created with. */
  start(config: WatcherConfig): void {
    if (config.keptClock === undefined && this.#config.keptClock !== undefined) this.#clock = null;
    this.#config = config;
    // The limit may have been raised.
    if (this.#problems.exhaustedLimit !== null) this.#rescan();
    this.#note({ exhaustedLimit: null, hasOverflowed: false, refused: null });
    this.#upkeep.forgetToldLeaks();
    this.#release();
  }

  /** A guest must not be saved while the watcher has one of its files open. */
  async hold(holderPid: number): Promise<WatcherReport> {
    this.#isHeld = true;
    clearInterval(this.#holderCheck);
    this.#holderCheck = setInterval(() => {
      if (!isRunning(holderPid)) this.#release();
    }, holderPollMs);
    await this.#turns(() => undefined);
    return this.#report();
  }

  declare(forwards: DeclaredForwards): Promise<void> {
    return this.#ports.declare(forwards);
  }

  /** A guest that is reset does not close its connections. One that continues has lost the time of its pause. */
  noteVmEvent(event: 'RESUME' | 'RESET'): void {
    if (event === 'RESET' && this.#guest !== null) this.#guest.session.end();
    this.#isClockInDoubt = true;
    this.#signals.emit('edit');
  }

  /** Resolves when the host ports are free. */
  async close(): Promise<void> {
    this.#isHeld = true;
    clearInterval(this.#holderCheck);
    this.#session?.end();
    await this.#session?.ended;
  }

  /** Makes the guest ready for a command that must see all earlier edits. Returns null if the command has to do that itself. */
  async prepare(): Promise<WatcherReport | null> {
    // An event that is older than the request arrives in the same turn of the event loop at the latest.
    await nextTurn();
    const askedAtMs = performance.now();
    if (this.#problems.loginProblem === null) await this.#awaitLogin(loginTimeoutsMs.prepare);
    const isDone = await this.#inTurn(async (session) => {
      await this.#checkClock();
      const remainingMs = (): number => askedAtMs + cacheLifetimeMs - performance.now();
      // Edits that are not known cannot be refreshed, and expire.
      const isBlind = ({ tree }: EditQueue): boolean => tree.share.isCached && (tree.isScanning || this.#isPolling());
      while (remainingMs() > 0 && this.#queues.some(isBlind)) await sleep(pendingPollMs);
      const urgentUntilMs = performance.now();
      // Later edits do not count, because a file that never rests would delay every command.
      while (remainingMs() > 0 && (await this.#deliver(session, urgentUntilMs)));
      await this.#upkeep.run(session, 'command');
    });
    return isDone ? { ...this.#report(), upkeep: this.#upkeep.takeProblems('command') } : null;
  }

  /** Repeats a failed login, so that the report is current. */
  async inspect(): Promise<WatcherReport> {
    await this.#awaitLogin(loginTimeoutsMs.inspect);
    const checked = this.#inTurn(async (session) => {
      await this.#upkeep.run(session, 'poll', this.#removedAtMs());
      await this.#newDirectories.confirm(session);
    });
    // A share whose server has exited can block the session.
    await Promise.race([checked, sleep(loginTimeoutsMs.prepare)]);
    return this.#report();
  }

  #release(): void {
    this.#isClockInDoubt ||= this.#isHeld;
    this.#isHeld = false;
    clearInterval(this.#holderCheck);
    this.#signals.emit('wake');
    this.#signals.emit('edit');
  }

  #report(): WatcherReport {
    return { ...this.#problems, upkeep: this.#upkeep.takeProblems('status'), unwatched: this.#newDirectories.missed };
  }

  #openQueue(share: KeptShare, onKernelEvent: () => void): EditQueue {
    const queue = new EditQueue(share, {
      onKernelEvent,
      onEdit: () => {
        this.#editedAtMs = Date.now();
        this.#upkeep.hurry();
        this.#signals.emit('edit');
      },
      onNewDirectory: (path) => {
        this.#newDirectories.add(`${share.samePath ?? share.guest}/${toText(path)}`);
      },
      onGitDirectory: (path) => {
        this.#upkeep.upkeep.historyOf(share).gitDirectories.add(path === '.' ? '' : path);
        this.#upkeep.hurry();
      },
      onLimit: (exhaustedLimit) => {
        this.#note({ exhaustedLimit });
      },
    });
    queue.tree.scan(Date.now());
    return queue;
  }

  async #run(): Promise<never> {
    for (let delayMs = retryDelaysMs.first; ; delayMs = Math.min(2 * delayMs, retryDelaysMs.last)) {
      const servedMs = this.#isHeld ? 0 : await this.#runSession(delayMs === retryDelaysMs.last);
      if (servedMs > retryDelaysMs.last) delayMs = retryDelaysMs.first;
      await this.#rest(delayMs, 'wake');
    }
  }

  /** Returns the time from the login to the end of the session. `hasFailedOften`: a failure is worth telling the sessions. */
  async #runSession(hasFailedOften: boolean): Promise<number> {
    const onEnd = (loginProblem: string): void => {
      const isLasting = hasFailedOften && this.#guest === null && this.#config.autoPorts !== undefined;
      this.#ports.attach(null, isLasting ? `its ports are not forwarded: ${loginProblem}` : null);
      this.#guest = null;
      this.#note({ loginProblem });
      this.#signals.emit('login');
    };
    let session: GuestSession;
    try {
      const { login, autoPorts } = this.#config;
      session = this.#openSession({
        login,
        reportsListeners: autoPorts !== undefined,
        onEvent: this.#onEvent.bind(this),
      });
    } catch (error) {
      onEnd(String(error));
      return 0;
    }
    this.#session = session;
    // The first listeners can arrive together with the greeting.
    this.#ports.attach(session);
    const greeting = await session.greet();
    const startedMs = performance.now();
    const ended = session.ended.then(onEnd);
    if (greeting !== null) {
      const guest = { session, bootId: greeting.bootId };
      [this.#isClockInDoubt, this.#storedUntilMs] = [true, 0];
      this.#guest = guest;
      this.#note({ loginProblem: null });
      for (const queue of this.#queues) queue.restart(greeting.seenUntilMs);
      this.#upkeep.restart();
      this.#signals.emit('login');
      while (this.#guest === guest) await this.#serve();
    }
    await ended;
    return performance.now() - startedMs;
  }

  #onEvent(kind: string, text: string): void {
    if (kind === 'listening') this.#ports.follow(parseListenerReport(text));
    if (kind === 'no-bash') this.#ports.attach(null, 'its ports are not forwarded, because the guest has no Bash');
    if (kind === 'mounts') this.#upkeep.noteChangedMounts();
  }

  /** Does the work that is due, or else pauses. */
  async #serve(): Promise<void> {
    let pauseMs = idlePollMs;
    await this.#inTurn(async (session) => {
      await this.#checkClock();
      const hasSent = await this.#deliver(session);
      if (performance.now() >= this.#upkeep.dueAtMs) await this.#upkeep.run(session, 'poll', this.#removedAtMs());
      const isIdle = this.#queues.every(({ isEmpty }) => isEmpty);
      if (isIdle) await this.#newDirectories.check(session);
      if (this.#isClockInDoubt) await this.#checkClock();
      pauseMs = hasSent ? 0 : Math.min(this.#upkeep.dueAtMs - performance.now(), isIdle ? Infinity : pendingPollMs);
    });
    if (pauseMs > 0) await this.#rest(pauseMs, pauseMs > pendingPollMs && !this.#isHeld ? 'edit' : 'wake');
  }

  /** Returns false if the watcher is held, or is not logged in until the end of the work. */
  #inTurn(work: (session: GuestSession) => Promise<void>): Promise<boolean> {
    return this.#turns(async () => {
      const guest = this.#guest;
      if (guest === null || this.#isHeld) return false;
      await work(guest.session);
      return this.#guest === guest;
    });
  }

  /** Sends one batch for each share. Returns false if no edit was ready. */
  async #deliver(session: GuestSession, urgentUntilMs?: number): Promise<boolean> {
    let hasSent = false;
    for (const queue of this.#queues) {
      const edits = queue.take(urgentUntilMs);
      if (edits.length === 0) continue;
      hasSent = true;
      for (const path of queue.settle(edits, await session.deliver(edits)))
        this.#note({ refused: { count: (this.#problems.refused?.count ?? 0) + 1, path } });
    }
    return hasSent;
  }

  /**
   * Reads the guest's clock if it may have lost time. After an edit, also tells the guest how far the edits are reported, so
   * that a guest that continues from saved memory can ask for the rest.
   */
  async #checkClock(): Promise<void> {
    if (this.#guest === null) return;
    const { session, bootId } = this.#guest;
    const last = this.#clock?.bootId === bootId ? this.#clock : null;
    const isInDoubt = this.#hasSlept() || this.#isClockInDoubt || last === null;
    if (!isInDoubt && Math.abs(Date.now() - this.#markedAtMs) < markIntervalMs) return;
    [this.#isClockInDoubt, this.#markedAtMs] = [false, Date.now()];
    const isCurrent = this.#queues.every(({ isEmpty, tree }) => isEmpty && !tree.isScanning && isPresent(tree.share));
    const isPolling = this.#isPolling();
    if (isPolling && isCurrent) this.#rescan();
    if (isCurrent) this.#reportedUntilMs = Date.now() - timeMarginMs;
    const seenUntilMs = isCurrent && !isPolling ? this.#reportedUntilMs : null;
    if (!isInDoubt && (seenUntilMs === null || this.#storedUntilMs > this.#editedAtMs)) return;
    const { keptClock } = this.#config;
    const isKept = keptClock !== undefined && (keptClock.bootId ?? bootId) === bootId;
    const previous = last?.sample ?? null;
    this.#clock = { bootId, sample: (await checkClock(session, previous, { seenUntilMs, isKept })) ?? previous };
    this.#storedUntilMs = seenUntilMs ?? this.#storedUntilMs;
  }

  /** Some directories have no watch, or the share was moved away and may be back. */
  #isPolling(): boolean {
    return this.#problems.exhaustedLimit !== null || this.#queues.some(({ tree }) => tree.isDetached);
  }

  /** While the host deletes directories, it may be deleting the whole checkout. */
  #removedAtMs(): number {
    return Math.max(0, ...this.#queues.map(({ tree }) => tree.removedAtMs));
  }

  #rescan(): void {
    for (const { tree } of this.#queues) tree.scan(this.#reportedUntilMs);
  }

  #note(problems: Partial<WatcherReport>): void {
    this.#problems = { ...this.#problems, ...problems };
  }

  async #awaitLogin(timeoutMs: number): Promise<void> {
    if (this.#guest !== null || this.#isHeld) return;
    this.#signals.emit('wake');
    await once(this.#signals, 'login', { signal: AbortSignal.timeout(timeoutMs) }).catch(() => undefined);
  }

  #rest(timeoutMs: number, signal: 'wake' | 'edit'): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        this.#signals.off(signal, end);
        resolve();
      };
      const timer = setTimeout(end, timeoutMs);
      this.#signals.on(signal, end);
    });
  }
}
