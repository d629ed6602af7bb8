// Runs a call in a worker process. The state lock belongs to a process, and recovery relies on a failed owner being
// dead, so only calls that take no lock share workers.
import type { DisplayEvent } from '../core/events.ts';
import type { CallerFunctions, WorkerReply, WorkerRequest } from '../operations/worker-protocol.ts';
import { attempt, interruptedError, localError, PaddockError } from './error.ts';
import type { ApprovalOptions, CallOptions, LabEvent } from './public-api.ts';
import type { WorkerPool } from './worker-pool.ts';
import { type StartOptions, startWorker, type WorkerProcess } from './worker-process.ts';

interface WorkerOptions extends StartOptions {
  readonly signal: AbortSignal;
  /** Without a pool, the call has its own worker. */
  readonly pool?: WorkerPool;
  readonly approve?: ApprovalOptions['approve'];
  readonly listeners?: readonly CallOptions['onEvent'][];
}

/** Returns the call's JSON result. */
export async function callWorker(request: Omit<WorkerRequest, 'canApprove'>, options: WorkerOptions): Promise<unknown> {
  const command = request.call?.operation ?? 'openLab';
  if (options.signal.aborted) throw interruptedError(command, options.signal);
  const { signal, pool, approve } = options;
  const worker =
    pool?.take() ?? (await attempt('internal_error', 'cannot start a worker process', () => startWorker(options)));
  const reply = await exchange(
    worker,
    { ...request, canApprove: approve !== undefined, isShared: pool !== undefined },
    options,
  );
  pool?.put(worker);
  if (reply === null)
    throw localError('internal_error', `the worker process of ${command} exited with ${worker.describeExit()}`);
  if (reply.kind === 'result') return reply.json;
  const { reason } = reply.error;
  // The CLI's messages for these two reasons describe a terminal.
  if (reason === 'confirmation_required')
    throw localError(reason, `${command} deletes data; pass yes: true or an approve callback`);
  if (reason === 'declined')
    throw signal.aborted ? interruptedError(command, signal) : localError(reason, `${command} was not approved`);
  throw new PaddockError(reply.error, signal.aborted ? { cause: signal.reason } : {});
}

/** A callback that throws aborts the call, which then throws the same exception. */
async function exchange(
  worker: WorkerProcess,
  request: WorkerRequest,
  options: WorkerOptions,
): Promise<WorkerReply | null> {
  const { signal, approve, listeners = [] } = options;
  const callbackErrors: unknown[] = [];
  let isRunning = true;
  const abort = (): void => {
    // After a late exception, the worker may be serving another call.
    if (isRunning) worker.stop();
  };
  const fail = (error: unknown): false => {
    callbackErrors.push(error);
    abort();
    return false;
  };
  const notify = async (event: LabEvent | null): Promise<void> => {
    if (event !== null) await Promise.all(listeners.map((listener) => listener?.(event)));
  };
  const ask: CallerFunctions['confirm'] = async (question) => {
    const answer: unknown = await approve?.(question);
    return answer === true;
  };
  const replied = worker.call(request, {
    notify: (event) => void notify(publicEvent(event)).catch(fail),
    confirm: (question) => ask(question).catch(fail),
  });
  if (signal.aborted) abort();
  signal.addEventListener('abort', abort);
  const reply = await replied;
  isRunning = false;
  signal.removeEventListener('abort', abort);
  if (callbackErrors.length > 0) throw callbackErrors[0];
  return reply;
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
