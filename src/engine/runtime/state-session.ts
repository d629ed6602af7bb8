// The session through which the owner of the lab's lock changes the state.
import { fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import type { LabState } from '../../core/state/model.ts';
import { holdsFence, releaseFence as withoutOwner } from '../../core/state/operations.ts';
import type { Clock, EventSink } from '../../ports/host.ts';
import type { DiskFullPolicy, QueueTicket, StateStore } from '../../ports/state.ts';

const maxCommitAttempts = 3;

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
  /** Releases the lock and the queue ticket, or fails with `fenced` after a takeover. Later commits fail. */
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

/** A session for one part of a command. Releasing it leaves the lock with `owner`. */
export function borrowSession(owner: StateSession, whenFull: DiskFullPolicy = 'fail'): StateSession {
  return {
    ...owner,
    get state() {
      return owner.state;
    },
    commit: (transition) => (whenFull === 'fail' ? owner.commit(transition) : owner.commitOutcome(transition)),
    release: () => Promise.resolve(ok(undefined)),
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
