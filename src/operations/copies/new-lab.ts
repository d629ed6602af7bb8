// Opens and registers the lab that a clone or an import fills.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { removeIfEmpty, requireCopyTarget } from '../../engine/copies/copy.ts';
import { labRegistry } from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { LabPorts, SelectedLab } from '../../lab/environment.ts';
import { readLabs } from '../../lab/selection/selection.ts';

export interface NewLab {
  readonly name: string;
  readonly project: string | null;
  /** A clone has the owner of its source, even if another directory has taken the path of that project. */
  readonly identity?: string | null | undefined;
  /** The new lab becomes the main lab if the project has none, or an empty one. */
  readonly mayBeMain?: boolean;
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
      const empty = await requireCopyTarget(ports.value);
      return empty.ok ? ports : empty;
    },
    removeIfEmpty,
  };
}

/** Runs `run` on a named lab that has no data. If `run` fails and leaves none, a lab that is new is removed again. */
export async function withNewLab<Target, T>(
  context: OperationContext,
  { name, project, identity, mayBeMain = false, site }: NewLab & { readonly site: LabSite<Target> },
  run: (target: Target) => Promise<Result<T>>,
): Promise<Result<T>> {
  const { env } = context;
  const labs = await readLabs(env);
  if (!labs.ok) return labs;
  const lab = labs.value.select(name, { allowNew: true });
  if (!lab.ok) return lab;
  const { home, project: owner } = lab.value;
  const target = await site.open({ name, home, project, selectedBy: 'name', manifest: null });
  if (!target.ok) return target;
  // That project's commands would act on the copy.
  if (owner !== null && owner !== project) return fail(failure('lab_name_taken', { name, owner }));
  const isNew = owner === null && (await labRegistry.contents(home)) === 'nothing';
  const current = labs.value.mainOf(project);
  const register = (isMain: boolean): Promise<Result<void>> =>
    labs.value.write(project === null ? [] : [{ ...labs.value.newRecord(name, project, { isMain }), identity }]);
  const registered = owner === null ? await register(mayBeMain && current === undefined) : ok(undefined);
  const result = registered.ok ? await run(target.value) : registered;
  if (!result.ok && isNew && (await site.removeIfEmpty(target.value))) await labRegistry.remove(env, name);
  const selected = result.ok && mayBeMain && current && (await isEmpty(current.home)) ? await register(true) : result;
  return selected.ok ? result : selected;
}

/** A purged remote lab keeps the record of its server. */
async function isEmpty(home: string): Promise<boolean> {
  const remote = await labRegistry.readRemote(home);
  return (remote.ok && remote.value?.inUse === false) || (await labRegistry.contents(home)) === 'nothing';
}
