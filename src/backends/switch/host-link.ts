// The host link: a QEMU process without a machine, which passes frames between a tap device and a port of the switch.
// Node.js cannot open a tap device without native code.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import type { Processes } from '../../ports/host.ts';
import { poll } from '../control-socket.ts';
import { failedCommand, spawnDetached } from '../qemu/process/launch.ts';
import type { PortConfig } from './protocol.ts';

const launchTimeoutMs = 30_000;

/** The host is on the inventory network, in the partition of the nodes that no fault names. */
export function hostPort(directory: string): PortConfig {
  const { socket, monitor } = hostLinkFiles(directory);
  return { socket, hostMonitor: monitor, partition: 0, delayMs: 0, lossPercent: 0 };
}

export function hostLinkFiles(directory: string): Readonly<Record<'socket' | 'monitor' | 'log', string>> {
  return {
    socket: join(directory, 'host.net'),
    monitor: join(directory, 'host.mon'),
    log: join(directory, 'host.log'),
  };
}

export function findHostLinks(directory: string, processes: Processes): readonly ProcessIdentity[] {
  return processes.findByArguments(streamArgv(directory)).map(({ identity }) => identity);
}

/** The process and the files of an earlier link must be gone. `emulator` can be the QEMU of any architecture. */
export async function launchHostLink(directory: string, device: string, emulator: string): Promise<Result<void>> {
  const { socket, monitor, log } = hostLinkFiles(directory);
  const argv = [
    ...['-machine', 'none', '-nodefaults', '-no-user-config', '-display', 'none'],
    ...['-chardev', `socket,id=monitor,path=${monitor.replaceAll(',', ',,')},server=on,wait=off`, '-mon', 'monitor'],
    ...['-netdev', `tap,id=tap,ifname=${device},script=no,downscript=no,vnet_hdr=off`],
    // QEMU opens these in order, so the socket appears only if the tap device works.
    ...streamArgv(directory),
    ...['tap', 'switch'].flatMap((id) => ['-netdev', `hubport,id=hub-${id},hubid=0,netdev=${id}`]),
  ];
  const program = { executable: emulator, argv, logFile: log };
  const spawned = spawnDetached(program);
  if (!spawned.ok) return spawned;
  const child = spawned.value;
  const isListening = (): Promise<boolean> => Promise.resolve(existsSync(socket));
  try {
    if (await poll(isListening, launchTimeoutMs, () => child.exit() === null)) return ok(undefined);
    child.kill();
    return fail(failure('command_failed', { command: { ...failedCommand(program, child), name: 'host link' } }));
  } finally {
    child.release();
  }
}

/** These two arguments identify the process. */
function streamArgv(directory: string): readonly string[] {
  const addr = { type: 'unix', path: hostLinkFiles(directory).socket };
  return ['-netdev', JSON.stringify({ type: 'stream', id: 'switch', server: true, addr })];
}
