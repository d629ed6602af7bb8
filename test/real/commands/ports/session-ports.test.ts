// vm_auto_ports: the listeners of a session answer on the host, and no others do.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { inTerminal } from '../../../lab/in-terminal.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';

/** Below the ports that Paddock and the kernel choose. */
let nextPort = 10_000 + (process.pid % 40) * 200;
const newPort = () => nextPort++;
const declared = newPort();
const manifest = oneNode.replace(
  'nodename: meta',
  `$&, vm_auto_ports: true, vm_login_shell: true, vm_ports: ["${declared}:localhost:${declared}"]`,
);
const lab = openLab({ manifest }).named('shop');
const patiently = { timeout: 60_000, interval: 100 };

const serve = (address: string | number) => `busybox httpd -f -p '${address}'`;
const get = async (port: number, host = '127.0.0.1') => (await fetch(`http://${host}:${port}/`)).text();
const answers = (port: number, host?: string) => expect.poll(() => get(port, host), patiently).toBe('hello\n');
const sessionPorts = async () => (await lab.json('status')).nodes[0].sessionPorts ?? [];
const addresses = (text: string) => [...text.matchAll(/http:\/\/\S+/gu)].map(([url]) => url);

/** The addresses on which this machine listens on a port, as the kernel writes them. */
const boundTo = (port: number) =>
  ['tcp', 'tcp6']
    .flatMap((file) => readFileSync(`/proc/net/${file}`, 'utf8').split('\n'))
    .map((line) => line.trim().split(/\s+/u))
    .filter(([, local, , state]) => state === '0A' && Number.parseInt(local.split(':')[1], 16) === port)
    .map(([, local]) => local.split(':')[0]);
const closes = (port: number) => expect.poll(() => boundTo(port), patiently).toEqual([]);

function start(script: string, command = 'exec') {
  const session = lab.start([command, 'meta', '--', 'sh', '-c', script], { keepsStdinOpen: true });
  const end = async () => {
    session.child.kill('SIGTERM');
    await session.finished;
  };
  onTestFinished(end);
  return { ...session, end, next: () => session.child.stdin.write('\n') };
}

async function occupy(host: string, port: number) {
  const server = createServer().listen({ host, port });
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  return server;
}

beforeAll(async () => {
  await lab.check('up');
  await lab.guest('meta', 'echo hello >index.html');
}, 600_000);
afterAll(() => lab.close());

test.each(['exec', 'ssh'])('a port of %s answers on localhost alone while it listens', async (command) => {
  const port = newPort();
  const round = `${serve(`127.0.0.1:${port}`)} & read _; kill $!; read _`;
  const session = start(`${round}; ${round}`, command);
  await answers(port);
  expect(await get(port, '[::1]')).toBe('hello\n');
  expect(boundTo(port)).toEqual(['0100007F', `${'0'.repeat(24)}01000000`]);
  expect(await sessionPorts()).toEqual([`127.0.0.1:${port}:${port}`]);
  expect(await lab.json(`port ${port}`)).toMatchObject({ hostPort: port, session: true });
  session.next();
  await closes(port);
  await expect.poll(sessionPorts, patiently).toEqual([]);
  session.next();
  await answers(port);
  await session.end();
  expect(boundTo(port)).toEqual([]);
  expect(addresses(session.stderr())).toEqual([`http://localhost:${port}`]);
  expect(session.stdout()).toBe('');
});

test("sudo, a child without the environment and a daemon count, and another session's server does not", async () => {
  const [foreign, ...own] = Array.from({ length: 5 }, newPort);
  await lab.guest('meta', `busybox httpd -p ${foreign} >/dev/null 2>&1`);
  const session = start(`sudo ${serve(own[0])} & env -i /bin/${serve(`[::1]:${own[1]}`)} &
    busybox httpd -p 10.10.10.10:${own[2]} >/dev/null 2>&1; exec env -i /bin/${serve(`0.0.0.0:${own[3]}`)}`);
  for (const port of own) await answers(port);
  expect(boundTo(foreign)).toEqual([]);
  await session.end();
  expect(own.flatMap(boundTo)).toEqual([]);
});

test.each(['127.0.0.1', '::1'])('a port that the host has on %s moves, and keeps its new address', async (host) => {
  const port = newPort();
  const holder = await occupy(host, port);
  const printed = async (count: number) => {
    const session = start(serve(port));
    await expect.poll(() => addresses(session.stderr()), patiently).toHaveLength(count);
    for (const url of addresses(session.stderr())) expect(await get(Number(new URL(url).port))).toBe('hello\n');
    const listed = Number(await lab.output(`port ${port}`));
    await session.end();
    return { urls: addresses(session.stderr()), listed };
  };
  const first = await printed(1);
  expect(first.listed).not.toBe(port);
  expect(first.urls).toEqual([`http://shop.localhost:${first.listed}`]);
  expect(await printed(1)).toEqual(first);
  holder.close();
  expect(await printed(2)).toEqual({ ...first, urls: [...first.urls, `http://localhost:${port}`] });
});

test('a port of vm_ports gets no second forward', async () => {
  const session = start(serve(`127.0.0.1:${declared}`));
  await expect.poll(() => addresses(session.stderr()), patiently).toEqual([`http://localhost:${declared}`]);
  expect(await sessionPorts()).toEqual([]);
});

test('nothing remains after SIGKILL', async () => {
  const port = newPort();
  const session = lab.start(['exec', 'meta', '--', 'sh', '-c', `echo $PADDOCK_SESSION >id; ${serve(port)}`]);
  await answers(port);
  // The command that counts may have a search of its own.
  const searches = () => lab.guest('meta', 'ps -o args | grep -c "^bash -s $(cat id)" || :');
  expect(Number(await searches())).toBeGreaterThan(0);
  process.kill(-session.child.pid, 'SIGKILL');
  await closes(port);
  expect(await sessionPorts()).toEqual([]);
  await expect.poll(searches, patiently).toBe('0\n');
});

test('the last answer of a server arrives whole', async () => {
  const port = newPort();
  const session = start(`seq 20000 >numbers; busybox nc -l -p ${port} -e cat numbers`);
  await expect.poll(() => addresses(session.stderr()), patiently).toHaveLength(1);
  const client = connect(port, '127.0.0.1');
  await session.finished;
  expect(Buffer.concat(await client.toArray()).toString()).toBe(execFileSync('seq', ['20000'], { encoding: 'utf8' }));
});

test('an interactive shell forwards the ports of its commands, and exits while a client is connected', async () => {
  const port = newPort();
  const terminal = inTerminal(lab, 'paddock ssh meta');
  await terminal.shows(/\$ /u);
  terminal.type(`${serve(port)} &\r`);
  await terminal.shows(new RegExp(`http://localhost:${port}\r`, 'u'));
  await answers(port);
  const client = connect(port, '127.0.0.1').on('error', () => undefined);
  await once(client, 'connect');
  terminal.type('exit 3\r');
  expect(await terminal.ended).toBe(3);
  expect(boundTo(port)).toEqual([]);
  client.destroy();
});

test('without the variable no port is forwarded, and a purge leaves no record', async () => {
  writeFileSync(lab.manifest, manifest.replace('vm_auto_ports: true, ', ''));
  await lab.check('up');
  const port = newPort();
  const session = start(`${serve(port)} & sleep 3; echo listening; wait`);
  await expect.poll(session.stdout, patiently).toBe('listening\n');
  expect(boundTo(port)).toEqual([]);
  await session.end();
  expect(existsSync(`${lab.home}/paddock-ports`)).toBe(true);
  await lab.check('purge --yes');
  expect(existsSync(`${lab.home}/paddock-ports`)).toBe(false);
});
