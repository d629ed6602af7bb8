// Detects a command that is about to use another project's lab, and offers a separate lab.
import { dirname, join } from 'node:path';
import type { NextCommand } from '../../core/errors/classes.ts';
import { defaultLabName } from '../../core/state/paths.ts';
import { askUser, directories, labRegistry } from '../compose.ts';
import type { Environment, SelectedLab } from '../environment.ts';
import { onSameServer, separateLabCommand, unusedLabName } from './lab-name.ts';
import { type Caller, isInPlace } from './ownership.ts';
import { isInDirectory, labOfProject, type LabQuery, ownershipOf, readLabs } from './select-lab.ts';

export interface ProjectConflict {
  readonly name: string;
  /** The project directory that the lab belongs to. */
  readonly owner: string;
  /** The caller's project. It has the path of `owner` if it has replaced that directory. */
  readonly directory: string;
  /** The caller may not discard the lab's data. */
  readonly isForeign: boolean;
  /** Set if the project may have moved to `directory`. Attaching `selectedLab` keeps the order of its labs. */
  readonly move?: { readonly selectedLab: string };
  /** An unused name for a separate lab. */
  readonly suggestedName: string;
  /** The command that gives the caller's project a separate lab. */
  readonly separateLab: NextCommand;
}

/** Returns null unless the caller and the selected lab belong to different projects. */
export async function findProjectConflict(
  lab: SelectedLab,
  query: LabQuery,
  caller: Caller = { cwd: query.cwd, manifest: lab.manifest },
): Promise<ProjectConflict | null> {
  const { name, project, manifest, identity = null } = lab;
  if (name === null || project === null) return null;
  const isOwnerGone = !isInPlace(directories, { project, identity });
  // The owner's manifests describe the lab, wherever the command runs.
  if (query.file !== null && manifest !== null && !isOwnerGone && isInDirectory(manifest, project)) return null;
  const ownership = await ownershipOf(lab, query, caller);
  if (ownership.kind === 'owner' || ownership.kind === 'outside') return null;
  const { kind, directory } = ownership;
  if (kind === 'checkout' && directory === project) return null;
  const isAbandoned =
    (await labRegistry.contents(lab.home)) === 'nothing' && (await directories.findManifest(project)) === null;
  if (name === defaultLabName && isAbandoned) return null;
  const read = await readLabs(query);
  const labs = read.ok ? read.value : [];
  const suggestedName = unusedLabName(manifest === null ? directory : directories.realPath(dirname(manifest)), labs);
  const findsManifest = query.file !== null || (await isDefaultManifest(ownership.manifest, query));
  const command = findsManifest ? ['up', '--lab', suggestedName] : separateLabCommand(ownership, suggestedName);
  const separateLab = onSameServer(command, lab);
  const conflict = { name, owner: project, directory, isForeign: kind === 'foreign', suggestedName, separateLab };
  const isRenamed = isOwnerGone && identity !== null && directories.renamedAtMs(project, identity) !== null;
  if (!isOwnerGone || isRenamed || ownership.manifest === null) return conflict;
  const formerLabs = labs.filter((each) => !isInPlace(directories, each));
  return { ...conflict, move: { selectedLab: labOfProject(formerLabs, project)?.name ?? name } };
}

/** Returns null unless the command would apply another project's manifest to the lab. */
export async function findManifestConflict(lab: SelectedLab, query: LabQuery): Promise<ProjectConflict | null> {
  const { manifest } = lab;
  if (manifest === null) return null;
  // A named lab supplies its own manifest where the working directory has none.
  return findProjectConflict(lab, query, { cwd: query.file === null ? dirname(manifest) : query.cwd, manifest });
}

async function isDefaultManifest(path: string | null, { cwd }: LabQuery): Promise<boolean> {
  return cwd !== null && path === join(directories.realPath(cwd), (await directories.findManifest(cwd)) ?? '');
}

/** Asks whether to create a separate lab. Returns null if the input ends or the prompt is interrupted. */
export async function offerSeparateLab(
  { name, owner, suggestedName }: ProjectConflict,
  environment: Pick<Environment, 'streams' | 'signal'>,
): Promise<boolean | null> {
  const question = `Lab ${name} belongs to ${JSON.stringify(owner)}.\nCreate the separate lab ${suggestedName} for this project?`;
  return askUser(environment, question);
}
