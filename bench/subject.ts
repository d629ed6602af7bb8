export interface Build {
  readonly name: string;
  readonly root: string;
  /** The full hash. Only the build that this one is compared with has it. */
  readonly commit?: string;
  /** The path of its paddock.cjs. */
  readonly program: string;
  /** False for the build that this one is compared with. */
  readonly isCurrent: boolean;
}

/** The labs and samples of one build in one suite. */
export class Subject {
  readonly build: Build;
  /** The samples of each series, in the order of the rounds. */
  readonly samples: Record<string, number[]> = {};
  readonly #resources = new Map<unknown, Promise<unknown>>();
  readonly #cleanups: (() => unknown)[] = [];

  constructor(build: Build) {
    this.build = build;
  }

  record(series: string, ...values: number[]): void {
    (this.samples[series] ??= []).push(...values);
  }

  /** Records the milliseconds that `work` takes, and returns its result. */
  async time<T>(series: string, work: () => T | Promise<T>): Promise<T> {
    const startedMs = performance.now();
    const result = await work();
    this.record(series, performance.now() - startedMs);
    return result;
  }

  /** Calls `open` on its first use. Later measurements of the suite get the same result, or the same error. */
  once<T>(open: (subject: Subject) => Promise<T>): Promise<T> {
    if (!this.#resources.has(open)) this.#resources.set(open, open(this));
    return this.#resources.get(open) as Promise<T>;
  }

  defer(cleanup: () => unknown): void {
    this.#cleanups.push(cleanup);
  }

  /** Runs all cleanups, the latest first, and returns their errors. */
  async close(): Promise<unknown[]> {
    const errors = [];
    while (this.#cleanups.length > 0) {
      try {
        await this.#cleanups.pop()?.();
      } catch (error) {
        errors.push(error);
      }
    }
    return errors;
  }
}
