// Selects a lab and its manifest by the rule in docs/labs.md, and writes nothing.
import { dirname, resolve } from 'node:path';
import { isAtOrBelow } from '../../core/base/paths.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { noLabName } from '../../core/state/paths.ts';
import { composeState, directories } from '../compose-state.ts';
import { labAt, type LabLocation, type OpenedLab, type SelectedLab } from '../environment.ts';
import { unusedLabName } from './lab-name.ts';
import { firstManifest, otherRepository, projectOfCall } from './project.ts';
import { isInPlace, type KnownLab, Labs, projectFromHistory, readLabs } from './records.ts';

export interface LabQuery extends Pick<LabLocation, 'env' | 'cwd' | 'home'> {
  /** The lab's name, `.` for the project's lab, or null to use PADDOCK_LAB or the project's lab. */
  readonly lab: string | null;
  /** The manifest's path, `-` for stdin, or null. */
  readonly file: string | null;
  /** Takes the place of the search for the project. */
  readonly opened?: OpenedLab | undefined;
  /** Accepts a name that no lab has yet. */
  readonly allowNew?: boolean;
  /** False if the caller reads no manifest, which can save reading the lab's history. */
  readonly needsManifest?: boolean;
}

/** `labs` is empty if a lab directory has selected the lab. */
export async function selectLab(query: LabQuery): Promise<Result<{ lab: SelectedLab; labs: Labs }>> {
  const { env, cwd, file } = query;
  const given = query.lab ?? env['PADDOCK_LAB'] ?? '.';
  const path = file === null || file === '-' ? null : resolve(cwd ?? '/', file);
  if (query.home !== null || env['PADDOCK_HOME'] !== undefined) {
    const lab = await selectByHome(query, given, path);
    return lab.ok ? ok({ lab: lab.value, labs: new Labs(env, []) }) : lab;
  }
  const read = await readLabs(env, [path && dirname(path), cwd]);
  if (!read.ok) return read;
  const labs = read.value;
  const named = given === '.' ? ok(null) : labs.select(given, query);
  if (!named.ok) return named;
  // A saved manifest in a lab directory is part of no project.
  const own = labs.all.some((lab) => path && isAtOrBelow(path, lab.home)) ? null : path;
  const directory = named.value?.project ?? query.opened?.project ?? (await projectOfCall(labs, query, own));
  const lab = named.value ?? (directory === null ? null : await labOfProject(labs, directory, query));
  if (lab === null) return ok({ labs, lab: { ...labAt(labs.named(noLabName).home), selectedBy: 'nothing' } });
  const { name, home, project, identity } = lab;
  // Another project may have taken the path of a named lab's project.
  const isReplaced = named.value !== null && project !== null && !isInPlace(lab);
  const manifest = file === null ? await firstManifest([cwd, isReplaced ? null : directory]) : own;
  const selectedBy = named.value === null ? 'directory' : 'name';
  const claim = project === null && directory !== null && { newProject: directory };
  const fromRepository = query.opened ? query.opened.fromRepository : otherRepository(directory, query, own);
  return ok({ labs, lab: { name, home, project, identity, selectedBy, manifest, fromRepository, ...claim } });
}

/** A project without a main lab gets an unused name, which `up` registers. */
async function labOfProject(labs: Labs, project: string, { opened }: LabQuery): Promise<KnownLab> {
  // A session keeps its lab's name after a purge, unless another lab has taken it.
  const kept = opened?.name ? labs.named(opened.name) : undefined;
  const isOwn = kept?.identity ? kept.identity === opened?.identity : kept?.project === project;
  const own = kept && (isOwn || !labs.all.includes(kept)) ? kept : labs.mainOf(project);
  return own ?? labs.named(await unusedLabName(project, labs.all));
}

async function selectByHome(query: LabQuery, given: string, path: string | null): Promise<Result<SelectedLab>> {
  const { env, cwd, file } = query;
  const state = composeState(query);
  if (!state.ok) return state;
  const { home, name = null } = state.value.layout;
  const nameFrom = query.lab === null ? 'PADDOCK_LAB' : '--lab';
  const homeFrom = query.home === null ? 'PADDOCK_HOME' : '--home';
  if (given !== name && (given !== '.' || nameFrom === '--lab'))
    return fail(failure('lab_ambiguous', { name: given, nameFrom, home, homeFrom }));
  const lab = { ...labAt(home), name, manifest: path };
  if (file !== null || cwd === null || query.needsManifest === false) return ok(lab);
  const manifest = await firstManifest([cwd]);
  // Reading the history is slow, so the working directory comes first.
  const project = manifest === null ? await projectFromHistory(home, env) : null;
  const isInProject = project !== null && isAtOrBelow(directories.realPath(cwd), project);
  return ok({ ...lab, manifest: isInProject ? await firstManifest([project]) : manifest });
}
