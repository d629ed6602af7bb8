// Corrects the advice of a command that finds no manifest or no lab.
import type { Failure } from '../../core/errors/result.ts';
import { type CallName, traits } from '../../core/traits.ts';
import { labRegistry } from '../compose.ts';
import type { OperationContext } from '../context.ts';
import { operations } from '../operations.ts';
import { gatherFacts } from './facts.ts';

/** Asks for the original manifest if the lab has nodes. `init` would describe other nodes. */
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
  if ((await gatherFacts(selected, { env: context.env, cwd, manifest: null })).caller !== 'own') return failures;
  const hosts = await operations['ssh hosts']({}, context);
  const existing = hosts.ok ? hosts.value.flatMap(({ names }) => names.slice(0, 1)) : [];
  return failures.map((each) => (isFailedSearch(each) && existing.length > 0 ? { ...each, existing } : each));
}

function isFailedSearch(failure: Failure): boolean {
  return failure.reason === 'manifest_not_found' && !failure.isExplicit;
}

/** A command that accepts an unused name fails only when it finds no lab. The name is then probably mistyped. */
export async function withUnknownLab(
  failures: readonly Failure[],
  { selected, env }: Pick<OperationContext, 'selected' | 'env'>,
): Promise<readonly Failure[]> {
  const name = selected?.selectedBy === 'name' && selected.remote === undefined ? selected.name : null;
  if (name === null || selected?.isNearest === true || failures.every(({ reason }) => reason !== 'no_deployment'))
    return failures;
  const labs = await labRegistry.read(env);
  if (!labs.ok || labs.value.some((lab) => lab.name === name)) return failures;
  return failures.map((each) => (each.reason === 'no_deployment' ? { ...each, unknownLab: name } : each));
}
