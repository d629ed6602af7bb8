// The entry point of dist/watcher.cjs, a thread of the lab's service. Its scans and its calls of Git delay no frame.
import { join } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import type { WatcherConfig } from '../../../ports/shares.ts';
import { messageOf } from '../common/problem-log.ts';
import { AutoPorts } from './auto-ports.ts';
import { openGuestSession, readGuestPrograms } from './guest-session.ts';
import { PortNumbers } from './port-numbers.ts';
import type { ThreadReply, ThreadRequest } from './thread.ts';
import { Watcher } from './watcher.ts';

const config = workerData as WatcherConfig;
const programs = readGuestPrograms(join(import.meta.dirname, '..', 'qemu', 'guest'));
const numbers = config.autoPorts ? new PortNumbers(config.autoPorts) : null;
const ports = new AutoPorts(numbers, (list) => parentPort?.postMessage(list));
const watcher = new Watcher(config, ports, (options) => openGuestSession(options, programs));

async function answer({ method, argument }: ThreadRequest): Promise<ThreadReply> {
  try {
    return { value: (await watcher[method](argument as never)) ?? null };
  } catch (error) {
    return { error: messageOf(error) };
  }
}

parentPort?.on('message', (request: ThreadRequest) => {
  void answer(request).then((reply) => {
    request.reply.postMessage(reply);
  });
});
