// Watches the host directory of one share, and reports the paths that may have changed.
import { isUtf8 } from 'node:buffer';
import { type BigIntStats, lstatSync, readdirSync, realpathSync, type Stats } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import Watchpack from 'watchpack';
import type { WatchedShare } from '../../../core/shares/watch.ts';
import { statPath } from './file-state.ts';
import { Repository } from './repository.ts';

/** File systems stamp files with a coarse clock, and an event may still be on its way. */
export const timeMarginMs = 1_000;
const scanSliceMs = 10;
/** Joins the reasons to reopen that one branch switch gives. */
const reopenDelayMs = 200;

/** A path relative to the share, with one character for each byte, because a name need not be UTF-8. The share is `.`. */
export type BytePath = string;

export class Tree {
  readonly share: WatchedShare;
  readonly #onChange: (path: BytePath) => void;
  readonly #skipped: ReadonlySet<string>;
  /** The inode that the guest may still watch at each path. */
  readonly #inodes = new Map<BytePath, number>();
  #repository: Repository;
  #watchpack: InstanceType<typeof Watchpack> | null = null;
  #reopenTimer: NodeJS.Timeout | undefined;
  #scans: Promise<void> = Promise.resolve();
  #pendingScans = 0;

  constructor(share: WatchedShare, onChange: (path: BytePath) => void) {
    this.share = share;
    this.#onChange = onChange;
    this.#skipped = new Set(share.skipped.map((path) => join(share.host, path)));
    this.#repository = new Repository(share.host);
  }

  /** True while older changes may still be reported. */
  get isScanning(): boolean {
    return this.#pendingScans > 0 || this.#reopenTimer !== undefined;
  }

  get isGitBusy(): boolean {
    return this.#repository.isBusy();
  }

  /** Starts to watch, and reports every change since the given time. */
  open(sinceMs: number): void {
    this.#enqueue(async () => {
      if (this.#watchpack !== null) this.#repository = new Repository(this.share.host);
      this.#watchpack?.close();
      const watchpack = new Watchpack({ aggregateTimeout: 1_000, ignored: (path) => this.#isSkipped(path) });
      this.#watchpack = watchpack;
      watchpack.on('change', (path, _mtime, _type, kind) => {
        this.#report(path);
        if (kind !== 'change') this.#report(dirname(path));
      });
      // An unreadable directory has no events, and the guest cannot read it either.
      watchpack.on('error', () => undefined);
      watchpack.watch({ directories: [this.share.host] });
      await new Promise<void>((resolve) => watchpack.once('ready', resolve));
      await this.#scan(sinceMs);
    });
  }

  /** For a change of the ignored directories, or a loss of events. */
  reopen(sinceMs: number): void {
    this.#reopenTimer ??= setTimeout(() => {
      this.#reopenTimer = undefined;
      this.open(sinceMs);
    }, reopenDelayMs);
  }

  /** Reports every change since the given time. A deletion shows as a change of its directory. */
  catchUp(sinceMs: number): void {
    this.#enqueue(() => this.#scan(sinceMs));
  }

  /** Takes an event from any watched directory, also of another share. */
  onKernelEvent(directory: string, name: string): void {
    const path = join(directory, name);
    if (!this.#contains(directory) || this.#isSkipped(path)) return;
    if (!name.includes('\uFFFD')) {
      this.#report(path);
      return;
    }
    this.#report(directory);
    this.#scanRawNames(directory, Date.now() - timeMarginMs);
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

  #enqueue(work: () => Promise<void>): void {
    this.#pendingScans += 1;
    this.#scans = this.#scans.then(work).then(() => void (this.#pendingScans -= 1));
  }

  #report(path: string): void {
    if (!this.#contains(path)) return;
    const isRules = basename(path) === '.gitignore' && this.#reopenTimer === undefined;
    if (isRules && this.#repository.isOutdated(dirname(path))) this.reopen(Date.now() - timeMarginMs);
    this.#onChange(this.#bytePath(path));
  }

  #contains(path: string): boolean {
    return `${path}/`.startsWith(join(this.share.host, '/'));
  }

  #bytePath(path: string): BytePath {
    return Buffer.from(path.slice(join(this.share.host, '/').length) || '.').toString('latin1');
  }

  #isSkipped(path: string, stats?: Stats): boolean {
    if (path === this.share.host || !this.#contains(path)) return false;
    if (basename(path) === '.git' || this.#skipped.has(path)) return true;
    return (stats ?? tryStat(path))?.isDirectory() === true && this.#repository.ignoresDirectory(path);
  }

  /** Uses the ctime, because a rename or an unpacked archive can bring an old modification time. */
  async #scan(sinceMs: number): Promise<void> {
    const paths = [this.share.host];
    let sliceEndMs = 0;
    for (let path = paths.pop(); path !== undefined; path = paths.pop()) {
      if (performance.now() > sliceEndMs) {
        await nextTurn();
        sliceEndMs = performance.now() + scanSliceMs;
      }
      const stats = tryStat(path);
      if (stats === undefined || this.#isSkipped(path, stats)) continue;
      const bytePath = this.#bytePath(path);
      if (stats.isFile() && !this.#inodes.has(bytePath)) this.#inodes.set(bytePath, stats.ino);
      if (stats.ctimeMs >= sinceMs) this.#onChange(bytePath);
      if (!stats.isDirectory()) continue;
      const names = listNames(path);
      for (const name of names) if (isUtf8(name)) paths.push(join(path, name.toString()));
      if (!names.every((name) => isUtf8(name))) this.#scanRawNames(path, sinceMs);
    }
  }

  /** Reports the changed entries whose names are not UTF-8, which Watchpack cannot find. */
  #scanRawNames(directory: string, sinceMs: number): void {
    for (const name of listNames(directory).filter((each) => !isUtf8(each))) {
      const path = join(this.#bytePath(directory), name.toString('latin1'));
      if ((tryStat(this.hostPath(path))?.ctimeMs ?? 0) >= sinceMs) this.#onChange(path);
    }
  }
}

function tryStat(path: string | Buffer): Stats | undefined {
  try {
    return lstatSync(path, { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

function listNames(directory: string): readonly Buffer[] {
  try {
    return readdirSync(directory, 'buffer');
  } catch {
    return [];
  }
}
