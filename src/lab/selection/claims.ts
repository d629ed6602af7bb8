// Gives a lab to a project, and releases it again.
import { dirname, relative } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { directories, labRegistry } from '../compose-state.ts';
import type { Env, SelectedLab } from '../environment.ts';
import { findCheckout, findProject } from './project.ts';
import { isInPlace, Labs, readLabs } from './records.ts';

/** Records a lab that is new. Null if another command has taken the name first. */
export async function registerLab(labs: Labs, lab: SelectedLab): Promise<Result<SelectedLab | null>> {
  const { name, newProject: project } = lab;
  if (name === null || project === undefined) return ok(lab);
  const main = labs.mainOf(project);
  const isMain = main === undefined || (await labRegistry.contents(main.home)) === 'nothing';
  const added = await labRegistry.add(labs.env, labs.newRecord(name, project, { isMain }));
  return added.ok ? ok(added.value ? { ...lab, project, identity: directories.identity(project) } : null) : added;
}

/** Two projects that choose the same name must not fill one lab. Another checkout of the lab's project may use it. */
export function requireClaimable(labs: Labs, lab: SelectedLab): Result<void> {
  const { name, manifest, project: owner } = lab;
  const cwd = manifest && directories.realPath(dirname(manifest));
  if (name === null || owner === null || cwd === null || cwd === owner) return ok(undefined);
  const place = relative(findCheckout({ env: labs.env, cwd }) ?? cwd, cwd);
  // Generated manifests are all alike, so only the repository shows that two checkouts are of the same project.
  const marks = isInPlace(lab) ? directories.repositoryMarks(owner) : labs.named(name).repository;
  const isSameRepository = directories.repositoryMarks(cwd).some((mark) => marks?.includes(mark));
  if (owner.endsWith(place) && isSameRepository) return ok(undefined);
  return fail(failure('lab_name_taken', { name, owner, isOwnerGone: !isInPlace(lab) }));
}

/** Precedes the first connection, so that a repeated `up` cannot create a local lab after that connection has failed. */
export async function rememberServer(lab: SelectedLab): Promise<Result<SelectedLab>> {
  if (lab.remote?.isRecorded !== false) return ok(lab);
  const { server, name } = lab.remote;
  const written = await labRegistry.writeRemote(lab.home, { server, name, inUse: false });
  return written.ok ? ok({ ...lab, remote: { ...lab.remote, isRecorded: true } }) : written;
}

/** A record may be older than the first commit, a move of the repository, or this release. Best effort. */
export async function completeRecords(labs: Labs, { project }: SelectedLab): Promise<void> {
  if (project === null || findCheckout({ env: labs.env, cwd: project }) === null) return;
  const worktree = await directories.worktreeMarks(project);
  for (const lab of labs.at(project).filter(isInPlace))
    if (!lab.repository?.length || !isDeepStrictEqual(lab.worktree, worktree)) await labs.write([{ ...lab, project }]);
}

/**
 * Deletes the record of a lab that has nothing left, and returns whether it has. With `ifSafe`, a record stays if it
 * alone keeps its directory out of an enclosing project, whose lab a repeated `purge` would delete.
 */
export async function releaseLab(env: Env, name: string, { ifSafe = false } = {}): Promise<Result<boolean>> {
  const labs = await readLabs(env);
  if (!labs.ok) return labs;
  const lab = labs.value.named(name);
  const remaining = labs.value.all.filter((each) => each !== lab);
  const others = new Labs(env, remaining);
  const next = ifSafe && lab.project && isInPlace(lab) ? await findProject(lab.project, others) : null;
  if (next !== lab.project && others.mainOf(next) !== undefined) return ok(false);
  const kept = await labs.value.keepOthersSecondary(lab);
  const removed = kept.ok ? await labRegistry.remove(env, name) : kept;
  return removed.ok ? ok(true) : removed;
}
