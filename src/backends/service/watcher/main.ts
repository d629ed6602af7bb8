// The entry point of dist/watcher.cjs, a thread of the lab's service. Its scans and its calls of Git delay no frame.
import { join } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import { createBirpc } from 'birpc';
import type { WatcherConfig } from '../../../ports/shares.ts';
import { AutoPorts } from './auto-ports.ts';
import { openGuestSession, readGuestPrograms } from './guest-session.ts';
import { PortNumbers } from './port-numbers.ts';
import type { ServiceFunctions, ThreadFunctions } from './thread.ts';
import { Watcher } from './watcher.ts';

const config = workerData as WatcherConfig;
const programs = readGuestPrograms(join(import.meta.dirname, '..', 'qemu', 'guest'));
const numbers = config.autoPorts ? new PortNumbers(config.autoPorts) : null;
const service = createBirpc<ServiceFunctions, object, false>(
  {},
  {
    resolver: (name) => watcher[name as keyof ThreadFunctions].bind(watcher),
    post: (message) => parentPort?.postMessage(message),
    on: (receive) => parentPort?.on('message', receive),
    proxify: false,
  },
);
const ports = new AutoPorts(numbers, (list) => void service.$callEvent('publish', list));
const watcher: Watcher = new Watcher(config, ports, (options) => openGuestSession(options, programs));
