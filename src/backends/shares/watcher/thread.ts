// The service's handle to the thread of one VM's watcher.
import { EventEmitter, once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import type { AutoPortList } from '../../../ports/network.ts';
import type { WatcherConfig, WatcherReport } from '../../../ports/shares.ts';
import { maxPortWaitMs } from '../../service/protocol.ts';
import type { DeclaredForwards } from './auto-ports.ts';

/** A thread that waits for a file system which hangs must not delay the service's own work. */
const answerTimeoutMs = 4_000;
/** The garbage of the first scan would otherwise double the memory for a large tree. */
const resourceLimits = { maxYoungGenerationSizeMb: 3, maxOldGenerationSizeMb: 1_024 };

export interface ThreadRequest {
  readonly method: 'start' | 'hold' | 'prepare' | 'inspect' | 'declare' | 'noteVmEvent' | 'close';
  readonly argument: unknown;
  readonly reply: MessagePort;
}

export class WatcherThread {
  isRunning = true;
  readonly #worker: Worker;
  readonly #config: WatcherConfig;
  readonly #changes = new EventEmitter().setMaxListeners(0);
  /** A copy, so that a busy thread delays no query. */
  #list: AutoPortList = { changedAtMs: 0, ports: [], problem: null, isPending: true };
  #error = '';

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
      autoPorts,
    ];
    return this.isRunning && isDeepStrictEqual(fixedPart(this.#config), fixedPart(config));
  }

  async start(config: WatcherConfig): Promise<void> {
    await this.#tell('start', config);
    if (this.#error !== '') throw new Error(this.#error);
  }

  async declare(forwards: DeclaredForwards): Promise<void> {
    if (this.#config.autoPorts !== undefined) await this.#tell('declare', forwards);
  }

  async stop(): Promise<void> {
    await this.#tell('close', null);
    this.isRunning = false;
    void this.#worker.terminate();
  }

  /** Null if the thread ends first. */
  ask(method: ThreadRequest['method'], argument: unknown): Promise<WatcherReport | null> {
    if (!this.isRunning) return Promise.resolve(null);
    const { port1, port2: reply } = new MessageChannel();
    this.#worker.postMessage({ method, argument, reply } satisfies ThreadRequest, [reply]);
    return new Promise<WatcherReport | null>((resolve) => {
      port1.once('message', resolve).once('close', () => {
        resolve(null);
      });
    }).finally(() => {
      port1.close();
    });
  }

  async listPorts(knownAtMs: number | null): Promise<AutoPortList | null> {
    if (this.isRunning && knownAtMs === this.#list.changedAtMs)
      await once(this.#changes, 'change', { signal: AbortSignal.timeout(maxPortWaitMs) }).catch(() => undefined);
    return this.isRunning ? this.#list : null;
  }

  async #tell(method: ThreadRequest['method'], argument: unknown): Promise<void> {
    await Promise.race([this.ask(method, argument), sleep(answerTimeoutMs)]);
  }
}
