// Usage: internet-servers.program.ts DIRECTORY
// The host's name server, the download servers for the directory, and a production server. Prints a line once they
// listen, and then `lookup NAME`, `download PATH` or `production PORT` for each request.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createReadStream, existsSync, readFileSync, statSync } from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import { createServer } from 'node:net';
import { join } from 'node:path';

const directory = process.argv.at(-1);
const downloads = {
  'files.example.test': '198.51.100.1',
  'eu.cdn.test': '198.51.100.2',
  'files.office.test': '192.168.77.50',
};
const production = '192.0.2.9';
const log = (...words) => process.stdout.write(`${words.join(' ')}\n`);

function answer(query) {
  const labels = [];
  let end = 12;
  for (; query[end] > 0; end += query[end] + 1) labels.push(query.subarray(end + 1, end + 1 + query[end]));
  const name = labels.join('.');
  log('lookup', name);
  const address = (downloads[name] ?? production).split('.').map(Number);
  const records = query[end + 2] === 1 ? [[0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, ...address]] : [];
  const header = [...query.subarray(0, 2), 0x81, 0x80, 0, 1, 0, records.length, 0, 0, 0, 0];
  return Buffer.from([...header, ...query.subarray(12, end + 5), ...records.flat()]);
}

function serve({ url }, response) {
  log('download', url);
  const file = join(directory, decodeURIComponent(url));
  if (url === '/moved') response.writeHead(302, { location: 'https://eu.cdn.test/file' }).end();
  else if (!existsSync(file)) response.writeHead(404).end();
  else createReadStream(file).pipe(response.writeHead(200, { 'content-length': statSync(file).size }));
}

const names = createSocket('udp4', (query, { port, address }) => names.send(answer(query), port, address));
await once(names.bind(53, '127.0.0.1'), 'listening');
const [key, cert] = ['key.pem', 'cert.pem'].map((name) => readFileSync(join(directory, name)));
for (const address of Object.values(downloads)) {
  await once(http.createServer(serve).listen(80, address), 'listening');
  await once(https.createServer({ key, cert }, serve).listen(443, address), 'listening');
}
const tcpServers = [
  ...[22, 25, 80, 443].map((port) => [production, port]),
  ['198.51.100.1', 587],
  ['2001:db8::9', 8443],
  ['127.0.0.1', 8080],
  ['127.0.0.1', 8081],
];
for (const [address, port] of tcpServers) {
  const server = createServer((socket) => {
    log('production', port);
    socket.on('error', () => undefined).end('hello\n');
  });
  await once(server.listen(port, address), 'listening');
}
for (const port of [53, 8125, 9000])
  await once(createSocket('udp4', () => log('production', port)).bind(port, production), 'listening');
log('listening');
