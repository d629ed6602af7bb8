import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { onTestFinished } from 'vitest';

/**
 * Starts a proxy that sends every connection to the loopback port `targetPort`, whatever the client asks for.
 * `login` is the `user:password` that it requires. `requests` lists the hosts that clients asked for.
 */
export async function startProxy(kind: 'http' | 'socks', { targetPort, login = null }) {
  const requests = [];
  const relay = (socket) => pipeline(socket, connect(targetPort, '127.0.0.1'), socket, () => undefined);
  const server = (kind === 'http' ? httpProxy : socksProxy)({ requests, login, relay });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { server, requests, address: `127.0.0.1:${server.address().port}` };
}

/** Tunnels with CONNECT, and answers every plain request with 407. */
function httpProxy({ requests, login, relay }) {
  const server = createHttpServer((request, response) => {
    requests.push(request.headers.host);
    response.writeHead(407).end();
  });
  return server.on('connect', (request, socket) => {
    requests.push(request.url);
    socket.on('error', () => undefined);
    if (login !== null && request.headers['proxy-authorization'] !== `Basic ${btoa(login)}`) {
      return void socket.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n');
    }
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    relay(socket);
  });
}

/** SOCKS 5, for clients that send a host name. */
function socksProxy({ requests, login, relay }) {
  async function serve(socket) {
    const receive = async () => (await once(socket, 'data'))[0];
    await receive();
    socket.write(Buffer.from([5, login === null ? 0 : 2]));
    if (login !== null) {
      const sent = await receive();
      const userEnd = 2 + sent[1];
      const isValid = `${sent.toString('utf8', 2, userEnd)}:${sent.toString('utf8', userEnd + 1)}` === login;
      socket.write(Buffer.from([1, isValid ? 0 : 1]));
      if (!isValid) return void socket.end();
    }
    const request = await receive();
    requests.push(`${request.toString('utf8', 5, request.length - 2)}:${request.readUInt16BE(request.length - 2)}`);
    socket.write(Buffer.from([5, 0, 0, 1, 0, 0, 0, 0, 0, 0]));
    relay(socket);
  }
  return createServer((socket) => void serve(socket.on('error', () => undefined)).catch(() => socket.destroy()));
}
