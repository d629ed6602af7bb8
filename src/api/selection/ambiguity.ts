// Decides which work is refused if a lab directory overrides the name of another lab.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { SelectedLab } from '../environment.ts';

/** `steps` includes scripts and Ansible. */
export function requireOneLab(selected: SelectedLab | undefined, work: 'discard' | 'steps'): Result<void> {
  if (selected?.ignored === undefined) return ok(undefined);
  const { selectsOriginal, ...ignored } = selected.ignored;
  const isRefused = selectsOriginal || (work === 'discard' && ignored.nameFrom === '--lab');
  return isRefused ? fail(failure('lab_ambiguous', ignored)) : ok(undefined);
}
