// What the watcher knows about Linux. Only Linux has virtiofs, so no other host has its directories watched.
import { readFileSync } from 'node:fs';
import { attempt, succeeds } from '../../../core/base/primitives.ts';

const defaultQueueLength = 16_384;

/**
 * Returns the function to call for each inotify event. libuv drops the kernel's notice of an overflow, but it empties the
 * queue within one turn of the event loop.
 */
export function overflowDetector(onOverflow: () => void): () => void {
  let [eventsInTurn, queueLength] = [0, 0];
  const endTurn = (): void => {
    queueLength ||= readQueueLength();
    // Events of a removed watch take room in the queue, and do not arrive here.
    if (eventsInTurn >= queueLength * 0.9) onOverflow();
    eventsInTurn = 0;
  };
  return () => {
    eventsInTurn += 1;
    if (eventsInTurn === 1) setImmediate(endTurn);
  };
}

function readQueueLength(): number {
  return attempt(() => Number(readFileSync('/proc/sys/fs/inotify/max_queued_events', 'utf8'))) ?? defaultQueueLength;
}

/** In a container, nothing may reap a detached process, so a zombie counts as gone. */
export function isRunning(pid: number): boolean {
  return succeeds(() => process.kill(pid, 0)) && !isZombie(pid);
}

function isZombie(pid: number): boolean {
  return attempt(() => /\) Z [^)]*$/u.test(readFileSync(`/proc/${pid}/stat`, 'latin1'))) ?? false;
}
