// Ends the helper processes of a lab, and deletes their files.
import { rm } from 'node:fs/promises';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { LockCheck } from '../../core/state/permits.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import type { Processes } from '../../ports/host.ts';
import { sendSignal, waitForProcessExit } from './signals.ts';

const exitTimeoutMs = 5_000;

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

/** A file that cannot be deleted matters only to the next launch, which reports it. */
export async function removeFiles(files: readonly string[]): Promise<void> {
  await Promise.allSettled(files.map((file) => rm(file)));
}
