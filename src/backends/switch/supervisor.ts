// Starts, inspects and stops the switch process of a lab. The contract is documented in ports/network.ts.
import { rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import pLimit from 'p-limit';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { SwitchStatus } from '../../core/report/reports.ts';
import { inventoryNetwork } from '../../core/spec/nics.ts';
import { type LockCheck, runIfLockHeld } from '../../core/state/permits.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import type { Processes } from '../../ports/host.ts';
import type { LabSwitch, SwitchMember } from '../../ports/network.ts';
import { poll, sendRequest } from '../control-socket.ts';
import { ensureSocketDirectory } from '../qemu/files.ts';
import { failedCommand, spawnDetached } from '../qemu/process/launch.ts';
import { findSwitchNics, flushTransmitQueue, isMulticastInUse } from '../qemu/network/private-network.ts';
import { sendSignal, waitForProcessExit } from '../qemu/process/stop.ts';
import { controlFlag, type Message, parseMessage, type PortConfig, requiredLevel } from './protocol.ts';

const launchTimeoutMs = 30_000;
const replyTimeoutMs = 3_000;
const linkTimeoutMs = 1_000;
const exitTimeoutMs = 5_000;

export interface SwitchHost {
  readonly processes: Processes;
  /** The lab's runtime directory. */
  readonly directory: string;
  /** The path of the switch's bundle. */
  readonly script: string;
}

interface Link extends SwitchMember {
  readonly port: PortConfig;
}

export function createLabSwitch(host: SwitchHost): LabSwitch {
  // Nodes start and stop in parallel, but share one switch.
  const serialize = pLimit(1);
  return {
    isMulticastInUse: (group) => isMulticastInUse(group, host.processes),
    inspect: (members) => inspectSwitch(findLinks(members, host), host),
    connect: (lock, members) =>
      serialize(() => runIfLockHeld(lock, () => connectLinks(findLinks(members, host), lock, host))),
    stopIfUnused: (lock, members) =>
      serialize(() =>
        findLinks(members, host).length > 0 ? ok(undefined) : stopSwitches([host.directory], lock, host),
      ),
  };
}

function findLinks(members: readonly SwitchMember[], { processes }: SwitchHost): readonly Link[] {
  return members.flatMap((member) =>
    findSwitchNics(member.vm, processes).map(({ socket, network }) => ({
      ...member,
      port: { socket, ...(network !== inventoryNetwork && { network }), ...member.conditionsOn(network) },
    })),
  );
}

async function inspectSwitch(links: readonly Link[], host: SwitchHost): Promise<SwitchStatus | null> {
  if (links.length === 0) return null;
  for (const directory of runtimeDirectories(links, host)) {
    const [identity] = findSwitches(directory, host);
    if (identity === undefined) continue;
    const reply = await request(directory, {});
    const state = reply === null ? 'unresponsive' : 'running';
    return { state, pid: identity.pid, pending: pendingNodes(links, reply) };
  }
  return { state: 'not_running', pid: null, pending: pendingNodes(links, null) };
}

function pendingNodes(links: readonly Link[], reply: Message | null): readonly string[] {
  const connected = new Map(reply?.ports?.map((port) => [port.socket, port]));
  const pending = links.filter(({ port }) => !isDeepStrictEqual(connected.get(port.socket), port));
  return [...new Set(pending.map(({ vm }) => vm.name))];
}

/** If the lab directory was moved, running VMs and their switch still use the previous runtime directory. */
function runtimeDirectories(links: readonly Link[], { directory }: SwitchHost): readonly string[] {
  return [...new Set([directory, ...links.map(({ port }) => dirname(port.socket))])];
}

async function connectLinks(links: readonly Link[], lock: LockCheck, host: SwitchHost): Promise<Result<void>> {
  if (links.length === 0) return ok(undefined);
  const { directory } = host;
  const created = ensureSocketDirectory(controlSocket(directory));
  if (!created.ok) return created;
  const ports = links.map(({ port }) => port);
  const configure = (): Promise<Message | null> => request(directory, { ports });
  if (!(await hasUsableSwitch(requiredLevel(ports), host)) || (await configure()) === null) {
    const stopped = await stopSwitches(runtimeDirectories(links, host), lock, host);
    if (!stopped.ok) return stopped;
    const orphaned = new Set(links.filter(({ isStarting }) => !isStarting).map(({ vm }) => vm));
    await Promise.all(Array.from(orphaned, flushTransmitQueue));
    const launched = await runIfLockHeld(lock, () => launchSwitch(configure, host));
    if (!launched.ok) return launched;
  }
  // The switch keeps retrying a link that takes longer, and `inspect` reports it meanwhile.
  await poll(async () => pendingNodes(links, await configure()).length === 0, linkTimeoutMs);
  return ok(undefined);
}

/** Only asks, because a switch of a lower level must never receive the configuration. */
async function hasUsableSwitch(level: number, host: SwitchHost): Promise<boolean> {
  let actual = 0;
  const ask = async (): Promise<boolean> => {
    const reply = await request(host.directory, {});
    if (reply !== null) actual = reply.level ?? 1;
    return reply !== null;
  };
  await poll(ask, replyTimeoutMs, () => findSwitches(host.directory, host).length > 0);
  return actual >= level;
}

async function launchSwitch(configure: () => Promise<Message | null>, host: SwitchHost): Promise<Result<void>> {
  const argv = [host.script, controlFlag, controlSocket(host.directory)];
  const program = { executable: process.execPath, argv, logFile: logFile(host.directory) };
  const spawned = spawnDetached(program);
  if (!spawned.ok) return spawned;
  const child = spawned.value;
  try {
    if (await poll(configure, launchTimeoutMs, () => child.exit() === null)) return ok(undefined);
    child.kill();
    return fail(failure('command_failed', { command: { ...failedCommand(program, child), name: 'network switch' } }));
  } finally {
    child.release();
  }
}

async function stopSwitches(directories: readonly string[], lock: LockCheck, host: SwitchHost): Promise<Result<void>> {
  const found = directories.flatMap((directory) => findSwitches(directory, host));
  // Holding the lock after the search proves that a later lock owner did not start these processes.
  const owned = await lock.stillOwned();
  if (!owned.ok) return owned;
  for (const identity of found) {
    // The switch has nothing to save, and a suspended process would not act on SIGTERM.
    if (host.processes.checkLiveness(identity) === 'alive') sendSignal(identity.pid, 'SIGKILL');
    if (!(await waitForProcessExit(identity, host.processes, exitTimeoutMs)))
      return fail(failure('switch_left', { pid: identity.pid }));
  }
  const files = directories.flatMap((directory) => [controlSocket(directory), logFile(directory)]);
  // A file that cannot be deleted matters only to the next launch, which reports it.
  await Promise.allSettled(files.map((file) => rm(file)));
  return ok(undefined);
}

/** Compares only the script's name, because another installation of Paddock may have started the switch. */
function findSwitches(directory: string, { processes, script }: SwitchHost): readonly ProcessIdentity[] {
  return processes
    .findByArguments([controlFlag, controlSocket(directory)])
    .filter(({ argv }) => argv.some((arg) => basename(arg) === basename(script)))
    .map(({ identity }) => identity);
}

async function request(directory: string, message: Message): Promise<Message | null> {
  return parseMessage(await sendRequest(controlSocket(directory), message, replyTimeoutMs));
}

function controlSocket(directory: string): string {
  return join(directory, 'switch.ctl');
}

function logFile(directory: string): string {
  return join(directory, 'switch.log');
}
