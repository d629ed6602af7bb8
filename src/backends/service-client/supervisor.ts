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
import { poll } from '../process/poll.ts';
import { ensureSocketDirectory } from '../process/runtime-files.ts';
import { sendSignal, waitForProcessExit } from '../process/signals.ts';
import { launchService } from '../process/spawn.ts';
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
} from '../service-protocol/calls.ts';
import { sendRequest } from '../service-protocol/messages.ts';

const queryTimeoutMs = 3_000;
/** For a call without whose answer a command fails. */
const patienceMs = 30_000;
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
    async listAutoPorts(uuid, wait) {
      const options = { timeoutMs: queryTimeoutMs + (wait === undefined ? 0 : maxPortWaitMs), signal: wait?.signal };
      const answer = await query(directory, 'listAutoPorts', { uuid, knownAtMs: wait?.knownAtMs ?? null }, options);
      return resultOf(answer, directory, host);
    },
  };
}

interface CallOptions {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

/** `absent`: nothing listens. `outdated`: a service of another protocol does. `silent`: the service may only be busy. */
export type Answer<T> =
  | { readonly kind: 'answered'; readonly value: T }
  | { readonly kind: 'failed'; readonly detail: string }
  | { readonly kind: 'absent' | 'outdated' | 'silent' };

export async function query<Name extends keyof Calls>(
  directory: string,
  name: Name,
  value: RequestOf<Name>,
  { timeoutMs = patienceMs, signal }: CallOptions = {},
): Promise<Answer<ResultOf<Name>>> {
  const request: Message = { protocol: protocolNumber, name, value };
  const received = await sendRequest(serviceSocket(directory), request, timeoutMs, signal);
  if (received.kind !== 'message') return received;
  const reply = received.message as Message;
  if (reply.protocol !== protocolNumber) return { kind: 'outdated' };
  if (reply.error !== undefined) return { kind: 'failed', detail: reply.error };
  return { kind: 'answered', value: reply.value as ResultOf<Name> };
}

/** For a caller that only reports, and does not wait long. */
export const briefly: CallOptions = { timeoutMs: queryTimeoutMs };

/** Fails unless the service has carried out the call. */
export function resultOf<T>(answer: Answer<T>, directory: string, host: Pick<ServiceHost, 'processes'>): Result<T> {
  if (answer.kind === 'answered') return ok(answer.value);
  if (answer.kind === 'outdated') return fail(failure('service_outdated', {}));
  const pid = findProcesses(directory, [serviceFlag], host.processes)[0]?.pid ?? null;
  return fail(failure('service_failed', { pid, detail: answer.kind === 'failed' ? answer.detail : null }));
}

/** Gives the running service work for a VM. */
export async function serveVm<Name extends 'configureRelay' | 'startWatcher'>(
  target: VmTarget,
  name: Name,
  request: Omit<RequestOf<Name>, 'vm'>,
): Promise<Result<ResultOf<Name>>> {
  const log = labPaths.qemuLog(dirname(target.rootDisk));
  const vm: VmAccess = { uuid: target.uuid, monitor: relaySockets(target.sockets).monitor, log };
  const answer = await query(directoryOf(target), name, { ...request, vm } as RequestOf<Name>);
  if (answer.kind === 'answered') return ok(answer.value);
  const detail = answer.kind === 'failed' ? answer.detail : "the lab's service does not answer";
  return fail(failure('vm_unreachable', { node: target.name, detail }));
}

export function directoryOf({ sockets }: Pick<VmTarget, 'sockets'>): string {
  return dirname(sockets.monitor);
}

export async function inspectService(
  directory: string,
  { processes }: Pick<ServiceHost, 'processes'>,
): Promise<ServiceObservation & Partial<Pick<ServiceState, 'network'>>> {
  const answer = await query(directory, 'inspect', {}, briefly);
  if (answer.kind === 'answered') return { state: 'running', ...answer.value };
  const [service] = findProcesses(directory, [serviceFlag], processes);
  const found = service ?? findProcesses(directory, allFlags.slice(1), processes)[0];
  if (found === undefined) return { state: 'not_running', pid: null };
  return { state: service === undefined || answer.kind === 'outdated' ? 'outdated' : 'unresponsive', pid: found.pid };
}

/**
 * Starts a service if the lab has none, or one of another protocol. The result is true if it has done so. A service that
 * does not answer is never replaced, because that would end every connection of a lab that may only be busy.
 */
export function ensureService(directory: string, lock: LockCheck, host: ServiceHost): Promise<Result<boolean>> {
  return serialize(async () => {
    const socket = serviceSocket(directory);
    const created = ensureSocketDirectory(socket);
    if (!created.ok) return created;
    const answer = await awaitService(directory, host);
    if (answer.kind === 'answered') return ok(false);
    const exists = answer.kind !== 'outdated' && findProcesses(directory, [serviceFlag], host.processes).length > 0;
    if (exists) return resultOf<boolean>(answer, directory, host);
    const stopped = await stopAll(directory, lock, host);
    if (!stopped.ok) return stopped;
    const argv = [join(host.bundles, 'service.cjs'), serviceFlag, socket];
    const program = { executable: process.execPath, argv, logFile: logFile(directory) };
    const answers = async (): Promise<boolean> => (await query(directory, 'inspect', {})).kind === 'answered';
    const launched = await runIfLockHeld(lock, () => launchService(program, answers));
    return launched.ok ? ok(true) : launched;
  });
}

/** A service whose socket was deleted listens again, and a service that a signal has stopped is continued. */
async function awaitService(directory: string, { processes }: ServiceHost): Promise<Answer<ServiceState>> {
  let answer = { kind: 'silent' } as Answer<ServiceState>;
  const replies = async (): Promise<boolean> => {
    answer = await query(directory, 'inspect', {}, briefly);
    return answer.kind !== 'absent' && answer.kind !== 'silent';
  };
  await poll(replies, patienceMs, () => {
    const found = findProcesses(directory, [serviceFlag], processes);
    for (const identity of found)
      if (processes.checkLiveness(identity) === 'alive') sendSignal(identity.pid, 'SIGCONT');
    return found.length > 0;
  });
  return answer;
}

/** The service decides, because another node of the same command may be starting. Without a VM, it also exits by itself. */
export function stopServiceIfUnused(directory: string, lock: LockCheck, host: ServiceHost): Promise<Result<void>> {
  return serialize(() =>
    runIfLockHeld(lock, async () => {
      const answer = await query(directory, 'exitIfUnused', {});
      const isUnused = answer.kind === 'answered' ? answer.value : isMissing(answer);
      return isUnused ? stopAll(directory, lock, host) : ok(undefined);
    }),
  );
}

/** True on proof that no service of this protocol listens. */
export function isMissing({ kind }: Answer<unknown>): boolean {
  return kind === 'absent' || kind === 'outdated';
}

/** A service releases a VM that has exited by itself, but the next launch needs the ports at once. */
export async function releaseVm(target: VmTarget, { processes }: ServiceHost): Promise<Result<void>> {
  const directory = directoryOf(target);
  const answer = await query(directory, 'release', { uuid: target.uuid });
  const isReleased = answer.kind === 'answered' || isMissing(answer);
  const [service] = isReleased ? [] : findProcesses(directory, [serviceFlag], processes);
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
