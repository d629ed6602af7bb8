// An uplink is a QEMU process without a machine, which joins a port of the switch to a network that Node.js cannot
// provide. The host link leads to a tap device, and the gateway to QEMU's user network.
import { join } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import type { Processes } from '../../ports/host.ts';
import { poll } from '../process/poll.ts';
import { failedCommand, spawnDetached } from '../process/spawn.ts';
import { openQmp, type QmpClient } from '../qemu/monitor/qmp.ts';
import type { PortConfig } from '../service-protocol/switch.ts';
import { watchdogMonitor } from '../service-protocol/switch.ts';

const launchTimeoutMs = 30_000;
const replyTimeoutMs = 3_000;

export const uplinkKinds = ['host', 'gateway'] as const;

export interface Uplink {
  readonly kind: (typeof uplinkKinds)[number];
  /** The lab's runtime directory. */
  readonly directory: string;
}

export function tapNetdev(device: string): object {
  return { type: 'tap', ifname: device, script: '', downscript: '', vnet_hdr: false };
}

/** Uplinks are on the inventory network. The host is in the partition of the nodes that no fault names. */
export function uplinkPort(uplink: Uplink, blocked: readonly string[] = []): PortConfig {
  const { socket, monitor } = uplinkFiles(uplink);
  const port = { socket, hostMonitor: monitor, partition: 0, delayMs: 0, lossPercent: 0 };
  return uplink.kind === 'gateway' ? { ...port, gateway: 'self', ...(blocked.length > 0 && { blocked }) } : port;
}

export function uplinkFiles({
  kind,
  directory,
}: Uplink): Readonly<Record<'socket' | 'monitor' | 'watchdog' | 'log', string>> {
  const monitor = join(directory, `${kind}.mon`);
  return {
    socket: join(directory, `${kind}.net`),
    monitor,
    watchdog: watchdogMonitor(monitor),
    log: join(directory, `${kind}.log`),
  };
}

export function findUplinks(uplink: Uplink, processes: Processes): readonly ProcessIdentity[] {
  return processes.findByArguments(chardevArgv(uplink)).map(({ identity }) => identity);
}

/** False if the process has ended or hangs, or if its launch was interrupted. */
export async function isUplinkComplete(uplink: Uplink, processes: Processes): Promise<boolean> {
  if (findUplinks(uplink, processes).length === 0) return false;
  const opened = await openQmp(uplinkFiles(uplink).monitor, replyTimeoutMs);
  if (!opened.ok) return false;
  // QMP cannot list netdevs. This link is always up, so the command only tests that it exists.
  const link = { name: 'hub-outside', up: true };
  const reply = await opened.value.execute('set_link', { arguments: link, timeoutMs: replyTimeoutMs });
  opened.value.close();
  return reply.ok;
}

export interface UplinkLaunch extends Uplink {
  /** The other network, as an argument of `netdev_add` without an ID. */
  readonly netdev: object;
  /** The QEMU of any architecture. */
  readonly emulator: string;
  /** Makes the switch try its ports again. */
  readonly reconnect: () => Promise<unknown>;
}

/** The process and the files of an earlier link must be gone. */
export async function launchUplink(uplink: UplinkLaunch): Promise<Result<void>> {
  const { monitor, watchdog, log } = uplinkFiles(uplink);
  const argv = [
    ...['-machine', 'none', '-nodefaults', '-no-user-config', '-display', 'none'],
    ...chardevArgv(uplink),
    ...['-qmp', 'chardev:monitor'],
    ...['-chardev', listeningChardev('watchdog', watchdog), '-qmp', 'chardev:watchdog'],
  ];
  const program = { executable: uplink.emulator, argv, logFile: log };
  const spawned = spawnDetached(program);
  if (!spawned.ok) return spawned;
  const child = spawned.value;
  const isRunning = (): boolean => child.exit() === null;
  let client: QmpClient | undefined;
  const open = async (): Promise<boolean> => {
    const opened = await openQmp(monitor, launchTimeoutMs);
    if (opened.ok) client = opened.value;
    return opened.ok;
  };
  try {
    await poll(open, launchTimeoutMs, isRunning);
    const joined = client === undefined ? ok(false) : await joinNetworks(client, uplink, isRunning);
    if (joined.ok && joined.value) return ok(undefined);
    child.kill();
    if (!joined.ok) return joined;
    return fail(
      failure('command_failed', { command: { ...failedCommand(program, child), name: `${uplink.kind} link` } }),
    );
  } finally {
    client?.close();
    child.release();
  }
}

/**
 * False if QEMU or the switch does not respond. The other network is added last: QEMU sets up its socket in the background
 * and must not receive a frame before that, and an open tap device then proves that the link is complete.
 */
async function joinNetworks(
  client: QmpClient,
  uplink: UplinkLaunch,
  isRunning: () => boolean,
): Promise<Result<boolean>> {
  const addr = { type: 'unix', path: uplinkFiles(uplink).socket };
  const added = await addToHub(client, 'switch', { type: 'stream', server: true, addr });
  if (!added.ok || !added.value) return added;
  const hasSwitch = async (): Promise<boolean> => {
    await uplink.reconnect();
    return client.takeEvents().some(({ event }) => event === 'NETDEV_STREAM_CONNECTED');
  };
  return (await poll(hasSwitch, launchTimeoutMs, isRunning)) ? addToHub(client, 'outside', uplink.netdev) : ok(false);
}

async function addToHub(client: QmpClient, id: string, netdev: object): Promise<Result<boolean>> {
  const port = { type: 'hubport', id: `hub-${id}`, hubid: 0, netdev: id };
  for (const each of [{ ...netdev, id }, port]) {
    const reply = await client.execute('netdev_add', { arguments: each, timeoutMs: launchTimeoutMs });
    if (reply.ok) continue;
    const { kind, detail: problem } = reply.error;
    return kind === 'refused' ? fail(failure('host_change_failed', { problem })) : ok(false);
  }
  return ok(true);
}

/** These two arguments identify the process, whichever release started it. */
function chardevArgv(uplink: Uplink): readonly string[] {
  return ['-chardev', listeningChardev('monitor', uplinkFiles(uplink).monitor)];
}

function listeningChardev(id: string, path: string): string {
  return `socket,id=${id},path=${path.replaceAll(',', ',,')},server=on,wait=off`;
}
