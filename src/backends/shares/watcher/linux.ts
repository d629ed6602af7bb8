// What the watcher reads from /proc. Call these functions only on Linux.
import { readFileSync } from 'node:fs';

const defaultQueueLength = 16_384;

/** The number of events after which an inotify queue overflows. */
export function readQueueLength(): number {
  try {
    return Number(readFileSync('/proc/sys/fs/inotify/max_queued_events', 'utf8'));
  } catch {
    return defaultQueueLength;
  }
}

export function isZombie(pid: number): boolean {
  try {
    return /\) Z [^)]*$/u.test(readFileSync(`/proc/${pid}/stat`, 'latin1'));
  } catch {
    return false;
  }
}
