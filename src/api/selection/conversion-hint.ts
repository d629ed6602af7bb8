// Makes a command that lacks a manifest or a lab suggest the conversion of a Vagrantfile or an inventory.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Failure } from '../../core/errors/result.ts';
import type { OperationContext } from '../context.ts';
import { inventoryDirectory, inventoryNameIn } from './inventory-search.ts';

/** The names that Vagrant looks for. */
const vagrantfileNames = ['Vagrantfile', 'vagrantfile'];

/** Returns undefined if the directory is unknown or has no Vagrantfile. */
export function vagrantfileNameIn(directory: string | null | undefined): string | undefined {
  return typeof directory === 'string' ? vagrantfileNames.find((name) => existsSync(join(directory, name))) : undefined;
}

/** The argument of `init --from` for a project, relative to its directory. */
export function conversionSourceIn(directory: string | null): string | undefined {
  return directory === null ? undefined : (vagrantfileNameIn(directory) ?? inventoryNameIn(directory));
}

export async function withConversionHint(
  failures: readonly Failure[],
  context: Pick<OperationContext, 'cwd' | 'readOnlyPorts'>,
): Promise<readonly Failure[]> {
  const nearby = failures.some(lacksProject) ? await findUnconverted(context) : undefined;
  return failures.map((each) => {
    let convertFrom = lacksProject(each) ? nearby : undefined;
    if (each.reason === 'manifest_not_regular') convertFrom = inventoryDirectory(each.path, context.cwd ?? '/');
    return convertFrom === undefined ? each : { ...each, convertFrom };
  });
}

function lacksProject(failure: Failure): boolean {
  if (failure.reason === 'manifest_not_found') return !failure.isExplicit && failure.existing === undefined;
  return failure.reason === 'nothing_desired' || failure.reason === 'no_deployment';
}

async function findUnconverted(context: Pick<OperationContext, 'cwd' | 'readOnlyPorts'>): Promise<string | undefined> {
  const { cwd } = context;
  const name = conversionSourceIn(cwd);
  const ports = name === undefined ? null : context.readOnlyPorts();
  if (ports?.ok !== true) return undefined;
  const manifest = await ports.value.manifests.read({ file: null, cwd });
  return !manifest.ok && manifest.failures.every(({ reason }) => reason === 'manifest_not_found') ? name : undefined;
}
