// The user's labs and their projects, as they were recorded when a command started.
import { existsSync } from 'node:fs';
import { nearestName } from '../../core/base/text.ts';
import { fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { projectOfHistory } from '../../core/migrations/lab-record.ts';
import { isLabName } from '../../core/state/paths.ts';
import type { LabRecord, RegisteredLab } from '../../ports/labs.ts';
import { composeState, directories, labRegistry } from '../compose-state.ts';
import type { Env, SelectedLab } from '../environment.ts';

export interface KnownLab extends RegisteredLab {
  /** The project in the record, if `project` differs from it. Null if the lab has no record yet. */
  readonly recorded?: string | null;
}

/** Writes nothing. A project that has moved to a directory at or above `starts` has its new path. */
export async function readLabs(env: Env, starts: readonly (string | null)[] = []): Promise<Result<Labs>> {
  const read = await labRegistry.read(env);
  if (!read.ok) return read;
  const around = starts.flatMap((start) => (start ? directories.ancestorsOf(directories.realPath(start)) : []));
  const paths = new Map(around.map((directory) => [directories.identity(directory), directory]));
  const labs: KnownLab[] = [];
  for (const lab of read.value) {
    // A file system snapshot has the identity of its source, so a project has moved only if it has left its old path.
    const moved = lab.identity === null || isInPlace(lab) ? undefined : paths.get(lab.identity);
    const project = moved ?? lab.project ?? (await projectFromHistory(lab.home, env));
    labs.push(project === lab.project ? lab : { ...lab, project, recorded: lab.project });
  }
  return ok(new Labs(env, labs));
}

export async function projectFromHistory(home: string, env: Env): Promise<string | null> {
  const state = composeState({ env, cwd: null, home });
  const archive = state.ok ? await state.value.store.operations() : state;
  const history = archive.ok ? archive.value.operations.map(({ operation }) => operation) : [];
  const project = projectOfHistory(history, home);
  return project && directories.realPath(project);
}

/** True if the recorded path still leads to the recorded directory, and not to another that has taken its place. */
export function isInPlace({ project, identity = null }: Pick<SelectedLab, 'project' | 'identity'>): boolean {
  return project !== null && (identity === null ? existsSync(project) : directories.identity(project) === identity);
}

/** A record that cannot be read counts as local, so that an operation on the lab reports it. */
export async function isRemote({ home }: Pick<SelectedLab, 'home'>): Promise<boolean> {
  const remote = await labRegistry.readRemote(home);
  return remote.ok && remote.value !== null;
}

export class Labs {
  readonly env: Env;
  readonly all: readonly KnownLab[];

  constructor(env: Env, all: readonly KnownLab[]) {
    this.env = env;
    this.all = all;
  }

  /** Gives a lab without a project for an unused name. */
  named(name: string): KnownLab {
    const unused = { name, home: labRegistry.directoryOf(this.env, name), project: null, identity: null, priority: 0 };
    return this.all.find((lab) => lab.name === name) ?? unused;
  }

  /** Checks a name that the user has given. */
  select(name: string, { allowNew = false }: { readonly allowNew?: boolean } = {}): Result<KnownLab> {
    const names = this.all.map((lab) => lab.name);
    if (names.includes(name) || (allowNew && isLabName(name))) return ok(this.named(name));
    if (isLabName(name)) return fail(failure('lab_unknown', { name, nearest: nearestName(name, names) }));
    const rule = 'use 1 to 40 lower-case letters, digits and inner hyphens';
    return usageError(`invalid lab name ${JSON.stringify(name)}; ${rule}`);
  }

  /** The labs that are recorded for this path, highest priority first. Some may be of an earlier directory there. */
  at(directory: string | null): readonly KnownLab[] {
    return this.all.filter(({ project }) => project && project === directory).sort((a, b) => b.priority - a.priority);
  }

  mainOf(directory: string | null): KnownLab | undefined {
    return this.at(directory).find((lab) => !lab.isSecondary && isInPlace(lab));
  }

  /** The record of a lab that joins a project. */
  newRecord(name: string, project: string, { isMain }: { readonly isMain: boolean }): LabRecord {
    const priority = (this.at(project)[0]?.priority ?? 0) + (isMain ? 1 : -1);
    return { name, project, priority, ...(!isMain && { isSecondary: true }) };
  }

  async write(records: readonly LabRecord[]): Promise<Result<void>> {
    for (const record of records) {
      const written = await labRegistry.write(this.env, record);
      if (!written.ok) return written;
    }
    return ok(undefined);
  }

  /** Records the moves that `readLabs` has found, and the projects that only a history names. Best effort. */
  async saveFindings(): Promise<void> {
    for (const { project, recorded, ...lab } of this.all) {
      if (project === null || recorded === undefined) continue;
      // No later directory at the path of a deleted project must count as that project.
      const record = { ...lab, project, identity: existsSync(project) ? directories.identity(project) : 'deleted' };
      await labRegistry[recorded === null ? 'add' : 'write'](this.env, record);
    }
  }

  /** Call it before a main lab leaves its project. A repeated `purge` would otherwise delete the project's next lab. */
  async keepOthersSecondary({ name, project, identity }: KnownLab): Promise<Result<void>> {
    const [main, ...others] = this.at(project).filter((lab) => lab.identity === identity && !lab.isSecondary);
    if (project === null || main?.name !== name) return ok(undefined);
    return this.write(others.map((lab) => ({ ...lab, project, isSecondary: true })));
  }
}
