// Checks the lab directory for files and orphaned nodes that a lifecycle command must not meet halfway. Read-only.
import { type Result, ok, type Failure } from '../../core/errors/result.ts';
import type { Authorized, Grant } from '../../core/plan/actions.ts';
import type { StateCommand } from '../../core/plan/authorize-state.ts';
import type { LabState } from '../../core/state/model.ts';
import { allInstances } from '../../core/state/queries.ts';
import { allResources } from '../../core/state/resources.ts';
import type { EnginePorts, StateRequest } from '../runtime/ports.ts';
import { requireRegistered, requireDisksRegistered } from './orphans.ts';

/**
 * Rejects files that would make a purge fail halfway, and orphaned nodes that the command would miss or confuse with
 * tracked nodes. `stop` tolerates copies of a node directory, because it acts on processes and deletes nothing.
 */
export async function checkLabContents(
  ports: EnginePorts,
  { command, request }: { readonly command: StateCommand; readonly request: StateRequest },
  reviewed: { readonly state: LabState | null; readonly grants: readonly Authorized<Grant>[] },
): Promise<Result<void>> {
  const nothingToDo = reviewed.grants.length === 0;
  const isLabWide = command === 'purge' || (command === 'destroy' && request.scope === null);
  const names = reviewed.grants.flatMap(({ node }) => node ?? []);
  if (reviewed.state !== null && (command === 'destroy' || command === 'purge')) {
    // The operation checks every file again. Checking here fails before the prompt, and in a dry run.
    const deleted = allInstances(reviewed.state).filter(
      ({ name, phase }) => phase !== 'destroyed' && names.includes(name),
    );
    const checked = await ports.home.refuseSymlinks(deleted.map(({ folder }) => folder));
    if (!checked.ok) return checked;
  }
  const registered = await requireRegistered(ports, reviewed.state, nothingToDo || isLabWide ? 'all' : names);
  if (!registered.ok && command === 'stop' && registered.failures.every((error) => isOnlyCopies(error, reviewed.state)))
    return ok(undefined);
  if (!registered.ok || command !== 'purge') return registered;
  const disks = await requireDisksRegistered(ports, reviewed.state, 'purge');
  if (!disks.ok) return disks;
  return ports.home.checkErasable(recordedPaths(reviewed.state));
}

/** True if the failure reports only copies of tracked nodes' directories. */
function isOnlyCopies(error: Failure, state: LabState | null): boolean {
  if (error.reason !== 'unregistered_nodes' || error.stateLabId !== null || state === null) return false;
  const recorded = new Set<string>(allInstances(state).map(({ uuid }) => uuid));
  return error.found.every(
    ({ made: identity, misplaced }) => misplaced !== null && identity !== null && recorded.has(identity.uuid),
  );
}

function recordedPaths(state: LabState | null): readonly string[] {
  const instances = (state === null ? [] : allInstances(state)).filter((node) => node.phase !== 'destroyed');
  return [
    ...instances.flatMap((record) => [
      record.folder,
      ...allResources(record).flatMap((resource) => resource.file ?? []),
    ]),
    ...(state?.retained ?? []).map((disk) => disk.file),
  ];
}
