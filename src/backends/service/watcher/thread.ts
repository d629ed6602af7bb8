// The service's handle to the thread of one VM's watcher.
import { EventEmitter, once } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import { Worker } from 'node:worker_threads';
import { type BirpcReturn, createBirpc } from 'birpc';
import type { AutoPortList } from '../../../ports/network.ts';
import type { WatcherConfig, WatcherReport } from '../../../ports/shares.ts';
import { maxPortWaitMs, watcherTimeoutsMs } from '../../service-protocol/calls.ts';
import { messageOf } from '../common/problem-log.ts';
import type { DeclaredForwards } from './auto-ports.ts';

/** The garbage of the first scan would otherwise double the memory for a large tree. */
const resourceLimits = { maxYoungGenerationSizeMb: 3, maxOldGenerationSizeMb: 1_024 };

/** The methods of `Watcher` that the service calls. */
export type ThreadFunctions = Record<
  keyof typeof watcherTimeoutsMs,
  (argument: unknown) => WatcherReport | null | undefined
>;

export interface ServiceFunctions {
  publish(list: AutoPortList): void;
}

export class WatcherThread {
  isRunning = true;
  readonly #worker: Worker;
  readonly #rpc: BirpcReturn<ThreadFunctions, ServiceFunctions, false>;
  readonly #config: WatcherConfig;
  readonly #changes = new EventEmitter().setMaxListeners(0);
  /** A copy, so that a busy thread delays no query. */
  #list: AutoPortList = { changedAtMs: 0, ports: [], problem: null, isPending: true };
  #error = 'the watcher has ended';

  constructor(script: string, config: WatcherConfig, log: (problem: string) => void) {
    this.#config = config;
    const publish = (list: AutoPortList): void => {
      // The last list of a thread can arrive after its exit.
      if (this.#rpc.$closed) return;
      this.#list = list;
      this.#changes.emit('change');
    };
    this.#worker = new Worker(script, { workerData: config, resourceLimits })
      .on('error', (error) => {
        this.#error = error.message;
        log(`the watcher has failed (${error.stack ?? error.message})`);
      })
      .on('exit', () => {
        this.isRunning = false;
        publish({ changedAtMs: 0, ports: [], problem: null });
        this.#rpc.$close();
      });
    this.#rpc = createBirpc<ThreadFunctions, ServiceFunctions, false>(
      { publish },
      {
        post: this.#worker.postMessage.bind(this.#worker),
        on: (receive) => this.#worker.on('message', receive),
        // The option `timeout` is the same for all functions.
        timeout: -1,
        onRequest: ({ m: method }, send) => within(watcherTimeoutsMs[method as keyof ThreadFunctions], send()),
        proxify: false,
      },
    );
  }

  get hostPorts(): readonly number[] {
    return this.#list.ports.filter(({ isDeclared }) => isDeclared !== true).map(({ hostPort }) => hostPort);
  }

  /** False if these settings need a new thread. */
  serves(config: WatcherConfig): boolean {
    const fixedPart = ({ shares, gitEnvironment, autoPorts }: WatcherConfig): unknown => [
      shares,
      gitEnvironment,
      autoPorts?.node,
    ];
    return this.isRunning && isDeepStrictEqual(fixedPart(this.#config), fixedPart(config));
  }

  async start(config: WatcherConfig): Promise<void> {
    await this.ask('start', config);
    if (!this.isRunning) throw new Error(this.#error);
  }

  async declare(forwards: DeclaredForwards): Promise<void> {
    if (this.#config.autoPorts !== undefined) await this.ask('declare', forwards);
  }

  /** Throws unless the thread has confirmed that its host ports are free. */
  async stop(): Promise<void> {
    try {
      await this.ask('close', null);
    } finally {
      this.isRunning = false;
      void this.#worker.terminate();
    }
  }

  /** Null if the thread ends first. Throws if the request fails, or is not answered in time. */
  async ask(method: keyof ThreadFunctions, argument: unknown): Promise<WatcherReport | null> {
    if (!this.isRunning) return null;
    try {
      return (await this.#rpc.$call(method, argument)) ?? null;
    } catch (error) {
      if (this.#rpc.$closed) return null;
      throw new Error(`the watcher's request ${method} has failed (${messageOf(error)})`, { cause: error });
    }
  }

  async listPorts(knownAtMs: number | null): Promise<AutoPortList | null> {
    if (this.isRunning && knownAtMs === this.#list.changedAtMs)
      await once(this.#changes, 'change', { signal: AbortSignal.timeout(maxPortWaitMs) }).catch(() => undefined);
    return this.isRunning ? this.#list : null;
  }
}

async function within(timeoutMs: number, answer: Promise<unknown>): Promise<void> {
  await new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      reject(new Error(`no answer within ${timeoutMs / 1000} s`));
    }, timeoutMs);
    void answer.then(resolve, reject).finally(() => {
      clearTimeout(timer);
    });
  });
}
