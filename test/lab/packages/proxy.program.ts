// Usage: proxy.program.ts HOST DIRECTORY
// An HTTP proxy on the loopback interface that answers for HOST with the files in DIRECTORY, and never connects to
// another server. Prints its URL, then the name of each file that it serves.
import { createReadStream, statSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, join } from 'node:path';
import { pipeline } from 'node:stream';

const [host = '', directory = ''] = process.argv.slice(2);

const server = createServer(({ url = '' }, response) => {
  // Only a client that uses a proxy sends an absolute URL.
  if (!url.startsWith(`http://${host}/`)) {
    response.writeHead(502, { 'content-length': 0 }).end();
    return;
  }
  const name = basename(decodeURIComponent(url));
  const stats = statSync(join(directory, name), { throwIfNoEntry: false });
  if (stats?.isFile() !== true) {
    response.writeHead(404, { 'content-length': 0 }).end();
    return;
  }
  process.stdout.write(`${name}\n`);
  response.writeHead(200, { 'content-length': stats.size });
  pipeline(createReadStream(join(directory, name)), response, () => undefined);
});
// An emulated guest can pause for longer than the default between two requests.
server.keepAliveTimeout = 120_000;
server.listen(0, '127.0.0.1', () => {
  process.stdout.write(`http://127.0.0.1:${(server.address() as AddressInfo).port}\n`);
});
