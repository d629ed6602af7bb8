// The socket of a lab's service: one line of JSON in each direction per connection.
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { attempt } from '../core/base/primitives.ts';

/** Holds a forward for every port. */
const maxMessageLength = 8 * 1024 * 1024;
const pollMs = 15;

export function encodeMessage(message: object): string {
  return `${JSON.stringify(message)}\n`;
}

/** Null if the message is not JSON, or if the connection fails or times out. */
export function readMessage(socket: Socket, timeoutMs: number): Promise<unknown> {
  return new Promise((resolve) => {
    let text = '';
    const abandon = (): void => {
      socket.destroy();
      resolve(null);
    };
    socket.setEncoding('utf8').setTimeout(timeoutMs, abandon).on('error', abandon).on('close', abandon);
    socket.on('data', (chunk: string) => {
      text += chunk;
      if (text.length > maxMessageLength) abandon();
      else if (text.endsWith('\n')) resolve(attempt((): unknown => JSON.parse(text)));
    });
  });
}

/** Sends a request and returns the reply, or null if there is none. */
export async function sendRequest(
  path: string,
  message: object,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<unknown> {
  const socket = connect({ path });
  const end = (): void => void socket.destroy();
  signal?.addEventListener('abort', end);
  socket.write(encodeMessage(message));
  const reply = await readMessage(socket, timeoutMs);
  signal?.removeEventListener('abort', end);
  end();
  return reply;
}

/** Repeats an attempt until its result is truthy. Returns false on timeout, or when a retry is pointless. */
export async function poll(
  attempt: () => Promise<unknown>,
  timeoutMs: number,
  shouldRetry = (): boolean => true,
): Promise<boolean> {
  const deadline = performance.now() + timeoutMs;
  while (!(await attempt())) {
    if (performance.now() >= deadline || !shouldRetry()) return false;
    await sleep(pollMs);
  }
  return true;
}
