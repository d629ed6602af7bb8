// Runs the upkeep of shares in the watcher's session, which is already root and so saves each command a sudo.
import { type UpkeepTask, upkeepTasks } from '../../core/guest/share-upkeep.ts';
import type { ShareSpec } from '../../core/spec/spec.ts';
import { findGitDirectories } from '../qemu/shares/contents.ts';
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

  /** Protects the worktrees that the host adds while a shell or an editor is open in the guest. */
  async protectWorktrees(session: GuestSession, shares: readonly ShareSpec[]): Promise<void> {
    const facts = shares.map((share) => {
      return { share, isCached: false, mountPoints: [], gitDirectories: findGitDirectories(share.host, searchLimit) };
    });
    const tasks = upkeepTasks(shares, facts).filter((task) => task.startsWith('place:'));
    if (tasks.join('\n') === this.#sentPlaceholders) return;
    this.#sentPlaceholders = tasks.join('\n');
    if (tasks.length > 0) await session.runUpkeep(tasks);
  }

  /** The guest of a new session may come from a snapshot. */
  restart(): void {
    this.#sentPlaceholders = '';
  }
}
