// Gathers the host's facts for the upkeep of a node's shares, and judges its outcome. A watcher keeps one instance for as
// long as the VM runs. Without a watcher, each command has its own.
import { createHash } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { attempt } from '../../core/base/primitives.ts';
import {
  escapeBytes,
  type GuestDir,
  mountTasks,
  problemOf,
  readOutcomes,
  type ShareFacts,
  type UpkeepProblem,
  type UpkeepTask,
  worktreeTasks,
} from '../../core/shares/upkeep.ts';
import { guestPaths, type KeptShare } from '../../core/shares/watch.ts';
import { findGitDirectories, readWorktrees } from '../../host/git/directories.ts';
import type { Sourced } from '../../host/git/files.ts';
import { readGitFiles } from '../../host/git/settings.ts';
import { listTrackedFiles, type TrackedFile } from '../../host/git/tracked-files.ts';
import type { UpkeepConfig } from '../../ports/shares.ts';
import { createMountPoints, hasChangesSince, hasDirectory, identify, inspectMountPoint, statPath } from './contents.ts';

/** The number of directories in which to look for repositories. A command must not wait for a large share. */
const searchLimits = { start: 20_000, command: 100, poll: 2 };
/** A script on the host gets this long to finish with a mount point that it has deleted or renamed. */
const missingForMs = 700;
const maxRemovalMs = 30_000;
/** File systems stamp files with a coarse clock. */
const stampMarginMs = 20;
/** Git may have failed only because the host was busy. */
const failureLifetimeMs = 10_000;

export interface Survey {
  readonly tasks: readonly UpkeepTask[];
  /** Changes with the tasks, and when the host replaces a mount point. */
  readonly signature: string;
  /** When the first of the missing mount points will be created, or infinity. */
  readonly dueInMs: number;
  /** A change of their entries can change the tasks. Some may not exist. */
  readonly directories: readonly string[];
}

export class Upkeep {
  readonly #config: UpkeepConfig;
  /** By share, the Git directories that have been seen. A later search may be too short to find them again. */
  readonly #gitDirectories = new Map<KeptShare, Set<string>>();
  readonly #readings = new Map<unknown, Sourced<unknown> & { readonly key: string; readonly expiresMs: number }>();
  /** By host path, since when a mount point has been missing, and when its mount was last known to be in place. */
  readonly #missingSinceMs = new Map<string, number>();
  readonly #mountedAtMs = new Map<string, number>();
  /** By host path, the identity that each parent of a mount point has last had. */
  readonly #parents = new Map<string, string>();
  #surveyedAtMs = Date.now();

  constructor(config: UpkeepConfig) {
    this.#config = config;
  }

  gitDirectoriesOf(share: KeptShare): Set<string> {
    const known = this.#gitDirectories.get(share) ?? new Set();
    this.#gitDirectories.set(share, known);
    return known;
  }

  /** Also creates missing mount points. A poll waits with that until `removedAtMs`, the last removal of a directory, is past. */
  survey(occasion: keyof typeof searchLimits, { prunes = false, removedAtMs = 0 } = {}): Survey {
    const { shares } = this.#config;
    const facts: ShareFacts[] = [];
    const inodes: string[] = [];
    const directories: string[] = [];
    let dueInMs = Infinity;
    for (const share of shares.filter(isPresent)) {
      const known = this.gitDirectoriesOf(share);
      for (const path of findGitDirectories(share.host, searchLimits[occasion])) known.add(path);
      const paths = [...known].filter((path) => existsSync(join(share.host, path, 'HEAD'))).sort();
      // A checkout that has lost its repository is probably being deleted.
      const isDoomed = known.has('.git') && !paths.includes('.git');
      const tracked = this.#read(share, '', () => listTrackedFiles(share.host, share.guestDirs));
      const guestDirs: GuestDir[] = [];
      for (const path of share.guestDirs) {
        if (this.#hasRenamedParent(share.host, path)) continue;
        const waitMs = occasion === 'poll' ? this.#waitForMountPoint(share.host, path, removedAtMs) : 0;
        if (waitMs > 0) dueInMs = Math.min(dueInMs, waitMs);
        else if (occasion !== 'poll' || !isDoomed) createMountPoints(share.host, [path]);
        const { stats } = inspectMountPoint(share.host, path);
        if (stats !== null) guestDirs.push(describeGuestDir(share.host, path, tracked.get(path) ?? []));
        inodes.push(stats === null ? '' : identify(stats));
      }
      inodes.push(...paths.map((path) => String(statPath(join(share.host, path))?.ino)));
      const gitDirectories = paths.map((path) => ({ path, worktrees: readWorktrees(join(share.host, path)) }));
      facts.push({ share, guestDirs, gitDirectories });
      const inner = [
        ...share.guestDirs.flatMap(parentsOf),
        ...paths.flatMap((path) => [path, join(path, 'worktrees')]),
      ];
      directories.push(share.host, ...inner.map((path) => join(share.host, path)));
    }
    // What belongs to a share that cannot be read now must stay.
    const hasGit = facts.length === shares.length && facts.some(({ gitDirectories }) => gitDirectories.length > 0);
    const polls = shares.some(({ isPolled }) => isPolled);
    const tasks = [
      ...facts.flatMap(mountTasks),
      ...worktreeTasks(shares, facts, { prunes: prunes && hasGit }),
      ...(polls || prunes ? [{ kind: 'polling', isWanted: polls } as const] : []),
      ...(hasGit ? [this.#gitSettingsTask(facts)] : []),
    ];
    this.#surveyedAtMs = Date.now();
    return { tasks, signature: digestOf([tasks, inodes]), dueInMs, directories };
  }

  /** Takes the output of the tasks' script, which has started at that time. */
  judge({ tasks }: Survey, output: string, atMs: number): { problems: UpkeepProblem[]; hasMounted: boolean } {
    const problems: UpkeepProblem[] = [];
    const outcomes = readOutcomes(tasks, output);
    for (const [index, task] of tasks.entries()) {
      const outcome = outcomes[index] ?? [];
      const problem = problemOf(task, outcome);
      if (problem !== null) problems.push(problem);
      if (task.kind !== 'guest_dir' || problem !== null) continue;
      const lostAtMs = (this.#mountedAtMs.get(task.host) ?? 0) - stampMarginMs;
      if (
        outcome.includes('reached') &&
        outcome.includes('mounted') &&
        hasChangesSince(task.host, lostAtMs, task.files)
      )
        problems.push({ kind: 'leaked', path: task.host });
      this.#mountedAtMs.set(task.host, outcome.includes('mounted') ? Date.now() : atMs);
    }
    return { problems, hasMounted: outcomes.flat().includes('mounted') };
  }

  /** The guest's mount table has shown that all of these tasks were still done at that time. */
  confirm({ tasks }: Survey, atMs: number): void {
    for (const task of tasks)
      if (task.kind === 'guest_dir')
        this.#mountedAtMs.set(task.host, Math.max(atMs, this.#mountedAtMs.get(task.host) ?? 0));
  }

  /** A parent that the user has renamed stays missing. Renaming it back would otherwise put it inside the new directory. */
  #hasRenamedParent(root: string, path: string): boolean {
    let isRenamed = false;
    for (const parent of parentsOf(path)) {
      const [directory, stats] = [join(root, parent), statPath(join(root, parent))];
      if (stats !== null) this.#parents.set(directory, identify(stats));
      else isRenamed ||= hasDirectory(dirname(directory), this.#parents.get(directory));
    }
    return isRenamed;
  }

  /** Returns the time until a missing mount point may be created. */
  #waitForMountPoint(root: string, path: string, removedAtMs: number): number {
    const key = join(root, path);
    const { missing } = inspectMountPoint(root, path);
    if (missing === null) {
      this.#missingSinceMs.delete(key);
      return 0;
    }
    // The removal has changed the parent, at some time after the last survey.
    const changedMs = Math.min(Number(statPath(dirname(missing))?.ctimeMs ?? Infinity), Date.now());
    const sinceMs = this.#missingSinceMs.get(key) ?? Math.max(changedMs, this.#surveyedAtMs);
    const waitMs = Math.min(Math.max(sinceMs, removedAtMs), sinceMs + maxRemovalMs) + missingForMs - Date.now();
    if (waitMs > 0) this.#missingSinceMs.set(key, sinceMs);
    else this.#missingSinceMs.delete(key);
    return waitMs;
  }

  #gitSettingsTask(facts: readonly ShareFacts[]): UpkeepTask {
    const repositories = facts.flatMap(({ share, gitDirectories }) =>
      gitDirectories.map(({ path }) => ({
        gitDirectory: join(share.host, path),
        guestPaths: guestPaths(share).map((root) => join(root, path)),
      })),
    );
    const shares = facts.map(({ share, guestDirs }) => ({
      ...share,
      guestDirs: share.guestDirs.filter((path) => !guestDirs.some((each) => each.path === path && each.isTracked)),
    }));
    return this.#read('git', digestOf([repositories, shares]), () => {
      const { value, ...reading } = readGitFiles(repositories, this.#config.gitEnvironment, shares);
      const files = value.map(({ name, contents }) => ({ name, contents: escapeBytes(contents.toString('latin1')) }));
      return { ...reading, value: { kind: 'git_settings', digest: digestOf(files), files } };
    });
  }

  /** Asks Git again only if the input or the status of a source has changed, or Git has failed a while ago. */
  #read<T>(subject: unknown, input: string, read: () => Sourced<T>): T {
    const keyOf = (stamps: readonly (readonly number[])[]): string => [input, stamps].join();
    const last = this.#readings.get(subject);
    if (last !== undefined && Date.now() < last.expiresMs && last.key === keyOf(last.sources.map(stampOf)))
      return last.value as T;
    const startedMs = Date.now();
    const reading = read();
    const stamps = reading.sources.map(stampOf);
    // A source that has changed during the reading may have been read too early.
    const isSettled = stamps.every(
      ([changedMs = 0]) => Math.abs(startedMs - changedMs) > stampMarginMs + Date.now() - startedMs,
    );
    const expiresMs = reading.hasFailed ? Date.now() + failureLifetimeMs : Infinity;
    this.#readings.set(subject, { ...reading, key: isSettled ? keyOf(stamps) : '', expiresMs });
    return reading.value;
  }
}

/** From the nearest, without the share itself. */
function parentsOf(path: string): readonly string[] {
  const parent = dirname(path);
  return parent === '.' ? [] : [parent, ...parentsOf(parent)];
}

function describeGuestDir(root: string, entry: string, tracked: readonly TrackedFile[]): GuestDir {
  let isTracked = false;
  const files = tracked.map(({ path, isEmpty, stamp }) => {
    const stats = statPath(join(root, entry, path));
    isTracked ||= !isEmpty || (stats !== null && stats.size > 0);
    return { path, isFromHost: stats !== null && stamp === `${stats.mtimeMs / 1000n}:${stats.size}` };
  });
  return { path: entry, isTracked, files };
}

/** False if the path no longer leads to the directory that the guest has. */
export function isPresent({ host, identity, isUsable }: KeptShare): boolean {
  const stats = statPath(`${host}/.`);
  return isUsable && stats !== null && (identity === null || identity === `${stats.dev}:${stats.ino}`);
}

/** Follows links, because the user's configuration is often one. */
function stampOf(path: string): readonly number[] {
  const stats = attempt(() => statSync(path, { throwIfNoEntry: false }));
  return stats ? [stats.ctimeMs, stats.ino] : [];
}

export function digestOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex');
}
