// Runs a call in a worker process. The state lock belongs to a process, and recovery relies on a failed owner being
// dead, so each call needs its own. The worker also keeps the engine's umask, V8 flags and exit handlers from the caller.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Writable } from 'node:stream';
import { join } from 'node:path';
import type { CallerMessage, WorkerMessage, WorkerReply, WorkerRequest } from '../api/worker-protocol.ts';
import type { DisplayEvent } from '../core/events.ts';
import { attempt, interruptedError, localError, PaddockError } from './error.ts';
import type { ApprovalOptions, CallOptions, LabEvent } from './public-api.ts';

export const workerPath = join(import.meta.dirname, 'worker.cjs');

const maxStderrLength = 2000;

interface WorkerOptions {
  readonly env: NodeJS.ProcessEnv;
  readonly signal: AbortSignal;
  readonly input?: string | Uint8Array | undefined;
  /** The pipes of the reapers that must wait for this worker. */
  readonly pipes?: readonly Writable[];
  readonly approve?: ApprovalOptions['approve'];
  readonly listeners?: readonly CallOptions['onEvent'][];
}

interface WorkerOutput {
  reply: WorkerReply | null;
  stderr: string;
  readonly callbackErrors: unknown[];
}

/** Returns the call's JSON result. Settles only after the worker has exited, so the lock is available again. */
export async function callWorker(request: Omit<WorkerRequest, 'canApprove'>, options: WorkerOptions): Promise<unknown> {
  const command = request.call?.operation ?? 'openLab';
  if (options.signal.aborted) throw interruptedError(command, options.signal);
  const { reply, stderr, callbackErrors, exit } = await attempt('internal_error', 'cannot start a worker process', () =>
    runWorker({ ...request, canApprove: options.approve !== undefined }, options),
  );
  if (callbackErrors.length > 0) throw callbackErrors[0];
  if (reply === null)
    throw localError('internal_error', `the worker process of ${command} exited with ${exit}\n${stderr}`.trim());
  if (reply.kind === 'result') return reply.json;
  const { signal } = options;
  const { reason } = reply.error;
  // The CLI's messages for these two reasons describe a terminal.
  if (reason === 'confirmation_required')
    throw localError(reason, `${command} deletes data; pass yes: true or an approve callback`);
  if (reason === 'declined')
    throw signal.aborted ? interruptedError(command, signal) : localError(reason, `${command} was not approved`);
  throw new PaddockError(reply.error, signal.aborted ? { cause: signal.reason } : {});
}

async function runWorker(request: WorkerRequest, options: WorkerOptions): Promise<WorkerOutput & { exit: string }> {
  const { env, signal, input, pipes = [] } = options;
  const child = spawn(process.execPath, [workerPath], {
    cwd: '/',
    env,
    stdio: ['pipe', 'ignore', 'pipe', 'ipc', ...pipes.filter((pipe) => pipe.writable)],
    // The caller decides what Ctrl-C means.
    detached: true,
  });
  await once(child, 'spawn');
  const output = listen(child, options);
  const abort = (): void => {
    send(child, { kind: 'abort' });
  };
  // A command may exit without reading its input.
  child.stdin?.on('error', () => undefined).end(input);
  send(child, { kind: 'request', request });
  if (signal.aborted) abort();
  signal.addEventListener('abort', abort);
  await once(child, 'close');
  signal.removeEventListener('abort', abort);
  return { ...output, exit: child.signalCode ?? `status ${String(child.exitCode)}` };
}

/** Fills the returned object as messages arrive. A callback that throws aborts the call. */
function listen(child: ChildProcess, { approve, listeners = [] }: WorkerOptions): WorkerOutput {
  const output: WorkerOutput = { reply: null, stderr: '', callbackErrors: [] };
  const handle = async (message: WorkerMessage): Promise<void> => {
    switch (message.kind) {
      case 'event': {
        const event = publicEvent(message.event);
        if (event !== null) await Promise.all(listeners.map((listener) => listener?.(event)));
        return;
      }
      case 'confirm': {
        const answer: unknown = await approve?.({ command: message.command, lines: message.lines });
        send(child, { kind: 'answer', approved: answer === true });
        return;
      }
      case 'result':
      case 'failed':
        output.reply = message;
    }
  };
  child.on('message', (message: WorkerMessage) => {
    handle(message).catch((error: unknown) => {
      output.callbackErrors.push(error);
      send(child, { kind: 'abort' });
    });
  });
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    output.stderr = (output.stderr + text).slice(-maxStderrLength);
  });
  return output;
}

/** Returns null for events that repeat the call's result or error. */
function publicEvent(event: DisplayEvent): LabEvent | null {
  switch (event.kind) {
    case 'checked':
    case 'node_failed':
    case 'operation_opened':
    case 'operation_closed':
      return null;
    default:
      return event;
  }
}

/** Sending fails only if the worker has exited, which `callWorker` reports. */
function send(child: ChildProcess, message: CallerMessage): void {
  child.send(message, () => undefined);
}
