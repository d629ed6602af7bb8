// Connects the user's terminal to the serial console socket of a VM.
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import { type Console, type DetachReason, consoleEscape, type VmTarget } from '../../../ports/backend.ts';
import { withMonitor } from '../monitor/monitor.ts';
import { connectSocket } from '../monitor/qmp.ts';
import { hasClient } from '../monitor/replies.ts';

const timeoutMs = 3_000;
/** How long to keep showing output after the input ends, so that a piped command's response is not lost. */
const drainMs = 300;
/** The BIOS of a guest that reboots turns off line wrapping in the user's terminal. */
const enableWrapping = '\u{1b}[?7h';

export interface ConsoleStreams {
  readonly input: NodeJS.ReadableStream & { readonly setRawMode?: (isRaw: boolean) => unknown };
  readonly output: NodeJS.WritableStream & { readonly isTTY?: boolean };
}

export function qemuConsole(streams: ConsoleStreams): Console {
  return {
    attach: async (target, signal) => {
      const chardevs = await queryChardevs(target);
      if (!chardevs.ok) return chardevs;
      if (hasClient(chardevs.value, 'console')) return fail(failure('console_busy', { node: target.name }));
      const socket = await connectSocket(target.sockets.console, timeoutMs);
      if (socket.ok) return ok(await relay(streams, socket.value, signal));
      return fail(failure('vm_unreachable', { node: target.name, detail: socket.error.detail }));
    },
  };
}

/** QEMU silently queues a second client, so only the monitor can tell whether a socket is in use. */
export function queryChardevs(target: VmTarget): Promise<Result<unknown>> {
  return withMonitor(target, timeoutMs, (monitor) => monitor.run('query-chardev'), target.sockets.probe);
}

async function relay(streams: ConsoleStreams, socket: Socket, signal: AbortSignal): Promise<DetachReason> {
  const { input, output } = streams;
  input.setRawMode?.(true);
  const cleanup = new AbortController();
  try {
    const end = await Promise.race([
      waitForClose(socket),
      forwardInput(input, socket, cleanup.signal),
      forwardOutput(socket, output, cleanup.signal),
      waitForAbort(signal, cleanup.signal),
    ]);
    if (end === 'input_ended') await Promise.race([sleep(drainMs), waitForClose(socket)]);
    return end;
  } finally {
    cleanup.abort();
    input.setRawMode?.(false);
    if (output.isTTY === true) output.write(enableWrapping);
    input.pause();
    socket.destroy();
  }
}

function waitForClose(socket: Socket): Promise<DetachReason> {
  return new Promise((resolve) => {
    socket.on('error', () => {
      resolve('vm_ended');
    });
    socket.once('close', () => {
      resolve('vm_ended');
    });
  });
}

/** Forwards input up to the escape key or EOF. */
export function forwardInput(
  input: NodeJS.ReadableStream,
  socket: Socket,
  cleanup: AbortSignal,
): Promise<DetachReason> {
  return new Promise((resolve) => {
    const onData = (chunk: Buffer | string): void => {
      const keys = Buffer.from(chunk);
      const escape = keys.indexOf(consoleEscape);
      socket.write(escape === -1 ? keys : keys.subarray(0, escape));
      if (escape !== -1) resolve('left');
    };
    const onEnd = (): void => {
      resolve('input_ended');
    };
    input.on('data', onData).once('end', onEnd);
    cleanup.addEventListener('abort', () => {
      input.off('data', onData).off('end', onEnd);
    });
  });
}

/** Forwards output with backpressure, and detaches if the output stream fails. */
function forwardOutput(socket: Socket, output: NodeJS.WritableStream, cleanup: AbortSignal): Promise<DetachReason> {
  return new Promise((resolve) => {
    const onError = (): void => {
      resolve('left');
    };
    output.once('error', onError);
    cleanup.addEventListener('abort', () => {
      output.off('error', onError);
    });
    // The caller owns the output stream.
    socket.pipe(output, { end: false });
  });
}

export function waitForAbort(signal: AbortSignal, cleanup: AbortSignal): Promise<DetachReason> {
  return new Promise((resolve) => {
    const onAbort = (): void => {
      resolve('aborted');
    };
    if (signal.aborted) onAbort();
    signal.addEventListener('abort', onAbort, { signal: cleanup });
  });
}
