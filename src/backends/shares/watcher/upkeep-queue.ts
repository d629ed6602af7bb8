// Runs the upkeep of shares in the watcher's session, which is already root and so saves each command a sudo.
import { type UpkeepTask, upkeepTasks } from '../../../core/shares/upkeep.ts';
import type { ShareSpec } from '../../../core/spec/spec.ts';
import { createMountPoints, findGitDirectories } from '../contents.ts';
import { statPath } from './file-state.ts';
import type { GuestSession } from './guest-session.ts';

/** After this time, the command does the work itself. */
const timeoutMs = 5_000;
/** Enough for the repository at the root of a share. A larger search would cost an idle watcher too much. */
const searchLimit = 2;

interface Request {
  readonly tasks: readonly UpkeepTask[];
  readonly resolve: (isDone: boolean) => void;
}

export class UpkeepQueue {
  readonly #requests = new Set<Request>();
  #sentPlaceholders = '';
  #seenMountPoints = '';
  #sentMountPoints = '';

  /** Resolves to true if the guest has done every task. */
  add(tasks: readonly UpkeepTask[]): Promise<boolean> {
    return new Promise((resolve) => {
      const request = { tasks, resolve };
      this.#requests.add(request);
      setTimeout(() => {
        this.#requests.delete(request);
        resolve(false);
      }, timeoutMs);
    });
  }

  /** Serves the oldest request, and those that equal it. Returns false if there were none. */
  async serve(session: GuestSession): Promise<boolean> {
    const [first] = this.#requests;
    if (first === undefined) return false;
    const equal = [...this.#requests].filter(({ tasks }) => tasks.join('\n') === first.tasks.join('\n'));
    for (const request of equal) this.#requests.delete(request);
    const isDone = await session.runUpkeep(first.tasks);
    for (const { resolve } of equal) resolve(isDone);
    return true;
  }

  /**
   * Serves a shell or an editor that stays open while the host adds a worktree or replaces a mount point. A change must
   * last from one call to the next, so that a script on the host can finish with a directory that it has deleted.
   */
  async followHost(session: GuestSession, shares: readonly ShareSpec[]): Promise<void> {
    const [earlier, mountPoints] = [this.#seenMountPoints, describeMountPoints(shares)];
    this.#seenMountPoints = mountPoints;
    const mounts = mountPoints === earlier && mountPoints !== this.#sentMountPoints;
    const facts = shares.map((share) => ({
      share,
      isCached: true,
      mountPoints: mounts ? createMountPoints(share.host, share.guestDirs ?? [], { withParents: false }) : [],
      gitDirectories: findGitDirectories(share.host, searchLimit),
    }));
    const tasks = upkeepTasks(shares, facts).filter((task) => /^(?:look|dir|same|place):/u.test(task));
    const placeholders = tasks.filter((task) => task.startsWith('place:')).join('\n');
    if (!mounts && placeholders === this.#sentPlaceholders) return;
    this.#sentPlaceholders = placeholders;
    if (mounts) this.#sentMountPoints = describeMountPoints(shares);
    if (tasks.length > 0) await session.runUpkeep(tasks);
  }

  /** The guest of a new session may come from a snapshot. */
  restart(): void {
    this.#sentPlaceholders = '';
    this.#sentMountPoints = '';
  }
}

/** Changes if a directory of `guest_dirs` is deleted or replaced. */
function describeMountPoints(shares: readonly ShareSpec[]): string {
  const stats = shares.flatMap(({ host, guestDirs = [] }) => guestDirs.map((path) => statPath(`${host}/${path}`)));
  return stats.map((each) => (each === null ? 'missing' : `${each.ino}:${each.birthtimeNs}`)).join();
}
