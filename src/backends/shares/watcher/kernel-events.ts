// Watchpack decides which directories to watch, but hides what the kernel says about them: an exhausted limit, an
// overflow, and edits that keep the modification time. This module observes Watchpack's calls of `fs.watch` to learn those.
import fs, { type FSWatcher } from 'node:fs';
import type { WatcherReport } from '../../../ports/shares.ts';
import { readQueueLength } from './linux.ts';

export interface KernelListener {
  /** `name` has U+FFFD for each byte that is not UTF-8. */
  onEvent(directory: string, name: string): void;
  onOverflow(): void;
  onLimit(limit: NonNullable<WatcherReport['exhaustedLimit']>): void;
}

/** Observes inotify, so it does nothing on macOS. */
export function observeKernelEvents(listener: KernelListener): void {
  const { watch } = fs;
  if (process.platform !== 'linux') return;
  const queueLength = readQueueLength();
  let eventsInTurn = 0;
  // libuv drops the kernel's notice of an overflow, but it empties the queue within one turn of the event loop.
  const endTurn = (): void => {
    // Events of a removed watch take room in the queue, and do not arrive here.
    if (eventsInTurn >= queueLength * 0.9) listener.onOverflow();
    eventsInTurn = 0;
  };
  const observed = (directory: string): FSWatcher => {
    try {
      return watch(directory).on('change', (_type, name) => {
        eventsInTurn += 1;
        if (eventsInTurn === 1) setImmediate(endTurn);
        if (typeof name === 'string') listener.onEvent(directory, name);
      });
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'ENOSPC') listener.onLimit('max_user_watches');
      if (code === 'EMFILE') listener.onLimit('max_user_instances');
      throw error;
    }
  };
  Object.assign(fs, { watch: observed });
}
