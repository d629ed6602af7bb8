// Opens and registers the lab that a clone or an import fills.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { labRegistry } from '../compose.ts';
import type { OperationContext } from '../context.ts';
import type { LabPorts, SelectedLab } from '../environment.ts';
import { labOfProject, readLabs, selectByName } from './select-lab.ts';

export interface NewLab {
  readonly name: string;
  readonly project: string | null;
  /** A clone has the owner of its source, even if another directory has taken the path of that project. */
  readonly identity?: string | null | undefined;
  /** The project switches to the new lab if its current lab is empty. Otherwise it keeps its selection. */
  readonly replacesEmptyLab?: true;
}

/** The machine that gets the new lab. */
export interface LabSite<Target> {
  /** Fails if the lab has data. */
  open(lab: SelectedLab): Promise<Result<Target>>;
  /** Returns true if nothing of the lab remains. */
  removeIfEmpty(target: Target): Promise<boolean>;
}

export function thisMachine(context: OperationContext): LabSite<LabPorts> {
  return {
    async open(lab) {
      const remote = await labRegistry.readRemote(lab.home);
      if (remote.ok && remote.value !== null) {
        const where = { lab: lab.name ?? lab.home, server: remote.value.server, requested: null };
        return fail(failure('lab_on_other_machine', where));
      }
      const ports = await context.contextOf(lab).ports();
      if (!ports.ok) return ports;
      const { requireCopyTarget } = await import('../../engine/commands/copies/copy.ts');
      const empty = await requireCopyTarget(ports.value);
      return empty.ok ? ports : empty;
    },
    removeIfEmpty: async (ports) => (await import('../../engine/commands/copies/copy.ts')).removeIfEmpty(ports),
  };
}

/** Runs `run` on a named lab that has no data. If `run` fails and leaves none, a lab that is new is removed again. */
export async function withNewLab<Target, T>(
  context: OperationContext,
  { name, project, identity, replacesEmptyLab, site }: NewLab & { readonly site: LabSite<Target> },
  run: (target: Target) => Promise<Result<T>>,
): Promise<Result<T>> {
  const { env } = context;
  const labs = await readLabs(context);
  if (!labs.ok) return labs;
  const lab = selectByName(labs.value, name, { env, allowNew: true });
  if (!lab.ok) return lab;
  const { home, project: owner } = lab.value;
  const target = await site.open({ name, home, project, selectedBy: 'name', manifest: null });
  if (!target.ok) return target;
  // That project's commands would act on the copy.
  if (owner !== null && owner !== project) return fail(failure('lab_name_taken', { name, owner }));
  const isNew = owner === null && (await labRegistry.contents(home)) === 'nothing';
  const current = labOfProject(labs.value, project ?? '');
  const priority = (current?.priority ?? 0) - 1;
  const registered =
    owner === null && project !== null
      ? await labRegistry.write(env, { name, project, identity, priority })
      : ok(undefined);
  const result = registered.ok ? await run(target.value) : registered;
  if (!result.ok && isNew && (await site.removeIfEmpty(target.value))) await labRegistry.remove(env, name);
  if (!result.ok || replacesEmptyLab !== true || project === null || current === undefined) return result;
  if (!(await isEmpty(current.home))) return result;
  const selected = await labRegistry.write(env, { name, project, priority: current.priority + 1 });
  return selected.ok ? result : selected;
}

/** A purged remote lab keeps the record of its server. */
async function isEmpty(home: string): Promise<boolean> {
  const remote = await labRegistry.readRemote(home);
  return (remote.ok && remote.value?.inUse === false) || (await labRegistry.contents(home)) === 'nothing';
}
