// Reads an Ansible project and translates its inventory. Nothing is written.
import { availableParallelism } from 'node:os';
import { findAdditions } from '../convert/inventory/additions.ts';
import type { InventoryConversion, InventoryConversionRequest } from '../convert/inventory/placement.ts';
import { translateInventory } from '../convert/inventory/translate.ts';
import { fail, failure, type Result } from '../core/errors/result.ts';
import { inspectPath, listNames } from './adapters.ts';
import { userHome } from './compose.ts';
import type { Environment, ReadOnlyPorts } from './environment.ts';
import { loadManifest } from './manifest.ts';

export async function convertInventory(
  { env, cwd, ports }: Pick<Environment, 'env'> & { readonly cwd: string; readonly ports: ReadOnlyPorts },
  request: Omit<InventoryConversionRequest, 'machine' | 'replaced'> & { readonly replaces: boolean },
): Promise<Result<InventoryConversion>> {
  const { manifest, playbooks, replaces } = request;
  const missing = playbooks?.find((path) => inspectPath(path)?.kind !== 'file');
  if (missing !== undefined)
    return fail(failure('usage_error', { problem: `--playbook ${missing}: expected a readable file` }));
  const existing = inspectPath(manifest) === null ? null : await loadManifest(ports, { file: manifest, cwd });
  if (existing?.ok === false && !replaces) return fail(failure('manifest_exists', { path: manifest }));
  const { resources } = await ports.inspection();
  const machine = { cpus: availableParallelism(), memoryBytes: resources.memory().totalBytes };
  const files = { root: cwd, userHome: userHome(env), inspect: inspectPath, list: listNames };
  const lab = existing?.ok === true ? existing.value.desired : undefined;
  if (replaces || lab === undefined) return translateInventory(files, { ...request, machine, replaced: lab });
  return findAdditions(files, { ...request, machine }, lab);
}
