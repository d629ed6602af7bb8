import { rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { readLegacy, valuesOf } from './words.mjs';

/** Imitates the QEMU without a machine that serves as a gateway. It discards every frame. */
export function runUplink(argv) {
  const clients = new Set();
  const netdevs = new Set();
  const send = (client, message) => client.writable && client.write(`${JSON.stringify(message)}\r\n`);
  function connectSwitch(socket) {
    socket.resume();
    const event = { event: 'NETDEV_STREAM_CONNECTED', timestamp: { seconds: 0, microseconds: 0 } };
    for (const client of clients) send(client, event);
  }
  function answer({ execute, arguments: given }) {
    if (execute === 'quit') process.exit(0);
    if (execute === 'netdev_add') netdevs.add(given.id);
    if (given?.type === 'stream') listen(given.addr.path, connectSwitch);
    const isUnknown = execute === 'set_link' && !netdevs.has(given.name);
    return isUnknown ? { error: { class: 'DeviceNotFound', desc: given.name } } : { return: {} };
  }
  function serve(client) {
    clients.add(client.on('close', () => clients.delete(client)));
    send(client, { QMP: { version: { qemu: { micro: 0, minor: 2, major: 8 }, package: 'fake' }, capabilities: [] } });
    createInterface({ input: client })
      .on('error', () => undefined)
      .on('line', (line) => {
        if (line.trim() === '') return;
        const request = JSON.parse(line);
        send(client, { ...answer(request), id: request.id });
      });
  }
  for (const { path } of valuesOf(argv, '-chardev').map(readLegacy)) listen(path, serve);
}

function listen(path, serve) {
  rmSync(path, { force: true });
  createServer((socket) => serve(socket.on('error', () => undefined))).listen(path);
}
