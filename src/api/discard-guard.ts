// Keeps a command from discarding the data of a lab that the user may not mean, as it would in a copy of a project.
import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Uuid } from '../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { findCreation } from '../core/plan/discarded-data.ts';
import type { Operation, LabState } from '../core/state/model.ts';
import type { Directories, LabRegistry } from '../ports/labs.ts';
import type { StateStore } from '../ports/state.ts';
import type { LabLocation } from './environment.ts';
import { unusedLabName } from './lab-name.ts';
import { vagrantfileNameIn } from './vagrantfile-hint.ts';

interface GuardPorts {
  readonly store: Pick<StateStore, 'operations'>;
  readonly directories: Directories;
  readonly labRegistry: LabRegistry;
}

/**
 * Fails with `lab_ambiguous` if the command was given two labs.
 * Fails with `lab_of_other_project` if the working directory selected the lab, is in a project of its own, and some of
 * the data was not created from there. Data whose creation is no longer in the history counts as the owner's.
 */
export async function requireOwnData(
  { store, directories, labRegistry }: GuardPorts,
  { selected, cwd, env }: LabLocation,
  { state, discarded }: { readonly state: LabState | null; readonly discarded: readonly Uuid[] },
): Promise<Result<void>> {
  if (selected?.ignoredName !== undefined)
    return fail(failure('lab_ambiguous', { name: selected.ignoredName, home: selected.home }));
  if (selected?.selectedBy !== 'directory' || cwd === null) return ok(undefined);
  const { name, project: owner } = selected;
  if (name === null || owner === null || directories.realPath(cwd) === owner || !existsSync(owner))
    return ok(undefined);

  const archive = await store.operations();
  const history = (archive.ok ? archive.value.operations : []).map(({ operation }) => operation);
  // An interrupted `up` is still open.
  if (state?.operation) history.unshift(state.operation);
  const manifestNames = new Set(history.flatMap(manifestPaths).map((path) => basename(path)));
  // A Vagrantfile marks another project, unless it lies inside the lab's own.
  const isUnconverted = (directory: string): boolean =>
    vagrantfileNameIn(directory) !== undefined && !directories.ancestorsOf(directory).includes(owner);
  const projectOf = async (start: string): Promise<string | null> => {
    for (const directory of directories.ancestorsOf(directories.realPath(start))) {
      if (directory === owner || (await directories.findManifest(directory)) !== null) return directory;
      if (isUnconverted(directory)) return directory;
      if ([...manifestNames].some((file) => existsSync(join(directory, file)))) return directory;
    }
    return null;
  };
  const here = await projectOf(cwd);
  if (here === null || here === owner) return ok(undefined);

  for (const creation of new Set(discarded.map((uuid) => findCreation(history, uuid)))) {
    const origins = creation === undefined ? [] : await Promise.all(originDirectories(creation).map(projectOf));
    if (origins.includes(here)) continue;
    const labs = await labRegistry.read(env);
    const suggestedName = unusedLabName(here, labs.ok ? labs.value : []);
    return fail(failure('lab_of_other_project', { name, owner, directory: here, suggestedName }));
  }
  return ok(undefined);
}

function manifestPaths({ manifest }: Operation): readonly string[] {
  return manifest === null || manifest.path === '-' ? [] : [manifest.path];
}

function originDirectories(operation: Operation): readonly string[] {
  const directories = manifestPaths(operation).map((path) => dirname(path));
  return operation.workingDirectory === undefined ? directories : [...directories, operation.workingDirectory];
}
