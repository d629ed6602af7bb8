// Corrects the advice of a command that finds no manifest or no lab.
import type { Failure } from '../core/errors/result.ts';
import { labRegistry } from '../lab/compose.ts';
import type { OperationContext as Context } from '../lab/context.ts';
import { firstManifest } from '../lab/selection/selection.ts';
import { operations } from './call.ts';
import { type CallName, specs } from './specs.ts';

export function withLabAdvice(failures: readonly Failure[], command: CallName, context: Context): Promise<Failure[]> {
  return Promise.all(failures.map(async (each) => ({ ...each, ...(await adviceFor(each, command, context)) })));
}

async function adviceFor(failure: Failure, command: CallName, context: Context): Promise<object> {
  const { reason } = failure;
  const { selected, cwd, env } = context;
  const isFailedSearch = reason === 'manifest_not_found' && !failure.isExplicit;
  const isEmptyLab = reason === 'no_deployment' || reason === 'nothing_desired';
  if (!isFailedSearch && !isEmptyLab && reason !== 'lab_not_selected' && reason !== 'manifest_not_regular') return {};
  // A lab with nodes needs its original manifest, but advice is no reason to contact a server.
  if (isFailedSearch && (selected?.remote === undefined || specs[command].runsOn !== 'client')) {
    const hosts = await operations['ssh hosts']({}, context);
    if (hosts.ok && hosts.value.length > 0) return { existing: hosts.value.flatMap(({ names }) => names.slice(0, 1)) };
  }
  const { conversionSourceIn, inventoryDirectory } = await import('../lab/conversion-hint.ts');
  if (reason === 'manifest_not_regular') return { convertFrom: inventoryDirectory(failure.path, cwd ?? '/') };
  const hasManifest = cwd === null || (selected?.manifest ?? (await firstManifest([cwd]))) !== null;
  const convertFrom = hasManifest ? undefined : conversionSourceIn(cwd, env);
  const labs = isEmptyLab && selected?.remote === undefined ? await labRegistry.read(env) : null;
  const names = labs?.ok === true ? labs.value.map(({ name }) => name) : null;
  if (names === null || names.includes(selected?.name ?? '')) return { convertFrom };
  // The name may be mistyped, or the command may expect the lab of another project.
  if (selected?.selectedBy === 'name' && reason === 'no_deployment') return { unknownLab: selected.name };
  const isSession = reason === 'no_deployment' && specs[command].changes === 'guest';
  const source = isSession ? await (await import('../lab/source-lab.ts')).findSource(context) : null;
  return { convertFrom, source: source?.name, otherLabs: selected?.selectedBy === 'directory' ? names : [] };
}
