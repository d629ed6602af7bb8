// Usage: company-proxy.program.ts LOGIN KEY_FILE CERTIFICATE_FILE
// An HTTP proxy on 127.0.0.1:3128 that requires LOGIN and answers every request itself, also inside an HTTPS tunnel.
// Prints a line once it listens, and then the URL of each request. It never opens a connection.
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createSecureServer } from 'node:https';

const [login, keyFile, certificateFile] = process.argv.slice(-3);
const tls = { key: readFileSync(keyFile), cert: readFileSync(certificateFile) };
const secure = createSecureServer(tls, (_request, response) => response.end('tunneled\n'));

function admit(request) {
  process.stdout.write(`${request.url}\n`);
  return request.headers['proxy-authorization'] === `Basic ${btoa(login)}`;
}

const proxy = createServer((request, response) => {
  if (admit(request)) response.end('proxied\n');
  else response.writeHead(407).end();
});
proxy.on('connect', (request, socket) => {
  socket.on('error', () => undefined);
  if (!admit(request)) return void socket.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n');
  socket.write('HTTP/1.1 200 OK\r\n\r\n');
  secure.emit('connection', socket);
});
proxy.listen(3128, '127.0.0.1', () => process.stdout.write('listening\n'));
