// The commands `attach` and `forget`, which edit the record of a lab's project.
import { existsSync, statSync } from 'node:fs';
import type { NextCommand } from '../../core/errors/classes.ts';
import { fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { directories, labRegistry } from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { Env } from '../../lab/environment.ts';
import { attachServer, forgetServer } from '../../lab/remote/registry.ts';
import { attachCommandFor, readLabs, releaseLab } from '../../lab/selection/selection.ts';
import { resolvePath } from '../../lab/working-directory.ts';
import type { OptionsOf } from '../specs.ts';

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

interface Forgotten {
  /** False if no lab had the name. */
  readonly isKnown: boolean;
  /** The command that attaches the lab again, if the lab stays on its server. */
  readonly attach: NextCommand | null;
}

/** With a server, first records that the lab is there. */
export async function attach(request: OptionsOf<'attach'>, context: OperationContext): Promise<Result<Attachment>> {
  const name = request.as ?? request.lab;
  const directory = resolvePath(context, request.directory ?? '.');
  if (!directory.ok) return directory;
  const names = { name, nameOnServer: request.as === null ? null : request.lab };
  const recorded = await attachServer(context.environment, names, context.labOptions?.remote ?? null);
  return recorded.ok ? attachProject(context.env, name, directory.value) : recorded;
}

/**
 * Makes `directory` the project of an existing lab, and that lab the one that the directory selects. The other labs of a
 * moved project follow.
 */
async function attachProject(env: Env, name: string, directory: string): Promise<Result<Attachment>> {
  const labs = await readLabs(env, [directory]);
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
export async function forget(
  { lab: name, detach }: OptionsOf<'forget'>,
  { env, environment }: OperationContext,
): Promise<Result<Forgotten>> {
  const labs = await readLabs(env);
  const lab = labs.ok ? labs.value.select(name, { allowNew: true }) : labs;
  if (!lab.ok) return lab;
  const released = await forgetServer(environment, { ...lab.value, detach });
  if (!released.ok) return released;
  if ((await labRegistry.contents(lab.value.home)) !== 'nothing') return fail(failure('lab_not_empty', { name }));
  const removed = await releaseLab(env, name);
  if (!removed.ok) return removed;
  const isKnown = labs.ok && labs.value.all.includes(lab.value);
  return ok({ isKnown, attach: released.value && (await attachCommandFor(env, released.value, name)) });
}
