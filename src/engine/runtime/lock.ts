// The lab's lock, and the session through which the lock owner changes the state. The lock is the state's `fence`
// field: an owner, and an epoch that increases with each acquisition.
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import {
  emptyState,
  type FenceOwner,
  type RecordedEvent,
  recordEvent,
  type LabState,
  stateSchemaVersion,
} from '../../core/state/model.ts';
import {
  acknowledgeHistory,
  holdsFence,
  classifyFence,
  releaseFence as withoutOwner,
  acquireFence as withOwner,
} from '../../core/state/operations.ts';
import { allInstances } from '../../core/state/queries.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { Clock, EventSink } from '../../ports/host.ts';
import type { QueueTicket, StateStore, LockQueue, DiskFullPolicy } from '../../ports/state.ts';
import type { EnginePorts } from './ports.ts';

const lockTimeoutMs = 600_000;
const pollIntervalMs = 200;
/** A dead command may hold the ticket, so a lock that stays free for this long is acquired without one. */
const ticketGraceMs = 600;
const maxCommitAttempts = 3;

export type LockPorts = Pick<
  EnginePorts,
  'store' | 'home' | 'clock' | 'events' | 'processes' | 'identifiers' | 'lockQueue' | 'version'
>;

export interface LockRequest {
  /** Shown to commands that wait for the lock, for example `destroy node-1`. */
  readonly command: string;
  readonly signal: AbortSignal;
  /** Set if the user has confirmed that an owner whose process cannot be checked is gone. */
  readonly unverifiableOwner?: 'take';
  /** How each commit, including the acquisition, handles a full file system. Defaults to `fail`. */
  readonly whenFull?: DiskFullPolicy;
}

/**
 * Runs `work` under the lab's lock and releases the lock, unless `work` released it with its last commit. A failure of
 * `work` takes precedence over a failed release. An exception keeps the lock until the process exits, as in a crash,
 * because steps may still be running.
 */
export async function withLock<T>(
  ports: LockPorts,
  request: LockRequest,
  work: (session: StateSession) => Promise<Result<T>>,
): Promise<Result<T>> {
  const session = await acquireLock(ports, request);
  if (!session.ok) return markNothingChanged(session);
  const result = await work(session.value);
  if (session.value.isReleased) return result;
  const released = await releaseLock(session.value);
  return result.ok && !released.ok ? released : result;
}

/**
 * Acquires the lock, waiting while its owner is alive. The first acquisition creates the lab directory. Fails with
 * `deployment_busy` on timeout, `interrupted` on abort, or `owner_unverifiable` if the owner's process cannot be
 * checked.
 */
export async function acquireLock(ports: LockPorts, request: LockRequest): Promise<Result<StateSession>> {
  const waiter = new LockWaiter(ports);
  try {
    return await waitForLock(ports, request, waiter);
  } finally {
    await waiter.leave();
  }
}

/** Releases the lock. Fails with `fenced` if another command has taken it over. */
export function releaseLock(session: StateSession): Promise<Result<void>> {
  return session.release();
}

async function waitForLock(ports: LockPorts, request: LockRequest, waiter: LockWaiter): Promise<Result<StateSession>> {
  const startedMs = ports.clock.monotonicMs();
  let announcedToken: string | null = null;
  for (;;) {
    if (request.signal.aborted) return fail(failure('interrupted', { command: request.command, leaves: 'machines' }));
    const read = await ports.store.read();
    if (!read.ok) return read;
    const lock = classifyFence((read.value ?? emptyState(ports.version)).fence, (owner) =>
      ports.processes.checkLiveness(owner),
    );
    if (lock.kind === 'unverifiable' && request.unverifiableOwner !== 'take') {
      return fail(failure('owner_unverifiable', describeOwner(lock.owner)));
    }
    if (await waiter.isMyTurn((read.value?.fence.epoch ?? 0) + 1, { isHeld: lock.kind === 'held' })) {
      const acquired = await commitOwnership(ports, request, read.value, waiter);
      if (acquired.ok || acquired.failures[0]?.reason !== 'state_stale') return acquired;
    }
    if (lock.kind === 'held') {
      const waitedMs = ports.clock.monotonicMs() - startedMs;
      if (waitedMs >= lockTimeoutMs)
        return fail(failure('deployment_busy', { ...describeOwner(lock.owner), waitedMs }));
      const { command, identity, since, token } = lock.owner;
      const what = `${command} (pid ${identity.pid}), which has held the lock since ${since}`;
      if (announcedToken !== token) ports.events.emit({ kind: 'waiting', node: null, what, timeoutMs: lockTimeoutMs });
      announcedToken = token;
    }
    await ports.clock.sleep(pollIntervalMs, request.signal);
  }
}

function describeOwner(owner: FenceOwner): Pick<FenceOwner, 'command' | 'since'> & { readonly pid: number } {
  return { command: owner.command, pid: owner.identity.pid, since: owner.since };
}

/** Fails with `state_stale` if another command has committed since `base` was read. */
async function commitOwnership(
  ports: LockPorts,
  request: LockRequest,
  base: LabState | null,
  waiter: LockWaiter,
): Promise<Result<StateSession>> {
  const owner: FenceOwner = {
    identity: ports.processes.self(),
    token: ports.identifiers.token(),
    command: request.command,
    since: ports.clock.now(),
  };
  const upgrade = schemaUpgradeEvent(ports, base);
  // A new state acknowledges any archived operations, so that it is not mistaken for an outdated copy.
  const initial = base ?? acknowledgeHistory(emptyState(ports.version), await ports.store.lastClosed(), owner.since);
  const owned = withOwner(initial, owner);
  const next = upgrade === null ? owned : recordEvent(owned, upgrade);
  const { whenFull = 'fail' } = request;
  const committed = await ports.store.commit(base, next, { whenFull });
  if (!committed.ok) return committed;
  if (upgrade !== null) ports.events.emit({ kind: 'note', text: upgrade.text });
  await truncateLogs(ports, committed.value);
  const { token } = owner;
  return ok(createStateSession({ ...ports, state: committed.value, token, ticket: waiter.takeTicket(), whenFull }));
}

/** Returns the event to record if `base` was stored in an older format, otherwise null. */
function schemaUpgradeEvent({ store, clock }: LockPorts, base: LabState | null): RecordedEvent | null {
  const older = base === null ? null : store.schemaBackupOf(base);
  if (base === null || older === null) return null;
  const text = `upgraded the state of paddock ${base.writtenBy} from format ${older.schema} to format ${stateSchemaVersion}. The original is saved in ${older.file}`;
  const key = `state.upgraded/${stateSchemaVersion}/${base.version}`;
  return { key, at: clock.now(), kind: 'state.upgraded', node: null, operationId: null, text };
}

/** Limits log sizes whenever the lock is acquired. A failure only warns. */
async function truncateLogs(ports: LockPorts, state: LabState): Promise<void> {
  const instances = allInstances(state).filter((node) => node.phase !== 'destroyed');
  const truncated = await ports.home.truncateLogs(instances.map((node) => node.folder));
  if (truncated.ok) return;
  for (const each of truncated.failures) {
    ports.events.emit({ kind: 'warning', node: null, warning: warning('logs_not_truncated', { causes: [each] }) });
  }
}

/** One command's position in the wait queue. Each epoch has one ticket, whose holder tries for the lock first. */
class LockWaiter {
  readonly #queue: LockQueue;
  readonly #clock: Clock;
  #ticket: QueueTicket | null = null;
  #free: { readonly epoch: number; readonly sinceMs: number } | null = null;

  constructor(ports: { readonly lockQueue: LockQueue; readonly clock: Clock }) {
    this.#queue = ports.lockQueue;
    this.#clock = ports.clock;
  }

  /** Returns true if this command should try to acquire the lock now. */
  async isMyTurn(epoch: number, { isHeld }: { readonly isHeld: boolean }): Promise<boolean> {
    if (this.#ticket?.epoch !== epoch || this.#ticket.compromised()) {
      await this.leave();
      this.#ticket = await this.#queue.tryEnter(epoch);
    }
    if (isHeld) {
      this.#free = null;
      return false;
    }
    if (this.#ticket !== null) return true;
    const now = this.#clock.monotonicMs();
    if (this.#free?.epoch !== epoch) this.#free = { epoch, sinceMs: now };
    return now - this.#free.sinceMs >= ticketGraceMs;
  }

  /** Transfers the ticket to the caller, who must release it. */
  takeTicket(): QueueTicket | null {
    const ticket = this.#ticket;
    this.#ticket = null;
    return ticket;
  }

  async leave(): Promise<void> {
    await this.takeTicket()?.leave();
  }
}

/** A pure state change. It may be applied again to a newer state. */
export type Transition = (state: LabState) => LabState;

/** The only way for the lock owner to change the state. */
export interface StateSession {
  /** The last committed state. */
  readonly state: LabState;
  /**
   * Resolves once the change is durable. Changes requested during a commit share the next commit, and a no-op writes
   * nothing. Once the lock is lost, every call fails with `fenced`. A write error leaves the state unchanged and can
   * be retried, except that after `state_not_durable` the change is visible. A transition that throws rejects only its
   * own caller.
   */
  commit(transition: Transition): Promise<Result<LabState>>;
  /**
   * Like `commit`, for recording something that has already happened. On a full file system it deletes old state
   * versions to make space, because a lost outcome would leave the operation open.
   */
  commitOutcome(transition: Transition): Promise<Result<LabState>>;
  /** Reads the state, and fails with `fenced` if another command has taken over the lock. */
  stillOwned(): Promise<Result<void>>;
  /** Identifies this lock owner when writing files other than the state. */
  readonly token: string;
  /** Releases the lock and the queue ticket. Later commits fail. */
  release(): Promise<Result<void>>;
  /** True once `release` has been called, whatever its result. */
  readonly isReleased: boolean;
  readonly clock: Clock;
  readonly events: EventSink;
}

interface SessionOptions {
  readonly store: StateStore;
  readonly clock: Clock;
  readonly events: EventSink;
  /** The state as of the commit that acquired the lock. */
  readonly state: LabState;
  readonly token: string;
  readonly ticket: QueueTicket | null;
  /** How `commit` handles a full file system. Defaults to `fail`. */
  readonly whenFull?: DiskFullPolicy;
}

interface QueuedChange {
  readonly transition: Transition;
  readonly whenFull: DiskFullPolicy;
}

type CommitOutcome = { readonly result: Result<LabState> } | { readonly bug: unknown };

export function createStateSession(options: SessionOptions): StateSession {
  const { whenFull = 'fail' } = options;
  const committer = new FencedCommitter(options);
  const enqueue = createBatcher<QueuedChange, CommitOutcome>((entries) =>
    committer.commit(
      entries.map((entry) => entry.transition),
      entries.find((entry) => entry.whenFull !== 'fail')?.whenFull ?? 'fail',
    ),
  );
  const submit = async (entry: QueuedChange): Promise<Result<LabState>> => {
    const outcome = await enqueue(entry);
    if ('bug' in outcome) throw outcome.bug;
    return outcome.result;
  };
  const commitOutcome = (transition: Transition) => submit({ transition, whenFull: 'delete_old_versions' });
  let isReleased = false;
  return {
    get state() {
      return committer.state;
    },
    commit: (transition) => submit({ transition, whenFull }),
    commitOutcome,
    stillOwned: () => committer.stillOwned(),
    token: options.token,
    get isReleased() {
      return isReleased;
    },
    async release() {
      isReleased = true;
      const released = await commitOutcome(withoutOwner);
      committer.close();
      await options.ticket?.leave();
      return released.ok ? ok(undefined) : released;
    },
    clock: options.clock,
    events: options.events,
  };
}

/** Commits batches of changes while the lock is held. Calls to `commit` must not overlap. */
class FencedCommitter {
  state: LabState;
  readonly #options: SessionOptions;
  #lost: Failed | null = null;
  #ticketChecked = false;

  constructor(options: SessionOptions) {
    this.#options = options;
    this.state = options.state;
  }

  /** Returns one outcome per transition. */
  async commit(transitions: readonly Transition[], whenFull: DiskFullPolicy): Promise<readonly CommitOutcome[]> {
    await this.#checkTicket();
    let applied = applyTransitions(this.state, transitions);
    let result = await this.#tryCommit(applied.state, whenFull);
    for (let attempt = 1; attempt < maxCommitAttempts && hasReason(result, 'state_stale'); attempt += 1) {
      await this.#reload();
      applied = applyTransitions(this.state, transitions);
      result = await this.#tryCommit(applied.state, whenFull);
    }
    // The write is visible although not durable, so the next commit must build on it.
    if (hasReason(result, 'state_not_durable')) await this.#reload();
    return transitions.map((_, index) => (applied.bugs.has(index) ? { bug: applied.bugs.get(index) } : { result }));
  }

  /** Safe during a commit, because it does not replace the cached state. */
  async stillOwned(): Promise<Result<void>> {
    if (this.#lost === null) {
      const read = await this.#options.store.read(this.state);
      if (!read.ok) return read;
      if (read.value === null || !holdsFence(read.value, this.#options.token)) this.#markLost(read.value);
    }
    return this.#lost ?? ok(undefined);
  }

  /** Rejects further commits after the lock is released. */
  close(): void {
    this.#lost ??= fail(failure('fenced', { epoch: this.state.fence.epoch }));
  }

  async #tryCommit(next: LabState, whenFull: DiskFullPolicy): Promise<Result<LabState>> {
    if (this.#lost !== null) return this.#lost;
    if (next === this.state) return ok(next);
    const committed = await this.#options.store.commit(this.state, next, { whenFull });
    if (committed.ok) this.state = committed.value;
    return committed;
  }

  /** The queue is only advisory, so a compromised ticket just causes one extra check of the lock. */
  async #checkTicket(): Promise<void> {
    if (this.#ticketChecked || this.#options.ticket?.compromised() !== true) return;
    this.#ticketChecked = true;
    await this.#reload();
  }

  async #reload(): Promise<void> {
    const read = await this.#options.store.read();
    if (!read.ok) {
      this.#lost = read;
    } else if (read.value === null || !holdsFence(read.value, this.#options.token)) {
      this.#markLost(read.value);
    } else {
      this.state = read.value;
    }
  }

  #markLost(newest: LabState | null): void {
    this.#lost = fail(failure('fenced', { epoch: newest?.fence.epoch ?? 0 }));
  }
}

function hasReason(result: Result<unknown>, reason: 'state_stale' | 'state_not_durable'): boolean {
  return !result.ok && result.failures.some((each) => each.reason === reason);
}

/** Applies transitions in order. A transition that throws is skipped, and its exception is returned under its index. */
function applyTransitions(
  state: LabState,
  transitions: readonly Transition[],
): { readonly state: LabState; readonly bugs: ReadonlyMap<number, unknown> } {
  const bugs = new Map<number, unknown>();
  let next = state;
  transitions.forEach((transition, index) => {
    try {
      next = transition(next);
    } catch (bug) {
      bugs.set(index, bug);
    }
  });
  return { state: next, bugs };
}

/**
 * Runs one batch at a time. Items submitted in the same tick, or while a batch is running, form the next batch. `run`
 * must return one outcome per item, in order.
 */
function createBatcher<Item, Outcome>(
  run: (items: readonly Item[]) => Promise<readonly Outcome[]>,
): (item: Item) => Promise<Outcome> {
  let queue: { item: Item; resolve: (outcome: Outcome) => void; reject: (bug: unknown) => void }[] = [];
  let draining = false;
  const drain = async (): Promise<void> => {
    draining = true;
    await Promise.resolve();
    while (queue.length > 0) {
      const batch = queue;
      queue = [];
      try {
        const outcomes = await run(batch.map(({ item }) => item));
        outcomes.forEach((outcome, index) => batch[index]?.resolve(outcome));
      } catch (bug) {
        for (const { reject } of batch) reject(bug);
      }
    }
    draining = false;
  };
  return (item) =>
    new Promise((resolve, reject) => {
      queue.push({ item, resolve, reject });
      if (!draining) void drain();
    });
}
