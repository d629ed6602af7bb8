// The lab's lock. It is the state's `fence` field: an owner, and an epoch that increases with each acquisition.
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { stateFormat } from '../../core/migrations/state.ts';
import { emptyState, type FenceOwner, type RecordedEvent, recordEvent, type LabState } from '../../core/state/model.ts';
import { acknowledgeHistory, classifyFence, acquireFence as withOwner } from '../../core/state/operations.ts';
import { allInstances } from '../../core/state/queries.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { Clock } from '../../ports/host.ts';
import type { QueueTicket, LockQueue, DiskFullPolicy } from '../../ports/state.ts';
import type { EnginePorts } from './ports.ts';
import { borrowSession, createStateSession, type StateSession } from './state-session.ts';

const lockTimeoutMs = 600_000;
const pollIntervalMs = 200;
/** A dead command may hold the ticket, so a lock that stays free for this long is acquired without one. */
const ticketGraceMs = 600;

export type LockPorts = Pick<
  EnginePorts,
  'store' | 'home' | 'clock' | 'events' | 'processes' | 'identifiers' | 'lockQueue' | 'version' | 'heldLock'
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
  if (ports.heldLock !== undefined) return work(borrowSession(ports.heldLock, request.whenFull));
  const session = await acquireLock(ports, request);
  if (!session.ok) return markNothingChanged(session);
  const result = await work(session.value);
  if (session.value.isReleased) return result;
  const released = await session.value.release();
  return result.ok && !released.ok ? released : result;
}

/** Runs several commands under one lock, so that no other command comes between them. They must use the ports of `work`. */
export function holdLock<Ports extends LockPorts, T>(
  ports: Ports,
  request: LockRequest,
  work: (ports: Ports & { readonly heldLock: StateSession }) => Promise<Result<T>>,
): Promise<Result<T>> {
  return withLock(ports, request, (heldLock) => work({ ...ports, heldLock }));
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
  const text = `upgraded the state of paddock ${base.writtenBy} from format ${older.schema} to format ${stateFormat.current}. The original is saved in ${older.file}`;
  const key = `state.upgraded/${stateFormat.current}/${base.version}`;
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
