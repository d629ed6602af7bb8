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

/** A command that finds no lab probably has a mistyped name, or runs outside its project. */
export async function withUnknownLab(
  failures: readonly Failure[],
  { selected, env }: Pick<OperationContext, 'selected' | 'env'>,
): Promise<readonly Failure[]> {
  if (selected === undefined || selected.remote !== undefined || selected.isNearest === true) return failures;
  const { name, selectedBy, manifest } = selected;
  const labs = failures.some(({ reason }) => reason === 'no_deployment') ? await labRegistry.read(env) : null;
  if (name === null || labs?.ok !== true) return failures;
  const isUnknown = selectedBy === 'name' && labs.value.every((lab) => lab.name !== name);
  const isElsewhere = selectedBy === 'directory' && manifest === null && labs.value.some((lab) => lab.name !== name);
  const facts = { ...(isUnknown && { unknownLab: name }), ...(isElsewhere && { hasOtherLabs: true as const }) };
  return failures.map((each) => (each.reason === 'no_deployment' ? { ...each, ...facts } : each));
}
