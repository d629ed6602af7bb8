// Assembles the port for a lab's service. The contract is documented in ports/network.ts.
import { runIfLockHeld } from '../../core/state/permits.ts';
import type { LabService } from '../../ports/network.ts';
import { maxPortWaitMs } from '../service-protocol/calls.ts';
import { briefly, query, resultOf } from './query.ts';
import { ensureService, inspectService, type ServiceHost } from './supervisor.ts';
import { releaseVm } from './vms.ts';

/** `directory` is the lab's runtime directory. */
export function createLabService(directory: string, host: ServiceHost): LabService {
  return {
    inspect: () => inspectService(directory, host),
    start: (lock) => ensureService(directory, lock, host),
    release: (lock, target) => runIfLockHeld(lock, () => releaseVm(target, host)),
    async listAutoPorts(uuid, wait) {
      const options = { timeoutMs: briefly.timeoutMs + (wait === undefined ? 0 : maxPortWaitMs), signal: wait?.signal };
      const answer = await query(directory, 'listAutoPorts', { uuid, knownAtMs: wait?.knownAtMs ?? null }, options);
      return resultOf(answer, directory, host);
    },
  };
}
