// Detects that the client of a forwarded TCP connection has left.

const checkIntervalMs = 2_000;
const localIdleMs = 5_000;
/** A client on another machine must survive a short outage of its network. */
const remoteIdleMs = 10 * 60_000;
const nothing = new Uint8Array();

/** The part of a TCP socket that the watch uses. A failed write destroys the socket. */
interface Client {
  readonly remoteAddress?: string | undefined;
  readonly localAddress?: string | undefined;
  readonly writable: boolean;
  readonly writableLength: number;
  setKeepAlive(enable: boolean, idleMs: number): unknown;
  write(bytes: Uint8Array): unknown;
  setTimeout(idleMs: number): unknown;
  on(event: 'timeout', listener: () => void): unknown;
}

/**
 * Destroys the socket once its client is gone, without reading from it. Returns a function that ends the watch.
 *
 * A client that has left and a client that waits for its answer after a half-close have both sent only a FIN. The kernel
 * forgets the former after about a minute, and then resets a keepalive probe. An empty write reports that reset.
 */
export function closeWhenDeparted(client: Client): () => void {
  const isLocal = client.remoteAddress === client.localAddress || client.remoteAddress?.startsWith('127.') === true;
  client.setKeepAlive(true, isLocal ? localIdleMs : remoteIdleMs);
  client.setTimeout(checkIntervalMs);
  // Each write starts the timeout again.
  client.on('timeout', () => {
    if (client.writable && client.writableLength === 0) client.write(nothing);
  });
  return () => {
    client.setTimeout(0);
  };
}
