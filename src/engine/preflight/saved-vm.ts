// Preflight checks for saving the memory of running nodes.
import { fail, type Failure, failure, ok, type Result } from '../../core/errors/result.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { observedSpec } from '../../core/state/resize.ts';
import { findLockout } from '../inspect/lockout.ts';
import { findShareBlocker } from '../shares/saved-memory.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

/** Covers a node's device state, firmware and snapshot tables. */
const overheadBytes = 16 * 2 ** 20;
const lockoutTimeoutMs = 60_000;

/** Checks that nothing prevents saving the memory of these running nodes, and that all of it would fit. */
export async function checkMemorySavable(
  ports: EnginePorts,
  records: readonly NodeRecord[],
  purpose: 'snapshot' | 'suspend',
): Promise<Result<void>> {
  if (records.length === 0) return ok(undefined);
  const failures: Failure[] = [];
  for (const record of records) {
    const blockers = await findMemoryBlockers(ports, record);
    if (!blockers.ok) failures.push(...blockers.failures);
    else if (blockers.value.length > 0) {
      const refusal = failure('memory_not_savable', { node: record.name, problem: blockers.value.join('; '), purpose });
      // Saving a share needs the guest's help.
      const lockout =
        record.spec.shares.length === 0
          ? null
          : await findLockout(ports, record, AbortSignal.timeout(lockoutTimeoutMs));
      failures.push({ ...refusal, ...(lockout !== null && { lockout }) });
    }
  }
  return failures.length > 0 ? fail(...failures) : checkMemorySpace(ports, records);
}

export function checkMemorySpace(ports: EnginePorts, records: readonly NodeRecord[]): Promise<Result<void>> {
  const neededBytes = records.reduce((total, record) => total + observedSpec(record).memoryBytes + overheadBytes, 0);
  return requireFreeSpace(ports, neededBytes);
}

export async function requireFreeSpace({ resources, layout }: EnginePorts, neededBytes: number): Promise<Result<void>> {
  const space = await resources.diskSpace(layout.home);
  if (!space.ok) return space;
  const { freeBytes, mountPoint } = space.value;
  return freeBytes < neededBytes
    ? fail(failure('disk_space_short', { mountPoint, freeBytes, neededBytes }))
    : ok(undefined);
}

export async function findMemoryBlockers(ports: EnginePorts, record: NodeRecord): Promise<Result<readonly string[]>> {
  const shareBlocker = await findShareBlocker(ports, record);
  if (shareBlocker !== null) return ok([shareBlocker]);
  return ports.hypervisor.memoryBlockers(vmTarget(ports.layout, record));
}
