// Runs one library call through the command table, with an IPC channel in place of the terminal.
import { Writable } from 'node:stream';
import { findProjectConflict } from '../api/projects.ts';
import { selectLab } from '../api/select-lab.ts';
import type { CallerMessage, WorkerMessage, WorkerReply, WorkerRequest } from '../api/worker-protocol.ts';
import { failure, type Failure } from '../core/errors/result.ts';
import type { Answer, Confirmation } from '../ports/host.ts';
import { commandFailureJson } from '../ui/errors.ts';
import { commands } from './command-table.ts';
import { failedOutcomeJson } from './output.ts';
import { describeException, runEmbedded } from './run.ts';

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
  try {
    await send(await (request.command === null ? select(request) : run(request, stop.signal)));
  } catch (error) {
    await send(failed([failure('internal_error', { problem: describeException(error).problem })]));
  }
}

/**
 * Selects the lab. Fails if PADDOCK_HOME overrides the requested lab, or if the lab belongs to another project. The CLI
 * only warns in these cases, but a program would not notice a warning.
 */
async function select({ cwd, home, lab, options: { file } }: WorkerRequest): Promise<WorkerReply> {
  const query = { env: process.env, cwd, home, lab, file: typeof file === 'string' ? file : null, allowNew: true };
  const selected = await selectLab(query);
  if (!selected.ok) return failed(selected.failures);
  if (lab !== null && selected.value.name !== lab) {
    const problem = `PADDOCK_HOME selects ${selected.value.home} instead of lab ${lab}; unset it or omit the lab option`;
    return failed([failure('usage_error', { problem })]);
  }
  const conflict = selected.value.selectedBy === 'directory' ? await findProjectConflict(selected.value, query) : null;
  if (conflict === null) return { kind: 'result', document: selected.value };
  const problem = `lab ${conflict.name} belongs to ${conflict.owner}; pass lab: '${conflict.suggestedName}' or temporary: true`;
  return failed([failure('usage_error', { problem })]);
}

async function run(request: WorkerRequest, signal: AbortSignal): Promise<WorkerReply> {
  const { home, lab, cwd } = request;
  const command = commands.find(({ name }) => name === request.command);
  if (command === undefined) throw new Error(`unknown command ${String(request.command)}`);
  const global = { format: 'json', verbose: false, home, ...(lab !== null && { lab }) } as const;
  const messages = messageStream();
  const { outcome, commandOptions } = await runEmbedded(
    { kind: 'run', command, global, input: { arguments: request.arguments, options: request.options } },
    {
      process: { stdin: process.stdin, stdout: messages, stderr: messages, env: process.env, cwd: () => cwd },
      signal,
      labInferred: request.labInferred === true,
      onEvent: (event) => void send({ kind: 'event', event }),
      ...(request.canApprove && { approver: { confirm: (question) => confirm(question, signal) } }),
    },
  );
  if (outcome.kind === 'result') return { kind: 'result', document: outcome.document };
  if (outcome.kind === 'failed') return { kind: 'failed', error: failedOutcomeJson(outcome, commandOptions) };
  throw new Error(`${command.name} returned no document`);
}

async function confirm({ command, lines }: Confirmation, signal: AbortSignal): Promise<Answer> {
  const [answer] = await Promise.all([receive('answer', signal), send({ kind: 'confirm', command, lines })]);
  return answer?.approved === true ? { kind: 'approved' } : { kind: 'declined', typed: null };
}

/** Turns the lines that a command prints into notes. */
function messageStream(): Writable {
  return new Writable({
    write(chunk: Buffer, _encoding, done): void {
      void send({ kind: 'event', event: { kind: 'note', text: chunk.toString().trimEnd() } });
      done();
    },
  });
}

function failed(failures: readonly Failure[]): WorkerReply {
  return { kind: 'failed', error: commandFailureJson(failures, { file: null, home: null }) };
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
