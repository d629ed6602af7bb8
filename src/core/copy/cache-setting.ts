// Decides from `--cache`, `--no-cache` and `vm_cache` whether a command turns to the cache.
import type { ResolvedLab } from '../manifest/model.ts';
import type { Plan, PlannedCommand } from '../plan/model.ts';
import { isBuiltInStep } from '../provision/model.ts';
import { existingNodeNames } from '../state/groups.ts';
import type { LabState } from '../state/model.ts';

interface CacheChoice {
  /** Undefined follows the manifest. */
  readonly option: boolean | undefined;
  readonly desired: ResolvedLab | null;
  readonly state: LabState | null;
}

/** With `vm_cache` alone, the `up` of an existing lab is an ordinary `up`, which says nothing about the cache. */
export function usesCache(command: PlannedCommand, { option, desired, state }: CacheChoice): boolean {
  if (command !== 'up' && command !== 'recreate') return false;
  if (option !== undefined) return option;
  if (desired?.cache !== true) return false;
  return command === 'recreate' || !hasNodes(state);
}

/** With `vm_cache` alone, a plan predicts a rebuild only if a node needs one, or a finished step was edited. */
export function predictsRebuild({ nodes }: Plan, choice: CacheChoice): boolean {
  if (!hasNodes(choice.state) || !usesCache('recreate', choice)) return false;
  if (choice.option === true) return true;
  return nodes.some(
    ({ action, steps = [] }) =>
      action === 'recreate' ||
      steps.some(({ name, status, manual }) => status === 'changed' && manual !== true && !isBuiltInStep(name)),
  );
}

function hasNodes(state: LabState | null): boolean {
  return state !== null && existingNodeNames(state).length > 0;
}
