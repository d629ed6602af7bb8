// The worker on a server: runs the operations of one client, with SSH's standard streams in place of the terminal.
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { basename, join } from 'node:path';
import { PassThrough, type Writable } from 'node:stream';
import { mapStrings } from '../core/base/text.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { readyLine } from '../core/remote/scripts.ts';
import { composeState, labRegistry, signalJobs } from '../lab/compose.ts';
import {
  type ChunkSource,
  hasRequestedLock,
  openChannel,
  readLabKeys,
  receiveFile,
  serverLabDirectory,
  withChunkSource,
  withTransferDirectory,
} from '../lab/remote/adapters.ts';
import {
  type ClientFunctions,
  type ServerCall,
  type ServerFunctions,
  silenceLimitMs,
  type Transfer,
} from '../lab/remote/protocol.ts';
import { localOperations, type OperationName } from '../operations/call.ts';
import { describeException } from '../operations/open-context.ts';
import { specs } from '../operations/specs.ts';
import { abandonCall, abandoned } from './abandon.ts';
import { CallerLink } from './caller-link.ts';
import { ask, type ClientSession, openClientContext } from './client-context.ts';

interface Session extends ClientSession {
  /** The file that the client is downloading. */
  download: ChunkSource | null;
}

/**
 * Resolves when the client is gone and its operation has ended. Losing the client acts like Ctrl-C: the operation stops
 * at its next safe point and releases the lock.
 */
export async function serveClient(input: Socket, output: Writable, stop: AbortController): Promise<void> {
  const { env } = process;
  const caller = new CallerLink(input);
  const statePorts = (lab: string) => composeState({ env, cwd: process.cwd(), home: serverLabDirectory(env, lab) });
  let running: Promise<unknown> = Promise.resolve();
  const functions: ServerFunctions<OperationName> = {
    run(call) {
      const result = caller
        .awaitOperation(run(call, session))
        .catch((error: unknown) => fail(failure('internal_error', { problem: describeException(error).problem })))
        .finally(() => {
          if (hasRequestedLock()) client.send('retire');
        });
      running = result;
      return result;
    },
    abort: (reason) => {
      if (reason === abandoned) abandonCall(stop);
      else if (stop.signal.aborted || reason === 'SIGQUIT') signalJobs(reason);
      else stop.abort(reason);
    },
    labExists: async (lab) => ok((await labRegistry.contents(serverLabDirectory(env, lab))) !== 'nothing'),
    async readLabId(lab) {
      const ports = statePorts(lab);
      const state = ports.ok ? await ports.value.store.read() : ports;
      // The operation reports a damaged state, or repairs it.
      return ok(state.ok ? (state.value?.lab?.id ?? null) : null);
    },
    readKeys: (lab, inheritedKey) => readLabKeys(serverLabDirectory(env, lab), inheritedKey),
    readChunk: (offset) => session.download?.read(offset) ?? Promise.reject(new Error('no download is in progress')),
    consoleInput(bytes) {
      if (bytes === null) session.consoleInput.end();
      else session.consoleInput.write(bytes);
    },
    playbookOutput: (id, text) => session.playbooks.get(id)?.(text),
  };
  const named = new Map<string, unknown>(Object.entries(functions));
  const client = openChannel<ClientFunctions>((name) => named.get(name), { input, output, silenceLimitMs });
  const session: Session = {
    client: { ...client, call: (name, ...args) => caller.awaitAnswer(client.call(name, ...args)) },
    signal: stop.signal,
    consoleInput: new PassThrough(),
    playbooks: new Map(),
    download: null,
  };
  // An operation that waits only for the user's input has not stalled.
  session.consoleInput.on('resume', () => void caller.awaitAnswer(once(session.consoleInput, 'pause')));
  client.closed.addEventListener('abort', () => {
    // A client that leaves after a signal has given up the wait. A lost connection alone ends no command in a guest.
    signalJobs(stop.signal.aborted ? 'SIGKILL' : 'detach');
    stop.abort('SIGHUP');
  });
  output.write(readyLine);
  if (!client.closed.aborted) await once(client.closed, 'abort');
  await running;
}

async function run(call: ServerCall<OperationName>, session: Session): Promise<Result<unknown>> {
  if (specs[call.operation].runsOn === 'client') throw new Error(`${call.operation} runs only on the client`);
  const home = serverLabDirectory(process.env, call.lab);
  const { transfer } = call;
  if (transfer === null)
    return localOperations[call.operation](call.request as never, openClientContext(call, home, session));
  return withTransferDirectory(home, (directory) => runWithFile(call, { ...transfer, home, directory }, session));
}

/** Runs the operation on a temporary file, which the user sees under its path on the client. */
async function runWithFile(
  call: ServerCall<OperationName>,
  transfer: Transfer & { readonly home: string; readonly directory: string },
  session: Session,
): Promise<Result<unknown>> {
  const { client, signal } = session;
  const clientPath = String(Reflect.get(call.request, transfer.field));
  const file = join(transfer.directory, basename(clientPath));
  const rename = <T>(value: T): T => mapStrings(value, (text) => text.replaceAll(file, () => clientPath));
  if (transfer.direction === 'upload') {
    const received = await receiveFile(file, {
      source: { sizeBytes: transfer.sizeBytes, read: (offset) => ask(client.call('readChunk', offset)) },
      signal,
      verb: 'uploaded',
      onProgress: (progress) => {
        client.send('emit', { kind: 'download', progress });
      },
    });
    if (!received.ok) return received;
  }
  const request = { ...call.request, [transfer.field]: file };
  const context = openClientContext(call, transfer.home, { ...session, rename });
  const result = rename(await localOperations[call.operation](request as never, context));
  if (!result.ok || transfer.direction === 'upload') return result;
  const downloaded = await withChunkSource(file, (source) => {
    session.download = source;
    return ask(client.call('download', source.sizeBytes));
  });
  return downloaded.ok ? result : downloaded;
}
