// Selects a lab and its manifest, and writes nothing. A manifest is parsed only in a project that has no lab, so a
// broken or deleted file cannot redirect a command from its lab to another.
import { dirname, resolve } from 'node:path';
import { nearestName } from '../../core/base/text.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { standingOf } from '../../core/plan/lab-use.ts';
import { instanceIdOf } from '../../core/state/origin.ts';
import { defaultLabName, isLabName } from '../../core/state/paths.ts';
import type { RegisteredLab } from '../../ports/labs.ts';
import { composeState, directories, labRegistry } from '../compose.ts';
import type { LabLocation, SelectedLab } from '../environment.ts';
import { gatherFacts, manifestDirectory, readState, workdirsOfLab } from './facts.ts';
import { uniqueLabName, unusedLabName } from './lab-name.ts';
import {
  findCheckoutManifest,
  firstManifest,
  isAtOrBelow,
  isInDirectory,
  isInPlace,
  projectsAround,
  readWorkdirs,
} from './project.ts';

type Labs = readonly RegisteredLab[];
type Candidate = RegisteredLab & Pick<SelectedLab, 'newProject'>;

/** In place of a name, selects the nearest manifest's own lab. */
export const nearestLab = '.';

export interface LabQuery extends Pick<LabLocation, 'env' | 'cwd' | 'home'> {
  /** The lab's name, or null to use PADDOCK_LAB or the project directory. */
  readonly lab: string | null;
  /** The manifest's path, `-` for stdin, or null. */
  readonly file: string | null;
  /** Accepts a name that no lab has yet. */
  readonly allowNew?: boolean;
  /** False if the caller reads no manifest, which can save reading the lab's history. */
  readonly needsManifest?: boolean;
}

/** Selects by lab directory, then by name, then by project directory, and otherwise selects the default lab. */
export async function selectLab(query: LabQuery): Promise<Result<SelectedLab>> {
  if (query.home !== null || query.env['PADDOCK_HOME'] !== undefined) return selectByHome(query);
  const labs = await readLabs(query);
  if (!labs.ok) return labs;
  const name = query.lab ?? query.env['PADDOCK_LAB'];
  if (name === nearestLab) return selectNearest(labs.value, query);
  const found = name === undefined ? await selectByProject(labs.value, query) : selectByName(labs.value, name, query);
  if (!found.ok) return found;
  const { priority: _priority, repository: _repository, ...lab }: Candidate = found.value;
  const project = currentProject(labs.value, found.value, query);
  const root = lab.newProject ?? project;
  const searched = [...searchPath(query.cwd, root), ...(name === undefined || project === null ? [] : [project])];
  const isUnused = name !== undefined && !labs.value.includes(found.value);
  const manifest =
    query.file === null
      ? ((await firstManifest(searched)) ?? (isUnused ? await findCheckoutManifest(query) : null))
      : manifestArgument(labs.value, query);
  return ok({ ...lab, project, selectedBy: name === undefined ? 'directory' : 'name', manifest });
}

/** Reads all labs. If a lab has no recorded project, its history supplies the directory. */
export async function readLabs({ env, cwd }: Pick<LabQuery, 'env' | 'cwd'>): Promise<Result<Labs>> {
  const labs = await labRegistry.read(env);
  if (!labs.ok) return labs;
  const complete = async (lab: RegisteredLab): Promise<RegisteredLab> =>
    lab.project === null ? { ...lab, project: await projectFromHistory({ env, cwd, home: lab.home }) } : lab;
  return ok(await Promise.all(labs.value.map(complete)));
}

/** Finds a lab by name. With `allowNew`, an unused name gives a lab without a project. */
export function selectByName(
  labs: Labs,
  name: string,
  { env, allowNew }: Pick<LabQuery, 'env' | 'allowNew'>,
): Result<RegisteredLab> {
  if (!isLabName(name)) {
    const rule = 'use 1 to 40 lower-case letters, digits and inner hyphens';
    return fail(failure('usage_error', { problem: `invalid lab name ${JSON.stringify(name)}; ${rule}` }));
  }
  const lab = labs.find((each) => each.name === name);
  if (lab !== undefined) return ok(lab);
  if (allowNew === true) return ok(unusedLab(name, env));
  const names = labs.map((each) => each.name);
  return fail(failure('lab_unknown', { name, nearest: nearestName(name, names) }));
}

function unusedLab(name: string, env: LabQuery['env']): RegisteredLab {
  return { name, home: labRegistry.directoryOf(env, name), project: null, identity: null, priority: 0 };
}

/** Returns the lab that a project directory selects, without considering its parents. */
export function labOfProject(labs: Labs, directory: string): RegisteredLab | undefined {
  return labsOfProject(labs, directory)[0];
}

/** The selected lab comes first, and the labs of an earlier directory at this path come last. */
export function labsOfProject(labs: Labs, directory: string): Labs {
  const rank = (lab: RegisteredLab): number => Number(isInPlace(lab));
  return labs
    .filter(({ project }) => project === directory)
    .sort((a, b) => rank(b) - rank(a) || b.priority - a.priority);
}

/** The labs that are still attached to an earlier path of the directory, with the selected lab first. */
export function labsBeforeMove(labs: Labs, directory: string): Labs {
  const identity = directories.identity(directory);
  const oldPath = labs.find((lab) => lab.identity === identity && lab.project !== directory)?.project ?? null;
  if (identity === null || oldPath === null) return [];
  // Another project may have taken the old path.
  return labsOfProject(labs, oldPath).filter((lab) => lab.identity === identity || lab.identity === null);
}

/** A file system snapshot has the identity of its source, so a project has moved only if it has left its old path. */
export function hasMovedTo(labs: Labs, lab: RegisteredLab, directory: string): boolean {
  return !isInPlace(lab) && labsBeforeMove(labs, directory).includes(lab);
}

/** Follows a move that is not recorded yet, if the command runs in the moved directory. */
function currentProject(labs: Labs, lab: RegisteredLab, query: LabQuery): string | null {
  if (isInPlace(lab)) return lab.project;
  return enclosingDirectories(labs, query).find((directory) => hasMovedTo(labs, lab, directory)) ?? lab.project;
}

/** The directories around the manifest in `-f`, then those around the working directory, nearest first. */
export function enclosingDirectories(labs: Labs, query: LabQuery): readonly string[] {
  const manifest = manifestArgument(labs, query);
  const starts = [manifest === null ? null : dirname(manifest), query.cwd].filter((start) => start !== null);
  return starts.flatMap((start) => directories.ancestorsOf(directories.realPath(start)));
}

/** Never selects another project's lab. A project without a lab gets an unused name, which `up` registers. */
async function selectNearest(labs: Labs, query: LabQuery): Promise<Result<SelectedLab>> {
  const argument = manifestArgument(labs, query);
  const start = argument === null ? query.cwd : dirname(argument);
  if (start === null) return fail(failure('working_directory_gone', { wanted: 'the nearest manifest' }));
  const candidatesIn = (path: string): Labs => [
    ...labsOfProject(labs, path).filter((lab) => lab.identity === directories.identity(path)),
    ...labsBeforeMove(labs, path).filter((lab) => hasMovedTo(labs, lab, path)),
    ...labsOfProject(labs, path),
  ];
  let directory = directories.realPath(start);
  for (const ancestor of query.file === null ? directories.ancestorsOf(directory) : []) {
    if (candidatesIn(ancestor).length === 0 && (await directories.findManifest(ancestor)) === null) continue;
    directory = ancestor;
    break;
  }
  let manifest = query.file === null ? await firstManifest([directory]) : argument;
  const [lab] = candidatesIn(directory);
  if (lab !== undefined) {
    const own = { name: lab.name, home: lab.home, identity: lab.identity, project: directory };
    const facts = await gatherFacts(own, { env: query.env, cwd: start, manifest });
    // Another project can claim the default lab while it is empty, so that lab stays guarded.
    const selectedBy = lab.name === defaultLabName ? 'directory' : 'name';
    const standing = standingOf(facts);
    if (['owner', 'nested', 'successor'].includes(standing))
      return ok({ ...own, selectedBy, isNearest: true, manifest });
    if (standing === 'stranger' && query.file === null)
      ({ directory, manifest } = facts.project ?? { directory, manifest });
  }
  const name = uniqueLabName(directory, directories.identity(directory), labs);
  return ok({
    name,
    home: unusedLab(name, query.env).home,
    project: null,
    selectedBy: 'name',
    isNearest: true,
    manifest,
  });
}

/** A project whose manifest has `workdir` never falls back to the lab of an enclosing project or to the default lab. */
async function selectByProject(labs: Labs, query: LabQuery): Promise<Result<Candidate>> {
  const { env, cwd } = query;
  const file = manifestArgument(labs, query);
  const recognize = (directory: string) => ({
    isRecorded: labOfProject(labs, directory) !== undefined || labsBeforeMove(labs, directory).length > 0,
  });
  const aroundFile = file === null ? [] : await projectsAround(dirname(file), query, recognize);
  const around = aroundFile.length > 0 || cwd === null ? aroundFile : await projectsAround(cwd, query, recognize);
  const start = file !== null && (aroundFile.length > 0 || around.length === 0) ? dirname(file) : cwd;
  const fallback = await selectEnclosing(labs, query);
  if (start === null) return fallback;
  const [nearest] = around;
  if (nearest !== undefined && recognize(nearest.directory).isRecorded) {
    if (!fallback.ok || isInPlace(fallback.value) || hasMovedTo(labs, fallback.value, nearest.directory))
      return fallback;
    if (standingOf(await gatherFacts(fallback.value, { env, cwd: start, manifest: null })) === 'owner') return fallback;
  }
  const separate = (newProject: string) => ok({ ...unusedLab(unusedLabName(newProject, labs), env), newProject });
  if ((await readWorkdirs(file)).length > 0)
    return separate(
      nearest === undefined || (nearest.manifest === null && nearest.mark !== 'record')
        ? directories.realPath(start)
        : nearest.directory,
    );
  // A submodule belongs to the project whose share contains it.
  const holder = around.at(-1);
  const isUnserved = holder !== undefined && (holder === nearest || !recognize(holder.directory).isRecorded);
  const workdirs = isUnserved ? await readWorkdirs(holder.manifest) : [];
  if (isUnserved && workdirs.some((share) => holder === nearest || isAtOrBelow(start, share)))
    return separate(holder.directory);
  const sharing =
    (nearest?.manifest ?? null) === null && file === null ? await findSharingLab(labs, { env, cwd: start }) : undefined;
  return sharing === undefined ? fallback : ok(sharing);
}

/** The main lab of the only project that has the directory in a share with `workdir`. */
async function findSharingLab(
  labs: Labs,
  { env, cwd }: Pick<LabQuery, 'env'> & { cwd: string },
): Promise<RegisteredLab | undefined> {
  const sharing: RegisteredLab[] = [];
  for (const lab of labs.filter((each) => labOfProject(labs, each.project ?? '') === each)) {
    const workdirs = await workdirsOfLab(lab, await readState(lab.home, env));
    if (!workdirs.some((share) => isAtOrBelow(cwd, share))) continue;
    if ((await gatherFacts(lab, { env, cwd, manifest: null })).caller === 'own') sharing.push(lab);
  }
  return sharing.length === 1 ? sharing[0] : undefined;
}

async function selectEnclosing(labs: Labs, query: LabQuery): Promise<Result<RegisteredLab>> {
  for (const directory of enclosingDirectories(labs, query)) {
    const lab = labOfProject(labs, directory);
    const [moved, ...others] = labsBeforeMove(labs, directory);
    if (lab !== undefined && (moved === undefined || lab.identity === directories.identity(directory))) return ok(lab);
    if (moved === undefined) continue;
    // A project needs no `attach` if its only lab is the default lab or works in the checkout.
    const workdirs = await workdirsOfLab({ ...moved, project: directory }, await readState(moved.home, query.env));
    if (others.length === 0 && (moved.name === defaultLabName || workdirs.length > 0)) return ok(moved);
    return fail(failure('project_moved', { name: moved.name, directory }));
  }
  // The deleted directory may have been the project of any lab.
  if (query.cwd === null && labs.some(({ name }) => name !== defaultLabName))
    return fail(failure('usage_error', { problem: 'the working directory no longer exists; select a lab with --lab' }));
  return selectByName(labs, defaultLabName, query);
}

async function selectByHome(query: LabQuery): Promise<Result<SelectedLab>> {
  const state = composeState(query);
  if (!state.ok) return state;
  const { home, name = null } = state.value.layout;
  const ignored = await findIgnoredName({ name, home }, query);
  const lab = { name, home, project: null, selectedBy: 'home', ...(ignored && { ignored }) } as const;
  if (query.file !== null || query.needsManifest === false)
    return ok({ ...lab, manifest: manifestArgument([], query) });
  // Reading the history is slow, so try the working directory first.
  const manifest =
    (await firstManifest(searchPath(query.cwd, null))) ??
    (await firstManifest(searchPath(query.cwd, await projectFromHistory(query))));
  return ok({ ...lab, manifest });
}

/** PADDOCK_LAB is only a default, so it counts only against PADDOCK_HOME, and only if its lab exists. */
async function findIgnoredName(
  selected: Pick<SelectedLab, 'name' | 'home'>,
  query: LabQuery,
): Promise<SelectedLab['ignored']> {
  const name = query.lab ?? query.env['PADDOCK_LAB'];
  if (name === undefined || name === selected.name) return undefined;
  const nameFrom = query.lab === null ? 'PADDOCK_LAB' : '--lab';
  const homeFrom = query.home === null ? 'PADDOCK_HOME' : '--home';
  const ignored = { name, nameFrom, home: selected.home, homeFrom, selectsOriginal: false } as const;
  const read = query.home === null ? await readLabs(query) : null;
  const labs = read?.ok === true ? read.value : [];
  const named = await findExistingLab(labs, name, query);
  if (named === undefined || named.name === selected.name) return query.lab === null ? undefined : ignored;
  const project = labs.find((lab) => lab.name === selected.name)?.project ?? null;
  if (project === null || labOfProject(labs, project)?.name !== selected.name) return ignored;
  // A clone has no project if its source was selected by its lab directory.
  const selectsOriginal =
    named.project === null ? await shareGuests([named, selected], query) : named.project === project;
  return { ...ignored, selectsOriginal };
}

/** A copied guest keeps the instance ID of its source. */
async function shareGuests(labs: readonly { readonly home: string }[], { env }: LabQuery): Promise<boolean> {
  const states = await Promise.all(labs.map(({ home }) => readState(home, env)));
  const ids = states.flatMap((state) => Object.values(state?.nodes ?? {}).map(instanceIdOf));
  return new Set(ids).size < ids.length;
}

async function findExistingLab(labs: Labs, name: string, query: LabQuery): Promise<RegisteredLab | undefined> {
  const nearest = name === nearestLab ? await selectNearest(labs, query) : null;
  const lab = labs.find((each) => each.name === (nearest?.ok === true ? nearest.value.name : name));
  // The default lab is listed before its first use.
  return lab?.project === null && (await labRegistry.contents(lab.home)) === 'nothing' ? undefined : lab;
}

/** Returns null for stdin and for a saved manifest in a lab directory, because neither is part of a project. */
function manifestArgument(labs: Labs, { file, cwd }: LabQuery): string | null {
  if (file === null || file === '-') return null;
  const path = resolve(cwd ?? '/', file);
  return labs.some(({ home }) => isInDirectory(path, home)) ? null : path;
}

/** The working directory and, inside the project, its parents up to the project directory. */
function searchPath(cwd: string | null, project: string | null): readonly string[] {
  if (cwd === null) return [];
  const parents = directories.ancestorsOf(directories.realPath(cwd)).slice(1);
  return [cwd, ...parents.slice(0, project === null ? 0 : parents.indexOf(project) + 1)];
}

/** Prefers the manifest that last created a node, because another project may have started the nodes since. */
async function projectFromHistory(location: LabLocation): Promise<string | null> {
  const state = composeState(location);
  if (!state.ok) return null;
  const archive = await state.value.store.operations();
  const applied = (archive.ok ? archive.value.operations : [])
    .map(({ operation }) => operation)
    .filter((each) => !isAtOrBelow(manifestDirectory(each) ?? state.value.layout.home, state.value.layout.home));
  const origin =
    applied.find(({ steps }) => steps.some(({ action }) => action.kind === 'create_root_disk')) ?? applied[0];
  return origin === undefined ? null : manifestDirectory(origin);
}
