// Runs library calls, with an IPC channel in place of the terminal.
import { failure } from '../core/errors/result.ts';
import { describeException } from '../operations/open-context.ts';
import type { CallerMessage, WorkerMessage, WorkerReply, WorkerRequest } from '../operations/worker-protocol.ts';
import type { Answer, Confirmation } from '../ports/host.ts';
import { abandonCall } from './abandon.ts';
import { CallerLink } from './caller-link.ts';
import { failed, runCall } from './run-call.ts';

const caller = new CallerLink(process.channel);

/** Limits the memory that finished calls can leave attached to the signal of the process. */
const maxCalls = 2000;

/** Resolves once the last reply is sent. If the caller exits, the command stops as it does after Ctrl-C. */
export async function serveCalls(stop: AbortController): Promise<void> {
  const { signal } = stop;
  let request: WorkerRequest | undefined;
  process.on('disconnect', () => {
    if (request?.disposeOnExit === true) abandonCall(stop);
    else stop.abort();
  });
  void receive('abort', signal).then(() => {
    stop.abort();
  });
  let next = receive('request', signal);
  for (let count = 1; ; count += 1) {
    request = (await next)?.request;
    if (request === undefined) return;
    const reply = await answerRequest(request, signal);
    const stays = request.isShared === true && count < maxCalls && (await isReusable(reply)) && !signal.aborted;
    // The next request can arrive before `send` resolves.
    next = receive('request', signal);
    await send({ ...reply, stays });
    if (!stays) return;
  }
}

async function answerRequest(request: WorkerRequest, signal: AbortSignal): Promise<WorkerReply> {
  try {
    const reply = runCall(request, {
      signal,
      notify: (event) => send({ kind: 'event', event }),
      ...(request.canApprove && { approver: { confirm: (question) => confirm(question, signal) } }),
    });
    return await caller.awaitOperation(reply);
  } catch (error) {
    return failed([failure('internal_error', { problem: describeException(error).problem })]);
  }
}

/** The first login after `wait: false` takes the lock. */
async function isReusable(reply: WorkerReply): Promise<boolean> {
  const { hasRequestedLock } = await import('../lab/adapters.ts');
  return !hasRequestedLock() && (reply.kind === 'result' || reply.error.reason !== 'internal_error');
}

async function confirm({ command, lines }: Confirmation, signal: AbortSignal): Promise<Answer> {
  const [answer] = await Promise.all([
    caller.awaitAnswer(receive('answer', signal)),
    send({ kind: 'confirm', command, lines }),
  ]);
  return answer?.approved === true ? { kind: 'approved' } : { kind: 'declined', typed: null };
}

/** Waits for the next message of a kind. Returns null on abort. */
function receive<Kind extends CallerMessage['kind']>(
  kind: Kind,
  signal: AbortSignal,
): Promise<Extract<CallerMessage, { kind: Kind }> | null> {
  return new Promise((resolve) => {
    const finish = (message: CallerMessage | null): void => {
      if (message !== null && message.kind !== kind) return;
      process.off('message', finish);
      signal.removeEventListener('abort', onAbort);
      resolve(message as Extract<CallerMessage, { kind: Kind }> | null);
    };
    const onAbort = (): void => {
      finish(null);
    };
    process.on('message', finish);
    signal.addEventListener('abort', onAbort);
    if (signal.aborted) onAbort();
  });
}

/** Drops the message if the caller has exited. */
function send(message: WorkerMessage): Promise<unknown> {
  return new Promise((resolve) => process.send?.(message, undefined, undefined, resolve));
}
