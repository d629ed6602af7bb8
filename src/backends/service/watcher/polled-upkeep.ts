// Repeats the upkeep of shares in the watcher's session, whenever the host's facts or the guest's mount table change.
// The guest reports its changes. The host's facts are read often after an event in their directories, and otherwise rarely.
import { type FSWatcher, watch } from 'node:fs';
import { attempt } from '../../../core/base/primitives.ts';
import { type UpkeepProblem, upkeepScript } from '../../../core/shares/upkeep.ts';
import type { WatcherConfig } from '../../../ports/shares.ts';
import { identify, statPath } from '../../shares/contents.ts';
import { Upkeep } from '../../shares/upkeep.ts';
import type { GuestSession } from './guest-session.ts';

const pollMs = 250;
export const idlePollMs = 3_000;
/** The time after an event for which polls follow each other quickly. */
const hurryMs = 4_000;
const retryMs = 3_000;
/** The guest reports a change of its mount table within this time. */
const reportDelayMs = 400;

interface Listener {
  readonly onKernelEvent: () => void;
  /** `dueAtMs` has moved forward. */
  readonly onDue: () => void;
}

export class PolledUpkeep {
  readonly upkeep: Upkeep;
  /** The monotonic time of the next poll. */
  dueAtMs = 0;
  readonly #user: string;
  /** The facts and the mount table for which the tasks have last run. Null in a new session. */
  #last: { readonly key: string; readonly atMs: number } | null = null;
  readonly #listener: Listener;
  /** By the identity of the directory. */
  #watches = new Map<string, FSWatcher | null>();
  #polledAtMs = 0;
  #hurriesUntilMs = 0;
  /** Stands for the guest's mount table. Null if that may have changed. */
  #mounts: Promise<string | null> | null = null;
  #problems: readonly UpkeepProblem[] = [];
  /** By host path, whether the user has been told. */
  readonly #leaks = new Map<string, boolean>();

  constructor(config: WatcherConfig, listener: Listener) {
    this.#listener = listener;
    this.upkeep = new Upkeep(config);
    this.#user = config.login.user;
  }

  /** The guest of a new session may come from a snapshot. */
  restart(): void {
    this.#last = null;
    this.noteChangedMounts();
  }

  noteChangedMounts(): void {
    this.#mounts = null;
    this.hurry();
  }

  hurry(): void {
    this.#hurriesUntilMs = performance.now() + hurryMs;
    if (this.dueAtMs <= this.#polledAtMs + pollMs) return;
    this.dueAtMs = this.#polledAtMs + pollMs;
    this.#listener.onDue();
  }

  async run(session: GuestSession, occasion: 'command' | 'poll', removedAtMs = 0): Promise<void> {
    const survey = this.upkeep.prepare(this.#last === null ? 'start' : occasion, { removedAtMs });
    const { tasks, signature, dueInMs } = survey;
    this.#polledAtMs = performance.now();
    const isHurried = !this.#watch(survey.directories) || this.#polledAtMs < this.#hurriesUntilMs;
    this.dueAtMs = this.#polledAtMs + Math.min(isHurried ? pollMs : idlePollMs, dueInMs);
    const atMs = Date.now();
    const hasMounts = tasks.some(({ kind }) => kind === 'unmount_others');
    // A command must not depend on a report that is still on its way.
    if (occasion === 'command') this.#mounts = null;
    const key = [signature, hasMounts && (await (this.#mounts ??= session.readMounts()))].join();
    const hasFailed = this.#problems.some(({ kind }) => kind === 'failed');
    if (key === this.#last?.key) {
      if (!hasFailed) this.upkeep.confirm(survey, atMs - reportDelayMs);
      // Nothing shows that the guest has deleted a placeholder, or its copy of a conflicting file.
      const isUncertain =
        hasFailed ||
        this.#problems.some(({ kind }) => kind === 'conflict') ||
        (occasion === 'command' && tasks.some(({ kind }) => kind === 'placeholder' || kind === 'find_worktree'));
      if (!isUncertain || (occasion === 'poll' && atMs - this.#last.atMs < retryMs)) return;
    }
    const output = tasks.length === 0 ? '' : await session.run(upkeepScript(this.#user, tasks));
    if (output === null) return;
    const { problems, hasMounted } = this.upkeep.judge(survey, output, atMs);
    // A mount that is lost again at once would bring back the table that was just read.
    this.#last = { key: hasMounted ? '' : key, atMs };
    this.#problems = problems.filter(({ kind }) => kind !== 'leaked');
    for (const { kind, path } of problems) if (kind === 'leaked') this.#leaks.set(path, false);
  }

  /** A command reports each leak once. `status --check` reports it until the next `up`. */
  takeProblems(reader: 'command' | 'status'): readonly UpkeepProblem[] {
    const leaks = [...this.#leaks].filter(([, isTold]) => reader === 'status' || !isTold);
    if (reader === 'command') for (const [path] of leaks) this.#leaks.set(path, true);
    return [...this.#problems, ...leaks.map(([path]) => ({ kind: 'leaked', path }) as const)];
  }

  forgetToldLeaks(): void {
    for (const [path, isTold] of this.#leaks) if (isTold) this.#leaks.delete(path);
  }

  /** Watches exactly those of the directories that exist. Returns false if the host refuses a watch. */
  #watch(directories: readonly string[]): boolean {
    const previous = this.#watches;
    const onEvent = (): void => {
      this.#listener.onKernelEvent();
      this.hurry();
    };
    this.#watches = new Map();
    for (const path of directories) {
      const stats = statPath(`${path}/.`);
      const key = stats === null ? null : identify(stats);
      if (key === null || this.#watches.has(key)) continue;
      this.#watches.set(key, previous.get(key) ?? attempt(() => watch(path, onEvent).on('error', onEvent)));
      // The directory may have changed between the survey and its watch.
      if (!previous.delete(key)) this.#hurriesUntilMs = performance.now() + hurryMs;
    }
    for (const unused of previous.values()) unused?.close();
    return ![...this.#watches.values()].includes(null);
  }
}
