// Runs one library call, with an IPC channel in place of the terminal.
import { describeException } from '../api/open-context.ts';
import type { CallerMessage, WorkerMessage } from '../api/worker-protocol.ts';
import { failure } from '../core/errors/result.ts';
import type { Answer, Confirmation } from '../ports/host.ts';
import { abandonCall } from './abandon.ts';
import { CallerLink } from './caller-link.ts';
import { failed, runCall } from './run-call.ts';

const caller = new CallerLink(process.channel);

/** Resolves once the reply is sent. If the caller exits, the command stops as it does after Ctrl-C. */
export async function serveCall(stop: AbortController): Promise<void> {
  const abort = (): void => {
    stop.abort();
  };
  process.on('disconnect', abort);
  void receive('abort', stop.signal).then(abort);
  const message = await receive('request', stop.signal);
  if (message === null) return;
  const { request } = message;
  if (request.disposeOnExit === true)
    process.prependListener('disconnect', () => {
      abandonCall(stop);
    });
  const { signal } = stop;
  try {
    const reply = runCall(request, {
      signal,
      notify: (event) => send({ kind: 'event', event }),
      ...(request.canApprove && { approver: { confirm: (question) => confirm(question, signal) } }),
    });
    await send(await caller.awaitOperation(reply));
  } catch (error) {
    await send(failed([failure('internal_error', { problem: describeException(error).problem })]));
  }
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
    if (signal.aborted) resolve(null);
    signal.addEventListener('abort', () => {
      resolve(null);
    });
    process.on('message', (message: CallerMessage) => {
      if (message.kind === kind) resolve(message as Extract<CallerMessage, { kind: Kind }>);
    });
  });
}

/** Drops the message if the caller has exited. */
function send(message: WorkerMessage): Promise<unknown> {
  return new Promise((resolve) => process.send?.(message, undefined, undefined, resolve));
}
