// Watches the host directory of one share with inotify, and reports the paths that may have changed.
import { type BigIntStats, type FSWatcher, readdirSync, realpathSync, watch } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { attempt } from '../../../core/base/primitives.ts';
import type { KeptShare } from '../../../core/shares/watch.ts';
import { gitDirectoryEntries, isGitDirectory } from '../../../host/git/directories.ts';
import { Repository } from '../../../host/git/ignore-rules.ts';
import type { WatcherReport } from '../../../ports/shares.ts';
import { identify, statPath } from '../../shares/contents.ts';
import { isPresent } from '../../shares/upkeep.ts';

/** File systems stamp files with a coarse clock, and an event may still be on its way. */
export const timeMarginMs = 1_000;
const scanSliceMs = 10;

/** A path relative to the share, with one character for each byte, because a name need not be UTF-8. The share is `.`. */
export type BytePath = string;

export interface TreeListener {
  /** `isQuiet`: the change raises no event, and matters only to the guest's cache. */
  onChange(path: BytePath, isQuiet: boolean): void;
  onNewDirectory(path: BytePath): void;
  onGitDirectory(path: string): void;
  onKernelEvent(): void;
  onLimit(limit: NonNullable<WatcherReport['exhaustedLimit']>): void;
}

interface Directory {
  readonly path: BytePath;
  readonly identity: string;
  readonly children: Map<string, Directory>;
  /** Null while the host's limit or the directory's mode prevents a watch. */
  watcher: FSWatcher | null;
  isQuiet: boolean;
}

export class Tree {
  readonly share: KeptShare;
  /** When the host has last removed a directory. */
  removedAtMs = 0;
  /** The share itself has been moved or deleted since the last scan. */
  isDetached = false;
  readonly #listener: TreeListener;
  readonly #skipped: ReadonlySet<BytePath>;
  /** The inode that the guest may still watch at each path. */
  readonly #inodes = new Map<BytePath, number>();
  /** Stands for the parent of the share. */
  readonly #top: Directory;
  #repository: Repository;
  #scans: Promise<void> = Promise.resolve();
  #pendingScans = 0;

  constructor(share: KeptShare, listener: TreeListener) {
    this.share = share;
    this.#listener = listener;
    this.#skipped = new Set([...share.guestDirs, ...share.covered].map((path) => Buffer.from(path).toString('latin1')));
    this.#top = { path: '.', identity: '', children: new Map(), watcher: null, isQuiet: !share.raisesEvents };
    this.#repository = new Repository(share.host);
  }

  /** True while older changes may still be reported. */
  get isScanning(): boolean {
    return this.#pendingScans > 0;
  }

  get isGitBusy(): boolean {
    return this.#repository.isBusy();
  }

  /** Watches every directory, and reports every change since the given time. A deletion shows as a change of its directory. */
  scan(sinceMs: number): void {
    this.isDetached = !isPresent(this.share);
    if (!this.isDetached) this.#enqueue(this.#top, '.', sinceMs);
  }

  /** Records the inode of a path, or its absence. Returns the inode that this replaces, if any. */
  replaceInode(path: BytePath, inode: number | null): number | null {
    const former = this.#inodes.get(path) ?? null;
    if (inode === null) this.#inodes.delete(path);
    else this.#inodes.set(path, inode);
    return former === inode ? null : former;
  }

  /** Null if the path is missing, or if one of its directories has become a link, which could lead out of the share. */
  stat(path: BytePath): BigIntStats | null {
    const parent = dirname(path);
    try {
      const resolve = (each: BytePath): string => realpathSync.native(this.hostPath(each), 'latin1');
      return parent === '.' || resolve(parent) === join(resolve('.'), parent) ? statPath(this.hostPath(path)) : null;
    } catch {
      return null;
    }
  }

  hostPath(path: BytePath): Buffer {
    return Buffer.concat([Buffer.from(`${this.share.host}/`), Buffer.from(path, 'latin1')]);
  }

  #enqueue(parent: Directory, name: string, sinceMs: number): void {
    this.#pendingScans += 1;
    this.#scans = this.#scans.then(() => this.#walk(parent, name, sinceMs)).then(() => void (this.#pendingScans -= 1));
  }

  /** Uses the ctime, because a rename or an unpacked archive can bring an old modification time. */
  async #walk(top: Directory, first: string, sinceMs: number): Promise<void> {
    const entries: (readonly [Directory, string])[] = [[top, first]];
    let sliceEndMs = performance.now() + scanSliceMs;
    for (let entry = entries.pop(); entry !== undefined; entry = entries.pop()) {
      if (performance.now() > sliceEndMs) {
        await nextTurn();
        sliceEndMs = performance.now() + scanSliceMs;
      }
      const [parent, name] = entry;
      const path = join(parent.path, name);
      const stats = statPath(this.hostPath(path));
      const directory = this.#follow(parent, name, stats);
      if (stats === null) continue;
      if (stats.isFile() && !parent.isQuiet && !this.#inodes.has(path)) this.#inodes.set(path, Number(stats.ino));
      if (stats.ctimeMs >= sinceMs) this.#report(path, directory?.isQuiet ?? (parent.isQuiet || stats.isDirectory()));
      if (directory === null) continue;
      const names = listNames(this.hostPath(path));
      if (isGitDirectory(names)) this.#listener.onGitDirectory(toText(path));
      else for (const each of new Set([...names, ...directory.children.keys()])) entries.push([directory, each]);
    }
  }

  /** Watches a directory that matters, and forgets any other that had its name. Only a cache makes ignored directories matter. */
  #follow(parent: Directory, name: string, stats: BigIntStats | null): Directory | null {
    const path = join(parent.path, name);
    const isCandidate = stats?.isDirectory() === true && !this.#skipped.has(path);
    if (isCandidate && name === '.git') this.#listener.onGitDirectory(toText(path));
    const isIgnored = (): boolean => path !== '.' && this.#repository.ignoresDirectory(this.hostPath(path).toString());
    const isQuiet = !isCandidate || parent.isQuiet || isIgnored();
    const identity = isCandidate && name !== '.git' && (!isQuiet || this.share.isCached) ? identify(stats) : null;
    let directory = parent.children.get(name);
    if (directory !== undefined && directory.identity !== identity) {
      forget(directory);
      parent.children.delete(name);
      directory = undefined;
      if (stats === null) this.removedAtMs = Date.now();
    }
    if (identity === null) return null;
    directory ??= { path, identity, children: new Map(), watcher: null, isQuiet };
    parent.children.set(name, directory);
    directory.isQuiet = isQuiet;
    directory.watcher ??= this.#watch(directory);
    return directory;
  }

  #watch(directory: Directory): FSWatcher | null {
    try {
      // An event of the directory itself has the last part of this path as its name.
      return watch(this.hostPath(`${directory.path}/.`), 'latin1', (type, name) => {
        this.#listener.onKernelEvent();
        if (name === '.' && directory.path === '.') this.isDetached ||= !isPresent(this.share);
        if (name !== null && name !== '.' && !this.isDetached) this.#onEvent(directory, name, type === 'rename');
      });
    } catch (error) {
      // An unreadable directory has no events, and the guest cannot read it either.
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'ENOSPC') this.#listener.onLimit('max_user_watches');
      if (code === 'EMFILE') this.#listener.onLimit('max_user_instances');
      return null;
    }
  }

  /** Node.js calls every event of a subdirectory a rename, also a change of its attributes. */
  #onEvent(parent: Directory, name: string, isRename: boolean): void {
    const path = join(parent.path, name);
    const known = parent.children.get(name);
    const stats = isRename ? this.stat(path) : null;
    const directory = isRename ? this.#follow(parent, name, stats) : null;
    const isUnwatched = directory === null && (stats?.isDirectory() === true || this.#skipped.has(path));
    const isQuiet = directory?.isQuiet ?? (parent.isQuiet || isUnwatched);
    this.#report(path, isQuiet);
    if (isRename && (directory === null || directory !== known)) this.#report(parent.path, isQuiet);
    if (directory !== null && directory !== known) {
      // Programs keep their caches in hidden directories, and skip those on purpose.
      if (!isQuiet && !/(?:^|\/)\./u.test(path)) this.#listener.onNewDirectory(path);
      this.#enqueue(parent, name, 0);
    }
    if (gitDirectoryEntries.includes(name)) {
      if (isGitDirectory(listNames(this.hostPath(parent.path)))) this.#listener.onGitDirectory(toText(parent.path));
    }
  }

  #report(path: BytePath, isQuiet: boolean): void {
    this.#listener.onChange(path, isQuiet);
    if (isQuiet || basename(path) !== '.gitignore') return;
    if (!this.#repository.isOutdated(dirname(this.hostPath(path).toString()))) return;
    this.#repository = new Repository(this.share.host);
    this.scan(Date.now() - timeMarginMs);
  }
}

export function toText(path: BytePath): string {
  return Buffer.from(path, 'latin1').toString();
}

function forget({ watcher, children }: Directory): void {
  watcher?.close();
  for (const child of children.values()) forget(child);
}

function listNames(directory: Buffer): readonly string[] {
  return attempt(() => readdirSync(directory, 'latin1')) ?? [];
}
