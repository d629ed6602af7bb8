// An uplink is a QEMU process without a machine, which joins a port of the switch to a network that Node.js cannot
// provide. The host link leads to a tap device, and the gateway to QEMU's user network.
import { connect } from 'node:net';
import { join } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { gatewayAddress } from '../../core/network/gateway.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import type { Processes } from '../../ports/host.ts';
import { poll } from '../control-socket.ts';
import { failedCommand, spawnDetached } from '../qemu/process/launch.ts';
import type { PortConfig } from './protocol.ts';

const launchTimeoutMs = 30_000;
const replyTimeoutMs = 3_000;

export const uplinkKinds = ['host', 'gateway'] as const;

export interface Uplink {
  readonly kind: (typeof uplinkKinds)[number];
  /** The lab's runtime directory. */
  readonly directory: string;
}

/** QEMU insists on an address for its DNS proxy, although guests use that of their management NIC. */
export const gatewayNetdev = `user,host=${gatewayAddress},dns=10.0.2.5,ipv6=off`;

export function tapNetdev(device: string): string {
  return `tap,ifname=${device},script=,downscript=,vnet_hdr=off`;
}

/** Uplinks are on the inventory network. The host is in the partition of the nodes that no fault names. */
export function uplinkPort(uplink: Uplink): PortConfig {
  const { socket, monitor } = uplinkFiles(uplink);
  const port = { socket, hostMonitor: monitor, partition: 0, delayMs: 0, lossPercent: 0 };
  return uplink.kind === 'gateway' ? { ...port, gateway: 'self' } : port;
}

export function uplinkFiles({ kind, directory }: Uplink): Readonly<Record<'socket' | 'monitor' | 'log', string>> {
  return {
    socket: join(directory, `${kind}.net`),
    monitor: join(directory, `${kind}.mon`),
    log: join(directory, `${kind}.log`),
  };
}

export function findUplinks(uplink: Uplink, processes: Processes): readonly ProcessIdentity[] {
  return processes.findByArguments(streamArgv(uplink)).map(({ identity }) => identity);
}

/** False if the process has ended or hangs, or if its launch was interrupted. */
export async function isUplinkComplete(uplink: Uplink, processes: Processes): Promise<boolean> {
  let isComplete = false;
  const ask = async (): Promise<boolean> => {
    const output = await runInMonitor(uplinkFiles(uplink).monitor, ['info network'], replyTimeoutMs);
    isComplete = output?.includes('hub-outside') === true;
    return output !== null;
  };
  // The monitor can refuse a connection while it serves other commands.
  await poll(ask, replyTimeoutMs, () => findUplinks(uplink, processes).length > 0);
  return isComplete;
}

export interface UplinkLaunch extends Uplink {
  /** The other network, as an argument of `netdev_add` without an ID. */
  readonly netdev: string;
  /** The QEMU of any architecture. */
  readonly emulator: string;
  /** Makes the switch try its ports again. */
  readonly reconnect: () => Promise<unknown>;
}

/**
 * The process and the files of an earlier link must be gone. The other network is added last: QEMU sets up its socket in
 * the background and must not receive a frame before that, and an open tap device then proves that the link is complete.
 */
export async function launchUplink({ netdev, emulator, reconnect, ...uplink }: UplinkLaunch): Promise<Result<void>> {
  const { monitor, log } = uplinkFiles(uplink);
  const argv = [
    ...['-machine', 'none', '-nodefaults', '-no-user-config', '-display', 'none'],
    ...['-chardev', `socket,id=monitor,path=${monitor.replaceAll(',', ',,')},server=on,wait=off`, '-mon', 'monitor'],
    ...streamArgv(uplink),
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
          `netdev_add ${netdev},id=outside`,
          'netdev_add hubport,id=hub-outside,hubid=0,netdev=outside',
        ])
      : null;
    const problem = /^Error: ([^\r\n]*)/mu.exec(output ?? '')?.[1];
    if (output !== null && problem === undefined) return ok(undefined);
    child.kill();
    if (problem !== undefined) return fail(failure('host_change_failed', { problem }));
    return fail(
      failure('command_failed', { command: { ...failedCommand(program, child), name: `${uplink.kind} link` } }),
    );
  } finally {
    child.release();
  }
}

/** Returns the output of the commands, or null if the monitor does not finish them. */
function runInMonitor(path: string, commands: readonly string[], timeoutMs = launchTimeoutMs): Promise<string | null> {
  return new Promise((resolve) => {
    let output = '';
    const socket = connect({ path }).setEncoding('utf8');
    socket.setTimeout(timeoutMs, () => socket.destroy()).on('error', () => undefined);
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
function streamArgv(uplink: Uplink): readonly string[] {
  const addr = { type: 'unix', path: uplinkFiles(uplink).socket };
  return ['-netdev', JSON.stringify({ type: 'stream', id: 'switch', server: true, addr })];
}
