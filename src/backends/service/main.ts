// The entry point of dist/service.cjs, which holds a lab's switch, and the relay and the watcher of each of its VMs. It
// gets its configuration over its socket, and exits when it has no VMs.
import { existsSync, lstatSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { dirname } from 'node:path';
import { attempt } from '../../core/base/primitives.ts';
import { type Message, serviceBuild, serviceFlag } from '../service-protocol/calls.ts';
import { encodeMessage, readMessage } from '../service-protocol/messages.ts';
import { Service } from './calls.ts';
import { logException, messageOf } from './common/problem-log.ts';

const tickMs = 500;
/** Counting ticks instead of time keeps a suspended host from looking idle. */
const maxIdleTicks = 4;
/** The first request comes from a command that may be busy launching VMs. */
const maxStartupTicks = 20;
const requestTimeoutMs = 60_000;

function serve(path: string): void {
  const service = new Service();
  let remainingTicks = maxStartupTicks;
  const exit = (): never => {
    server.close();
    process.exit(0);
  };
  const answer = async (client: Socket): Promise<void> => {
    const request = await readMessage(client, requestTimeoutMs);
    const { protocol, name, value }: Partial<Message> = request.kind === 'message' ? request.message : {};
    // The command may have more for a service that it has found.
    remainingTicks = Math.max(remainingTicks, maxIdleTicks);
    const reply: Omit<Message, 'protocol'> = await Promise.resolve()
      .then((): unknown => (protocol === serviceBuild() && name ? service[name](value as never, client) : undefined))
      .then(
        (result) => ({ value: result }),
        (error: unknown) => {
          logException(`the call ${String(name)}`, error);
          return { error: messageOf(error) };
        },
      );
    if (name === 'capture' && reply.value === null) return;
    client.end(encodeMessage({ protocol: serviceBuild(), ...reply }));
    if (name === 'exitIfUnused' && reply.value === true) exit();
  };
  const listen = (): Server =>
    createServer((client) => void answer(client))
      .on('error', (error) => process.stderr.write(`${error.message}\n`))
      .listen(path);
  let server = listen();
  setInterval(() => {
    remainingTicks = service.hasVms ? maxIdleTicks : remainingTicks - 1;
    if (remainingTicks === 0) exit();
    service.saveLogs();
    // After a cleanup of /tmp, only this process still has connections to the VMs, so it must stay reachable.
    if (!isPrivateDirectory(dirname(path))) return;
    if (!existsSync(path)) {
      server.close();
      server = listen();
    }
    service.reconnect();
  }, tickMs);
}

/** Another user could recreate a deleted runtime directory. */
function isPrivateDirectory(path: string): boolean {
  const stats = attempt(() => lstatSync(path));
  return stats?.isDirectory() === true && stats.uid === process.getuid?.();
}

const [flag, socket] = process.argv.slice(2);
if (flag !== serviceFlag || socket === undefined) throw new Error(`expected ${serviceFlag} SOCKET`);
// Each lookup occupies a thread, and by default two slow lookups would delay all others.
process.env['UV_THREADPOOL_SIZE'] = '32';
serve(socket);
// An exit would end every connection of the lab, and an exception usually concerns only one.
process.on('uncaughtException', logException.bind(null, 'a task'));
// A log on a full disk must not raise the next exception.
process.stderr.on('error', () => undefined);
