// Opens and registers the lab that a clone or an import fills.
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { labRegistry } from './compose.ts';
import type { OperationContext } from './context.ts';
import type { LabPorts } from './environment.ts';
import { labOfProject, readLabs, selectByName } from './select-lab.ts';

interface NewLab {
  readonly name: string;
  /** The project directory. It keeps selecting the lab that it selects now. */
  readonly project: string | null;
}

/** Runs `run` on a named lab that has no data. If `run` fails and leaves none, a lab that is new is removed again. */
export async function withNewLab<T>(
  context: OperationContext,
  { name, project }: NewLab,
  run: (ports: LabPorts) => Promise<Result<T>>,
): Promise<Result<T>> {
  const { env } = context;
  const labs = await readLabs(context);
  if (!labs.ok) return labs;
  const lab = selectByName(labs.value, name, { env, allowNew: true });
  if (!lab.ok) return lab;
  const { home, project: owner } = lab.value;
  const ports = await context.portsOf({ name, home, project, selectedBy: 'name', manifest: null });
  if (!ports.ok) return ports;
  const { requireCopyTarget, removeIfEmpty } = await import('../engine/commands/copy.ts');
  const empty = await requireCopyTarget(ports.value);
  if (!empty.ok) return empty;
  // That project's commands would act on the copy.
  if (owner !== null && owner !== project) return fail(failure('lab_name_taken', { name, owner }));
  const isNew = owner === null && (await labRegistry.contents(home)) === 'nothing';
  const priority = (labOfProject(labs.value, project ?? '')?.priority ?? 0) - 1;
  const registered =
    owner === null && project !== null ? await labRegistry.write(env, { name, project, priority }) : ok(undefined);
  const result = registered.ok ? await run(ports.value) : registered;
  if (!result.ok && isNew && (await removeIfEmpty(ports.value))) await labRegistry.remove(env, name);
  return result;
}
