// Usage: relay PORT=SOCKET...
// Relays TCP ports in a network namespace to Unix sockets outside it. Exits when stdin closes.
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';

const listening = process.argv.slice(2).map((pair) => {
  const [port, path] = pair.split('=');
  const server = createServer((socket) => pipeline(socket, connect(path), socket, () => undefined));
  return once(server.listen(Number(port), '0.0.0.0'), 'listening');
});
void Promise.all(listening).then(() => process.stdout.write('ready\n'));
process.stdin.resume().on('end', () => process.exit());
