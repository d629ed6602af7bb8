// Makes a command that lacks a manifest or a lab suggest the conversion of the Vagrantfile in the working directory.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Failure } from '../../core/errors/result.ts';
import type { OperationContext } from '../context.ts';

/** The names that Vagrant looks for. */
const vagrantfileNames = ['Vagrantfile', 'vagrantfile'];

/** Returns undefined if the directory is unknown or has no Vagrantfile. */
export function vagrantfileNameIn(directory: string | null | undefined): string | undefined {
  return typeof directory === 'string' ? vagrantfileNames.find((name) => existsSync(join(directory, name))) : undefined;
}

export async function withVagrantfileHint(
  failures: readonly Failure[],
  context: Pick<OperationContext, 'cwd' | 'readOnlyPorts'>,
): Promise<readonly Failure[]> {
  const vagrantfile = failures.some(lacksProject) ? await findUnconverted(context) : undefined;
  if (vagrantfile === undefined) return failures;
  return failures.map((each) => (lacksProject(each) ? { ...each, vagrantfile } : each));
}

function lacksProject(
  failure: Failure,
): failure is Extract<Failure, { reason: 'manifest_not_found' | 'nothing_desired' | 'no_deployment' }> {
  if (failure.reason === 'manifest_not_found') return !failure.isExplicit;
  return failure.reason === 'nothing_desired' || failure.reason === 'no_deployment';
}

async function findUnconverted(context: Pick<OperationContext, 'cwd' | 'readOnlyPorts'>): Promise<string | undefined> {
  const { cwd } = context;
  const name = vagrantfileNameIn(cwd);
  const ports = name === undefined ? null : context.readOnlyPorts();
  if (ports?.ok !== true) return undefined;
  const manifest = await ports.value.manifests.read({ file: null, cwd });
  return !manifest.ok && manifest.failures.every(({ reason }) => reason === 'manifest_not_found') ? name : undefined;
}
