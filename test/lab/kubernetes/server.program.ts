// Arguments: DIRECTORY PORT
// Serves files on the loopback interface. With the right layout below v2/, that is also a read-only image registry.
import { createReadStream, statSync } from 'node:fs';
import { createServer } from 'node:http';
import { join, normalize } from 'node:path';
import { pipeline } from 'node:stream';

const [directory, port] = process.argv.slice(1);

const server = createServer(({ url }, response) => {
  const path = normalize(decodeURIComponent(url.split('?')[0]));
  const stats = statSync(join(directory, path), { throwIfNoEntry: false });
  if (stats?.isFile() !== true) {
    response.writeHead(404, { 'content-length': 0 }).end();
    return;
  }
  process.stdout.write(`${path}\n`);
  const type = path.includes('/manifests/') ? 'vnd.oci.image.manifest.v1+json' : 'octet-stream';
  response.writeHead(200, { 'content-length': stats.size, 'content-type': `application/${type}` });
  pipeline(createReadStream(join(directory, path)), response, () => undefined);
});
// An emulated guest can pause for longer than the default between two requests.
server.keepAliveTimeout = 120_000;
server.listen(Number(port), '127.0.0.1', () => process.stdout.write('listening\n'));
