// Keeps the `-f` of a suggested command from selecting another lab.
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { OperationContext } from '../context.ts';
import { selectLab } from './select-lab.ts';

/** The lab's last manifest may now be in another project. Prefers the file of that name in the lab's own project. */
export async function keepingLab(
  last: string | null,
  { selected, env, cwd }: OperationContext,
): Promise<{ readonly file: string | null; readonly lab?: string }> {
  if (last === null || selected === undefined || selected.selectedBy === 'home') return { file: last };
  const other = await selectLab({
    env,
    cwd,
    file: last,
    home: null,
    lab: selected.isNearest ? '.' : null,
    allowNew: true,
  });
  const { name, project } = selected;
  const isPinned = selected.selectedBy === 'name' && selected.isNearest !== true;
  if (isPinned || name === null || (other.ok && other.value.name === name)) return { file: last };
  const own = project === null ? last : join(project, basename(last));
  return { file: existsSync(own) ? own : last, lab: name };
}
