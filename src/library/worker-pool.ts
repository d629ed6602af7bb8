// The idle workers of a lab. A worker serves one call at a time, so a call that hangs or aborts disturbs no other.
// A test may have replaced the global timers.
import { clearTimeout, setTimeout } from 'node:timers';
import type { WorkerProcess } from './worker-process.ts';

const maxIdleWorkers = 8;
const idleTimeoutMs = 15_000;

export class WorkerPool {
  readonly #idle = new Map<WorkerProcess, NodeJS.Timeout>();

  /** Prefers the worker that was used last, so that the others expire. */
  take(): WorkerProcess | null {
    for (const [worker, timer] of [...this.#idle].reverse()) {
      clearTimeout(timer);
      this.#idle.delete(worker);
      if (worker.isUsable) return worker;
    }
    return null;
  }

  put(worker: WorkerProcess): void {
    const retire = (): void => {
      this.#idle.delete(worker);
      worker.stop();
    };
    if (worker.isUsable && this.#idle.size < maxIdleWorkers)
      this.#idle.set(worker, setTimeout(retire, idleTimeoutMs).unref());
    else retire();
  }

  clear(): void {
    for (let worker = this.take(); worker !== null; worker = this.take()) worker.stop();
  }
}
