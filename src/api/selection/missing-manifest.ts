// Makes a command that finds no manifest ask for the original, if the lab has nodes. `init` would describe other nodes.
import type { Failure } from '../../core/errors/result.ts';
import { type CallName, traits } from '../../core/traits.ts';
import type { OperationContext } from '../context.ts';
import { operations } from '../operations.ts';
import { ownershipOf } from './select-lab.ts';

export async function withExistingNodes(
  failures: readonly Failure[],
  command: CallName,
  context: OperationContext,
): Promise<readonly Failure[]> {
  const { selected, cwd } = context;
  if (selected === undefined || !failures.some(isFailedSearch)) return failures;
  // Advice is no reason to contact a server.
  if (selected.remote !== undefined && traits[command].runsOn === 'client') return failures;
  // In another directory, `init` starts a project with a separate lab.
  if (selected.selectedBy === 'directory') {
    const ownership = await ownershipOf(selected, context, { cwd, manifest: null });
    if (ownership.kind !== 'owner') return failures;
  }
  const hosts = await operations['ssh hosts']({}, context);
  const existing = hosts.ok ? hosts.value.flatMap(({ names }) => names.slice(0, 1)) : [];
  return failures.map((each) => (isFailedSearch(each) && existing.length > 0 ? { ...each, existing } : each));
}

function isFailedSearch(failure: Failure): boolean {
  return failure.reason === 'manifest_not_found' && !failure.isExplicit;
}
