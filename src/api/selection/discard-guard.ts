// Keeps a command from discarding the data or changing the disks of a lab that the user may not mean.
import type { Uuid } from '../../core/base/primitives.ts';
import { fail, failure, type FailureOf, ok, type Result } from '../../core/errors/result.ts';
import type { LabState } from '../../core/state/model.ts';
import type { Directories, LabRegistry } from '../../ports/labs.ts';
import type { StateStore } from '../../ports/state.ts';
import type { LabLocation } from '../environment.ts';
import { requireOneLab } from './ambiguity.ts';
import { onSameServer, separateLabCommand, unusedLabName } from './lab-name.ts';
import { currentDirectory, decideOwnership, isInPlace, readHistory } from './ownership.ts';

export interface GuardPorts {
  readonly store: Pick<StateStore, 'operations'>;
  readonly directories: Directories;
  readonly labRegistry: LabRegistry;
}

/** Fails if the command was given two labs, or if it was given none and runs in another project than the lab's. */
export async function requireOwnData(
  ports: GuardPorts,
  location: LabLocation,
  { state, discarded }: { readonly state: LabState | null; readonly discarded: readonly Uuid[] },
): Promise<Result<void>> {
  const clear = requireOneLab(location.selected, 'discard');
  if (!clear.ok) return clear;
  const foreign = await findForeignCaller(ports, location, { state, data: discarded });
  if (!foreign.ok) return foreign;
  return foreign.value === null ? ok(undefined) : fail(foreign.value.refusal);
}

interface ForeignCaller {
  readonly refusal: FailureOf<'lab_of_other_project'>;
  /** The current path of the lab's project. Null if it cannot be found. */
  readonly ownerDirectory: string | null;
}

/** Returns null if the user has named the lab, or if the caller's project may change this data. */
export async function findForeignCaller(
  { store, directories, labRegistry }: GuardPorts,
  { selected, cwd, env }: LabLocation,
  { state, data }: { readonly state: LabState | null; readonly data: readonly Uuid[] },
): Promise<Result<ForeignCaller | null>> {
  if (selected?.selectedBy !== 'directory' || selected.name === null) return ok(null);
  const { name, manifest } = selected;
  const labs = await labRegistry.read(env);
  if (!labs.ok) return labs;
  // Another project may have claimed the lab while this command waited for the lock.
  const recorded = labs.value.find((lab) => lab.name === name && isInPlace(directories, lab));
  const { project, identity = null } = recorded ?? selected;
  if (project === null) return ok(null);

  const owner = { name, project, identity };
  const readEvidence = async () => ({ history: await readHistory(store, state), data });
  const ownership = await decideOwnership({ directories, readEvidence }, owner, { cwd, manifest });
  const isOwnerGone = !isInPlace(directories, owner);
  // The deleted directory may have been a worktree.
  if (ownership.kind === 'outside' && cwd === null && !isOwnerGone)
    return fail(failure('usage_error', { problem: 'the working directory no longer exists; select a lab with --lab' }));
  if (ownership.kind !== 'foreign') return ok(null);
  const { directory } = ownership;
  const separateLab = onSameServer(separateLabCommand(ownership, unusedLabName(directory, labs.value)), selected);
  return ok({
    refusal: failure('lab_of_other_project', { name, owner: project, directory, isOwnerGone, separateLab }),
    ownerDirectory: currentDirectory(directories, owner),
  });
}
