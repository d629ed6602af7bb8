// Keeps a step from running without a share. The step would miss its files, or write them to the guest's own disk.
import { failure, type Failure } from '../../core/errors/result.ts';
import { appliedLab, desiredSetup, missingMounts } from '../../core/guest/setup.ts';
import { isWarningOf, storedWarning } from '../../core/guest/warnings.ts';
import type { ProvisionStep } from '../../core/provision/model.ts';
import { recordedShareTransport, requestedShareTransport } from '../../core/spec/shares.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { shareServerWarnings } from '../inspect/shares.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import type { BootedGuests } from './cloud-init.ts';

interface StepOnNode {
  readonly step: ProvisionStep;
  readonly record: NodeRecord;
  readonly booted: BootedGuests;
}

/** Uses the guest's own list of mounts, because a reboot or a user can change them after guest setup. */
export function findUnmountedShares(
  ports: EnginePorts,
  state: LabState,
  { step, record, booted }: StepOnNode,
): readonly Failure[] {
  const info = booted.get(record.uuid);
  if (info === undefined || record.spec.shares.length === 0 || step.action.kind === 'settings') return [];
  const blocked = { node: record.name, step: step.name };
  const restart = ['restart', record.name];
  const problem = 'its server on the host has exited';
  const unserved = shareServerWarnings(ports, record).map(({ guest }) =>
    failure('share_not_mounted', { ...blocked, guest, problem, next: [restart] }),
  );
  if (unserved.length > 0) return unserved;
  const { stages } = desiredSetup(record, { state, lab: appliedLab(state), sha256: ports.identifiers.sha256 });
  // Doctor says why virtiofs is unavailable, and a restart changes to it once it works.
  const isFallback = recordedShareTransport(record) === '9p' && requestedShareTransport(record.spec) === null;
  const next = isFallback ? [['doctor'], restart] : [];
  return missingMounts(stages.shares.lines, info).map((guest) =>
    failure('share_not_mounted', { ...blocked, guest, problem: setupProblem(record, guest), next }),
  );
}

/** Returns the reason that the last guest setup gave for leaving a share unmounted. */
function setupProblem({ guest }: NodeRecord, path: string): string | null {
  if (guest?.unmounted?.includes(path) !== true) return null;
  const stored = guest.warnings.find((each) => isWarningOf(each, 'shares', path));
  return stored?.slice(storedWarning('shares', `${path}: `).length) ?? null;
}
