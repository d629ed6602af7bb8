// Runs a command that saves, restores or deletes a snapshot.
import type { Uuid } from '../../core/base/primitives.ts';
import type { Result } from '../../core/errors/result.ts';
import type { SnapshotGrant } from '../../core/plan/authorize-snapshot.ts';
import type { Evidence } from '../../core/recovery/evidence.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import type { LabState } from '../../core/state/model.ts';
import { recordedPower } from '../../core/state/power.ts';
import { type Mutation, requireState, runMutation } from '../runtime/mutation.ts';
import type { EnginePorts } from '../runtime/ports.ts';

export async function runSnapshotCommand<Reviewed, Prepared, Value = OperationReport>(
  ports: EnginePorts,
  mutation: Mutation<Reviewed, Prepared, LabState, Value>,
): Promise<Result<Value>> {
  const state = await requireState(ports, mutation.command);
  return state.ok ? runMutation<Reviewed, Prepared, LabState, Value>(ports, state.value, mutation) : state;
}

/** Selects the guests that have run and are now paused, as an interrupted save leaves them. */
export function findPaused(
  grants: readonly SnapshotGrant[],
  evidence: ReadonlyMap<Uuid, Evidence>,
): readonly SnapshotGrant[] {
  return grants.filter(({ record }) => {
    const vm = evidence.get(record.uuid);
    const hasRun = recordedPower(record) === 'running' && record.suspended === undefined;
    return vm?.kind === 'running' && vm.paused && hasRun;
  });
}
