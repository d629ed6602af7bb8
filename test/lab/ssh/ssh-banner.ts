import { connect } from 'node:net';

/** Reads the SSH banner from a port. Returns an empty string on timeout. */
export function readSshBanner(port: number, limitMs: number): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    socket.setTimeout(limitMs, () => socket.destroy());
    socket.once('data', (bytes) => {
      resolve(bytes.toString('latin1'));
      socket.destroy();
    });
    socket
      .once('error', () => undefined)
      .once('close', () => {
        resolve('');
      });
  });
}
