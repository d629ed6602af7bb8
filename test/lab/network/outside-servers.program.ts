// Usage: outside-servers.program.ts ADDRESS...
// HTTP (8080 and 3128), UDP (9000) and DNS (53) servers on each address. Prints a line once they listen, and then
// `PROTOCOL ADDRESS TEXT` for each request. Every TCP connection is logged, even one that sends nothing.
// A path such as /100MiB has a body of that size. The only name that exists is outside.corp.test, at 192.0.2.9.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:http';

const log = (...words) => process.stdout.write(`${words.join(' ')}\n`);

async function listenUdp(address, port, onMessage) {
  const socket = createSocket(address.includes(':') ? 'udp6' : 'udp4');
  socket.on('message', (message, client) => socket.send(onMessage(message), client.port, client.address));
  await once(socket.bind(port, address), 'listening');
}

const headerBytes = 12;
const knownQuestion = Buffer.from('\x07outside\x04corp\x04test\x00\x00\x01\x00\x01', 'latin1');
const addressRecord = Buffer.from([0xc0, headerBytes, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 192, 0, 2, 9]);

function answerQuery(query) {
  const id = query.subarray(0, 2);
  if (!query.includes(knownQuestion)) return Buffer.from([...id, 0x81, 0x83, ...query.subarray(4)]);
  return Buffer.from([...id, 0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0, ...knownQuestion, ...addressRecord]);
}

async function listenHttp(address, port) {
  const http = createServer((request, response) => {
    log('http', address, request.url.replace(/^\//u, ''));
    const [, mebibytes] = /^\/(\d+)MiB$/u.exec(request.url) ?? [];
    response.end(mebibytes === undefined ? 'ok\n' : Buffer.alloc(mebibytes * 2 ** 20));
  });
  http.on('connection', () => log('tcp', address, 'connection'));
  await once(http.listen(port, address), 'listening');
}

for (const address of process.argv.slice(1).filter((arg) => /^[\da-f.:]+$/u.test(arg))) {
  for (const port of [8080, 3128]) await listenHttp(address, port);
  await listenUdp(address, 9000, (message) => {
    log('udp', address, message.toString().trim());
    return message;
  });
  await listenUdp(address, 53, (query) => {
    log('dns', address, query.subarray(13, 13 + query[12]).toString());
    return answerQuery(query);
  });
}
log('listening');
