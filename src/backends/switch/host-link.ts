// The host link: a QEMU process without a machine, which passes frames between a tap device and a port of the switch.
// Node.js cannot open a tap device without native code.
import { connect } from 'node:net';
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

export interface HostLinkLaunch {
  readonly directory: string;
  readonly device: string;
  /** The QEMU of any architecture. */
  readonly emulator: string;
  /** Makes the switch try its ports again. */
  readonly reconnect: () => Promise<unknown>;
}

/**
 * The process and the files of an earlier link must be gone. The tap device is opened last: QEMU sets up its socket in
 * the background and must not receive a frame before that, and an open device then proves that the link is complete.
 */
export async function launchHostLink({
  directory,
  device,
  emulator,
  reconnect,
}: HostLinkLaunch): Promise<Result<void>> {
  const { monitor, log } = hostLinkFiles(directory);
  const argv = [
    ...['-machine', 'none', '-nodefaults', '-no-user-config', '-display', 'none'],
    ...['-chardev', `socket,id=monitor,path=${monitor.replaceAll(',', ',,')},server=on,wait=off`, '-mon', 'monitor'],
    ...streamArgv(directory),
    ...['-netdev', 'hubport,id=hub-switch,hubid=0,netdev=switch'],
  ];
  const program = { executable: emulator, argv, logFile: log };
  const spawned = spawnDetached(program);
  if (!spawned.ok) return spawned;
  const child = spawned.value;
  const hasSwitch = async (): Promise<boolean> => {
    await reconnect();
    return (await runInMonitor(monitor, ['info network']))?.includes('type=stream,unix:') === true;
  };
  try {
    const output = (await poll(hasSwitch, launchTimeoutMs, () => child.exit() === null))
      ? await runInMonitor(monitor, [
          `netdev_add tap,id=tap,ifname=${device},script=,downscript=,vnet_hdr=off`,
          'netdev_add hubport,id=hub-tap,hubid=0,netdev=tap',
        ])
      : null;
    const problem = /^Error: ([^\r\n]*)/mu.exec(output ?? '')?.[1];
    if (output !== null && problem === undefined) return ok(undefined);
    child.kill();
    if (problem !== undefined) return fail(failure('host_change_failed', { problem }));
    return fail(failure('command_failed', { command: { ...failedCommand(program, child), name: 'host link' } }));
  } finally {
    child.release();
  }
}

/** Returns the output of the commands, or null if the monitor does not finish them. */
function runInMonitor(path: string, commands: readonly string[]): Promise<string | null> {
  return new Promise((resolve) => {
    let output = '';
    const socket = connect({ path }).setEncoding('utf8');
    socket.setTimeout(launchTimeoutMs, () => socket.destroy()).on('error', () => undefined);
    socket.on('close', () => {
      resolve(null);
    });
    socket.on('data', (text: string) => {
      output += text;
      if (output.split('(qemu) ').length <= commands.length + 1) return;
      resolve(output);
      socket.destroy();
    });
    socket.write(`${commands.join('\n')}\n`);
  });
}

/** These two arguments identify the process. */
function streamArgv(directory: string): readonly string[] {
  const addr = { type: 'unix', path: hostLinkFiles(directory).socket };
  return ['-netdev', JSON.stringify({ type: 'stream', id: 'switch', server: true, addr })];
}
