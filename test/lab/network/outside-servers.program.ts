// Usage: outside-servers.program.ts ADDRESS...
// HTTP (8080), UDP (9000) and DNS (53) servers on each address. Prints a line once they listen, and then
// `PROTOCOL ADDRESS TEXT` for each request. Every TCP connection is logged, even one that sends nothing.
// A path such as /100MiB has a body of that size.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:http';

const log = (...words) => process.stdout.write(`${words.join(' ')}\n`);

async function listenUdp(address, port, onMessage) {
  const socket = createSocket(address.includes(':') ? 'udp6' : 'udp4');
  socket.on('message', (message, client) => socket.send(onMessage(message), client.port, client.address));
  await once(socket.bind(port, address), 'listening');
}

for (const address of process.argv.slice(1).filter((arg) => /^[\da-f.:]+$/u.test(arg))) {
  const http = createServer((request, response) => {
    log('http', address, request.url.slice(1));
    const [, mebibytes] = /^\/(\d+)MiB$/u.exec(request.url) ?? [];
    response.end(mebibytes === undefined ? 'ok\n' : Buffer.alloc(mebibytes * 2 ** 20));
  });
  http.on('connection', () => log('tcp', address, 'connection'));
  await once(http.listen(8080, address), 'listening');
  await listenUdp(address, 9000, (message) => {
    log('udp', address, message.toString().trim());
    return message;
  });
  await listenUdp(address, 53, (query) => {
    log('dns', address, query.subarray(13, 13 + query[12]).toString());
    // The name does not exist.
    return Buffer.from([...query.subarray(0, 2), 0x81, 0x83, ...query.subarray(4)]);
  });
}
log('listening');
