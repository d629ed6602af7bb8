// Gathers the host's facts for the upkeep of a node's shares, and judges its outcome. A watcher keeps one instance for as
// long as the VM runs. Without a watcher, each command has its own.
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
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
import { CachedReading, stampMarginMs } from '../../host/git/cached-reading.ts';
import { findGitDirectories, readWorktrees } from '../../host/git/directories.ts';
import { readGitFiles } from '../../host/git/settings.ts';
import { listTrackedFiles, type TrackedFile } from '../../host/git/tracked-files.ts';
import type { UpkeepConfig } from '../../ports/shares.ts';
import { hasChangesSince, identify, inspectMountPoint, statPath } from './contents.ts';
import { MountPoints, parentsOf } from './mount-points.ts';

/** The number of directories in which to look for repositories. A command must not wait for a large share. */
const searchLimits = { start: 20_000, command: 100, poll: 2 };

export interface Survey {
  readonly tasks: readonly UpkeepTask[];
  /** Changes with the tasks, and when the host replaces a mount point. */
  readonly signature: string;
  /** When the first of the missing mount points will be created, or infinity. */
  readonly dueInMs: number;
  /** A change of their entries can change the tasks. Some may not exist. */
  readonly directories: readonly string[];
}

/** What is remembered about a share from one survey to the next. */
interface ShareHistory {
  /** The Git directories that have been seen. A later search may be too short to find them again. */
  readonly gitDirectories: Set<string>;
  readonly trackedFiles: CachedReading<TrackedFiles>;
}

type TrackedFiles = ReadonlyMap<string, readonly TrackedFile[]>;

interface ShareSurvey extends ShareFacts {
  /** The identities of its mount points and Git directories. */
  readonly inodes: readonly string[];
}

export class Upkeep {
  readonly #config: UpkeepConfig;
  readonly #histories = new Map<KeptShare, ShareHistory>();
  readonly #mountPoints = new MountPoints();
  readonly #gitSettings = new CachedReading<UpkeepTask>();
  /** By host path, when a mount was last known to be in place. */
  readonly #mountedAtMs = new Map<string, number>();

  constructor(config: UpkeepConfig) {
    this.#config = config;
  }

  historyOf(share: KeptShare): ShareHistory {
    const history = this.#histories.get(share) ?? { gitDirectories: new Set(), trackedFiles: new CachedReading() };
    this.#histories.set(share, history);
    return history;
  }

  /** Creates the missing mount points, then surveys the shares. `removedAtMs` is the last removal of a directory. */
  prepare(occasion: keyof typeof searchLimits, { prunes = false, removedAtMs = 0 } = {}): Survey {
    const surveys: ShareSurvey[] = [];
    let dueInMs = Infinity;
    for (const share of this.#config.shares.filter(isPresent)) {
      const { gitDirectories: seen, trackedFiles } = this.historyOf(share);
      for (const path of findGitDirectories(share.host, searchLimits[occasion])) seen.add(path);
      const gitPaths = [...seen].filter((path) => existsSync(join(share.host, path, 'HEAD'))).sort();
      const tracked = trackedFiles.get('', () => listTrackedFiles(share.host, share.guestDirs));
      // A checkout that has lost its repository is probably being deleted.
      const isDoomed = seen.has('.git') && !gitPaths.includes('.git');
      const restored = this.#mountPoints.restore(share, occasion === 'poll' ? { removedAtMs, isDoomed } : undefined);
      dueInMs = Math.min(dueInMs, restored.dueInMs);
      surveys.push(surveyShare(share, restored.entries, gitPaths, tracked));
    }
    const tasks = this.#tasksFor(surveys, prunes);
    this.#mountPoints.noteSurvey();
    const signature = digestOf([tasks, surveys.flatMap(({ inodes }) => inodes)]);
    return { tasks, signature, dueInMs, directories: surveys.flatMap(decisiveDirectories) };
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

  #tasksFor(facts: readonly ShareFacts[], prunes: boolean): readonly UpkeepTask[] {
    const { shares } = this.#config;
    // What belongs to a share that cannot be read now must stay.
    const hasGit = facts.length === shares.length && facts.some(({ gitDirectories }) => gitDirectories.length > 0);
    const polls = shares.some(({ isPolled }) => isPolled);
    const tasks = [...facts.flatMap(mountTasks), ...worktreeTasks(shares, facts, { prunes: prunes && hasGit })];
    if (polls || prunes) tasks.push({ kind: 'polling', isWanted: polls });
    if (hasGit) tasks.push(this.#gitSettingsTask(facts));
    return tasks;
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
    return this.#gitSettings.get(digestOf([repositories, shares]), () => {
      const { value, ...reading } = readGitFiles(repositories, this.#config.gitEnvironment, shares);
      const files = value.map(({ name, contents }) => ({ name, contents: escapeBytes(contents.toString('latin1')) }));
      return { ...reading, value: { kind: 'git_settings', digest: digestOf(files), files } };
    });
  }
}

/** Only reads. `entries` are those of `guest_dirs` that may be mounted. */
function surveyShare(
  share: KeptShare,
  entries: readonly string[],
  gitPaths: readonly string[],
  tracked: TrackedFiles,
): ShareSurvey {
  const guestDirs: GuestDir[] = [];
  const inodes: string[] = [];
  for (const path of entries) {
    const { stats } = inspectMountPoint(share.host, path);
    if (stats !== null) guestDirs.push(describeGuestDir(share.host, path, tracked.get(path) ?? []));
    inodes.push(stats === null ? '' : identify(stats));
  }
  inodes.push(...gitPaths.map((path) => String(statPath(join(share.host, path))?.ino)));
  const gitDirectories = gitPaths.map((path) => ({ path, worktrees: readWorktrees(join(share.host, path)) }));
  return { share, guestDirs, gitDirectories, inodes };
}

function decisiveDirectories({ share, gitDirectories }: ShareFacts): readonly string[] {
  const inner = [
    ...share.guestDirs.flatMap(parentsOf),
    ...gitDirectories.flatMap(({ path }) => [path, join(path, 'worktrees')]),
  ];
  return [share.host, ...inner.map((path) => join(share.host, path))];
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

export function digestOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex');
}
