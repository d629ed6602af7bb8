// Asks `decideLabUse` about the work that the engine finds only in the state: discarding data and overwriting it.
import type { Uuid } from '../../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { labData } from '../../core/plan/discarded-data.ts';
import { type GuestWrite, hasSameStep } from '../../core/provision/writes.ts';
import type { LabState } from '../../core/state/model.ts';
import { defaultLabName } from '../../core/state/paths.ts';
import { labRegistry } from '../compose-state.ts';
import type { LabLocation, ReadOnlyPorts } from '../environment.ts';
import type { Evidence } from './facts.ts';
import { currentDirectory, isInPlace } from './project.ts';
import { requireLabUse } from './refusal.ts';

export async function requireOwnData(
  ports: Evidence,
  location: LabLocation,
  { state, discarded }: { readonly state: LabState | null; readonly discarded: readonly Uuid[] },
): Promise<Result<void>> {
  const allowed = await check(location, 'discard', { ...ports, state, data: discarded });
  const { selectedBy, project = null, identity = null, manifest } = location.selected ?? {};
  // The deleted directory may have been a worktree.
  if (location.cwd === null && manifest === null && selectedBy === 'directory' && isInPlace({ project, identity }))
    return fail(failure('usage_error', { problem: 'the working directory no longer exists; select a lab with --lab' }));
  return allowed;
}

export async function requireOwnWrite(
  ports: Evidence & Pick<ReadOnlyPorts, 'manifests' | 'identifiers' | 'layout'>,
  location: LabLocation,
  { state, write }: { readonly state: LabState | null; readonly write: GuestWrite },
): Promise<Result<void>> {
  const { name, remote, ignored, identity = null } = location.selected ?? {};
  const data = state === null ? [] : labData(state);
  const work = write.kind === 'steps' && ignored !== undefined ? 'run' : 'write';
  // Only the local default lab passes to the project that fills it. Any other empty lab stays with its owner.
  if (work === 'write' && data.length === 0 && name === defaultLabName && remote === undefined) return ok(undefined);
  const allowed = await check(location, work, { store: ports.store, state, data });
  const refusal = allowed.ok ? undefined : allowed.failures[0];
  if (refusal?.reason !== 'lab_of_other_project' || write.kind === 'disk_fault') return allowed;
  const projects = {
    original: currentDirectory({ project: refusal.owner, identity }) ?? refusal.owner,
    copy: refusal.directory,
  };
  const own = await (await import('./own-steps.ts')).readOwnSteps(ports, location, projects);
  const other = write.steps.filter((step) => own === null || !hasSameStep(own, step));
  return other.length === 0 ? ok(undefined) : fail({ ...refusal, steps: [...new Set(other.map((step) => step.name))] });
}

async function check(
  { selected, env, cwd }: LabLocation,
  work: 'discard' | 'write' | 'run',
  given: Evidence,
): Promise<Result<void>> {
  if (selected === undefined) return ok(undefined);
  const labs = selected.selectedBy === 'directory' ? await labRegistry.read(env) : ok([]);
  if (!labs.ok) return labs;
  // Another project may have claimed the lab while this command waited for the lock.
  const { project, identity = null } =
    labs.value.find((lab) => lab.name === selected.name && isInPlace(lab)) ?? selected;
  return requireLabUse(
    { ...selected, project, identity },
    { env, cwd, manifest: selected.manifest, hasFile: true },
    work,
    given,
  );
}
