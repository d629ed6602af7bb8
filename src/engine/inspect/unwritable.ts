// Finds the root and data disks of a guest that no longer accept writes.
import type { ObservedGuest } from '../../core/guest/results.ts';
import {
  parseWriteProbe,
  showsFailedFileSystem,
  type WriteProbe,
  writeProbeCommand,
} from '../../core/guest/unwritable.ts';
import { storedUnwritable } from '../../core/guest/warnings.ts';
import { vmFaults } from '../../core/plan/vm-faults.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { guestTarget, vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { askGuest } from './ask-guest.ts';

type ProbePorts = Pick<EnginePorts, 'guest' | 'hypervisor' | 'layout'>;

/** Skips a disk with an active fault, because a write would hang or abort its journal. */
export async function probeFileSystems(
  ports: ProbePorts,
  record: NodeRecord,
  signal?: AbortSignal,
): Promise<WriteProbe> {
  const target = guestTarget(record, 'login');
  if (!target.ok) return { unwritable: [], full: [] };
  const faults = vmFaults(record);
  const paths = ['/', ...record.spec.disks.map(({ path }) => path)].filter(
    (path) => path.startsWith('/') && !faults.some((fault) => 'disk' in fault && fault.disk === path),
  );
  const answer = await askGuest(ports, target.value, { command: writeProbeCommand(paths), isInternal: true, signal });
  return parseWriteProbe(paths, answer.stdout);
}

/** Returns the mount points. Spares a guest without signs of disk errors the extra session. */
export async function findUnwritableAfterErrors(
  ports: ProbePorts,
  record: NodeRecord,
  observed: ObservedGuest,
): Promise<readonly string[]> {
  const hasSigns =
    observed.hasDiskErrors === true ||
    storedUnwritable(record).length > 0 ||
    showsFailedFileSystem(await readConsole(ports, record));
  return hasSigns ? (await probeFileSystems(ports, record)).unwritable : [];
}

export function readConsole({ hypervisor, layout }: ProbePorts, record: NodeRecord): Promise<string> {
  return hypervisor.watchConsole(vmTarget(layout, record), AbortSignal.abort(), () => undefined);
}
