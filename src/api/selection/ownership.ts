// The rule that decides whether a lab belongs to the caller. It only reads, and treats doubt as another project's lab.
import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Uuid } from '../../core/base/primitives.ts';
import { findCreation } from '../../core/plan/discarded-data.ts';
import type { LabState, Operation } from '../../core/state/model.ts';
import { defaultLabName } from '../../core/state/paths.ts';
import type { Directories, RegisteredLab } from '../../ports/labs.ts';
import type { StateStore } from '../../ports/state.ts';
import { vagrantfileNameIn } from './conversion-hint.ts';

/** The recorded project of a lab. */
export interface Owner extends Pick<RegisteredLab, 'name' | 'identity'> {
  readonly project: string;
}

export interface OwnershipEvidence {
  /** Newest first. */
  readonly history: readonly Operation[];
  /** The instances and disks in question, or null if they are unknown. */
  readonly data: readonly Uuid[] | null;
}

export interface Caller {
  readonly cwd: string | null;
  /** The manifest that the command reads. It decides only if the working directory is outside every project. */
  readonly manifest: string | null;
  /** The working directory is a project, even if it has no manifest yet. */
  readonly startsProject?: boolean;
}

interface Project {
  readonly directory: string;
  readonly manifest: string | null;
}

/**
 * - `checkout`: the project has the owner's manifest, and the owner's directory is gone.
 * - `creator`: the project created the data, by naming the owner's manifest with `-f`.
 * - `foreign`: any other project. It may not discard data or change disks without selecting the lab.
 */
export type Ownership =
  | { readonly kind: 'owner' }
  | { readonly kind: 'outside' }
  | ({ readonly kind: 'checkout' | 'creator' | 'foreign' } & Project);

interface Inquiry extends OwnershipEvidence {
  readonly directories: Directories;
  readonly owner: Owner;
}

/** Classifies the caller's project. Reads no evidence in the owner's directory, because the history is slow to read. */
export async function decideOwnership(
  {
    directories,
    readEvidence,
  }: { readonly directories: Directories; readonly readEvidence: () => Promise<OwnershipEvidence> },
  owner: Owner,
  caller: Caller,
): Promise<Ownership> {
  const isOwner = (directory: string): boolean => directory === owner.project && isInPlace(directories, owner);
  if (caller.cwd !== null && isOwner(directories.realPath(caller.cwd))) return { kind: 'owner' };
  const inquiry = { directories, owner, ...(await readEvidence()) };
  const project = await projectOfCaller(inquiry, caller);
  if (project === null) return { kind: 'outside' };
  if (isOwner(project.directory)) return { kind: 'owner' };
  if (await isNewCheckout(inquiry, project)) return { kind: 'checkout', ...project };
  return { kind: (await isCreator(inquiry, project)) ? 'creator' : 'foreign', ...project };
}

/** True if the recorded path still leads to the recorded directory, and not to another that has taken its place. */
export function isInPlace(
  directories: Directories,
  { project, identity }: Pick<RegisteredLab, 'project' | 'identity'>,
): boolean {
  if (project === null) return false;
  return identity === null ? existsSync(project) : directories.identity(project) === identity;
}

/** Follows a rename within the parent directory. Null if the project was deleted or has moved elsewhere. */
export function currentDirectory(
  directories: Directories,
  { project, identity }: Pick<RegisteredLab, 'project' | 'identity'>,
): string | null {
  if (isInPlace(directories, { project, identity })) return project;
  return project === null || identity === null ? null : directories.renamedTo(project, identity);
}

/** Includes an interrupted operation, which is still open. */
export async function readHistory(
  store: Pick<StateStore, 'operations'>,
  state: LabState | null,
): Promise<readonly Operation[]> {
  const archive = await store.operations();
  const finished = (archive.ok ? archive.value.operations : []).map(({ operation }) => operation);
  return state?.operation ? [state.operation, ...finished] : finished;
}

async function projectOfCaller(inquiry: Inquiry, { cwd, manifest, startsProject }: Caller): Promise<Project | null> {
  const { realPath } = inquiry.directories;
  if (cwd !== null && startsProject === true) return { directory: realPath(cwd), manifest };
  const project = cwd === null ? null : await nearestProject(inquiry, cwd);
  if (project !== null || manifest === null) return project;
  return (await nearestProject(inquiry, dirname(manifest))) ?? { directory: realPath(dirname(manifest)), manifest };
}

/** A manifest marks a project, also under a name that the lab has used. So does a Vagrantfile outside the owner. */
async function nearestProject({ directories, owner, history }: Inquiry, start: string): Promise<Project | null> {
  const usedNames = [...new Set(history.flatMap((each) => manifestPath(each) ?? []).map((path) => basename(path)))];
  const namesIn = (directory: string): string[] => usedNames.filter((name) => existsSync(join(directory, name)));
  const ancestors = directories.ancestorsOf(directories.realPath(start));
  const isInOwner = ancestors.includes(owner.project) && isInPlace(directories, owner);
  for (const directory of ancestors) {
    // The owner may keep further manifests in subdirectories. A worktree repeats those of the top directory.
    const used = namesIn(directory).find((name) => !isInOwner || namesIn(owner.project).includes(name));
    const name = used ?? (await directories.findManifest(directory));
    if (name !== null) return { directory, manifest: join(directory, name) };
    // Only the default lab serves directories outside every project.
    if (directory === owner.project && (isInOwner || owner.name !== defaultLabName))
      return { directory, manifest: null };
    if (!isInOwner && vagrantfileNameIn(directory) !== undefined) return { directory, manifest: null };
  }
  return null;
}

async function isNewCheckout(inquiry: Inquiry, { directory, manifest }: Project): Promise<boolean> {
  const { directories, owner, history } = inquiry;
  if (isInPlace(directories, owner) || manifest === null) return false;
  const createdAtMs = directories.createdAtMs(directory);
  const renamedAtMs = owner.identity === null ? null : directories.renamedAtMs(owner.project, owner.identity);
  // The owner still exists under a new name. Neither an older copy nor a directory at its old path takes its lab.
  if (renamedAtMs !== null && (directory === owner.project || (createdAtMs ?? 0) < renamedAtMs)) return false;
  const sha256 = await directories.manifestDigest(manifest);
  // The caller's own commands are in the history too, and prove nothing.
  const earlier = history.filter((each) => createdAtMs === null || Date.parse(each.startedAt) < createdAtMs);
  return creationsOf(inquiry).every((creation) => {
    if (creation?.manifest?.sha256 === sha256) return true;
    const origins = [owner.project, creation && manifestDirectory(inquiry, creation)];
    return earlier.some(
      (each) =>
        each.manifest?.sha256 === sha256 &&
        each.startedAt >= (creation?.startedAt ?? '') &&
        origins.includes(manifestDirectory(inquiry, each) ?? ''),
    );
  });
}

async function isCreator(inquiry: Inquiry, { directory }: Project): Promise<boolean> {
  const { directories, owner } = inquiry;
  if (!isInPlace(directories, owner)) return false;
  const creations = creationsOf(inquiry);
  for (const creation of creations) {
    if (creation?.workingDirectory === undefined || manifestDirectory(inquiry, creation) !== owner.project)
      return false;
    if (Date.parse(creation.startedAt) < (directories.createdAtMs(directory) ?? 0)) return false;
    if ((await nearestProject(inquiry, creation.workingDirectory))?.directory !== directory) return false;
  }
  return creations.length > 0;
}

/** Undefined stands for data whose creation is not in the history. */
function creationsOf({ history, data }: OwnershipEvidence): readonly (Operation | undefined)[] {
  return data === null ? [undefined] : [...new Set(data.map((uuid) => findCreation(history, uuid)))];
}

function manifestPath({ manifest }: Operation): string | null {
  return manifest === null || manifest.path === '-' ? null : manifest.path;
}

function manifestDirectory({ directories }: Inquiry, operation: Operation): string | null {
  const path = manifestPath(operation);
  return path === null ? null : directories.realPath(dirname(path));
}
