// The client of boot-root-shell.sh, which serves a root shell on a virtio port. One connection is one session:
//   guest   NUL paddock:ready;
//   client  `paddock-script BYTES` or `paddock-terminal ROWS COLUMNS TYPE` as a line, then the script or the keys
//   guest   the output, then NUL paddock:exit STATUS;
// Guests keep their side in saved memory, so these messages must not change.
import type { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import * as z from 'zod';
import { fail, failure, ok, type Result, usageError } from '../../../core/errors/result.ts';
import { rootShellSocket } from '../../../core/spec/vm.ts';
import type { VmTarget } from '../../../ports/backend.ts';
import type { RootConsole, ShellEnd, ShellMode } from '../../../ports/root-shell.ts';
import { connectSocket } from '../monitor/qmp.ts';
import { hasChardev, hasClient } from '../monitor/replies.ts';
import { rootShellChardev } from './args.ts';
import { type ConsoleStreams, forwardInput, queryChardevs, waitForAbort } from './console.ts';

const maxScriptBytes = 1024 * 1024;
const maxQueryOutputLength = 64 * 1024;
const queryTimeoutMs = 90_000;
const messagePrefix = '\0paddock:';
const messagePattern = /\0paddock:(?:ready|exit (\d{1,3}));/u;
const maxMessageLength = '\0paddock:exit 255;'.length;

/** `timeoutMs` limits the wait for the guest's service. */
export function qemuRootShell(streams: ConsoleStreams, timeoutMs = 20_000): RootConsole {
  return {
    async open(target, mode, signal) {
      const request = await readRequest(streams, mode, signal);
      if (!request.ok) return request;
      const socket = await connect(target, timeoutMs, signal);
      if (!socket.ok) return signal.aborted ? ok('aborted') : socket;
      socket.value.write(request.value);
      const end = await relay(streams, socket.value, mode, signal);
      const isLost = end === 'vm_ended' && mode.kind === 'script';
      return isLost ? fail(failure('root_shell_lost', { node: target.name })) : ok(end);
    },
    async query(target, text, signal) {
      let printed = '';
      const output = new PassThrough({ encoding: 'utf8' }).on('data', (chunk: string) => {
        printed = (printed + chunk).slice(-maxQueryOutputLength);
      });
      // A guest without the service delays a diagnosis for the whole wait.
      const shell = qemuRootShell({ input: new PassThrough(), output }, timeoutMs / 2);
      const end = await shell.open(
        target,
        { kind: 'script', text },
        AbortSignal.any([signal, AbortSignal.timeout(queryTimeoutMs)]),
      );
      return end.ok ? ok(printed) : end;
    },
  };
}

async function readRequest({ input }: ConsoleStreams, mode: ShellMode, signal: AbortSignal): Promise<Result<Buffer>> {
  if (mode.kind === 'terminal') {
    const type = /^[\w.+-]+$/u.test(mode.type) ? mode.type : 'vt220';
    return ok(Buffer.from(`paddock-terminal ${mode.rows} ${mode.columns} ${type}\n`));
  }
  if (mode.text !== undefined) return ok(Buffer.from(`paddock-script ${Buffer.byteLength(mode.text)}\n${mode.text}`));
  const chunks: Buffer[] = [];
  let bytes = 0;
  const cleanup = new AbortController();
  // The client of a remote lab sends its input only in raw mode.
  input.setRawMode?.(true);
  const read = new Promise<string | null>((resolve) => {
    input.on('data', (chunk: Buffer) => {
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes > maxScriptBytes) resolve('is larger than 1 MiB; pipe a shorter script');
    });
    input.once('error', (error: Error) => {
      resolve(`cannot be read (${error.message})`);
    });
    input.once('end', () => {
      resolve(null);
    });
  });
  const problem = await Promise.race([read, waitForAbort(signal, cleanup.signal).then(() => null)]);
  cleanup.abort();
  input.setRawMode?.(false);
  input.pause();
  if (problem !== null) return usageError(`the input of console --root ${problem}`);
  return ok(Buffer.concat([Buffer.from(`paddock-script ${bytes}\n`), ...chunks]));
}

/** A busy guest can miss the end of the previous session, and then needs another disconnection. */
async function connect(target: VmTarget, timeoutMs: number, signal: AbortSignal): Promise<Result<Socket>> {
  const node = target.name;
  const deadlineMs = performance.now() + timeoutMs;
  let problem: 'no_service' | 'no_answer' = 'no_service';
  while (!signal.aborted && performance.now() < deadlineMs) {
    const chardevs = await queryChardevs(target);
    if (!chardevs.ok) return chardevs;
    if (!hasChardev(chardevs.value, rootShellChardev))
      return fail(failure('root_shell_unavailable', { node, problem: 'no_device' }));
    if (hasClient(chardevs.value, rootShellChardev)) return fail(failure('console_busy', { node }));
    if (isOpenInGuest(chardevs.value)) {
      problem = 'no_answer';
      const socket = await connectSocket(rootShellSocket(target.sockets), timeoutMs);
      if (!socket.ok) return fail(failure('vm_unreachable', { node, detail: socket.error.detail }));
      if (await awaitGreeting(socket.value, timeoutMs / 4, signal)) return ok(socket.value);
      socket.value.destroy();
    }
    await sleep(timeoutMs / 40);
  }
  return fail(failure('root_shell_unavailable', { node, problem }));
}

function isOpenInGuest(chardevs: unknown): boolean {
  const openPort = z.object({ label: z.literal(rootShellChardev), 'frontend-open': z.literal(true) });
  return Array.isArray(chardevs) && chardevs.some((chardev) => openPort.safeParse(chardev).success);
}

/** Discards the remaining output of an earlier session. */
async function awaitGreeting(socket: Socket, timeoutMs: number, signal: AbortSignal): Promise<boolean> {
  const cleanup = new AbortController();
  const greeted = new Promise<boolean>((resolve) => {
    let tail = '';
    socket.on('data', (chunk: Buffer) => {
      tail = (tail + chunk.toString('latin1')).slice(-maxMessageLength);
      if (tail.endsWith(`${messagePrefix}ready;`)) resolve(true);
    });
    socket.on('error', () => {
      resolve(false);
    });
  });
  const timeout = sleep(timeoutMs, false, { signal: AbortSignal.any([signal, cleanup.signal]) }).catch(() => false);
  const isGreeted = await Promise.race([greeted, timeout]);
  cleanup.abort();
  socket.pause().removeAllListeners('data');
  return isGreeted;
}

async function relay(streams: ConsoleStreams, socket: Socket, mode: ShellMode, signal: AbortSignal): Promise<ShellEnd> {
  const { input, output } = streams;
  const cleanup = new AbortController();
  const ends = [forwardOutput(socket, output), waitForAbort(signal, cleanup.signal)];
  if (mode.kind === 'terminal') {
    input.setRawMode?.(true);
    ends.push(forwardInput(input, socket, cleanup.signal));
  }
  try {
    return await Promise.race(ends);
  } finally {
    cleanup.abort();
    input.setRawMode?.(false);
    input.pause();
    socket.destroy();
  }
}

/** Forwards the output up to the guest's next message. Another greeting means that the guest has lost the session. */
async function forwardOutput(socket: Socket, output: NodeJS.WritableStream): Promise<ShellEnd> {
  let pending = '';
  // The callback of the write reports the error.
  output.once('error', () => undefined);
  try {
    for await (const chunk of socket as AsyncIterable<Buffer>) {
      pending += chunk.toString('latin1');
      const message = messagePattern.exec(pending);
      const length = message?.index ?? lengthBeforePartialMessage(pending);
      const bytes = Buffer.from(pending.slice(0, length), 'latin1');
      const error = await new Promise((resolve) => {
        output.write(bytes, resolve);
      });
      if (error instanceof Error) return 'left';
      if (message !== null) return message[1] === undefined ? 'vm_ended' : Number(message[1]);
      pending = pending.slice(length);
    }
  } catch {
    // QEMU resets the connection if it exits with unread input.
  }
  return 'vm_ended';
}

function lengthBeforePartialMessage(text: string): number {
  const start = text.lastIndexOf('\0');
  if (start === -1 || text.length - start >= maxMessageLength) return text.length;
  return messagePrefix.startsWith(text.slice(start, start + messagePrefix.length)) ? start : text.length;
}
