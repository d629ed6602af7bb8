// Gives the manifest that `init` writes its lab.
import { dirname } from 'node:path';
import { fail, ok, type Result } from '../../core/errors/result.ts';
import { decideLabUse, standingOf } from '../../core/plan/lab-use.ts';
import { defaultLabName } from '../../core/state/paths.ts';
import { directories, labRegistry } from '../compose.ts';
import { gatherFacts } from './facts.ts';
import { isTaken, selectSeparate } from './lab-choice.ts';
import { unusedLabName } from './lab-name.ts';
import { claimLab } from './claims.ts';
import { describeConflict, refusalOf } from './refusal.ts';
import { type LabQuery, selectLab } from './select-lab.ts';

interface NewProject {
  readonly path: string;
  /** The project never takes the default lab. */
  readonly isSeparate: boolean;
  /** Writes the manifest at `path`. */
  readonly create: () => Promise<Result<unknown>>;
}

/** Gives a new manifest its own lab if the user named one or the selected lab is not free. Returns the new lab's name. */
export async function initProject(
  location: Pick<LabQuery, 'env' | 'cwd' | 'home' | 'lab'>,
  project: NewProject,
): Promise<Result<string | null>> {
  const { path, isSeparate, create } = project;
  const query = { ...location, file: path, allowNew: true };
  if (location.home !== null || location.env['PADDOCK_HOME'] !== undefined) {
    const created = await create();
    return created.ok ? ok(null) : created;
  }
  const selected = await selectLab(query);
  if (!selected.ok) return selected;
  // A new manifest in another directory starts a project, even below an existing project.
  const caller = { env: location.env, cwd: dirname(path), manifest: path, startsProject: true };
  const candidate = { ...selected.value, selectedBy: 'directory' } as const;
  const facts = await gatherFacts(candidate, caller);
  const isNamed = selected.value.selectedBy === 'name';
  if (isNamed && decideLabUse(facts, ['claim']) === 'refuse')
    return fail(refusalOf(candidate, ['claim'], await describeConflict(candidate, caller, facts)));
  const isOwn =
    candidate.project !== null &&
    standingOf(facts) === 'owner' &&
    (await labRegistry.contents(candidate.home)) === 'data';
  const avoidsDefault = isSeparate && candidate.name === defaultLabName && !isOwn;
  const needsLab = avoidsDefault || candidate.newProject !== undefined || decideLabUse(facts, ['offer']) === 'create';
  const labs = await labRegistry.read(location.env);
  if (!labs.ok) return labs;
  const lab =
    needsLab && !isNamed
      ? await selectSeparate(unusedLabName(directories.realPath(dirname(path)), labs.value), query)
      : selected;
  if (!lab.ok) return lab;
  const created = await create();
  if (!created.ok) return created;
  const claimed = await claimLab(lab.value, query);
  if (!claimed.ok) return claimed;
  if (claimed.value === null && (await isTaken(lab.value, query)))
    return initProject(location, { ...project, create: () => Promise.resolve(ok(undefined)) });
  return ok(claimed.value !== null && lab.value.selectedBy === 'name' ? lab.value.name : null);
}
