// A client's connection to its worker on a server. It is opened on demand, and again after it has ended.
import { fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import { addJobListener } from '../compose.ts';
import { type Environment, packageRoot } from '../environment.ts';
import {
  accessTo,
  type Channel,
  openChannel,
  prepareSockets,
  readBuild,
  type ServerAccess,
  startWorker,
} from './adapters.ts';
import { type ClientFunctions, heartbeatMs, type ServerCall, type ServerFunctions } from './protocol.ts';

export type Worker = Channel<ServerFunctions>;

type Query = 'labExists' | 'readLabId' | 'readKeys' | 'readChunk';

type Answer<Name extends Query> = Awaited<ReturnType<ServerFunctions[Name]>>;

type ConnectionSettings = Pick<Environment, 'env' | 'signal' | 'streams' | 'keepsConnection'>;

/** Short, because sshd allows only a few sessions on one connection. */
const keepMs = 3000;

let kept: ServerConnection | undefined;

export function connectTo(server: string, environment: ConnectionSettings): ServerConnection {
  if (environment.keepsConnection !== true) return new ServerConnection(server, environment);
  if (kept?.access.server !== server || !kept.isOpen) kept = new ServerConnection(server, environment);
  return kept;
}

export class ServerConnection {
  readonly access: ServerAccess;
  /** The functions of the current call. The channel looks each up when the server calls it. */
  readonly #functions = new Map<string, unknown>();
  #worker: Worker | null = null;
  #hasFailed = false;
  #isReusable: boolean;
  #closeTimer: NodeJS.Timeout | undefined;

  constructor(server: string, environment: ConnectionSettings) {
    this.#isReusable = environment.keepsConnection === true;
    this.access = accessTo(server, environment);
  }

  get isOpen(): boolean {
    return this.#worker?.closed.aborted === false;
  }

  get hasOpened(): boolean {
    return this.#worker !== null;
  }

  /** True if the last attempt to connect failed, or the connection was lost since. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  async open(): Promise<Result<Worker>> {
    clearTimeout(this.#closeTimer);
    if (this.#worker !== null && this.isOpen) return ok(this.#worker);
    const prepared = prepareSockets(this.access);
    if (!prepared.ok) return prepared;
    const streams = await startWorker(this.access, readBuild(packageRoot()));
    this.#hasFailed = !streams.ok;
    if (!streams.ok) return streams;
    this.#worker = openChannel<ServerFunctions>((name) => this.#functions.get(name), { ...streams.value, heartbeatMs });
    return ok(this.#worker);
  }

  /** Asks for something that changes nothing on the server. */
  async ask<Name extends Query>(
    name: Name,
    ...args: Parameters<ServerFunctions[Name]>
  ): Promise<Answer<Name> | Failed> {
    const worker = await this.open();
    return worker.ok ? this.askOpen(name, ...args) : worker;
  }

  /** Like `ask`, for a question that belongs to the running operation. It opens no new connection. */
  async askOpen<Name extends Query>(
    name: Name,
    ...args: Parameters<ServerFunctions[Name]>
  ): Promise<Answer<Name> | Failed> {
    return (await this.#worker?.call(name, ...args))?.answer ?? this.lost();
  }

  /** Runs an operation, during which the server may call `functions`. Returns null if the connection is lost. */
  async run(
    worker: Worker,
    call: ServerCall,
    { functions, signal }: { readonly functions: Partial<ClientFunctions>; readonly signal: AbortSignal },
  ): Promise<Result<unknown> | null> {
    const abort = (): void => {
      worker.send('abort', String(signal.reason));
    };
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort);
    const onSignal = (name: string): void => {
      worker.send('abort', name);
    };
    const removeListener = call.operation === 'exec nodes' ? addJobListener({ onSignal }) : undefined;
    for (const [name, implementation] of Object.entries(functions)) this.#functions.set(name, implementation);
    this.#functions.set('retire', () => {
      this.#isReusable = false;
    });
    try {
      const result = (await worker.call('run', call))?.answer ?? null;
      this.#hasFailed ||= result === null;
      return result;
    } finally {
      removeListener?.();
      this.#functions.clear();
      signal.removeEventListener('abort', abort);
    }
  }

  /** The failure of a call that changes nothing, after the connection has ended. */
  lost(): Failed {
    return fail(failure('remote_unreachable', { server: this.access.server, detail: 'the connection was lost' }));
  }

  /** Also ends a running call. */
  end(): void {
    this.#worker?.close();
  }

  /** A reusable worker ends only if no further call follows soon. */
  close(): void {
    clearTimeout(this.#closeTimer);
    if (this.#isReusable) this.#closeTimer = setTimeout(() => this.#worker?.close(), keepMs);
    else this.#worker?.close();
  }
}
