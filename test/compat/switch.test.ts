// A switch outlives an upgrade, so the commands must drive a released switch, and the other way around.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { requiredLevel } from '../../src/backends/switch/protocol.ts';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { isDefaultTier } from '../setup/sampling.ts';
import { expectReleased, fixtures, openCompatLab, packageRoot } from './released.ts';

const { lab, json, close } = await openCompatLab();
afterAll(close);

const withoutCuts = ['0.2.0', '0.3.0', '0.4.0', '0.5.0'];
const withoutBlocking = [...withoutCuts, '0.6.0', '0.7.0', '0.8.0'];
/** The default tier takes the first release of each level. */
const repeatedLevels = ['0.3.0', '0.5.0', '0.10.0'];
const patience = { timeout: 60_000 };
const switchStatus = async () => ((await json('status')) as { network: { switch: { pid: number } } }).network.switch;

/** The arguments of the switch that `up` started. The control socket is the second. */
let args: string[] = [];

beforeAll(async () => {
  await json('up');
  const { pid } = await switchStatus();
  args = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0').slice(2, -1);
});

test('the switch keeps its command line and its messages', async () => {
  await json('network', 'partition', 'db');
  await json('network', 'delay', 'meta', '20ms', '--loss', '5%');
  const lines = args.map((arg, index) => `argument ${index} = ${arg.replace(dirname(args[1]), 'RUNTIME')}`);
  await expectReleased('switch.txt', [...lines, ...portLines(await request({}))]);

  // A released command sends only these keys.
  const ports = (await request({})).map(({ socket }) => ({ socket, partition: 3, delayMs: 7, lossPercent: 1 }));
  expect(await request({ ports })).toMatchObject(ports);
  await json('network', 'heal');
});

test('the switch keeps the filter and the names of level 6', async () => {
  const original = await request({});
  const filter = { destinations: ['example.org:443'], log: join(lab.folder, 'network.log') };
  const ports = original.map((port) => ({ ...port, gateway: 'refused', filter }));
  const hosts = { db: ['198.51.100.21', '2001:db8::21'] };
  const reply = await exchange({ ports, hosts });
  expect(reply).toMatchObject({ ports, hosts });
  expect(reply.level).toBeGreaterThanOrEqual(6);
  await request({ ports: original });
});

test('the switch keeps the blocked addresses of level 7', async () => {
  await expectBlockedAddresses();
});

test('commands configure a released switch, and replace it only for a cut that it lacks', async () => {
  const bundle = () => readFileSync(join(packageRoot, 'dist', 'switch.cjs'), 'utf8');
  for (const { version, text } of await fixtures('switch.cjs.txt', bundle)) {
    if (isDefaultTier && repeatedLevels.includes(version)) continue;
    const ports = await request({});
    const script = join(temporaryDirectory('paddock-compat-'), 'switch.cjs');
    writeFileSync(script, text);
    process.kill((await switchStatus()).pid, 'SIGKILL');
    rmSync(args[1]);
    const released = spawn(process.execPath, [script, ...args.slice(0, 2)], { stdio: 'ignore' });
    onTestFinished(() => void released.kill());
    await vi.waitFor(async () => expect(await request({ ports })).toHaveLength(2), patience);
    if (!withoutBlocking.includes(version)) await expectBlockedAddresses();

    await json('network', 'delay', 'db', '30ms');
    expect(portLines(await request({}))).toContain('db: delayMs = 30');
    if (!isDefaultTier) await json('restart', 'db');
    await json('network', 'heal');
    expect(await switchStatus()).toMatchObject({ state: 'running', pid: released.pid, pending: [] });
    expect(portLines(await request({}))).toContain('db: delayMs = 0');

    await json('network', 'partition', 'db', '--from', 'meta');
    expect((await switchStatus()).pid !== released.pid, version).toBe(withoutCuts.includes(version));
    expect(portLines(await request({}))).toContain('meta: cutFrom = ["db"]');
    await json('network', 'heal');
  }
});

// A released switch ignores the fields of a higher level, so a command must know when to replace it.
test.each([
  [{}, 1],
  [{ network: 'red' }, 2],
  [{ hostMonitor: '/monitor' }, 2],
  [{ gateway: 'allowed' }, 3],
  [{ gateway: 'refused' }, 3],
  [{ cutFrom: ['db'] }, 4],
  [{ cutOneWayFrom: ['db'] }, 4],
  [{ gateway: 'refused', filter: { destinations: [], log: '/log' } }, 6],
  [{ gateway: 'self', blocked: ['203.0.113.11'] }, 7],
])('a port with %j needs a switch of level %i', (fields, level) => {
  expect(requiredLevel([{ socket: '/plain' }, { socket: '/port', ...fields }])).toBe(level);
});

async function expectBlockedAddresses() {
  const original = await request({});
  const ports = original.with(0, { ...original[0], gateway: 'self', blocked: ['203.0.113.11'] });
  const reply = await exchange({ ports });
  expect(reply).toMatchObject({ ports });
  expect(reply.level).toBeGreaterThanOrEqual(7);
  await request({ ports: original });
}

/** Returns the ports in the reply. */
async function request(message: object): Promise<{ socket: string }[]> {
  return (await exchange(message)).ports;
}

/** Sends one line to the lab's switch, and returns its reply. */
async function exchange(message: object) {
  const socket = connect(args[1]);
  await once(socket, 'connect');
  socket.write(`${JSON.stringify(message)}\n`);
  return JSON.parse(await readText(socket));
}

/** Names each port for its node, whose UUID begins the name of the socket. */
function portLines(ports: { socket: string }[]): string[] {
  return Object.values(lab.state().nodes).flatMap(({ name, uuid }) => {
    const { socket: _, ...conditions } = ports.find(({ socket }) => socket.includes(uuid.slice(0, 8))) ?? {};
    return Object.entries(conditions).map(([key, value]) => `${name}: ${key} = ${JSON.stringify(value)}`);
  });
}
