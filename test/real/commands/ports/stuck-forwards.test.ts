import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const guestPorts = { stuck: 3710, healthy: 3711, paused: 3712 };
const entries = Object.values(guestPorts).map((port) => `auto:localhost:${port}`);
const serve = `echo hello >index.html
busybox httpd -p 127.0.0.1:${guestPorts.healthy}
for port in ${guestPorts.stuck} ${guestPorts.paused}; do
  busybox httpd -f -p 127.0.0.1:$port </dev/null >/dev/null 2>&1 &
  echo $! >$port.pid
  until busybox wget -qO /dev/null http://127.0.0.1:$port/; do sleep 1; done
done`;
const request = 'GET / HTTP/1.0\r\n\r\n';
const patience = { timeout: 120_000, interval: 1_000 };
const hostPorts = {};
let lab: Lab;

async function send(server) {
  const socket = connect({ host: '127.0.0.1', port: hostPorts[server], allowHalfOpen: true });
  await once(socket, 'connect');
  await new Promise((resolve) => socket.write(request, resolve));
  return socket;
}

const get = async (server) =>
  (await fetch(`http://127.0.0.1:${hostPorts[server]}/`, { signal: AbortSignal.timeout(60_000) })).text();
const streamsTo = (server) => createProcesses().findByArguments(['-W', `127.0.0.1:${guestPorts[server]}`]).length;
const warnings = async () => (await lab.json('status --check')).nodes[0].warnings;

withRealQemu(() => {
  beforeAll(async () => {
    lab = openLab({ manifest: oneNode.replace('nodename: meta', `$&, vm_ports: ${JSON.stringify(entries)}`) });
    await lab.check('up');
    await lab.guest('meta', serve);
    // The kernel continues a stopped process when the command that started it ends.
    await lab.guest('meta', 'kill -STOP $(cat *.pid)');
    for (const [server, port] of Object.entries(guestPorts))
      hostPorts[server] = Number(await lab.output(`port meta ${port}`));
  });
  afterAll(() => lab.close());

  test('a stuck server blocks no other port, and only the clients that have left lose their slots', async () => {
    const halfClosed = text((await send('paused')).end());
    await expect.poll(() => streamsTo('paused'), patience).toBe(1);
    const clients = [];
    while (clients.length < 310) clients.push(await send('stuck'));
    await expect.poll(() => streamsTo('stuck'), patience).toBeGreaterThanOrEqual(299);
    expect(await get('healthy')).toBe('hello\n');
    expect(await warnings()).toEqual([expect.stringContaining(`localhost:${guestPorts.stuck}`)]);

    for (const client of clients) client.destroy();
    await expect.poll(() => streamsTo('stuck'), patience).toBe(0);
    expect(await warnings()).toEqual([]);
    await lab.guest('meta', 'kill -CONT $(cat *.pid)');
    expect(await halfClosed).toMatch(/\r\n\r\nhello\n$/u);
    expect(await get('stuck')).toBe('hello\n');
  });

  test('the login of a crowded port leaves no socket or link', async () => {
    await lab.check('stop --force');
    expect(execFileSync('find', [join(lab.folder, 'run'), '-name', '*.qmp.t*'], { encoding: 'utf8' })).toBe('');
  });
});
