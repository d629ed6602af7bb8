// Fails a command that leaves a guest ready without a data disk or a work directory, because a script would go on to use them.
import type { NodeName } from '../../core/base/primitives.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import { findUnmountedDisks } from '../../core/guest/unmounted-disks.ts';
import type { NodeFailure, OperationReport } from '../../core/report/reports.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import type { GuestInfo } from '../../ports/guest.ts';
import { guestTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { withNodeFailures } from '../runtime/report.ts';

export async function requireMounts(
  ports: EnginePorts,
  report: Result<OperationReport>,
  signal: AbortSignal,
): Promise<Result<OperationReport>> {
  if (!report.ok) return report;
  const unmounted = await findDiskFailures(ports, report.value, signal);
  return unmounted.ok ? requireWorkdirs(ports, withNodeFailures(report.value, unmounted.value)) : unmounted;
}

/** Fails a complete command that has left a share with `workdir` unmounted. */
export async function requireWorkdirs(ports: EnginePorts, report: OperationReport): Promise<Result<OperationReport>> {
  const warned = warnedNodes(report);
  if (report.status !== 'complete' || warned.length === 0) return ok(report);
  const { findWorkdirFailures } = await import('../shares/provision.ts');
  const state = await ports.store.read();
  return state.ok ? ok(withNodeFailures(report, findWorkdirFailures(ports, state.value, warned))) : state;
}

/** A guest setup that has not mounted something always leaves a warning. */
function warnedNodes({ nodes }: OperationReport): readonly NodeName[] {
  return nodes.filter(({ ready, warnings }) => ready && warnings.length > 0).map(({ name }) => name);
}

/** Lists the data disks that the guest setup of the reported nodes has not mounted. */
export async function findDiskFailures(
  ports: EnginePorts,
  report: OperationReport,
  signal: AbortSignal,
): Promise<Result<readonly NodeFailure[]>> {
  const warned = warnedNodes(report);
  if (warned.length === 0 || signal.aborted) return ok([]);
  const state = await ports.store.read();
  if (!state.ok) return state;
  const failures: NodeFailure[] = [];
  for (const record of warned.flatMap((name) => state.value?.nodes[name] ?? [])) {
    // A setup that has failed or timed out does not say how far it came.
    const isKnown = record.spec.disks.length === 0 || record.guest?.stages.disks === 'ok';
    const mounts = isKnown ? undefined : await readMounts(ports, record, signal);
    for (const failure of findUnmountedDisks(record, ports.identifiers.sha256, mounts))
      failures.push({ node: record.name, stage: 'set_up_guest', failure });
  }
  return ok(failures);
}

/** A guest that does not answer proves no mount. */
async function readMounts(
  { guest }: EnginePorts,
  record: NodeRecord,
  signal: AbortSignal,
): Promise<GuestInfo['mounts']> {
  const target = guestTarget(record);
  const info = target.ok ? await guest.check(target.value, signal) : target;
  return info.ok ? info.value.mounts : {};
}
