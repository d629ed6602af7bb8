// Finds the processes that serve a lab. `directory` is the lab's runtime directory.
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import type { Processes } from '../../ports/host.ts';
import { serviceFlag } from '../service-protocol/calls.ts';

/** Up to 0.11, a lab had these processes in place of a service. Paddock only finds them, and ends them with the last VM. */
const formerFlags = ['--paddock-switch', '--paddock-relay', '--paddock-watcher'];

/** The lab's service, of any build. */
export function findServices(directory: string, processes: Processes): readonly ProcessIdentity[] {
  return findByFlag(serviceFlag, directory, processes);
}

export function findFormerHelpers(directory: string, processes: Processes): readonly ProcessIdentity[] {
  return formerFlags.flatMap((flag) => findByFlag(flag, directory, processes));
}

/** The bundles of any installation that run with this flag, followed by a socket in the directory. */
function findByFlag(flag: string, directory: string, processes: Processes): readonly ProcessIdentity[] {
  // macOS does not report the boundaries of arguments.
  return processes
    .findByArguments([flag])
    .filter(({ argv }) => argv.join(' ').includes(`.cjs ${flag} ${directory}/`))
    .map(({ identity }) => identity);
}
