// UDP forwards of nodes whose management NIC is restricted.
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { openLab } from '../../../lab/open-lab.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10:
      nodename: plain
      vm_ports: [7000/udp, 7001/udp, "auto:10.10.10.10:7002/udp"]
    10.10.10.11: { nodename: closed, vm_internet: false, vm_ports: [7000/udp] }
`;
const nodes = ['plain', 'closed'];
const perl = '/usr/bin/perl';
const serve = (endpoint: string) => `LD_LIBRARY_PATH=. ./perl udp-echo.pl ${endpoint}`;
const lab = openLab({ manifest });
const hostPort = async (node = 'plain', port = 7000) => Number(await lab.output(`port ${node} ${port}/udp`));

async function openClient() {
  const socket = createSocket('udp4');
  const received: Buffer[] = [];
  socket.on('message', (data) => received.push(data));
  onTestFinished(() => void socket.close());
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  const ask = async (to: number, data: string | Buffer) => {
    socket.send(data, to, '127.0.0.1');
    const [answer, sender] = await once(socket, 'message', { signal: AbortSignal.timeout(30_000) });
    expect(sender.port).toBe(to);
    return answer;
  };
  return { socket, received, ask };
}

async function expectEcho(port: number, bytes = 3000) {
  const data = randomBytes(bytes);
  expect((await (await openClient()).ask(port, data)).equals(data)).toBe(true);
}

beforeAll(async () => {
  await lab.check('up');
  const libm = /\S+libm\.so\S+/u.exec(execFileSync('ldd', [perl], { encoding: 'utf8' }))[0];
  const files = [perl, libm, join(import.meta.dirname, '../../../lab/network/udp-echo.pl')];
  for (const node of nodes) {
    for (const file of files) await lab.check(['cp', file, `${node}:`]);
    await lab.guest(node, serve('0.0.0.0 7000'));
  }
  await lab.guest('plain', `${serve('10.0.2.15 7001')} && ${serve('10.10.10.10 7002')}`);
}, 600_000);
afterAll(() => lab.close());

test.each(nodes)('the %s node answers datagrams of every size', async (node) => {
  const port = await hostPort(node);
  for (const bytes of [0, 1, 1472, 1473, 2952, 9000, 65_507]) await expectEcho(port, bytes);
});

test('a forward leads to the management address, or to the address of its entry', async () => {
  await expectEcho(await hostPort('plain', 7001));
  await expectEcho(await hostPort('plain', 7002));
});

test('simultaneous clients get their own answers, and each keeps its port at the gateway', async () => {
  const port = await hostPort();
  const clients = await Promise.all(Array.from({ length: 40 }, () => openClient()));
  const askAll = (text) => Promise.all(clients.map(async ({ ask }, index) => String(await ask(port, text(index)))));
  const seen = await askAll(() => 'who');
  expect(seen).toEqual(clients.map(() => expect.stringMatching(/^10\.0\.2\.4:\d+$/u)));
  expect(new Set(seen).size).toBe(clients.length);
  expect(await askAll(String)).toEqual(clients.map((_, index) => String(index)));
  expect(await askAll(() => 'who')).toEqual(seen);
});

test('only the forwarded port reaches a client, and nothing reaches another socket', async () => {
  const [port, client, bystander] = [await hostPort(), await openClient(), await openClient()];
  const seen = String(await client.ask(port, 'who'));
  for (const to of [seen, `10.0.2.4:${bystander.socket.address().port}`])
    await lab.guest('plain', `bash -c 'echo stray >/dev/udp/${to.replace(':', '/')}'`);
  await client.ask(port, 'last');
  expect([client.received.map(String), bystander.received]).toEqual([[seen, 'last'], []]);
});
