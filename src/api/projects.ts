// Attaches labs to project directories, and detects a command that is about to use another project's lab.
import { existsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { defaultLabName } from '../core/state/paths.ts';
import type { RegisteredLab } from '../ports/labs.ts';
import { directories, labRegistry } from './compose.ts';
import { composeState, askUser } from './compose.ts';
import type { Environment, SelectedLab } from './environment.ts';
import { unusedLabName } from './lab-name.ts';
import { forgetServer } from './remote/registry.ts';
import {
  isAtOrBelow,
  isInDirectory,
  labOfProject,
  type LabQuery,
  labsBeforeMove,
  labsOfProject,
  readLabs,
  selectByName,
} from './select-lab.ts';

type Location = Pick<LabQuery, 'env' | 'cwd'>;

export interface ProjectConflict {
  readonly name: string;
  /** The project directory that the lab belongs to. */
  readonly owner: string;
  /** Set if the project may have moved to the manifest's directory. Attaching `selectedLab` keeps the order of its labs. */
  readonly move?: { readonly directory: string; readonly selectedLab: string };
  /** An unused name for a separate lab. */
  readonly suggestedName: string;
}

/** Returns null unless the manifest and the selected lab belong to different projects. */
export async function findProjectConflict(lab: SelectedLab, query: LabQuery): Promise<ProjectConflict | null> {
  const { name, project, manifest } = lab;
  if (name === null || project === null || manifest === null) return null;
  const directory = directories.realPath(dirname(manifest));
  if (directory === project) return null;
  // Inside a project, `-f` may name any manifest. Without `-f`, a manifest in a subdirectory is a nested project.
  const isInProject = isInDirectory(manifest, project) || (query.cwd !== null && isAtOrBelow(query.cwd, project));
  if (query.file !== null && isInProject) return null;
  const isAbandoned =
    (await labRegistry.contents(lab.home)) === 'nothing' && (await directories.findManifest(project)) === null;
  if (name === defaultLabName && isAbandoned) return null;
  const read = await readLabs(query);
  const labs = read.ok ? read.value : [];
  const conflict = { name, owner: project, suggestedName: unusedLabName(directory, labs) };
  if (existsSync(project)) return conflict;
  return { ...conflict, move: { directory, selectedLab: labOfProject(labs, project)?.name ?? name } };
}

/** Asks whether to create a separate lab. Returns null if the input ends or the prompt is interrupted. */
export async function offerSeparateLab(
  { name, owner, suggestedName }: ProjectConflict,
  environment: Pick<Environment, 'streams' | 'signal'>,
): Promise<boolean | null> {
  const question = `Lab ${name} belongs to ${JSON.stringify(owner)}.\nCreate the separate lab ${suggestedName} for this project?`;
  return askUser(environment, question);
}

interface Claim {
  readonly project: string;
  /** The lab that the directory selects, which differs from the claimed lab if the directory already had a lab. */
  readonly selects: string;
}

/**
 * Records the manifest's directory as the project of a new lab, or of a default lab that holds no data. Call it before
 * creating nodes. Returns null if there is nothing to record.
 */
export async function claimLab(lab: SelectedLab, query: LabQuery): Promise<Result<Claim | null>> {
  const { name, manifest } = lab;
  const manifestDirectory = manifest !== null && existsSync(manifest) ? dirname(manifest) : null;
  const directory = query.file === '-' ? query.cwd : manifestDirectory;
  if (lab.selectedBy === 'home' || name === null || directory === null) return ok(null);
  const project = directories.realPath(directory);
  if (project === lab.project) return ok(null);
  if (lab.project !== null && (name !== defaultLabName || !(await isVacant(lab, query)))) return ok(null);
  const labs = await readLabs(query);
  if (!labs.ok) return labs;
  const current = labOfProject(labs.value, project);
  const keepsCurrent = current !== undefined && (await labRegistry.contents(current.home)) !== 'nothing';
  const priority = (current?.priority ?? 0) + (keepsCurrent ? -1 : 1);
  const written = await labRegistry.write(query.env, { name, project, priority });
  // The default lab needs no record, because its history also names the project.
  if (!written.ok) return name === defaultLabName ? ok(null) : written;
  return ok({ project, selects: keepsCurrent ? current.name : name });
}

/** True if the lab has no nodes and no disks, whether in its state or in its directory. */
async function isVacant({ home }: SelectedLab, { env, cwd }: Location): Promise<boolean> {
  if ((await labRegistry.contents(home)) === 'data') return false;
  // Another project must not inherit the server.
  const remote = await labRegistry.readRemote(home);
  if (!remote.ok || remote.value !== null) return false;
  const ports = composeState({ env, cwd, home });
  const state = ports.ok ? await ports.value.store.read() : ports;
  return state.ok && Object.values(state.value?.nodes ?? {}).every(({ phase }) => phase === 'destroyed');
}

/** Records a project that is known only from the lab's history, before a change deletes that history. Best effort. */
export async function preserveProject({ name, project }: SelectedLab, { env }: Location): Promise<void> {
  if (name === null || project === null) return;
  const labs = await labRegistry.read(env);
  if (labs.ok && labs.value.some((lab) => lab.name === name && lab.project === null))
    await labRegistry.write(env, { name, project, priority: 0 });
}

/** Field names are public JSON keys. */
interface Attachment {
  readonly lab: string;
  readonly project: string;
  /** The lab's earlier project directory. */
  readonly previous: string | null;
  /** The other labs that moved with the project. */
  readonly moved: readonly string[];
  /** The lab that the project selected before, if that is another lab. */
  readonly switchedFrom: string | null;
}

/**
 * Makes `directory` the project of an existing lab, and that lab the one that the directory selects. The other labs of a
 * moved project follow in their order.
 */
export async function attachLab(location: Location, name: string, directory: string): Promise<Result<Attachment>> {
  const labs = await readLabs(location);
  if (!labs.ok) return labs;
  const lab = selectByName(labs.value, name, location);
  if (!lab.ok) return lab;
  if (!existsSync(directory) || !statSync(directory).isDirectory())
    return fail(failure('usage_error', { problem: `${directory}: not a directory` }));
  const project = directories.realPath(directory);
  const present = labsOfProject(labs.value, project);
  const arriving = movedLabs(labs.value, lab.value, project);
  const moved = arriving.map((each) => each.name).filter((other) => other !== name);
  // The named lab comes first, so that an interruption cannot leave another lab selected.
  const records = [
    { name, project, priority: (present[0]?.priority ?? 0) + 1 },
    ...moved.map((other, index) => ({ name: other, project, priority: (present.at(-1)?.priority ?? 0) - 1 - index })),
  ];
  for (const record of records) {
    const written = await labRegistry.write(location.env, record);
    if (!written.ok) return written;
  }
  const before = (present[0] ?? arriving[0])?.name ?? name;
  return ok({ lab: name, project, previous: lab.value.project, moved, switchedFrom: before === name ? null : before });
}

/** After a move to another file system, the only evidence is that the old directory is gone and the new one has no lab. */
function movedLabs(
  labs: readonly RegisteredLab[],
  { project }: RegisteredLab,
  directory: string,
): readonly RegisteredLab[] {
  const renamed = labsBeforeMove(labs, directory);
  if (renamed.length > 0) return renamed;
  const hasMoved = project !== null && !existsSync(project) && labOfProject(labs, directory) === undefined;
  return hasMoved ? labsOfProject(labs, project) : [];
}

/** Releases the name and the project directory of an empty lab. */
export async function forgetLab(location: Environment, name: string, { detach = false } = {}): Promise<Result<void>> {
  const labs = await labRegistry.read(location.env);
  const lab = labs.ok ? selectByName(labs.value, name, location) : labs;
  if (!lab.ok) return lab;
  const released = await forgetServer(location, { ...lab.value, detach });
  if (!released.ok) return released;
  if ((await labRegistry.contents(lab.value.home)) !== 'nothing') return fail(failure('lab_not_empty', { name }));
  return labRegistry.remove(location.env, name);
}
