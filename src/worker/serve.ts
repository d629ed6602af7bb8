// Runs library calls, with an IPC channel in place of the terminal.
import { type BirpcReturn, createBirpc } from 'birpc';
import { failure } from '../core/errors/result.ts';
import { describeException } from '../operations/open-context.ts';
import type { CallerFunctions, WorkerFunctions, WorkerReply, WorkerRequest } from '../operations/worker-protocol.ts';
import type { Answer, Confirmation } from '../ports/host.ts';
import { abandonCall } from './abandon.ts';
import { CallerLink } from './caller-link.ts';
import { failed, runCall } from './run-call.ts';

type Caller = BirpcReturn<CallerFunctions, WorkerFunctions, false>;

const link = new CallerLink(process.channel);

/** Limits the memory that finished calls can leave attached to the signal of the process. */
const maxCalls = 2000;

/** Resolves once the last reply is sent. If the caller exits, the command stops as it does after Ctrl-C. */
export function serveCalls(stop: AbortController): Promise<void> {
  const { signal } = stop;
  return new Promise((resolve) => {
    let running: WorkerRequest | null = null;
    let count = 0;
    let sent = Promise.resolve();
    // birpc posts a reply only after its function has returned.
    const endIfIdle = (): void => {
      setImmediate(() => {
        if (running === null) resolve(sent);
      });
    };
    const functions: WorkerFunctions = {
      async call(request) {
        running = request;
        count += 1;
        const reply = await answerRequest(request, caller, signal);
        const stays = request.isShared === true && count < maxCalls && (await isReusable(reply)) && !signal.aborted;
        running = null;
        if (!stays) endIfIdle();
        return { reply, stays };
      },
      abort() {
        stop.abort();
      },
    };
    const caller: Caller = createBirpc(functions, {
      post: (message) => (sent = send(message)),
      on: (receive) => void process.on('message', receive),
      // The caller may wait for its user.
      timeout: -1,
      proxify: false,
    });
    process.on('disconnect', () => {
      if (running?.disposeOnExit === true) abandonCall(stop);
      else stop.abort();
    });
    signal.addEventListener('abort', () => {
      void caller.$rejectPendingCalls();
      endIfIdle();
    });
    if (signal.aborted) endIfIdle();
  });
}

async function answerRequest(request: WorkerRequest, caller: Caller, signal: AbortSignal): Promise<WorkerReply> {
  try {
    const reply = runCall(request, {
      signal,
      notify: (event) => caller.$callEvent('notify', event),
      ...(request.canApprove && { approver: { confirm: (question) => confirm(question, caller, signal) } }),
    });
    return await link.awaitOperation(reply);
  } catch (error) {
    return failed([failure('internal_error', { problem: describeException(error).problem })]);
  }
}

/** The first login after `wait: false` takes the lock. */
async function isReusable(reply: WorkerReply): Promise<boolean> {
  const { hasRequestedLock } = await import('../lab/adapters.ts');
  return !hasRequestedLock() && (reply.kind === 'result' || reply.error.reason !== 'internal_error');
}

/** An abort declines the question. */
async function confirm({ command, lines }: Confirmation, caller: Caller, signal: AbortSignal): Promise<Answer> {
  const isApproved =
    !signal.aborted && (await link.awaitAnswer(caller.$call('confirm', { command, lines })).catch(() => false));
  return isApproved ? { kind: 'approved' } : { kind: 'declined', typed: null };
}

/** Drops the message if the caller has exited. */
async function send(message: unknown): Promise<void> {
  await new Promise((resolve) => process.send?.(message, undefined, undefined, resolve));
}
