// The edits of one share that the guest has not seen yet. It turns changed paths into requests, and checks their outcome.
import type { BigIntStats } from 'node:fs';
import { dirname } from 'node:path';
import type { WatchedShare } from '../../../core/shares/watch.ts';
import { type FileState, isSameState, readFileState, repairLostTime } from './file-state.ts';
import type { Request } from './guest-session.ts';
import { type BytePath, Tree } from './tree.ts';

/** A file waits until it has been left alone for this long, so that one save raises one event. */
const quietMs = 25;
/** A file that never rests still gets an event at this interval. */
const maxRestlessMs = 1_000;
const maxGitWaitMs = 30_000;
/** Limits the time between reading a file's state and checking it again, and the time for which a hold waits. */
const maxBatchLength = 200;
const maxBatchMs = 50;
const maxAttempts = 3;
/** All attempts together outlast the guest's cache. */
const retryDelayMs = 600;
/** All echoes have arrived after this much silence. */
const echoTimeoutMs = 120_000;

export interface Edit extends Request {
  readonly name: BytePath;
  /** Null if the path is missing. */
  readonly state: FileState | null;
}

export class EditQueue {
  readonly tree: Tree;
  /** The time since which each path has waited. */
  readonly #pending = new Map<BytePath, number>();
  /** The states that the guest has seen. */
  readonly #delivered = new Map<BytePath, FileState>();
  readonly #failures = new Map<BytePath, { readonly count: number; readonly atMs: number }>();
  readonly #forget = setTimeout(() => {
    this.#delivered.clear();
  }, echoTimeoutMs).unref();

  constructor(share: WatchedShare, onChange: () => void) {
    this.tree = new Tree(share, (path) => {
      this.#add(path);
      onChange();
    });
  }

  get isEmpty(): boolean {
    return this.#pending.size === 0;
  }

  /** The monotonic time since which the oldest edit has waited, or infinity. */
  get oldestMs(): number {
    return this.#pending.values().next().value ?? Infinity;
  }

  /** For a new session, whose guest may have returned to an earlier state. */
  restart(seenUntilMs: number | null): void {
    this.#delivered.clear();
    if (seenUntilMs !== null) this.tree.catchUp(seenUntilMs);
  }

  /** Removes the next edits from the queue. Those from before `urgentUntilMs` wait for nothing. Pass the result to `settle`. */
  take(urgentUntilMs: number): readonly Edit[] {
    const startMs = performance.now();
    const gitWaitMs = !this.isEmpty && this.tree.isGitBusy ? maxGitWaitMs : 0;
    const edits: Edit[] = [];
    for (const [name, sinceMs] of this.#pending) {
      if (edits.length >= maxBatchLength || performance.now() - startMs > maxBatchMs) break;
      const canWait = sinceMs > urgentUntilMs;
      if (canWait && startMs - sinceMs < gitWaitMs) break;
      if (canWait && startMs - (this.#failures.get(name)?.atMs ?? -Infinity) < retryDelayMs) continue;
      const stats = this.tree.stat(name);
      const isRestless = stats !== null && Math.abs(Date.now() - Number(stats.mtimeMs)) < quietMs;
      if (canWait && isRestless && startMs - sinceMs < maxRestlessMs) continue;
      this.#pending.delete(name);
      const edit = this.#describe(name, stats);
      if (edit !== null) edits.push(edit);
    }
    // A directory must be refreshed before its entries.
    return edits.sort((a, b) => a.name.length - b.name.length);
  }

  /**
   * Call this once the guest can no longer act on the edits. `missed` is null if the session ended without a reply.
   * Returns the host paths for which no event can be raised.
   */
  settle(edits: readonly Edit[], missed: ReadonlySet<Request> | null): readonly string[] {
    const refused: string[] = [];
    for (const edit of edits) {
      const { name, state } = edit;
      if (missed === null) this.#add(name);
      const path = this.tree.hostPath(name);
      const stats = this.tree.stat(name);
      const attempts = (this.#failures.get(name)?.count ?? 0) + 1;
      this.#failures.delete(name);
      this.#delivered.delete(name);
      if (state === null || stats === null) continue;
      const current = readFileState(path, stats);
      if (edit.mtimeNs !== null && missed?.has(edit) !== true) repairLostTime(path, state, current);
      if (missed === null || !isSameState(state, current)) {
        this.#add(name);
      } else if (missed.has(edit) && attempts < maxAttempts) {
        this.#failures.set(name, { count: attempts, atMs: performance.now() });
        this.#add(name);
      } else {
        this.#delivered.set(name, state);
        if (missed.has(edit)) refused.push(path.toString());
      }
    }
    return refused;
  }

  #add(path: BytePath): void {
    if (!this.#pending.has(path)) this.#pending.set(path, performance.now());
    this.#forget.refresh();
  }

  /** Null for an echo. */
  #describe(name: BytePath, stats: BigIntStats | null): Edit | null {
    const { guest, raisesEvents } = this.tree.share;
    const state = stats && readFileState(this.tree.hostPath(name), stats);
    if (state !== null && isSameState(state, this.#delivered.get(name))) return null;
    const formerInode = this.tree.replaceInode(name, stats?.isFile() === true ? Number(stats.ino) : null);
    // Without a digest, a lost modification time could not be repaired. The directory then stands in for the file.
    const canRaise = state !== null && state.digest !== null;
    if (state !== null && !canRaise && name !== '.') {
      this.#delivered.delete(dirname(name));
      this.#add(dirname(name));
    }
    return {
      name,
      state,
      root: guest,
      path: Buffer.from(name, 'latin1'),
      mtimeNs: raisesEvents && canRaise ? state.mtimeNs : null,
      formerInode: raisesEvents ? formerInode : null,
    };
  }
}
