// The socket of a lab's service: one line of JSON in each direction per connection.
import { connect, type Socket } from 'node:net';
import { attempt } from '../../core/base/primitives.ts';

/** Holds a forward for every port. */
const maxMessageLength = 8 * 1024 * 1024;

export function encodeMessage(message: object): string {
  return `${JSON.stringify(message)}\n`;
}

/** Only these errors prove that nothing listens, or that the listener has gone. */
const absentCodes = new Set(['ENOENT', 'ENOTDIR', 'ENOTSOCK', 'ECONNREFUSED', 'ECONNRESET', 'EPIPE']);

/** `silent` proves nothing about the other end, which may only be busy. */
export type Received = { readonly kind: 'message'; readonly message: object } | { readonly kind: 'absent' | 'silent' };

export function readMessage(socket: Socket, timeoutMs: number, signal?: AbortSignal): Promise<Received> {
  return new Promise<Received>((resolve) => {
    let text = '';
    const end = (kind: 'absent' | 'silent'): void => {
      signal?.removeEventListener('abort', giveUp);
      socket.destroy();
      resolve({ kind });
    };
    const giveUp = end.bind(null, 'silent');
    signal?.addEventListener('abort', giveUp);
    socket.setEncoding('utf8').setTimeout(timeoutMs, giveUp).on('close', end.bind(null, 'absent'));
    socket.on('error', ({ code = '' }: NodeJS.ErrnoException) => {
      end(absentCodes.has(code) ? 'absent' : 'silent');
    });
    socket.on('data', (chunk: string) => {
      text += chunk;
      if (text.length > maxMessageLength) giveUp();
      if (!text.endsWith('\n')) return;
      const message = attempt((): unknown => JSON.parse(text));
      if (typeof message === 'object' && message !== null) resolve({ kind: 'message', message });
      else giveUp();
    });
  });
}

export async function sendRequest(
  path: string,
  message: object,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<Received> {
  const socket = connect({ path });
  socket.write(encodeMessage(message));
  const reply = await readMessage(socket, timeoutMs, signal);
  socket.destroy();
  return reply;
}
