// No safe event announces a new directory, so a program that watches its parent can miss it. This finds those programs.
import { remoteCommand } from '../../../core/guest/ssh.ts';
import type { UnwatchedDirectory } from '../../../ports/shares.ts';
import type { GuestSession } from './guest-session.ts';

/** Many programs read a directory again after any event, and get this long to watch what they find. */
const graceMs = 3_000;
const maxDirectories = 100;

export class NewDirectories {
  /** By path in the guest, when each directory has appeared. */
  readonly #unchecked = new Map<string, number>();
  #missed: readonly UnwatchedDirectory[] = [];

  get missed(): readonly UnwatchedDirectory[] {
    return this.#missed;
  }

  add(path: string): void {
    if (this.#unchecked.size < maxDirectories) this.#unchecked.set(path, performance.now());
  }

  /** Call this only when all edits are delivered. Each program is told once. */
  async check(session: GuestSession): Promise<void> {
    const due = [...this.#unchecked].filter(([, atMs]) => performance.now() - atMs > graceMs).map(([path]) => path);
    if (due.length === 0) return;
    for (const path of due) this.#unchecked.delete(path);
    await this.confirm(session);
    for (const found of await findUnwatched(session, due)) {
      if (this.#missed.some(({ pid }) => pid === found.pid)) continue;
      this.#missed = [...this.#missed, found];
      const text = `paddock: ${found.program} does not watch the new directory ${JSON.stringify(found.path)}. To reload on edits there, restart it`;
      await session.run(remoteCommand(['tell_program', String(found.pid), text]));
    }
  }

  /** Forgets the programs that have exited, or that have found their directory since. */
  async confirm(session: GuestSession): Promise<void> {
    const found = await findUnwatched(session, [...new Set(this.#missed.map(({ path }) => path))]);
    this.#missed = this.#missed.filter(({ pid, path }) => found.some((each) => each.pid === pid && each.path === path));
  }
}

async function findUnwatched(session: GuestSession, paths: readonly string[]): Promise<readonly UnwatchedDirectory[]> {
  const output = paths.length === 0 ? null : await session.run(remoteCommand(['find_unwatched', ...paths]));
  return [...(output ?? '').matchAll(/(\d+):(\d+):([\w.+-]*)/gu)].map(([, index, pid, program = '']) => ({
    path: paths[Number(index)] ?? '',
    pid: Number(pid),
    program,
  }));
}
