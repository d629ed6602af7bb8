// The service's handle to the thread of one VM's watcher.
import { EventEmitter, once } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import type { AutoPortList } from '../../../ports/network.ts';
import type { WatcherConfig, WatcherReport } from '../../../ports/shares.ts';
import { maxPortWaitMs, watcherTimeoutsMs } from '../../service-protocol/calls.ts';
import type { DeclaredForwards } from './auto-ports.ts';

/** The garbage of the first scan would otherwise double the memory for a large tree. */
const resourceLimits = { maxYoungGenerationSizeMb: 3, maxOldGenerationSizeMb: 1_024 };

export interface ThreadRequest {
  readonly method: keyof typeof watcherTimeoutsMs;
  readonly argument: unknown;
  readonly reply: MessagePort;
}

export type ThreadReply = { readonly value: WatcherReport | null } | { readonly error: string };

export class WatcherThread {
  isRunning = true;
  readonly #worker: Worker;
  readonly #config: WatcherConfig;
  readonly #changes = new EventEmitter().setMaxListeners(0);
  readonly #waiting = new Set<(reply: ThreadReply) => void>();
  /** A copy, so that a busy thread delays no query. */
  #list: AutoPortList = { changedAtMs: 0, ports: [], problem: null, isPending: true };
  #error = 'the watcher has ended';

  constructor(script: string, config: WatcherConfig, log: (problem: string) => void) {
    this.#config = config;
    const publish = (list: AutoPortList): void => {
      this.#list = list;
      this.#changes.emit('change');
    };
    this.#worker = new Worker(script, { workerData: config, resourceLimits })
      .on('message', publish)
      .on('error', (error) => {
        this.#error = error.message;
        log(`the watcher has failed (${error.stack ?? error.message})`);
      })
      .on('exit', () => {
        this.isRunning = false;
        publish({ changedAtMs: 0, ports: [], problem: null });
        for (const answer of this.#waiting) answer({ value: null });
      });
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
  async ask(method: ThreadRequest['method'], argument: unknown): Promise<WatcherReport | null> {
    if (!this.isRunning) return null;
    const { port1, port2: reply } = new MessageChannel();
    this.#worker.postMessage({ method, argument, reply } satisfies ThreadRequest, [reply]);
    const timeoutMs = watcherTimeoutsMs[method];
    const answer = await new Promise<ThreadReply>((resolve) => {
      const finish = (result: ThreadReply): void => {
        clearTimeout(timer);
        this.#waiting.delete(finish);
        port1.close();
        resolve(result);
      };
      const timer = setTimeout(finish, timeoutMs, { error: `no answer within ${timeoutMs / 1000} s` });
      this.#waiting.add(finish);
      port1.once('message', finish);
    });
    if ('error' in answer) throw new Error(`the watcher's request ${method} has failed (${answer.error})`);
    return answer.value;
  }

  async listPorts(knownAtMs: number | null): Promise<AutoPortList | null> {
    if (this.isRunning && knownAtMs === this.#list.changedAtMs)
      await once(this.#changes, 'change', { signal: AbortSignal.timeout(maxPortWaitMs) }).catch(() => undefined);
    return this.isRunning ? this.#list : null;
  }
}
