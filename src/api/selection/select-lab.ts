// Selects a lab and its manifest. Selection writes nothing and never parses a manifest, so a broken or deleted file
// cannot redirect a command to another lab.
import { dirname, join, resolve } from 'node:path';
import { nearestName } from '../../core/base/text.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { labData } from '../../core/plan/discarded-data.ts';
import { instanceIdOf } from '../../core/state/origin.ts';
import { defaultLabName, isLabName } from '../../core/state/paths.ts';
import type { RegisteredLab } from '../../ports/labs.ts';
import { composeState, directories, labRegistry } from '../compose.ts';
import type { LabLocation, SelectedLab } from '../environment.ts';
import { uniqueLabName } from './lab-name.ts';
import {
  type Caller,
  decideOwnership,
  type OwnershipEvidence,
  isInPlace,
  type Ownership,
  readHistory,
} from './ownership.ts';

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
  const found = name === undefined ? selectByProject(labs.value, query) : selectByName(labs.value, name, query);
  if (!found.ok) return found;
  const { home, identity } = found.value;
  const project = currentProject(labs.value, found.value, query);
  const searched = [...searchPath(query.cwd, project), ...(name === undefined || project === null ? [] : [project])];
  return ok({
    name: found.value.name,
    home,
    project,
    identity,
    selectedBy: name === undefined ? 'directory' : 'name',
    manifest: query.file === null ? await findManifest(searched) : manifestArgument(labs.value, query),
  });
}

/** Applies the ownership rule. A lab without a project belongs to every caller. */
export async function ownershipOf(
  { name, home, project, identity = null }: Pick<SelectedLab, 'name' | 'home' | 'project' | 'identity'>,
  { env, cwd }: Pick<LabQuery, 'env' | 'cwd'>,
  caller: Caller,
  readEvidence = (): Promise<OwnershipEvidence> => localEvidence({ env, cwd, home }),
): Promise<Ownership> {
  if (name === null || project === null) return { kind: 'owner' };
  return decideOwnership({ directories, readEvidence }, { name, project, identity }, caller);
}

/** Contacts no server, so the data of a remote lab is unknown. */
async function localEvidence(location: LabLocation & { readonly home: string }): Promise<OwnershipEvidence> {
  const ports = composeState(location);
  if (!ports.ok) return { history: [], data: null };
  const read = await ports.value.store.read();
  const state = read.ok ? read.value : null;
  const data = state === null ? [] : labData(state);
  const isUnknown = !read.ok || (data.length === 0 && (await labRegistry.contents(location.home)) === 'data');
  return { history: await readHistory(ports.value.store, state), data: isUnknown ? null : data };
}

/** Reads all labs. If a lab has no recorded project, its history supplies the directory. */
export async function readLabs({ env, cwd }: Pick<LabQuery, 'env' | 'cwd'>): Promise<Result<readonly RegisteredLab[]>> {
  const labs = await labRegistry.read(env);
  if (!labs.ok) return labs;
  const complete = async (lab: RegisteredLab): Promise<RegisteredLab> =>
    lab.project === null ? { ...lab, project: await projectFromHistory({ env, cwd, home: lab.home }) } : lab;
  return ok(await Promise.all(labs.value.map(complete)));
}

/** Finds a lab by name. With `allowNew`, an unused name gives a lab without a project. */
export function selectByName(
  labs: readonly RegisteredLab[],
  name: string,
  { env, allowNew }: Pick<LabQuery, 'env' | 'allowNew'>,
): Result<RegisteredLab> {
  if (!isLabName(name)) {
    const rule = 'use 1 to 40 lower-case letters, digits and inner hyphens';
    return fail(failure('usage_error', { problem: `invalid lab name ${JSON.stringify(name)}; ${rule}` }));
  }
  const lab = labs.find((each) => each.name === name);
  if (lab !== undefined) return ok(lab);
  if (allowNew === true)
    return ok({ name, home: labRegistry.directoryOf(env, name), project: null, identity: null, priority: 0 });
  const names = labs.map((each) => each.name);
  return fail(failure('lab_unknown', { name, nearest: nearestName(name, names) }));
}

/** Returns the lab that a project directory selects, without considering its parents. */
export function labOfProject(labs: readonly RegisteredLab[], directory: string): RegisteredLab | undefined {
  return labsOfProject(labs, directory)[0];
}

/** The selected lab comes first, and the labs of an earlier directory at this path come last. */
export function labsOfProject(labs: readonly RegisteredLab[], directory: string): readonly RegisteredLab[] {
  const rank = (lab: RegisteredLab): number => Number(isInPlace(directories, lab));
  return labs
    .filter(({ project }) => project === directory)
    .sort((a, b) => rank(b) - rank(a) || b.priority - a.priority);
}

/** The labs that are still attached to an earlier path of the directory, with the selected lab first. */
export function labsBeforeMove(labs: readonly RegisteredLab[], directory: string): readonly RegisteredLab[] {
  const identity = directories.identity(directory);
  const oldPath = labs.find((lab) => lab.identity === identity && lab.project !== directory)?.project ?? null;
  if (identity === null || oldPath === null) return [];
  // Another project may have taken the old path.
  return labsOfProject(labs, oldPath).filter((lab) => lab.identity === identity || lab.identity === null);
}

/** A file system snapshot has the identity of its source, so a project has moved only if it has left its old path. */
export function hasMovedTo(labs: readonly RegisteredLab[], lab: RegisteredLab, directory: string): boolean {
  return !isInPlace(directories, lab) && labsBeforeMove(labs, directory).includes(lab);
}

/** Follows a move that is not recorded yet, if the command runs in the moved directory. */
function currentProject(labs: readonly RegisteredLab[], lab: RegisteredLab, query: LabQuery): string | null {
  if (isInPlace(directories, lab)) return lab.project;
  return enclosingDirectories(labs, query).find((directory) => hasMovedTo(labs, lab, directory)) ?? lab.project;
}

/** The directories around the manifest in `-f`, then those around the working directory, nearest first. */
export function enclosingDirectories(labs: readonly RegisteredLab[], query: LabQuery): readonly string[] {
  const manifest = manifestArgument(labs, query);
  const starts = [manifest === null ? null : dirname(manifest), query.cwd].filter((start) => start !== null);
  return starts.flatMap((start) => directories.ancestorsOf(directories.realPath(start)));
}

/** Never selects another project's lab. A project without a lab gets an unused name, which `up` registers. */
async function selectNearest(labs: readonly RegisteredLab[], query: LabQuery): Promise<Result<SelectedLab>> {
  const argument = manifestArgument(labs, query);
  const start = argument === null ? query.cwd : dirname(argument);
  if (start === null) return fail(failure('working_directory_gone', { wanted: 'the nearest manifest' }));
  const candidatesIn = (path: string): readonly RegisteredLab[] => [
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
  const manifest = query.file === null ? await findManifest([directory]) : argument;
  const [lab] = candidatesIn(directory);
  if (lab !== undefined) {
    const own = { name: lab.name, home: lab.home, identity: lab.identity, project: directory };
    const { kind } = await ownershipOf(own, query, { cwd: start, manifest });
    // Another project can claim the default lab while it is empty, so that lab stays guarded.
    const selectedBy = lab.name === defaultLabName ? 'directory' : 'name';
    if (kind === 'owner' || kind === 'checkout') return ok({ ...own, selectedBy, isNearest: true, manifest });
  }
  const name = uniqueLabName(directory, directories.identity(directory), labs);
  const home = labRegistry.directoryOf(query.env, name);
  return ok({ name, home, project: null, selectedBy: 'name', isNearest: true, manifest });
}

function selectByProject(labs: readonly RegisteredLab[], query: LabQuery): Result<RegisteredLab> {
  const named = labs.filter(({ name }) => name !== defaultLabName);
  for (const directory of enclosingDirectories(labs, query)) {
    const lab = labOfProject(labs, directory);
    const [moved, ...others] = labsBeforeMove(labs, directory);
    if (lab !== undefined && (moved === undefined || lab.identity === directories.identity(directory))) return ok(lab);
    if (moved === undefined) continue;
    // A project whose only lab is the default needs no `attach`.
    if (moved.name === defaultLabName && others.length === 0) return ok(moved);
    return fail(failure('project_moved', { name: moved.name, directory }));
  }
  // The deleted directory may have been the project of any lab.
  if (query.cwd === null && named.length > 0)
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
    (await findManifest(searchPath(query.cwd, null))) ??
    (await findManifest(searchPath(query.cwd, await projectFromHistory(query))));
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
async function shareGuests(labs: readonly { readonly home: string }[], { env, cwd }: LabQuery): Promise<boolean> {
  const ids: string[] = [];
  for (const { home } of labs) {
    const ports = composeState({ env, cwd, home });
    const state = ports.ok ? await ports.value.store.read() : ports;
    if (state.ok) ids.push(...Object.values(state.value?.nodes ?? {}).map(instanceIdOf));
  }
  return new Set(ids).size < ids.length;
}

async function findExistingLab(
  labs: readonly RegisteredLab[],
  name: string,
  query: LabQuery,
): Promise<RegisteredLab | undefined> {
  const nearest = name === nearestLab ? await selectNearest(labs, query) : null;
  const lab = labs.find((each) => each.name === (nearest?.ok === true ? nearest.value.name : name));
  // The default lab is listed before its first use.
  return lab?.project === null && (await labRegistry.contents(lab.home)) === 'nothing' ? undefined : lab;
}

/** Returns null for stdin and for a saved manifest in a lab directory, because neither is part of a project. */
function manifestArgument(labs: readonly RegisteredLab[], { file, cwd }: LabQuery): string | null {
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

async function findManifest(candidates: readonly string[]): Promise<string | null> {
  for (const directory of candidates) {
    const name = await directories.findManifest(directory);
    if (name !== null) return join(directory, name);
  }
  return null;
}

/** Prefers the manifest that last created a node, because another project may have started the nodes since. */
async function projectFromHistory(location: LabLocation): Promise<string | null> {
  const state = composeState(location);
  if (!state.ok) return null;
  const archive = await state.value.store.operations();
  const applied = (archive.ok ? archive.value.operations : []).flatMap(({ operation: { manifest, steps } }) =>
    manifest === null || manifest.path === '-' || isInDirectory(manifest.path, state.value.layout.home)
      ? []
      : [{ path: manifest.path, steps }],
  );
  const origin =
    applied.find(({ steps }) => steps.some(({ action }) => action.kind === 'create_root_disk')) ?? applied[0];
  return origin === undefined ? null : directories.realPath(dirname(origin.path));
}

/** True if the file, which need not exist, is in `directory` or below it. A symlinked file stays where the link is. */
export function isInDirectory(file: string, directory: string): boolean {
  return isAtOrBelow(dirname(file), directory);
}

export function isAtOrBelow(directory: string, ancestor: string): boolean {
  return directories.ancestorsOf(directories.realPath(directory)).includes(directories.realPath(ancestor));
}
