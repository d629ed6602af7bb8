// Runs one operation on the server, and connects it to the user's terminal and files.
import { isRepeatable } from '../../core/commands/lines.ts';
import { failureTexts } from '../../core/errors/reasons.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import type { LoadedManifest } from '../../core/manifest/loaded.ts';
import { composeReadOnly, composeState, withLabName } from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import { describeLab, type Streams } from '../../lab/environment.ts';
import { createClientPorts, receiveFile, withChunkSource, withNewFile } from '../../lab/remote/adapters.ts';
import type { Worker } from '../../lab/remote/connection.ts';
import type { RemoteLab } from '../../lab/remote/lab.ts';
import {
  type ConsoleFunctions,
  forwardedVariables,
  type Transfer,
  type TransferFunctions,
  type UserFunctions,
} from '../../lab/remote/protocol.ts';
import type { OperationName, RequestOf, ResultOf } from '../call.ts';
import { specs } from '../specs.ts';
import { serveProject } from './project.ts';

interface Call<Name extends OperationName> {
  readonly operation: Name;
  readonly request: RequestOf<Name>;
  readonly context: OperationContext;
}

interface FileTransfer {
  readonly transfer: Transfer;
  readonly functions: Partial<TransferFunctions>;
}

export async function callServer<Name extends OperationName>(
  lab: RemoteLab,
  operation: Name,
  request: RequestOf<NoInfer<Name>>,
  context: OperationContext,
): Promise<Result<ResultOf<Name>>> {
  const call = { operation, request, context };
  const file = specs[operation].transfer;
  const path: unknown = file && Reflect.get(request, file.field);
  if (file === undefined || typeof path !== 'string') return send(lab, call, null);
  const { direction, field } = file;
  if (direction === 'upload') {
    return withChunkSource(path, (source) => {
      const transfer = { direction, field, sizeBytes: source.sizeBytes };
      return send(lab, call, { transfer, functions: { readChunk: (offset) => source.read(offset) } });
    });
  }
  const ports = composeState(lab.environment);
  if (!ports.ok) return ports;
  return withNewFile({ file: path, processes: ports.value.processes }, (partial) => {
    const download: TransferFunctions['download'] = async (sizeBytes) => {
      const events = await lab.events();
      return receiveFile(partial, {
        source: { sizeBytes, read: (offset) => lab.connection.askOpen('readChunk', offset) },
        signal: context.signal,
        verb: 'downloaded',
        onProgress: (progress) => {
          events.emit({ kind: 'download', progress });
        },
      });
    };
    return send(lab, call, { transfer: { direction, field }, functions: { download } });
  });
}

async function send<Name extends OperationName>(
  lab: RemoteLab,
  { operation, request, context }: Call<Name>,
  file: FileTransfer | null,
): Promise<Result<ResultOf<Name>>> {
  const { environment, connection, record } = lab;
  const state = composeState(environment);
  const files = composeReadOnly(environment, { storesDigests: specs[operation].changes !== 'nothing' });
  if (!state.ok) return state;
  if (!files.ok) return files;
  // A login may prompt, so the progress view opens after it.
  const opened = await connection.open();
  if (!opened.ok) return opened;
  const worker = opened.value;
  const { layout } = state.value;
  const ports = createClientPorts({ ...environment, signal: AbortSignal.any([context.signal, worker.closed]) }, layout);
  const events = await lab.events();
  // Its warnings and forwards are about the server.
  if (operation === 'up') events.emit({ kind: 'note', text: describeLab(lab.selected) });
  const approver = withLabName(ports.approver, environment);
  const user: UserFunctions = {
    emit: (event) => {
      events.emit(event);
    },
    confirm: (question) => approver.confirm(question),
    output: async (output) => context.onOutput?.(output),
    log: async (addition) => context.onLog?.(addition),
    capture: async (bytes) => (await context.onCapture?.(bytes)) ?? false,
  };
  const own = { ...files.value, ...ports, layout };
  const acceptAccess = async (manifest: LoadedManifest): Promise<Result<void>> => {
    if (
      !isRepeatable(operation) ||
      !('acceptAccess' in specs[operation].fields) ||
      specs[operation].changes === 'nothing'
    )
      return ok(undefined);
    const { requireAcceptedOnClient } = await import('../apply/host-access.ts');
    return requireAcceptedOnClient({ ...own, approver, events }, { command: operation, request, manifest, context });
  };
  const project = serveProject({ lab, worker, operation, request, ports: own, acceptAccess });
  const terminal = operation === 'console' ? consoleFunctions(environment.streams, worker) : null;
  const call = {
    ...{ lab: record.name, operation, request, cwd: context.cwd },
    env: Object.fromEntries(
      forwardedVariables.flatMap((name) => {
        const value = context.env[name];
        return value === undefined ? [] : [[name, value] as const];
      }),
    ),
    ansible: ports.stepHost.requireAnsible(),
    streamsOutput: context.onOutput !== undefined,
    transfer: file?.transfer ?? null,
  };
  try {
    const functions = { ...user, ...project.functions, ...terminal, ...file?.functions };
    const result = await connection.run(worker, call, { functions, signal: context.signal });
    if (result?.ok === true) return ok(result.value as ResultOf<Name>);
    if (result?.failures.some(concernsServer) === true)
      events.emit({
        kind: 'note',
        text: `note: the paths, ports and programs in this error are those of ${record.server}`,
      });
    if (result !== null) return result;
    const { changes, reportedAs } = specs[operation];
    if (changes === 'nothing') return connection.lost();
    return fail(failure('remote_connection_lost', { server: record.server, command: reportedAs ?? operation }));
  } finally {
    terminal?.attachConsole(false);
    await project.finish();
  }
}

/** A missing program or resource must not send the user to fix this machine. */
function concernsServer(each: Failure): boolean {
  const isAboutHost =
    ['capability', 'resource'].includes(failureTexts[each.reason].class) || each.reason.startsWith('share_');
  return isAboutHost && !(each.reason === 'tool_missing' && each.tool === 'ansible-playbook');
}

function consoleFunctions({ stdin, stdout }: Streams, worker: Worker): ConsoleFunctions {
  const onData = (bytes: Buffer): void => {
    worker.send('consoleInput', bytes);
  };
  const onEnd = (): void => {
    worker.send('consoleInput', null);
  };
  return {
    attachConsole(isAttached) {
      stdin.setRawMode?.(isAttached);
      if (isAttached) stdin.on('data', onData).on('end', onEnd);
      else stdin.off('data', onData).off('end', onEnd).pause();
    },
    consoleOutput: (bytes) =>
      new Promise((resolve, reject) => {
        stdout.write(bytes, (error) => {
          if (error) reject(error);
          else resolve();
        });
      }),
  };
}
