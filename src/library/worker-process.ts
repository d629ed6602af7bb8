// A worker process, which keeps the engine's umask, V8 flags and exit handlers from the caller.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { Socket } from 'node:net';
import { join } from 'node:path';
import type { Writable } from 'node:stream';
import type { CallerMessage, WorkerMessage, WorkerReply, WorkerRequest } from '../operations/worker-protocol.ts';

export const workerPath = join(import.meta.dirname, 'worker.cjs');

const maxStderrLength = 2000;

export interface StartOptions {
  readonly env: NodeJS.ProcessEnv;
  readonly input?: string | Uint8Array | undefined;
  /** The pipes of the reapers that must wait for this worker. */
  readonly pipes?: readonly Writable[];
}

/** A message that precedes the reply. */
export type CallMessage = Exclude<WorkerMessage, WorkerReply>;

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
  #stderr = '';
  #isStopping = false;

  constructor(child: ChildProcess) {
    this.#child = child;
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-maxStderrLength);
    });
  }

  get isUsable(): boolean {
    return this.#child.connected && !this.#isStopping;
  }

  /**
   * Returns null if the worker exits without a reply. Unless the worker stays for another call, waits for its exit, so
   * that the lock is available again. The worker keeps this process alive only during the call.
   */
  call(request: WorkerRequest, onMessage: (message: CallMessage) => void): Promise<WorkerReply | null> {
    const child = this.#child;
    const handles = [child, child.channel, child.stderr instanceof Socket ? child.stderr : null];
    return new Promise((resolve) => {
      let reply: WorkerReply | null = null;
      const finish = (): void => {
        child.off('message', receive).off('close', finish);
        if (child.connected) for (const handle of handles) handle?.unref();
        resolve(reply);
      };
      const receive = (message: WorkerMessage): void => {
        if (message.kind === 'event' || message.kind === 'confirm') {
          onMessage(message);
          return;
        }
        reply = message;
        if (message.stays) finish();
      };
      for (const handle of handles) handle?.ref();
      child.on('message', receive).on('close', finish);
      this.send({ kind: 'request', request });
    });
  }

  /** The worker interrupts its call, if it has one, and exits. */
  stop(): void {
    this.#isStopping = true;
    this.send({ kind: 'abort' });
  }

  /** Sending fails only if the worker has exited, which `call` reports. */
  send(message: CallerMessage): void {
    this.#child.send(message, () => undefined);
  }

  describeExit(): string {
    const { signalCode, exitCode } = this.#child;
    return `${signalCode ?? `status ${String(exitCode)}`}\n${this.#stderr}`.trim();
  }
}
