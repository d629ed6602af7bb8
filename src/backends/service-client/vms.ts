// Hands a VM to the lab's service, and takes it back.
import { readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { relaySockets } from '../../core/spec/vm.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { VmTarget } from '../../ports/backend.ts';
import type { Processes } from '../../ports/host.ts';
import { removeFiles } from '../process/terminate.ts';
import type { RequestOf, ResultOf, VmAccess } from '../service-protocol/calls.ts';
import { findServices } from './processes.ts';
import { isMissing, query } from './query.ts';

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

/** A service releases a VM that has exited by itself, but the next launch needs the ports at once. */
export async function releaseVm(
  target: VmTarget,
  { processes }: { readonly processes: Processes },
): Promise<Result<void>> {
  const directory = directoryOf(target);
  const answer = await query(directory, 'release', { uuid: target.uuid });
  const isReleased = answer.kind === 'answered' || isMissing(answer);
  const [service] = isReleased ? [] : findServices(directory, processes);
  if (service !== undefined) return fail(failure('relay_left', { node: target.name, pid: service.pid }));
  // The logins have sockets and links, whose names start like the monitor's. The socket for the service is QEMU's.
  const { monitor } = target.sockets;
  const neighbors = (await readdir(directory).catch(() => [])).map((name) => join(directory, name));
  const files = neighbors.filter((path) => path.startsWith(`${monitor}.`));
  await removeFiles(files.filter((path) => path !== relaySockets(target.sockets).monitor));
  return ok(undefined);
}

/** The runtime directory of the VM's lab. */
export function directoryOf({ sockets }: Pick<VmTarget, 'sockets'>): string {
  return dirname(sockets.monitor);
}
