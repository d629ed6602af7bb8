// A QMP client with a timeout on every wait, and helpers that verify which VM is behind a monitor before using it.
import { connect, type Socket } from 'node:net';
import { StringDecoder } from 'node:string_decoder';
import { setTimeout as sleep } from 'node:timers/promises';
import { startActiveTimeout } from '../../../core/base/timeout.ts';
import { fail, type Failed, failure, ok, type Result } from '../../../core/errors/result.ts';
import type { QmpEvidence } from '../../../core/recovery/evidence.ts';
import { awaitingMemory } from '../../../core/spec/vm.ts';
import {
  hasInactiveNode,
  migratedState,
  type QmpMessage,
  readIdentity,
  readQmpMessage,
  readStatus,
} from './replies.ts';

/** QEMU's longest reply, its schema, is under 1 MiB. */
const maxLineLength = 8 * 1024 * 1024;
const maxBufferedEvents = 200;
const connectRetryMs = 50;
/** Errors that prove that no process is listening. Others, such as EACCES, are inconclusive. */
const noListenerCodes = new Set(['ENOENT', 'ECONNREFUSED', 'ENOTDIR']);

type QmpPhase = 'connect' | 'greeting' | 'negotiation' | 'command';

type QmpError =
  /** The socket is missing or has no listener. */
  | { readonly kind: 'no_listener'; readonly phase: 'connect'; readonly detail: string }
  /** The server did not respond. No command was sent. */
  | { readonly kind: 'silent'; readonly phase: QmpPhase; readonly detail: string }
  /** The server disconnected before a command was sent. */
  | { readonly kind: 'closed'; readonly phase: QmpPhase; readonly detail: string }
  /** The server sent invalid QMP or an oversized line. */
  | { readonly kind: 'not_qmp'; readonly phase: QmpPhase; readonly detail: string }
  /** The server returned an error, so the command was not executed. */
  | { readonly kind: 'refused'; readonly phase: QmpPhase; readonly detail: string; readonly errorClass: string }
  /** The command was sent but got no reply, so it may have been executed. */
  | { readonly kind: 'outcome_unknown'; readonly phase: 'command'; readonly detail: string };

type QmpResult<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: QmpError };

/** Runs a command and converts a QMP error into a failure of `node`. */
export async function runQmpCommand(
  client: QmpClient,
  command: string,
  { node, ...request }: QmpRequest & { readonly node: string },
): Promise<Result<unknown>> {
  const answer = await client.execute(command, request);
  return answer.ok ? ok(answer.value) : toFailure(node, command, answer.error);
}

/** True between a migration and the next `cont`. QEMU aborts if a command writes to a disk in that state. */
export async function hasReleasedDisks(client: QmpClient, timeoutMs: number): Promise<boolean> {
  const reply = await client.execute('query-status', { timeoutMs });
  const state = reply.ok ? readStatus(reply.value) : null;
  if (state === null || state.running) return false;
  if ([migratedState, awaitingMemory].includes(state.status)) return true;
  const nodes = await client.execute('query-named-block-nodes', { timeoutMs, arguments: { flat: true } });
  return nodes.ok && hasInactiveNode(nodes.value);
}

export function toFailure(node: string, command: string, error: QmpError): Failed {
  const { detail } = error;
  if (error.kind === 'refused') return fail(failure('vm_refused', { node, command, detail }));
  if (error.kind === 'outcome_unknown') return fail(failure('vm_outcome_unknown', { node, command, detail }));
  return fail(failure('vm_unreachable', { node, detail: `${error.phase}: ${detail}` }));
}

interface ExpectedVm {
  readonly uuid: string;
  readonly name: string;
}

export interface IdentityAnswer {
  readonly qmp: QmpEvidence;
  /** True in every run state in which the guest is not executing. */
  readonly paused: boolean;
  /** QEMU's run state if `qmp` is `ours`, otherwise a description of the problem. */
  readonly detail: string;
}

/** Connects to a monitor and checks whether it belongs to the expected VM. Read-only. */
export async function queryIdentity(socket: string, expected: ExpectedVm, timeoutMs: number): Promise<IdentityAnswer> {
  const deadline = performance.now() + timeoutMs;
  const opened = await openQmp(socket, timeoutMs);
  if (!opened.ok) return identityFromError(opened.error);
  try {
    return await identify(opened.value, expected, Math.max(1, deadline - performance.now()));
  } finally {
    opened.value.close();
  }
}

/** Compares the UUID and name that an open monitor reports with the expected ones. */
export async function identify(client: QmpClient, expected: ExpectedVm, timeoutMs: number): Promise<IdentityAnswer> {
  const uuid = await client.execute('query-uuid', { timeoutMs });
  if (!uuid.ok) return identityFromError(uuid.error);
  const name = await client.execute('query-name', { timeoutMs });
  if (!name.ok) return identityFromError(name.error);
  const status = await client.execute('query-status', { timeoutMs });
  if (!status.ok) return identityFromError(status.error);
  const identity = readIdentity(uuid.value, name.value);
  const state = readStatus(status.value);
  if (identity === null || state === null) return { qmp: 'error_reply', paused: false, detail: 'malformed QMP reply' };
  if (identity.uuid !== expected.uuid || identity.name !== expected.name) {
    const owner = `${identity.name ?? 'a VM without a name'} (${identity.uuid})`;
    return { qmp: 'other_uuid', paused: false, detail: `the monitor belongs to ${owner}` };
  }
  return { qmp: 'ours', paused: !state.running, detail: state.status };
}

const evidenceByError = {
  no_listener: 'no_listener',
  silent: 'silent',
  outcome_unknown: 'silent',
  // A QEMU that is exiting disconnects without replying.
  closed: 'silent',
  not_qmp: 'error_reply',
  refused: 'error_reply',
} as const satisfies { readonly [K in QmpError['kind']]: QmpEvidence };

/** Converts a QMP error into evidence about the VM. */
export function identityFromError(error: QmpError): IdentityAnswer {
  return { qmp: evidenceByError[error.kind], paused: false, detail: `${error.phase}: ${error.detail}` };
}

/**
 * Connects, reads the greeting and negotiates capabilities. The caller must close the client, because a monitor serves
 * only one client at a time.
 */
export async function openQmp(path: string, timeoutMs: number): Promise<QmpResult<QmpClient>> {
  const deadline = performance.now() + timeoutMs;
  // If Paddock was suspended past the deadline, leave time to read replies that have already arrived.
  const remainingMs = (): number => Math.max(timeoutMs / 4, deadline - performance.now());
  const socket = await connectSocket(path, timeoutMs);
  if (!socket.ok) return socket;
  const client = new QmpClient(socket.value);
  const greeted = await client.greeting(remainingMs());
  const ready = greeted.ok ? await client.negotiate(remainingMs()) : greeted;
  if (ready.ok) return qmpOk(client);
  client.close();
  return ready;
}

interface QmpRequest {
  readonly arguments?: object | undefined;
  readonly timeoutMs: number;
}

interface QmpEvent {
  readonly event: string;
  readonly data: unknown;
}

/** One QMP connection. Methods return errors instead of throwing. */
export class QmpClient {
  readonly #socket: Socket;
  readonly #lines = new LineBuffer(maxLineLength);
  /** Reply callbacks by request ID, or under the key `greeting`. */
  readonly #pending = new Map<string, (message: QmpMessage | QmpError) => void>();
  readonly #events: QmpEvent[] = [];
  #phase: QmpPhase = 'greeting';
  #closeReason: QmpError | null = null;
  #lastId = 0;
  #onEvent: (event: string) => void = () => undefined;

  constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('data', (bytes: Buffer) => {
      this.#receive(bytes);
    });
    // QEMU may reset the connection while it handles `quit`, so treat an error as a disconnect.
    socket.on('error', (error: NodeJS.ErrnoException) => {
      const detail = `the connection failed (${error.code ?? error.message})`;
      this.#closeWith({ kind: 'closed', phase: this.#phase, detail });
    });
    socket.on('close', () => {
      this.#closeWith({ kind: 'closed', phase: this.#phase, detail: 'the connection was closed' });
    });
  }

  async greeting(timeoutMs: number): Promise<QmpResult<void>> {
    const reply = await this.#wait('greeting', timeoutMs);
    if (reply.kind === 'greeting') return qmpOk(undefined);
    return qmpFail(toQmpError(reply, this.#phase));
  }

  async negotiate(timeoutMs: number): Promise<QmpResult<void>> {
    this.#phase = 'negotiation';
    const reply = await this.#send({ execute: 'qmp_capabilities' }, timeoutMs);
    if (reply.kind !== 'return') return qmpFail(toQmpError(reply, this.#phase));
    this.#phase = 'command';
    return qmpOk(undefined);
  }

  /** Runs one command. A reply that arrives after the timeout is dropped, never matched to a later command. */
  async execute(command: string, request: QmpRequest): Promise<QmpResult<unknown>> {
    if (this.#closeReason !== null) return qmpFail(this.#closeReason);
    const reply = await this.#send({ execute: command, arguments: request.arguments }, request.timeoutMs);
    if (reply.kind === 'return') return qmpOk(reply.value);
    const error = toQmpError(reply, 'command');
    if (error.kind === 'refused') return qmpFail(error);
    return qmpFail({ kind: 'outcome_unknown', phase: 'command', detail: `${command}: ${error.detail}` });
  }

  /** Removes and returns the buffered events, oldest first. */
  takeEvents(): readonly QmpEvent[] {
    return this.#events.splice(0);
  }

  /** Replaces the listener. The events are still buffered. */
  onEvent(listener: (event: string) => void): void {
    this.#onEvent = listener;
  }

  onClose(listener: () => void): void {
    this.#socket.once('close', listener);
  }

  close(): void {
    this.#socket.destroy();
  }

  #send(message: object, timeoutMs: number): Promise<QmpMessage | QmpError> {
    this.#lastId += 1;
    const id = `paddock-${this.#lastId}`;
    const reply = this.#wait(id, timeoutMs);
    this.#socket.write(`${JSON.stringify({ ...message, id })}\n`);
    return reply;
  }

  #wait(key: string, timeoutMs: number): Promise<QmpMessage | QmpError> {
    if (this.#closeReason !== null) return Promise.resolve(this.#closeReason);
    return new Promise((resolve) => {
      const finish = (reply: QmpMessage | QmpError): void => {
        cancelTimeout();
        this.#pending.delete(key);
        resolve(reply);
      };
      const detail = `no answer within ${Math.round(timeoutMs)} ms`;
      const silent: QmpError = { kind: 'silent', phase: this.#phase, detail };
      const cancelTimeout = startActiveTimeout(timeoutMs, globalThis, () => {
        finish(silent);
      });
      this.#pending.set(key, finish);
    });
  }

  #receive(bytes: Buffer): void {
    const lines = this.#lines.push(bytes);
    if (lines === null) {
      const detail = `a line of more than ${maxLineLength} characters`;
      this.#closeWith({ kind: 'not_qmp', phase: this.#phase, detail });
      return;
    }
    for (const line of lines) this.#dispatch(readQmpMessage(line));
  }

  #dispatch(message: QmpMessage): void {
    if (message.kind === 'unreadable') {
      this.#closeWith({ kind: 'not_qmp', phase: this.#phase, detail: `received ${JSON.stringify(message.start)}` });
      return;
    }
    if (message.kind === 'event') {
      this.#events.push({ event: message.event, data: message.data });
      if (this.#events.length > maxBufferedEvents) this.#events.shift();
      this.#onEvent(message.event);
      return;
    }
    if (message.kind === 'greeting') {
      this.#pending.get('greeting')?.(message);
      return;
    }
    // An error has no ID if the server could not parse the request. Only one request is in flight at a time.
    const key = message.id ?? `paddock-${this.#lastId}`;
    this.#pending.get(key)?.(message);
  }

  #closeWith(error: QmpError): void {
    if (this.#closeReason !== null) return;
    this.#closeReason = error;
    this.#socket.destroy();
    for (const finish of [...this.#pending.values()]) finish(error);
  }
}

function toQmpError(reply: QmpMessage | QmpError, phase: QmpPhase): QmpError {
  if ('phase' in reply) return reply;
  if (reply.kind === 'error') {
    return { kind: 'refused', phase, detail: reply.description, errorClass: reply.errorClass };
  }
  return { kind: 'not_qmp', phase, detail: `an unexpected ${reply.kind}` };
}

/** Splits a UTF-8 stream into lines of at most `maxLength` characters. */
export class LineBuffer {
  readonly #maxLength: number;
  readonly #decoder = new StringDecoder('utf8');
  #partialLine = '';

  constructor(maxLength: number) {
    this.#maxLength = maxLength;
  }

  /** Returns the nonempty lines that these bytes complete, or null if a line is too long. */
  push(bytes: Buffer): readonly string[] | null {
    const lines = (this.#partialLine + this.#decoder.write(bytes)).split('\n');
    this.#partialLine = lines.pop() ?? '';
    const longest = Math.max(this.#partialLine.length, ...lines.map((line) => line.length));
    if (longest > this.#maxLength) return null;
    return lines.map((line) => line.replace(/\r$/, '')).filter((line) => line !== '');
  }
}

/** Connects to a Unix socket. Retries on EAGAIN, which means that QEMU is busy and its listen backlog is full. */
export async function connectSocket(path: string, timeoutMs: number): Promise<QmpResult<Socket>> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const outcome = await tryConnect(path, Math.max(1, deadline - performance.now()));
    if (typeof outcome !== 'string') return qmpOk(outcome);
    if (noListenerCodes.has(outcome)) {
      return qmpFail({ kind: 'no_listener', phase: 'connect', detail: `nothing is listening on ${path}` });
    }
    const detail = `${path}: ${outcome}`;
    const busy = outcome === 'EAGAIN';
    if (!busy || performance.now() + connectRetryMs >= deadline)
      return qmpFail({ kind: 'silent', phase: 'connect', detail });
    await sleep(connectRetryMs);
  }
}

/** Resolves to the connected socket or an error code. */
function tryConnect(path: string, timeoutMs: number): Promise<Socket | string> {
  return new Promise((resolve) => {
    const socket = connect({ path });
    const finish = (outcome: Socket | string): void => {
      cancelTimeout();
      socket.removeAllListeners();
      if (typeof outcome === 'string') socket.destroy();
      resolve(outcome);
    };
    const cancelTimeout = startActiveTimeout(timeoutMs, globalThis, () => {
      finish('TIMEOUT');
    });
    socket.once('connect', () => {
      finish(socket);
    });
    socket.once('error', (error: NodeJS.ErrnoException) => {
      // A destroyed socket can emit another error, which would crash the process if it had no listener.
      socket.on('error', () => undefined);
      finish(error.code ?? error.message);
    });
  });
}

function qmpOk<T>(value: T): QmpResult<T> {
  return { ok: true, value };
}

function qmpFail(error: QmpError): { readonly ok: false; readonly error: QmpError } {
  return { ok: false, error: error };
}
