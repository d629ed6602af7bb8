// Gathers the facts from which `decideLabUse` decides. It only reads, and treats doubt as another project's lab.
import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Uuid } from '../../core/base/primitives.ts';
import { findCreation, labData } from '../../core/plan/discarded-data.ts';
import type { LabFacts } from '../../core/plan/lab-use.ts';
import type { LabState, Operation } from '../../core/state/model.ts';
import { defaultLabName } from '../../core/state/paths.ts';
import type { Directories } from '../../ports/labs.ts';
import type { StateStore } from '../../ports/state.ts';
import { composeState, directories, labRegistry, userHome } from '../compose-state.ts';
import type { LabLocation, SelectedLab } from '../environment.ts';
import {
  currentDirectory,
  findCheckout,
  isAtOrBelow,
  isInDirectory,
  isInPlace,
  type Project,
  areNested,
  firstManifest,
  projectsAround,
  readWorkdirs,
  workdirsOf,
} from './project.ts';

export interface Caller extends Pick<LabLocation, 'env' | 'cwd'> {
  /** The manifest that the command reads. It decides only if the working directory is outside every project. */
  readonly manifest: string | null;
  /** `-f` has named that manifest. */
  readonly hasFile?: boolean;
  /** The working directory is a project, even if it has no manifest yet. */
  readonly startsProject?: boolean;
}

/** Defaults to the lab on this machine and all of its data. The data of a remote lab is unknown. */
export interface Evidence {
  readonly store?: Pick<StateStore, 'operations'> | undefined;
  readonly state?: LabState | null;
  readonly data?: readonly Uuid[];
  readonly directories?: Directories;
  /** The history is slow to read, and only tells the callers apart that may all read the lab. */
  readonly skipsHistory?: boolean;
}

/** `project` is the caller's, if it is another project. */
export type Facts = LabFacts & { readonly project?: Project };

type Lab = Pick<SelectedLab, 'name' | 'home' | 'project' | 'identity'>;

interface Inquiry extends Pick<LabLocation, 'env'>, Pick<Directories, 'createdAtMs'> {
  readonly owner: Lab & { readonly project: string; readonly identity: string | null };
  /** Newest first. */
  readonly history: readonly Operation[];
  /** The operations that created the data. Undefined stands for one that is not in the history. */
  readonly creations: readonly (Operation | undefined)[];
}

/** A lab without `selectedBy` counts as selected by the caller's directory. */
export async function gatherFacts(
  lab: Lab & Partial<SelectedLab>,
  caller: Caller,
  given: Evidence = {},
): Promise<Facts> {
  const { ignored, selectedBy = 'directory' } = lab;
  const { env, cwd, manifest } = caller;
  if (ignored?.selectsOriginal === true) return { caller: 'own', overrides: 'clone' };
  if (ignored?.nameFrom === '--lab') return { caller: 'own', overrides: 'option' };
  if (selectedBy !== 'directory' || lab.project === null) return { caller: 'own', isNew: lab.newProject !== undefined };
  const owner = { ...lab, project: lab.project, identity: lab.identity ?? null };
  const isOwner = (directory: string | undefined): boolean => directory === owner.project && isInPlace(owner);
  if (cwd !== null && isOwner(directories.realPath(cwd))) return { caller: 'own' };
  const { state, ...past } = await readEvidence(lab, env, given);
  const inquiry = { env, owner, ...past, createdAtMs: (given.directories ?? directories).createdAtMs };
  const around = await projectsOfCaller(inquiry, cwd);
  if (caller.startsProject !== true && isOwner(around[0]?.directory)) return { caller: 'own' };

  const workdirs = await workdirsOfLab(lab, state);
  const checkout = findCheckout(caller);
  const isHomeLab = owner.project === directories.realPath(userHome(env));
  const isCaptured = isHomeLab && checkout !== null && isAtOrBelow(checkout, owner.project);
  const isExclusive = isCaptured || workdirs.length > 0;
  const isBelowOwner = cwd !== null && !isCaptured && isAtOrBelow(cwd, owner.project);
  const holder = around.find((each) => each.manifest !== null && !isOwner(each.directory))?.directory ?? null;
  const holdsCaller = (share: string): boolean =>
    cwd !== null && isAtOrBelow(cwd, share) && (holder === null || !isAtOrBelow(holder, share));
  const mayShare = caller.startsProject !== true && !isCaptured && isInPlace(owner);
  if (mayShare && (await isInShare(inquiry, workdirs, { holdsCaller, isBelowOwner })))
    return { caller: 'own', isNested: around[0]?.mark === 'repository' && isBelowOwner };

  const start = caller.startsProject === true ? cwd : null;
  const nearest = (projects: readonly Project[]) => (isExclusive ? projects[0] : withoutGitRoots(inquiry, projects));
  const source = nearest(await projectsOfCaller(inquiry, manifest && dirname(manifest)));
  const project =
    projectAt(start, manifest) ?? nearest(around) ?? source ?? projectAt(manifest && dirname(manifest), manifest);
  if (isOwner(project?.directory)) return { caller: 'own' };
  const isEmpty = (await labRegistry.contents(lab.home)) === 'nothing';
  if (project === undefined) {
    if (checkout === null || isBelowOwner || isAtOrBelow(owner.project, checkout)) return { caller: 'none' };
    return { caller: 'repository', project: { directory: checkout, manifest: null, mark: 'repository' }, isEmpty };
  }
  const isOwnersFile = manifest !== null && isInPlace(owner) && isInDirectory(manifest, owner.project);
  return {
    ...{ caller: 'other', project, isExclusive, isEmpty, isBelowOwner },
    isAbandoned: lab.name === defaultLabName && isEmpty && (await directories.findManifest(owner.project)) === null,
    isOwnerDeleted: currentDirectory(owner) === null,
    hasOwnersPath: project.directory === owner.project,
    isNewCheckout: !isInPlace(owner) && (await (isExclusive ? isNewClone : hasOwnersManifest)(inquiry, project)),
    hasCreatedData: isInPlace(owner) && (await hasCreatedData(inquiry, project)),
    usesOwnersManifest: caller.hasFile === true && isOwnersFile && (!isExclusive || isOwner(source?.directory)),
  };
}

export async function readState(home: string, env: LabLocation['env']): Promise<LabState | null | undefined> {
  const ports = composeState({ env, cwd: null, home });
  const read = ports.ok ? await ports.value.store.read() : ports;
  return read.ok ? read.value : undefined;
}

/** Without applied nodes, the project's manifest decides. An empty default lab is free for the next project. */
export async function workdirsOfLab({ name, home, project }: Lab, state?: LabState | null): Promise<readonly string[]> {
  const applied = Object.values(state?.lab?.applied ?? {});
  const isFree = name === defaultLabName && (await labRegistry.contents(home)) !== 'data';
  if (isFree || project === null) return [];
  return applied.length > 0 ? workdirsOf(applied) : readWorkdirs(await firstManifest([project]));
}

async function readEvidence({ home }: Lab, env: LabLocation['env'], given: Evidence) {
  const local = composeState({ env, cwd: null, home });
  const state = given.state === undefined ? await readState(home, env) : given.state;
  const store = given.store ?? (local.ok ? local.value.store : undefined);
  const archive = given.skipsHistory === true ? undefined : await store?.operations();
  const finished = (archive?.ok === true ? archive.value.operations : []).map(({ operation }) => operation);
  const history = state?.operation ? [state.operation, ...finished] : finished;
  const data = given.data ?? (state ? labData(state) : []);
  const isUnknown = given.data === undefined && data.length === 0 && (await labRegistry.contents(home)) === 'data';
  const creations = state === undefined || isUnknown ? [undefined] : data.map((uuid) => findCreation(history, uuid));
  return { state, history, creations: [...new Set(creations)] };
}

function projectAt(directory: string | null, manifest: string | null): Project | undefined {
  return directory === null ? undefined : { directory: directories.realPath(directory), manifest, mark: 'manifest' };
}

/** A manifest also marks a project under a name that the lab has used. */
async function projectsOfCaller({ env, owner, history }: Inquiry, start: string | null): Promise<readonly Project[]> {
  if (start === null) return [];
  const usedNames = [...new Set(history.flatMap((each) => manifestPath(each) ?? []).map((path) => basename(path)))];
  const namesIn = (directory: string): string[] => usedNames.filter((name) => existsSync(join(directory, name)));
  const isInOwner = isAtOrBelow(start, owner.project) && isInPlace(owner);
  return projectsAround(start, { env }, (directory) => ({
    // The owner may keep further manifests in subdirectories. A worktree repeats those of the top directory.
    manifestName: namesIn(directory).find((name) => !isInOwner || namesIn(owner.project).includes(name)),
    // Only the default lab serves directories outside every project.
    isRecorded: directory === owner.project && (isInOwner || owner.name !== defaultLabName),
  }));
}

/** Scripts use a lab without `workdir` from any repository, and from a Vagrantfile's directory within its project. */
function withoutGitRoots({ owner }: Inquiry, projects: readonly Project[]): Project | undefined {
  const isInOwner = (directory: string): boolean => isInPlace(owner) && isAtOrBelow(directory, owner.project);
  return projects.find(
    ({ mark, directory }) => mark !== 'repository' && !(mark === 'vagrantfile' && isInOwner(directory)),
  );
}

/** After a move, the nodes keep the old path of a share, which another directory may have taken. The manifest decides then. */
async function isInShare(
  { owner, history }: Inquiry,
  workdirs: readonly string[],
  { holdsCaller, isBelowOwner }: { readonly holdsCaller: (share: string) => boolean; readonly isBelowOwner: boolean },
): Promise<boolean> {
  const shares = workdirs.filter(holdsCaller);
  if (shares.some((share) => areNested(share, owner.project))) return true;
  if (shares.length === 0 && (workdirs.length === 0 || !isBelowOwner)) return false;
  const [last] = history.flatMap((each) => manifestPath(each) ?? []);
  const name = last === undefined ? await directories.findManifest(owner.project) : basename(last);
  return (await readWorkdirs(name && join(owner.project, name))).some(holdsCaller);
}

/** Generated manifests are all alike, so only the repository shows that a checkout is the same project. */
async function isNewClone({ env, owner }: Inquiry, { directory }: Project): Promise<boolean> {
  const labs = directory === owner.project ? await labRegistry.read(env) : null;
  const recorded = labs?.ok === true ? (labs.value.find(({ name }) => name === owner.name)?.repository ?? []) : [];
  return recorded.length > 0 && (await directories.repositoryMarks(directory)).some((mark) => recorded.includes(mark));
}

async function hasOwnersManifest(inquiry: Inquiry, { directory, manifest }: Project): Promise<boolean> {
  const { owner, history, creations } = inquiry;
  if (manifest === null) return false;
  const createdAtMs = inquiry.createdAtMs(directory);
  const renamedAtMs = owner.identity === null ? null : directories.renamedAtMs(owner.project, owner.identity);
  // The owner still exists under a new name. Neither an older copy nor a directory at its old path takes its lab.
  if (renamedAtMs !== null && (directory === owner.project || (createdAtMs ?? 0) < renamedAtMs)) return false;
  const sha256 = await directories.manifestDigest(manifest);
  // The caller's own commands are in the history too, and prove nothing.
  const earlier = history.filter((each) => createdAtMs === null || Date.parse(each.startedAt) < createdAtMs);
  return creations.every((creation) => {
    const origins = [owner.project, creation && manifestDirectory(creation)];
    const later = earlier.filter(
      (each) => each.startedAt >= (creation?.startedAt ?? '') && origins.includes(manifestDirectory(each) ?? ''),
    );
    return [creation, ...later].some((each) => each?.manifest?.sha256 === sha256);
  });
}

async function hasCreatedData(inquiry: Inquiry, { directory }: Project): Promise<boolean> {
  for (const creation of inquiry.creations) {
    if (creation?.workingDirectory === undefined || manifestDirectory(creation) !== inquiry.owner.project) return false;
    if (Date.parse(creation.startedAt) < (inquiry.createdAtMs(directory) ?? 0)) return false;
    const projects = await projectsOfCaller(inquiry, creation.workingDirectory);
    if (withoutGitRoots(inquiry, projects)?.directory !== directory) return false;
  }
  return inquiry.creations.length > 0;
}

function manifestPath({ manifest }: Operation): string | null {
  return manifest === null || manifest.path === '-' ? null : manifest.path;
}

export function manifestDirectory(operation: Operation): string | null {
  const path = manifestPath(operation);
  return path === null ? null : directories.realPath(dirname(path));
}
