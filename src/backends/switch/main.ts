// The entry point of dist/switch.cjs. The switch gets its ports over the control socket, and exits when it has no VMs.
// That socket on its command line identifies the process. Each QEMU listens on a socket, and the switch connects to it.
import { existsSync, lstatSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { dirname } from 'node:path';
import { attempt } from '../../core/base/primitives.ts';
import { encodeMessage, readMessage } from '../control-socket.ts';
import { Capture } from './capture.ts';
import { LearningSwitch } from './learning-switch.ts';
import { NameTable } from './names.ts';
import { controlFlag, parseMessage, protocolNumber } from './protocol.ts';
import { Watchdogs } from './watchdog.ts';

const tickMs = 500;
/** Counting ticks instead of time keeps a suspended host from looking idle. */
const maxIdleTicks = 4;
/** The first request comes from a command that may be busy launching VMs. */
const maxStartupTicks = 20;
const requestTimeoutMs = 10_000;

function serve(path: string): void {
  const names = new NameTable();
  const network = new LearningSwitch(Math.random, names);
  const watchdogs = new Watchdogs();
  const watchUplinks = (): void => {
    for (const { config } of network.ports) if (config.hostMonitor !== undefined) watchdogs.watch(config.hostMonitor);
  };
  let remainingTicks = maxStartupTicks;
  const answer = async (client: Socket): Promise<void> => {
    const request = parseMessage(await readMessage(client, requestTimeoutMs));
    if (request?.capture !== undefined) {
      const capture = new Capture(client, request.capture);
      network.captures.add(capture);
      client.on('close', () => network.captures.delete(capture));
      return;
    }
    if (request?.login !== undefined) network.openLoginLink(request.login);
    if (request?.ports !== undefined) {
      names.hosts = request.hosts ?? {};
      network.configure(request.ports);
      watchUplinks();
      remainingTicks = maxIdleTicks;
    }
    network.saveLogs();
    const ports = network.ports.filter(({ state }) => state !== 'down').map(({ config }) => config);
    client.end(request === null ? '' : encodeMessage({ ports, hosts: names.hosts, level: protocolNumber }));
  };
  const listen = (): Server =>
    createServer((client) => void answer(client))
      .on('error', (error) => process.stderr.write(`${error.message}\n`))
      .listen(path);
  let server = listen();
  setInterval(() => {
    network.saveLogs();
    const hasVms = network.ports.some(({ state, config }) => state !== 'down' && config.hostMonitor === undefined);
    remainingTicks = hasVms ? maxIdleTicks : remainingTicks - 1;
    if (remainingTicks === 0) {
      server.close();
      process.exit(0);
    }
    // After a cleanup of /tmp, only this process still has connections to the VMs, so it must stay reachable.
    if (!isPrivateDirectory(dirname(path))) return;
    if (!existsSync(path)) {
      server.close();
      server = listen();
    }
    network.reconnect();
    watchUplinks();
  }, tickMs);
}

/** Another user could recreate a deleted runtime directory. */
function isPrivateDirectory(path: string): boolean {
  const stats = attempt(() => lstatSync(path));
  return stats?.isDirectory() === true && stats.uid === process.getuid?.();
}

const [flag, controlSocket] = process.argv.slice(2);
if (flag !== controlFlag || controlSocket === undefined) throw new Error(`expected ${controlFlag} SOCKET`);
// Each lookup occupies a thread, and by default two slow lookups would delay all others.
process.env['UV_THREADPOOL_SIZE'] = '32';
serve(controlSocket);
