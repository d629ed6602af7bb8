// Starts, calls and stops the service of a lab. The contract is documented in ports/network.ts.
import { readdir, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import pLimit from 'p-limit';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { relaySockets } from '../../core/spec/vm.ts';
import { labPaths } from '../../core/state/paths.ts';
import { type LockCheck, runIfLockHeld } from '../../core/state/permits.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import type { VmTarget } from '../../ports/backend.ts';
import type { Processes } from '../../ports/host.ts';
import type { LabService, ServiceObservation } from '../../ports/network.ts';
import { poll, sendRequest } from '../control-socket.ts';
import { sendSignal, waitForProcessExit } from '../process/signals.ts';
import { launchService } from '../process/spawn.ts';
import { ensureSocketDirectory } from '../qemu/files.ts';
import {
  type Calls,
  maxPortWaitMs,
  type Message,
  protocolNumber,
  type RequestOf,
  type ResultOf,
  serviceFlag,
  serviceSocket,
  type ServiceState,
  type VmAccess,
} from './protocol.ts';

const queryTimeoutMs = 3_000;
/** Replacing a service ends every connection of the lab, so a slow one gets longer than for a query. */
const patienceMs = 10_000;
const changeTimeoutMs = 30_000;
const exitTimeoutMs = 5_000;
/** Up to 0.11, a lab had one process for its switch, and one for each relay and watcher. They hold its ports and monitors. */
export const formerSwitchFlag = '--paddock-switch';
const allFlags = [serviceFlag, formerSwitchFlag, '--paddock-relay', '--paddock-watcher'];

export interface ServiceHost {
  readonly processes: Processes;
  /** The directory of Paddock's bundles. */
  readonly bundles: string;
}

/** Nodes start and stop in parallel, but share one service. */
const serialize = pLimit(1);

/** `directory` is the lab's runtime directory. */
export function createLabService(directory: string, host: ServiceHost): LabService {
  return {
    inspect: () => inspectService(directory, host),
    start: (lock) => ensureService(directory, lock, host),
    release: (lock, target) => runIfLockHeld(lock, () => releaseVm(target, host)),
    listAutoPorts: (uuid, wait) =>
      query(
        directory,
        'listAutoPorts',
        { uuid, knownAtMs: wait?.knownAtMs ?? null },
        {
          timeoutMs: queryTimeoutMs + (wait === undefined ? 0 : maxPortWaitMs),
          signal: wait?.signal,
        },
      ),
  };
}

interface CallOptions {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

async function send(directory: string, message: object, options: CallOptions): Promise<Message | null> {
  const request = { protocol: protocolNumber, ...message };
  const { timeoutMs = queryTimeoutMs, signal } = options;
  return (await sendRequest(serviceSocket(directory), request, timeoutMs, signal)) as Message | null;
}

/** Null unless a service of this protocol has answered. */
export async function query<Name extends keyof Calls>(
  directory: string,
  name: Name,
  value: RequestOf<Name>,
  options: CallOptions = {},
): Promise<ResultOf<Name> | null> {
  return ((await send(directory, { name, value }, options))?.value ?? null) as ResultOf<Name> | null;
}

/** Gives the running service work for a VM. */
export async function serveVm<Name extends 'configureRelay' | 'startWatcher'>(
  target: VmTarget,
  name: Name,
  request: Omit<RequestOf<Name>, 'vm'>,
): Promise<Result<ResultOf<Name>>> {
  const log = labPaths.qemuLog(dirname(target.rootDisk));
  const vm: VmAccess = { uuid: target.uuid, monitor: relaySockets(target.sockets).monitor, log };
  const reply = await send(directoryOf(target), { name, value: { ...request, vm } }, { timeoutMs: changeTimeoutMs });
  if (reply?.value !== undefined) return ok(reply.value as ResultOf<Name>);
  const detail = reply?.error ?? "the lab's service does not answer";
  return fail(failure('vm_unreachable', { node: target.name, detail }));
}

export function directoryOf({ sockets }: Pick<VmTarget, 'sockets'>): string {
  return dirname(sockets.monitor);
}

export async function inspectService(
  directory: string,
  { processes }: Pick<ServiceHost, 'processes'>,
): Promise<ServiceObservation & Partial<Pick<ServiceState, 'network'>>> {
  const reply = await send(directory, { name: 'inspect' }, {});
  if (reply?.value !== undefined) return { state: 'running', ...(reply.value as ServiceState) };
  const [service] = findProcesses(directory, [serviceFlag], processes);
  const found = service ?? findProcesses(directory, allFlags.slice(1), processes)[0];
  if (found === undefined) return { state: 'not_running', pid: null };
  return { state: service !== undefined && reply === null ? 'unresponsive' : 'outdated', pid: found.pid };
}

/** Starts a service unless one of this protocol responds. The result is true if it has done so. */
export function ensureService(directory: string, lock: LockCheck, host: ServiceHost): Promise<Result<boolean>> {
  return serialize(async () => {
    const socket = serviceSocket(directory);
    const created = ensureSocketDirectory(socket);
    if (!created.ok) return created;
    let reply = null as Message | null;
    const ask = async (): Promise<unknown> =>
      (reply = await send(directory, { name: 'inspect' }, { timeoutMs: patienceMs }));
    // A service whose socket was deleted listens again.
    await poll(ask, patienceMs, () => findProcesses(directory, [serviceFlag], host.processes).length > 0);
    if (reply?.protocol === protocolNumber) return ok(false);
    const stopped = await stopAll(directory, lock, host);
    if (!stopped.ok) return stopped;
    const argv = [join(host.bundles, 'service.cjs'), serviceFlag, socket];
    const program = { executable: process.execPath, argv, logFile: logFile(directory) };
    const launched = await runIfLockHeld(lock, () => launchService(program, ask));
    return launched.ok ? ok(true) : launched;
  });
}

/** The service decides, because another node of the same command may be starting. */
export function stopServiceIfUnused(directory: string, lock: LockCheck, host: ServiceHost): Promise<Result<void>> {
  return serialize(() =>
    runIfLockHeld(lock, async () =>
      (await query(directory, 'exitIfUnused', {})) === false ? ok(undefined) : stopAll(directory, lock, host),
    ),
  );
}

/** A service releases a VM that has exited by itself, but the next launch needs the ports at once. */
export async function releaseVm(target: VmTarget, { processes }: ServiceHost): Promise<Result<void>> {
  const directory = directoryOf(target);
  const startedMs = performance.now();
  const reply = await send(directory, { name: 'release', value: { uuid: target.uuid } }, { timeoutMs: patienceMs });
  const isStuck = reply === null && performance.now() - startedMs >= patienceMs;
  const [service] = isStuck ? findProcesses(directory, [serviceFlag], processes) : [];
  if (service !== undefined) return fail(failure('relay_left', { node: target.name, pid: service.pid }));
  // The logins have sockets and links, whose names start like the monitor's. The socket for the service is QEMU's.
  const { monitor } = target.sockets;
  const neighbors = (await readdir(directory).catch(() => [])).map((name) => join(directory, name));
  const files = neighbors.filter((path) => path.startsWith(`${monitor}.`));
  await removeFiles(files.filter((path) => path !== relaySockets(target.sockets).monitor));
  return ok(undefined);
}

function stopAll(directory: string, lock: LockCheck, { processes }: ServiceHost): Promise<Result<void>> {
  const former = ['switch.ctl', 'switch.log'].map((name) => join(directory, name));
  const files = [serviceSocket(directory), logFile(directory), ...former];
  return terminate({ found: findProcesses(directory, allFlags, processes), files }, lock, processes);
}

export async function terminate(
  { found, files }: { readonly found: readonly ProcessIdentity[]; readonly files: readonly string[] },
  lock: LockCheck,
  processes: Processes,
): Promise<Result<void>> {
  // Holding the lock after the search proves that a later lock owner did not start these processes.
  const owned = await lock.stillOwned();
  if (!owned.ok) return owned;
  for (const identity of found) {
    // They have nothing to save, and a suspended process would not act on SIGTERM.
    if (processes.checkLiveness(identity) === 'alive') sendSignal(identity.pid, 'SIGKILL');
    if (!(await waitForProcessExit(identity, processes, exitTimeoutMs)))
      return fail(failure('switch_left', { pid: identity.pid }));
  }
  await removeFiles(files);
  return ok(undefined);
}

/** The bundles of any installation that run with one of these flags, followed by a socket in this directory. */
export function findProcesses(
  directory: string,
  flags: readonly string[],
  processes: Processes,
): readonly ProcessIdentity[] {
  // macOS does not report the boundaries of arguments.
  return flags.flatMap((flag) =>
    processes
      .findByArguments([flag])
      .filter(({ argv }) => argv.join(' ').includes(`.cjs ${flag} ${directory}/`))
      .map(({ identity }) => identity),
  );
}

/** A file that cannot be deleted matters only to the next launch, which reports it. */
async function removeFiles(files: readonly string[]): Promise<void> {
  await Promise.allSettled(files.map((file) => rm(file)));
}

function logFile(directory: string): string {
  return join(directory, 'service.log');
}
