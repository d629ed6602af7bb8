// Finds a Vagrantfile or an inventory, so that a command without a manifest can suggest its conversion.
import { join, resolve } from 'node:path';
import { readAnsibleConfig } from '../convert/inventory/config.ts';
import { inspectPath, listNames } from './adapters.ts';
import { userHome } from './compose.ts';
import type { Env } from './environment.ts';
import { vagrantfileNameIn } from './selection/selection.ts';

/** The argument of `init --from` for a project, relative to its directory. */
export function conversionSourceIn(root: string, env: Env): string | undefined {
  const files = { root, userHome: userHome(env), inspect: inspectPath, list: listNames };
  const { inventories } = readAnsibleConfig(files, join(root, 'ansible.cfg'));
  const config = inventories.length > 0 && inventories.every((path) => inspectPath(path)) ? 'ansible.cfg' : undefined;
  const names = staticNames(root).filter((name) => /^(?:hosts(?:\.|$)|inventor(?:y|ies))/u.test(name));
  const found = names.map((name) => (isFile(join(root, name)) ? name : inventoryDirectory(name, root)));
  return vagrantfileNameIn(root) ?? config ?? found.find((path) => path !== undefined);
}

/** Returns `path` if that directory has inventory files, or else the first environment in it, such as `path/production`. */
export function inventoryDirectory(path: string, base: string): string | undefined {
  for (const candidate of [path, ...staticNames(resolve(base, path)).map((name) => join(path, name))]) {
    const files = staticNames(resolve(base, candidate)).filter((name) => isFile(resolve(base, candidate, name)));
    if (files.length > 0) return files.some((name) => /^paddock\.ya?ml$/u.test(name)) ? undefined : candidate;
  }
  return undefined;
}

function staticNames(directory: string): readonly string[] {
  return listNames(directory).filter(
    (name) => /^[^.]+(?:\.(?:ini|ya?ml|json))?$/u.test(name) && !name.endsWith('_vars'),
  );
}

function isFile(path: string): boolean {
  return inspectPath(path)?.kind === 'file';
}
