// Finds the project of a directory: the nearest manifest, directory of a lab's record, Git checkout or Vagrantfile.
import { existsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { isAtOrBelow } from '../../core/base/paths.ts';
import { knownCheckouts } from '../../core/checkouts/model.ts';
import { isWorkdir, type WithSessions } from '../../core/spec/sessions.ts';
import type { NodeSpec } from '../../core/spec/spec.ts';
import { createManifestFiles, directories, userHome } from '../compose-state.ts';
import type { Env, LabLocation } from '../environment.ts';
import { isInPlace, type Labs } from './records.ts';

type Call = { readonly cwd: string | null; readonly file: string | null };

/** A manifest in `-f` selects its project, or starts one. One outside every project serves the working directory's. */
export async function projectOfCall(labs: Labs, call: Call, path: string | null): Promise<string | null> {
  const cwd = call.cwd && directories.realPath(call.cwd);
  // Standard input and a pipe have no directory.
  const start = path && existsSync(path) && statSync(path).isFile() ? directories.realPath(dirname(path)) : null;
  const around = start && (await findProject(start, labs));
  if (around !== null) return around === cwd || (await isDeclared(around, labs)) ? around : start;
  return (cwd && (await findProject(cwd, labs))) ?? start ?? (call.file === null ? null : cwd);
}

/** The checkout in which a call has started, if the project is no part of it. */
export function otherRepository(project: string | null, call: LabLocation, path: string | null): string | undefined {
  const start = path && directories.realPath(dirname(path));
  const checkout = findCheckout(project && start && isAtOrBelow(start, project) ? { ...call, cwd: start } : call);
  return project && checkout && !isAtOrBelow(project, checkout) ? checkout : undefined;
}

/** Both paths are real paths. */
export async function findProject(start: string, labs: Labs): Promise<string | null> {
  // A repository or a Vagrantfile's directory, which is a project unless another project works in it.
  let inner: string | undefined;
  for (const directory of directories.ancestorsOf(start)) {
    if (await isDeclared(directory, labs))
      return inner === undefined || (await worksIn(directory, inner)) ? directory : inner;
    const link = isGitRoot(directory, labs.env) ? await directories.gitLink(directory) : undefined;
    if (link?.kind === 'worktree' || link?.kind === 'unconfirmed_worktree') return inner ?? directory;
    const isRepository = link !== undefined && link?.kind !== 'submodule';
    if (isRepository || vagrantfileNameIn(directory)) inner ??= directory;
  }
  // A manifest can also share a directory outside its project.
  const sharing: string[] = [];
  for (const project of new Set(labs.all.filter(isInPlace).flatMap((lab) => lab.project ?? [])))
    if (await worksIn(project, inner ?? start)) sharing.push(project);
  return (sharing.length === 1 ? sharing[0] : inner) ?? null;
}

/** True if the directory has a manifest, or if a lab's record names it. */
async function isDeclared(directory: string, labs: Labs): Promise<boolean> {
  return labs.at(directory).length > 0 || (await directories.findManifest(directory)) !== null;
}

/** The manifest decides, because the nodes keep the old paths of their shares after a move. */
async function worksIn(project: string, directory: string): Promise<boolean> {
  const workdirs = await readWorkdirs(await firstManifest([project]));
  return workdirs.some((share) => isAtOrBelow(directory, share));
}

export function findCheckout({ env, cwd }: Pick<LabLocation, 'env' | 'cwd'>): string | null {
  if (cwd === null) return null;
  return directories.ancestorsOf(directories.realPath(cwd)).find((each) => isGitRoot(each, env)) ?? null;
}

/** A checkout that holds the home directory, with its keys, is no project. */
function isGitRoot(directory: string, env: Env): boolean {
  return existsSync(join(directory, '.git')) && !holdsHome(directory, env);
}

export function holdsHome(directory: string, env: Env): boolean {
  return isAtOrBelow(directories.realPath(userHome(env)), directories.realPath(directory));
}

export function vagrantfileNameIn(directory: string): string | undefined {
  return ['Vagrantfile', 'vagrantfile'].find((name) => existsSync(join(directory, name)));
}

/** The path of the manifest in the first of these directories that has one. */
export async function firstManifest(candidates: readonly (string | null)[]): Promise<string | null> {
  for (const directory of candidates.filter((each) => each !== null)) {
    const name = await directories.findManifest(directory);
    if (name !== null) return join(directory, name);
  }
  return null;
}

/** The host directories of the shares with `workdir`. */
export function workdirsOf(nodes: readonly (WithSessions & { spec: Pick<NodeSpec, 'shares'> })[]): readonly string[] {
  const shares = nodes.flatMap((node) => node.spec.shares.filter(({ guest }) => isWorkdir(node, guest)));
  return shares.map(({ host }) => directories.realPath(host));
}

/** A broken manifest has none. */
export async function readWorkdirs(manifest: string | null): Promise<readonly string[]> {
  if (manifest === null) return [];
  const manifests = createManifestFiles(Readable.from([]));
  const read = await manifests.read({ file: manifest, cwd: null });
  const isMentioned = read.ok && read.value.text.includes('workdir');
  const hasVarsFiles = ['group_vars', 'host_vars'].some((name) => existsSync(join(dirname(manifest), name)));
  if (!isMentioned && !hasVarsFiles) return [];
  const loaded = await (await import('../manifest.ts')).loadManifest({ manifests }, { file: manifest, cwd: null });
  const nodes = loaded.ok ? loaded.value.desired.nodes : [];
  const checkouts = nodes.flatMap((node) => knownCheckouts(node.spec).filter(({ guest }) => isWorkdir(node, guest)));
  return [...workdirsOf(nodes), ...checkouts.map(({ host }) => host)];
}
