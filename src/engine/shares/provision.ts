// Finds the unmounted shares that a step or a session needs. A step would miss its files, or write them to the guest's
// own disk.
import type { NodeName } from '../../core/base/primitives.ts';
import { failure, type Failure } from '../../core/errors/result.ts';
import { appliedLab, desiredSetup, missingMounts } from '../../core/guest/setup.ts';
import { setupProblem } from '../../core/guest/warnings.ts';
import type { ProvisionStep } from '../../core/provision/model.ts';
import type { NodeFailure } from '../../core/report/reports.ts';
import { isWorkdir } from '../../core/spec/sessions.ts';
import { recordedShareTransport, requestedShareTransport } from '../../core/shares/model.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { shareServerWarnings } from './inspect.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import type { BootedGuests } from '../provision/cloud-init.ts';

const serverExited = 'its server on the host has exited';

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
  if (info === undefined || record.spec.shares.length === 0) return [];
  const blocked = { node: record.name, step: step.name };
  const restart = ['restart', record.name];
  const unserved = shareServerWarnings(ports, record).map(({ guest }) =>
    failure('share_not_mounted', { ...blocked, guest, problem: serverExited, next: [restart] }),
  );
  if (unserved.length > 0) return unserved;
  const { stages } = desiredSetup(record, { state, lab: appliedLab(state), sha256: ports.identifiers.sha256 });
  const next = hasFallenBack(record) ? [['doctor'], restart] : [];
  return missingMounts(stages.shares.lines, info).map((guest) =>
    failure('share_not_mounted', { ...blocked, guest, problem: setupProblem(record, 'shares', guest), next }),
  );
}

/** Relies on the last guest setup of these nodes, which has tried to mount their work directories. */
export function findWorkdirFailures(
  ports: EnginePorts,
  state: LabState | null,
  nodes: readonly NodeName[],
): readonly NodeFailure[] {
  return nodes.flatMap((node) => {
    const record = state?.nodes[node];
    const applied = state?.lab?.applied[node];
    if (record === undefined || applied?.sessions?.workdirs === undefined) return [];
    return record.spec.shares
      .filter(({ guest }) => isWorkdir(applied, guest))
      .flatMap(({ guest }) => workdirFailure(ports, record, guest) ?? [])
      .map((each) => ({ node, stage: 'set_up_guest' as const, failure: each }));
  });
}

function workdirFailure(ports: EnginePorts, record: NodeRecord, guest: string): Failure | null {
  const { name: node } = record;
  if (shareServerWarnings(ports, record).some((each) => each.guest === guest)) {
    const next = [['restart', node]];
    return failure('share_not_mounted', { node, guest, problem: serverExited, repair: 'restart', next });
  }
  if (record.guest?.unmounted?.includes(guest) !== true) return null;
  const share = { node, guest, problem: setupProblem(record, 'shares', guest) };
  return hasFallenBack(record)
    ? failure('share_not_mounted', { ...share, repair: 'host', next: [['doctor']] })
    : failure('share_not_mounted', { ...share, repair: 'guest', next: [] });
}

/** Doctor says why virtiofs is unavailable, and a restart changes to it once it works. */
function hasFallenBack(record: NodeRecord): boolean {
  return recordedShareTransport(record) === '9p' && requestedShareTransport(record.spec) === null;
}
