// Inspects, starts and stops the process of a lab's service. `directory` is the lab's runtime directory.
import { join } from 'node:path';
import pLimit from 'p-limit';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { type LockCheck, runIfLockHeld } from '../../core/state/permits.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import type { Processes } from '../../ports/host.ts';
import type { ServiceObservation } from '../../ports/network.ts';
import { poll } from '../process/poll.ts';
import { ensureSocketDirectory } from '../process/runtime-files.ts';
import { sendSignal } from '../process/signals.ts';
import { failedCommand, spawnDetached } from '../process/spawn.ts';
import { terminate } from '../process/terminate.ts';
import { serviceFlag, serviceSocket, type ServiceState } from '../service-protocol/calls.ts';
import { findFormerHelpers, findServices } from './processes.ts';
import { type Answer, briefly, isMissing, patienceMs, query, resultOf } from './query.ts';

export interface ServiceHost {
  readonly processes: Processes;
  /** The directory of Paddock's bundles. */
  readonly bundles: string;
}

/** Nodes start and stop in parallel, but share one service. */
const serialize = pLimit(1);

export async function inspectService(
  directory: string,
  { processes }: Pick<ServiceHost, 'processes'>,
): Promise<ServiceObservation & Partial<Pick<ServiceState, 'network'>>> {
  const answer = await query(directory, 'inspect', {}, briefly);
  if (answer.kind === 'answered') return { state: 'running', ...answer.value };
  const [service] = findServices(directory, processes);
  if (service !== undefined)
    return { state: answer.kind === 'outdated' ? 'outdated' : 'unresponsive', pid: service.pid };
  const [helper] = findFormerHelpers(directory, processes);
  return helper === undefined ? { state: 'not_running', pid: null } : { state: 'former', pid: helper.pid };
}

/**
 * Starts a service if the lab has none, or one of another build. The result is true if it has done so. A service that
 * does not answer is never replaced, because that would end every connection of a lab that may only be busy.
 */
export function ensureService(directory: string, lock: LockCheck, host: ServiceHost): Promise<Result<boolean>> {
  return serialize(async () => {
    const created = ensureSocketDirectory(serviceSocket(directory));
    if (!created.ok) return created;
    const answer = await awaitService(directory, host);
    if (answer.kind === 'answered') return ok(false);
    if (answer.kind !== 'outdated' && findAll(directory, host).length > 0)
      return resultOf<boolean>(answer, directory, host);
    const stopped = await stopAll(directory, lock, host);
    if (!stopped.ok) return stopped;
    const launched = await runIfLockHeld(lock, () => launchService(directory, host));
    return launched.ok ? ok(true) : launched;
  });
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

/** A service whose socket was deleted listens again, and a service that a signal has stopped is continued. */
async function awaitService(directory: string, { processes }: ServiceHost): Promise<Answer<ServiceState>> {
  let answer = { kind: 'silent' } as Answer<ServiceState>;
  const replies = async (): Promise<boolean> => {
    answer = await query(directory, 'inspect', {}, briefly);
    return answer.kind !== 'absent' && answer.kind !== 'silent';
  };
  await poll(replies, patienceMs, () => {
    const found = findServices(directory, processes);
    for (const identity of found)
      if (processes.checkLiveness(identity) === 'alive') sendSignal(identity.pid, 'SIGCONT');
    return found.length > 0;
  });
  return answer;
}

async function launchService(directory: string, { bundles }: ServiceHost): Promise<Result<void>> {
  const argv = [join(bundles, 'service.cjs'), serviceFlag, serviceSocket(directory)];
  const program = { executable: process.execPath, argv, logFile: logFile(directory) };
  const spawned = spawnDetached(program);
  if (!spawned.ok) return spawned;
  const child = spawned.value;
  const answers = async (): Promise<boolean> => (await query(directory, 'inspect', {})).kind === 'answered';
  try {
    if (await poll(answers, patienceMs, () => child.exit() === null)) return ok(undefined);
    const command = { ...failedCommand(program, child), name: 'lab service' };
    child.kill();
    return fail(failure('command_failed', { command }));
  } finally {
    child.release();
  }
}

function stopAll(directory: string, lock: LockCheck, host: ServiceHost): Promise<Result<void>> {
  const ofFormerSwitch = ['switch.ctl', 'switch.log'].map((name) => join(directory, name));
  const files = [serviceSocket(directory), logFile(directory), ...ofFormerSwitch];
  return terminate({ found: findAll(directory, host), files }, lock, host.processes);
}

function findAll(directory: string, { processes }: ServiceHost): readonly ProcessIdentity[] {
  return [...findServices(directory, processes), ...findFormerHelpers(directory, processes)];
}

function logFile(directory: string): string {
  return join(directory, 'service.log');
}
