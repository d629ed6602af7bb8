// Limits how many nodes work at the same time, and lets them act at one instant despite that limit.
import pLimit from 'p-limit';
import type { Together } from '../../ports/backend.ts';

/** Even a small host overlaps this many nodes, because their steps mostly wait. */
const minParallel = 4;

interface Work {
  readonly isEmulated: boolean;
  readonly boots: boolean;
}

/**
 * An emulated guest needs a host CPU to itself while it boots, or its services and devices exceed systemd's timeouts.
 * An accelerated guest spends much of its boot waiting.
 */
export function defaultParallel(hostCpus: number, { isEmulated, boots }: Work): number {
  if (isEmulated && boots) return hostCpus;
  return Math.max(minParallel, isEmulated ? hostCpus : 2 * hostCpus);
}

/**
 * Runs `work` for at most `parallel` items at a time, starting in order. An item that calls `together` gives up its
 * place until every other item has also called it or has ended. All waiting actions then start in the same tick.
 */
export async function runInParallel<Item>(
  items: readonly Item[],
  parallel: number,
  work: (item: Item, together: Together) => Promise<void>,
): Promise<void> {
  const limit = pLimit(parallel);
  const takePlace = (): Promise<() => void> => new Promise((granted) => void limit(() => new Promise<void>(granted)));
  let unfinished = items.length;
  const waiting: (() => void)[] = [];
  const releaseIfAllWait = (): void => {
    if (waiting.length === unfinished) for (const release of waiting.splice(0)) release();
  };
  const runItem = async (item: Item): Promise<void> => {
    let leavePlace = await takePlace();
    const together: Together = async (action) => {
      leavePlace();
      await new Promise<void>((release) => {
        waiting.push(release);
        releaseIfAllWait();
      });
      const result = await action();
      leavePlace = await takePlace();
      return result;
    };
    try {
      await work(item, together);
    } finally {
      leavePlace();
      unfinished -= 1;
      releaseIfAllWait();
    }
  };
  await Promise.all(items.map(runItem));
}
