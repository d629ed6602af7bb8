// Ends the uplinks of a switch that has exited or was killed. QEMU cannot exit when a socket closes, so a shell waits for the end of a
// pipe from the switch, and then sends `quit`. The shell is connected in advance, so it can never reach a later uplink.
import { type ChildProcess, spawn } from 'node:child_process';
import { lstatSync } from 'node:fs';
import { connect } from 'node:net';
import { attempt } from '../../../core/base/primitives.ts';
import { encodeMessage } from '../../service-protocol/messages.ts';
import { watchdogMonitor } from '../../service-protocol/switch.ts';

const quitRequest = encodeMessage({ execute: 'qmp_capabilities' }) + encodeMessage({ execute: 'quit' });

/** Reads the replies, because QEMU drops the requests of a client that has disconnected. */
const script = 'read -r _; printf %s "$1"; exec cat <&1 >/dev/null';

interface Watchdog {
  /** Distinguishes the uplinks that have listened at the same path. */
  readonly socketId: string;
  shell?: ChildProcess;
}

export class Watchdogs {
  readonly #byPath = new Map<string, Watchdog>();

  /** Does nothing if the uplink is already watched, or does not listen yet. */
  watch(monitor: string): void {
    const path = watchdogMonitor(monitor);
    const socketId = identify(path);
    const previous = this.#byPath.get(path);
    if (socketId === null || socketId === previous?.socketId) return;
    previous?.shell?.kill();
    const watchdog: Watchdog = { socketId };
    this.#byPath.set(path, watchdog);
    const retryLater = (): void => void this.#byPath.delete(path);
    const socket = connect({ path }).on('error', retryLater);
    socket.on('connect', () => {
      try {
        const argv = ['-c', script, 'paddock-watchdog', quitRequest];
        watchdog.shell = spawn('/bin/sh', argv, { stdio: ['pipe', socket, 'ignore'], detached: true });
        watchdog.shell.on('error', retryLater);
      } catch {
        retryLater();
      }
      socket.destroy();
    });
  }
}

function identify(path: string): string | null {
  const stats = attempt(() => lstatSync(path));
  return stats && `${stats.ino} ${stats.mtimeMs}`;
}
