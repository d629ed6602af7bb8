// The commands `attach` and `forget`, which edit the record of a lab's project.
import { existsSync, statSync } from 'node:fs';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import type { RemoteRecord } from '../core/remote/record.ts';
import type { RegisteredLab } from '../ports/labs.ts';
import { directories, labRegistry } from './compose.ts';
import type { Environment } from './environment.ts';
import { forgetServer } from './remote/registry.ts';
import { labOfProject, labsBeforeMove, labsOfProject, readLabs, selectByName } from './selection/select-lab.ts';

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
export async function forgetLab(
  location: Environment,
  name: string,
  { detach = false } = {},
): Promise<Result<RemoteRecord | null>> {
  const labs = await labRegistry.read(location.env);
  const lab = labs.ok ? selectByName(labs.value, name, location) : labs;
  if (!lab.ok) return lab;
  const released = await forgetServer(location, { ...lab.value, detach });
  if (!released.ok) return released;
  if ((await labRegistry.contents(lab.value.home)) !== 'nothing') return fail(failure('lab_not_empty', { name }));
  const removed = await labRegistry.remove(location.env, name);
  return removed.ok ? released : removed;
}
