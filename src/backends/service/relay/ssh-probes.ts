// Identifies an SSH server without logging in. The client still verifies the host key itself.
import { execFile } from 'node:child_process';
import type { Socket } from 'node:net';
import { loopback } from './guest-dialer.ts';

/** QEMU gives up an unanswered connection after this time. */
const bannerTimeoutMs = 75_000;
const scanTimeoutSeconds = 60;
/** A server sends its host key in clear text within this many bytes. */
const maxHandshakeBytes = 16 * 1024;

/** Returns the first line of an SSH server, and leaves it in the stream. Null for a closed port or another protocol. */
export function peekBanner(socket: Socket): Promise<string | null> {
  return new Promise((resolve) => {
    const finish = (banner: string | null): void => {
      clearTimeout(timer);
      socket.off('data', onData).off('end', onEnd).off('close', onEnd);
      resolve(banner);
    };
    const onData = (chunk: Buffer): void => {
      socket.pause().unshift(chunk);
      finish(/^SSH-.*/u.exec(chunk.toString('latin1'))?.[0] ?? null);
    };
    const onEnd = (): void => {
      finish(null);
    };
    const timer = setTimeout(onEnd, socket.readable ? bannerTimeoutMs : 0);
    socket.on('data', onData).on('end', onEnd).on('close', onEnd);
  });
}

/** Returns the Ed25519 key of the server on a loopback port, or null if it shows none. Rejects if ssh-keyscan is missing. */
export function scanHostKey(port: number): Promise<string | null> {
  const args = ['-t', 'ed25519', '-T', String(scanTimeoutSeconds), '-p', String(port), loopback];
  return new Promise((resolve, reject) => {
    execFile('ssh-keyscan', args, { timeout: 2 * scanTimeoutSeconds * 1000 }, (error, stdout) => {
      if (error?.code === 'ENOENT') reject(new Error('ssh-keyscan is not installed'));
      else resolve(/^[^#]\S* (ssh-ed25519 \S+)$/mu.exec(stdout)?.[1] ?? null);
    });
  });
}

/** Watches a relayed connection. True if the client began a handshake in which the server showed none of the keys. */
export function lacksHostKey(server: Socket, hostKeys: readonly string[]): Promise<boolean> {
  const blobs = hostKeys.map((key) => Buffer.from(key.split(' ')[1] ?? '', 'base64'));
  return new Promise((resolve) => {
    let received = Buffer.alloc(0);
    const onData = (chunk: Buffer): void => {
      received = Buffer.concat([received, chunk]);
      const hasKey = blobs.some((blob) => received.includes(blob));
      if (!hasKey && received.length < maxHandshakeBytes) return;
      server.off('data', onData);
      resolve(!hasKey);
    };
    server.on('data', onData).once('close', () => {
      resolve(server.bytesWritten > 0);
    });
  });
}
