// The commands `attach` and `forget`, which edit the record of a lab's project.
import { existsSync, statSync } from 'node:fs';
import { fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import type { RemoteRecord } from '../../core/remote/record.ts';
import { directories, labRegistry } from '../../lab/compose.ts';
import type { Environment } from '../../lab/environment.ts';
import { forgetServer } from '../../lab/remote/registry.ts';
import { readLabs, releaseLab } from '../../lab/selection/selection.ts';

type Location = Pick<Environment, 'env' | 'cwd'>;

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
 * moved project follow.
 */
export async function attachLab(location: Location, name: string, directory: string): Promise<Result<Attachment>> {
  const labs = await readLabs(location.env, [directory]);
  if (!labs.ok) return labs;
  const lab = labs.value.select(name);
  if (!lab.ok) return lab;
  if (!existsSync(directory) || !statSync(directory).isDirectory()) return usageError(`${directory}: not a directory`);
  const project = directories.realPath(directory);
  const previous = lab.value.recorded ?? lab.value.project;
  const present = labs.value.at(project);
  // After a move to another file system, the only evidence is that the old directory is gone and the new one has no lab.
  const hasLeft = previous !== null && !existsSync(previous) && present.length === 0;
  const arriving = hasLeft ? labs.value.at(previous) : present.filter(({ recorded }) => typeof recorded === 'string');
  const moved = arriving.filter((each) => each.name !== name);
  const isLeaving = lab.value.project !== project && !hasLeft;
  const left = isLeaving ? await labs.value.keepOthersSecondary(lab.value) : ok(undefined);
  if (!left.ok) return left;
  // The named lab comes first, so that an interruption cannot leave another lab selected.
  const records = moved.map((each) => labs.value.newRecord(each.name, project, { isMain: false }));
  const written = await labs.value.write([labs.value.newRecord(name, project, { isMain: true }), ...records]);
  if (!written.ok) return written;
  const before = (labs.value.mainOf(project) ?? arriving[0])?.name ?? name;
  const switchedFrom = before === name ? null : before;
  return ok({ lab: name, project, previous, moved: moved.map((each) => each.name), switchedFrom });
}

/** Releases the name and the project directory of an empty lab. A name that no lab has is free already. */
export async function forgetLab(
  location: Environment,
  name: string,
  { detach = false } = {},
): Promise<Result<{ readonly isKnown: boolean; readonly remote: RemoteRecord | null }>> {
  const labs = await readLabs(location.env);
  const lab = labs.ok ? labs.value.select(name, { allowNew: true }) : labs;
  if (!lab.ok) return lab;
  const released = await forgetServer(location, { ...lab.value, detach });
  if (!released.ok) return released;
  if ((await labRegistry.contents(lab.value.home)) !== 'nothing') return fail(failure('lab_not_empty', { name }));
  const removed = await releaseLab(location.env, name);
  const isKnown = labs.ok && labs.value.all.includes(lab.value);
  return removed.ok ? ok({ isKnown, remote: released.value }) : removed;
}
