// The edits of one share that the guest has not seen yet. It turns changed paths into requests, and checks their outcome.
import type { BigIntStats } from 'node:fs';
import { dirname } from 'node:path';
import { cacheLifetimeMs, type KeptShare } from '../../../core/shares/watch.ts';
import type { Outcomes, Request } from './guest-session.ts';
import { type BytePath, Tree, type TreeListener } from './tree.ts';

/** A file waits until it has been left alone for this long, so that one save raises one event. */
const quietMs = 25;
/** A program cannot be started while an event has it open for writing, and most are started soon after their build. */
const executableQuietMs = 300;
/** Any other file that never rests still gets an event at this interval. */
const maxRestlessMs = 1_000;
const maxGitWaitMs = 30_000;
/** Limits the time for which other work waits. */
const maxBatchLength = 200;
const maxBatchMs = 50;
/** All echoes have arrived after this much silence. */
const echoTimeoutMs = 120_000;

export interface Edit extends Request {
  /** Null if the path is missing. */
  readonly stats: BigIntStats | null;
}

export class EditQueue {
  readonly tree: Tree;
  /** The time since which each path has waited. */
  readonly #pending = new Map<BytePath, number>();
  /** The changes that the guest's cache may still hide, oldest first. Only a command that starts now needs them refreshed. */
  readonly #unrefreshed = new Map<BytePath, number>();
  /** The states whose event has changed the ctime, which the host reports as another change. */
  readonly #echoes = new Map<BytePath, string>();
  readonly #forget = setTimeout(() => {
    this.#echoes.clear();
  }, echoTimeoutMs).unref();

  constructor(share: KeptShare, listener: Omit<TreeListener, 'onChange'> & { readonly onEdit: () => void }) {
    const onChange = (path: BytePath, isQuiet: boolean): void => {
      if (share.isCached) this.#addUnrefreshed(path);
      if (isQuiet) return;
      this.#add(path);
      listener.onEdit();
    };
    this.tree = new Tree(share, { ...listener, onChange });
  }

  get isEmpty(): boolean {
    return this.#pending.size === 0;
  }

  /** For a new session, whose guest may have returned to an earlier state. */
  restart(seenUntilMs: number | null): void {
    this.#echoes.clear();
    if (seenUntilMs !== null && this.tree.share.raisesEvents) this.tree.scan(seenUntilMs);
  }

  /**
   * Removes the next edits from the queue. With `urgentUntilMs`, it takes only the edits from before that time, which then
   * wait for nothing. Pass the result to `settle`.
   */
  take(urgentUntilMs = -Infinity): readonly Edit[] {
    const startMs = performance.now();
    const isUrgent = urgentUntilMs > -Infinity;
    const gitWaitMs = !isUrgent && !this.isEmpty && this.tree.isGitBusy ? maxGitWaitMs : 0;
    const edits: Edit[] = [];
    const isFull = (): boolean =>
      edits.length >= maxBatchLength || (edits.length > 0 && performance.now() - startMs > maxBatchMs);
    for (const [path, sinceMs] of this.#pending) {
      if (isFull() || (isUrgent && sinceMs > urgentUntilMs) || startMs - sinceMs < gitWaitMs) break;
      const stats = this.tree.stat(path);
      const restedMs = stats === null ? Infinity : Math.abs(Date.now() - Number(stats.ctimeMs));
      if (stats !== null && isExecutable(stats) && restedMs < executableQuietMs) continue;
      if (!isUrgent && restedMs < quietMs && startMs - sinceMs < maxRestlessMs) continue;
      this.#pending.delete(path);
      this.#unrefreshed.delete(path);
      if (stats === null || this.#echoes.get(path) !== describe(stats)) edits.push(this.#request(path, stats));
    }
    for (const [path, atMs] of this.#unrefreshed) {
      if (isFull() || atMs > urgentUntilMs) break;
      this.#unrefreshed.delete(path);
      const refresh = { share: this.tree.share, path, stats: null, means: null, formerInode: null };
      if (startMs - atMs < cacheLifetimeMs) edits.push(refresh);
    }
    // A directory must be refreshed before its entries.
    return edits.sort((a, b) => a.path.length - b.path.length);
  }

  /** `outcomes` is null if the session ended without a reply. Returns the host paths for which no event can be raised. */
  settle(edits: readonly Edit[], outcomes: Outcomes | null): readonly string[] {
    const refused: string[] = [];
    for (const edit of edits) {
      const { path, stats, means } = edit;
      const outcome = outcomes?.get(edit);
      if (outcomes === null && (means ?? edit.formerInode) !== null) this.#add(path);
      if (stats === null) continue;
      if (outcome === 'echo') this.#echoes.set(path, describe(stats));
      else this.#echoes.delete(path);
      if (outcome !== 'missed' || this.tree.stat(path)?.ino !== stats.ino) continue;
      // A program that is running cannot be opened.
      if (!stats.isSymbolicLink() && !isExecutable(stats)) refused.push(this.tree.hostPath(path).toString());
      if (stats.isDirectory()) continue;
      // The directory stands in for the file.
      this.#echoes.delete(dirname(path));
      this.#add(dirname(path));
    }
    return refused;
  }

  #add(path: BytePath): void {
    if (!this.#pending.has(path)) this.#pending.set(path, performance.now());
    this.#forget.refresh();
  }

  #addUnrefreshed(path: BytePath): void {
    const nowMs = performance.now();
    this.#unrefreshed.delete(path);
    this.#unrefreshed.set(path, nowMs);
    for (const [old, atMs] of this.#unrefreshed) {
      if (nowMs - atMs < cacheLifetimeMs) break;
      this.#unrefreshed.delete(old);
    }
  }

  #request(path: BytePath, stats: BigIntStats | null): Edit {
    const formerInode = this.tree.replaceInode(path, stats?.isFile() === true ? Number(stats.ino) : null);
    // chown would take the capabilities and the set-ID bits from a program.
    const means = stats && { mayOpen: stats.isFile(), mayChown: isOwn(stats) && !isExecutable(stats) };
    return { share: this.tree.share, path, stats, means, formerInode };
  }
}

/** Omits the ctime, because another node that watches the same directory changes it too. */
function describe({ ino, mode, size, mtimeNs }: BigIntStats): string {
  return [ino, mode, size, mtimeNs].join();
}

function isExecutable(stats: BigIntStats): boolean {
  return stats.isFile() && (Number(stats.mode) & 0o6111) !== 0;
}

function isOwn(stats: BigIntStats): boolean {
  return Number(stats.uid) === process.getuid?.();
}
