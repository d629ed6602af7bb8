// A worker process, which keeps the engine's umask, V8 flags and exit handlers from the caller.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { Socket } from 'node:net';
import { join } from 'node:path';
import type { Writable } from 'node:stream';
import { type BirpcReturn, createBirpc } from 'birpc';
import type { CallerFunctions, WorkerFunctions, WorkerReply, WorkerRequest } from '../operations/worker-protocol.ts';

export const workerPath = join(import.meta.dirname, 'worker.cjs');

const maxStderrLength = 2000;

export interface StartOptions {
  readonly env: NodeJS.ProcessEnv;
  readonly input?: string | Uint8Array | undefined;
  /** The pipes of the reapers that must wait for this worker. */
  readonly pipes?: readonly Writable[];
}

export async function startWorker({ env, input, pipes = [] }: StartOptions): Promise<WorkerProcess> {
  const child = spawn(process.execPath, [workerPath], {
    cwd: '/',
    env,
    stdio: ['pipe', 'ignore', 'pipe', 'ipc', ...pipes.filter((pipe) => pipe.writable)],
    // The caller decides what Ctrl-C means.
    detached: true,
  });
  await once(child, 'spawn');
  // A command may exit without reading its input.
  child.stdin?.on('error', () => undefined).end(input);
  return new WorkerProcess(child);
}

export class WorkerProcess {
  readonly #child: ChildProcess;
  readonly #rpc: BirpcReturn<WorkerFunctions, CallerFunctions, false>;
  readonly #closed: Promise<void>;
  /** Null between calls. */
  #caller: CallerFunctions | null = null;
  #stderr = '';
  #isStopping = false;

  constructor(child: ChildProcess) {
    this.#child = child;
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-maxStderrLength);
    });
    const functions: CallerFunctions = {
      notify: (event) => this.#caller?.notify(event),
      confirm: async (question) => (await this.#caller?.confirm(question)) ?? false,
    };
    this.#rpc = createBirpc(functions, {
      // Sending fails only if the worker has exited, which `call` reports.
      post: (message: object) => child.send(message, () => undefined),
      // birpc would await a result before the first call, and an abort could then overtake that call.
      on: (receive) => void child.on('message', receive),
      // An operation has its own limits.
      timeout: -1,
      proxify: false,
    });
    this.#closed = new Promise((resolve) => {
      child.once('close', () => {
        this.#rpc.$close();
        resolve();
      });
    });
  }

  get isUsable(): boolean {
    return this.#child.connected && !this.#isStopping;
  }

  /**
   * Returns null if the worker exits without a reply. Unless the worker stays for another call, waits for its exit, so
   * that the lock is available again. The worker keeps this process alive only during the call.
   */
  async call(request: WorkerRequest, caller: CallerFunctions): Promise<WorkerReply | null> {
    const child = this.#child;
    const handles = [child, child.channel, child.stderr instanceof Socket ? child.stderr : null];
    for (const handle of handles) handle?.ref();
    this.#caller = caller;
    try {
      const { reply, stays } = await this.#rpc.$call('call', request);
      if (!stays) await this.#closed;
      return reply;
    } catch (error) {
      if (this.#rpc.$closed) return null;
      throw error;
    } finally {
      this.#caller = null;
      if (child.connected) for (const handle of handles) handle?.unref();
    }
  }

  /** The worker interrupts its call, if it has one, and exits. */
  stop(): void {
    this.#isStopping = true;
    if (!this.#rpc.$closed) void this.#rpc.$callEvent('abort');
  }

  describeExit(): string {
    const { signalCode, exitCode } = this.#child;
    return `${signalCode ?? `status ${String(exitCode)}`}\n${this.#stderr}`.trim();
  }
}
