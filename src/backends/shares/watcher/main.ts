// The entry point of dist/watcher.cjs, a thread of the lab's service. Its scans and its calls of Git delay no frame.
import { join } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import type { WatcherConfig } from '../../../ports/shares.ts';
import { AutoPorts } from './auto-ports.ts';
import { openGuestSession, readGuestPrograms } from './guest-session.ts';
import type { ThreadRequest } from './thread.ts';
import { Watcher } from './watcher.ts';

const config = workerData as WatcherConfig;
const programs = readGuestPrograms(join(import.meta.dirname, '..', 'qemu', 'guest'));
const ports = new AutoPorts(config, (list) => parentPort?.postMessage(list));
const watcher = new Watcher(config, ports, (options) => openGuestSession(options, programs));
parentPort?.on('message', ({ method, argument, reply }: ThreadRequest) => {
  void Promise.resolve(watcher[method](argument as never)).then((result) => {
    reply.postMessage(result ?? null);
  });
});
