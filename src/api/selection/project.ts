// A project is the nearest directory with a manifest, a Vagrantfile or a Git root.
import { existsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { isWorkdir, type WithSessions } from '../../core/spec/sessions.ts';
import type { NodeSpec } from '../../core/spec/spec.ts';
import type { RegisteredLab } from '../../ports/labs.ts';
import { createManifestFiles, directories, userHome } from '../compose-state.ts';
import type { LabLocation } from '../environment.ts';
import { vagrantfileNameIn } from './conversion-hint.ts';

export interface Project {
  readonly directory: string;
  readonly manifest: string | null;
  /** A `record` is the project directory of a lab. */
  readonly mark: 'manifest' | 'record' | 'vagrantfile' | 'repository';
}

type Recorded = Pick<RegisteredLab, 'project' | 'identity'>;

/** The projects around a directory, nearest first, up to the first that has a manifest or that `recognize` knows. */
export async function projectsAround(
  start: string,
  { env }: Pick<LabLocation, 'env'>,
  recognize: (directory: string) => { readonly manifestName?: string | undefined; readonly isRecorded: boolean },
): Promise<readonly Project[]> {
  const projects: Project[] = [];
  for (const directory of directories.ancestorsOf(directories.realPath(start))) {
    const { manifestName, isRecorded } = recognize(directory);
    const name = manifestName ?? (await directories.findManifest(directory));
    if (name !== null) return [...projects, { directory, manifest: join(directory, name), mark: 'manifest' }];
    if (isRecorded) return [...projects, { directory, manifest: null, mark: 'record' }];
    if (vagrantfileNameIn(directory) !== undefined) projects.push({ directory, manifest: null, mark: 'vagrantfile' });
    else if (isGitRoot(directory, env)) projects.push({ directory, manifest: null, mark: 'repository' });
  }
  return projects;
}

export function findCheckout({ env, cwd }: Pick<LabLocation, 'env' | 'cwd'>): string | null {
  if (cwd === null) return null;
  return directories.ancestorsOf(directories.realPath(cwd)).find((each) => isGitRoot(each, env)) ?? null;
}

/** A checkout that holds the home directory, with its keys, is no project. */
function isGitRoot(directory: string, env: LabLocation['env']): boolean {
  return existsSync(join(directory, '.git')) && !isAtOrBelow(userHome(env), directory);
}

/** The nearest manifest from the working directory up to the root of its checkout. */
export async function findCheckoutManifest({ env, cwd }: Pick<LabLocation, 'env' | 'cwd'>): Promise<string | null> {
  const root = findCheckout({ env, cwd });
  if (root === null || cwd === null) return null;
  const projects = await projectsAround(cwd, { env }, (directory) => ({ isRecorded: directory === root }));
  return projects.at(-1)?.manifest ?? null;
}

/** The path of the manifest in the first of these directories that has one. */
export async function firstManifest(candidates: readonly string[]): Promise<string | null> {
  for (const directory of candidates) {
    const name = await directories.findManifest(directory);
    if (name !== null) return join(directory, name);
  }
  return null;
}

/** The host directories of the shares with `workdir`. */
export function workdirsOf(
  nodes: readonly (WithSessions & { readonly spec: Pick<NodeSpec, 'shares'> })[],
): readonly string[] {
  const shares = nodes.flatMap((node) => node.spec.shares.filter(({ guest }) => isWorkdir(node, guest)));
  return shares.map(({ host }) => directories.realPath(host));
}

/** A broken manifest that mentions `workdir` counts as sharing its directory, so that a typo selects no other lab. */
export async function readWorkdirs(manifest: string | null): Promise<readonly string[]> {
  // A pipe can be read only once.
  if (manifest === null || !existsSync(manifest) || !statSync(manifest).isFile()) return [];
  const manifests = createManifestFiles(Readable.from([]));
  const read = await manifests.read({ file: manifest, cwd: null });
  const isMentioned = read.ok && read.value.text.includes('workdir');
  const hasVarsFiles = ['group_vars', 'host_vars'].some((name) => existsSync(join(dirname(manifest), name)));
  if (!isMentioned && !hasVarsFiles) return [];
  const loaded = await (await import('../manifest.ts')).loadManifest({ manifests }, { file: manifest, cwd: null });
  if (loaded.ok) return workdirsOf(loaded.value.desired.nodes);
  return read.ok && /^[^#\n]*\bworkdir\W+true/imu.test(read.value.text) ? [dirname(manifest)] : [];
}

/** True if the recorded path still leads to the recorded directory, and not to another that has taken its place. */
export function isInPlace({ project, identity }: Recorded): boolean {
  if (project === null) return false;
  return identity === null ? existsSync(project) : directories.identity(project) === identity;
}

/** Follows a rename within the parent directory. Null if the project was deleted or has moved elsewhere. */
export function currentDirectory({ project, identity }: Recorded): string | null {
  if (isInPlace({ project, identity })) return project;
  return project === null || identity === null ? null : directories.renamedTo(project, identity);
}

export function isAtOrBelow(directory: string, ancestor: string): boolean {
  return directories.ancestorsOf(directories.realPath(directory)).includes(directories.realPath(ancestor));
}

/** True if one of the directories contains the other. */
export function areNested(one: string, other: string): boolean {
  return isAtOrBelow(one, other) || isAtOrBelow(other, one);
}

/** True if the file, which need not exist, is in `directory` or below it. A symlinked file stays where the link is. */
export function isInDirectory(file: string, directory: string): boolean {
  return isAtOrBelow(dirname(file), directory);
}
