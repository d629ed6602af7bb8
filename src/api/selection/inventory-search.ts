// Finds the inventory of an Ansible project, so that a command can suggest its conversion.
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';

const maxConfigBytes = 1024 * 1024;
const staticName = /^[^.]+(?:\.(?:ini|ya?ml|json))?$/u;

/** Returns a path relative to the project's directory, or undefined if there is no inventory. */
export function inventoryNameIn(directory: string): string | undefined {
  if (configuresInventory(directory)) return 'ansible.cfg';
  for (const name of listNames(directory).filter((each) => /^(?:hosts(?:\.|$)|inventor(?:y|ies))/u.test(each))) {
    const found = isFile(join(directory, name)) ? name : inventoryDirectory(name, directory);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Returns `path` if that directory has inventory files, or else the first environment in it, such as `path/production`. */
export function inventoryDirectory(path: string, base: string): string | undefined {
  for (const candidate of [path, ...listNames(resolve(base, path)).map((name) => join(path, name))]) {
    const files = listNames(resolve(base, candidate)).filter((name) => isFile(resolve(base, candidate, name)));
    if (files.length > 0) return files.some((name) => /^paddock\.ya?ml$/u.test(name)) ? undefined : candidate;
  }
  return undefined;
}

function configuresInventory(directory: string): boolean {
  const path = join(directory, 'ansible.cfg');
  try {
    if (!isFile(path) || statSync(path).size > maxConfigBytes) return false;
    const sources = /^[ \t]*inventory[ \t]*[=:]([^;\n]*)/mu.exec(readFileSync(path, 'utf8'))?.[1]?.split(',') ?? [];
    return (
      sources.length > 0 && sources.every((each) => each.trim() !== '' && existsSync(resolve(directory, each.trim())))
    );
  } catch {
    return false;
  }
}

function listNames(directory: string): readonly string[] {
  try {
    return readdirSync(directory)
      .filter((name) => staticName.test(name) && !name.endsWith('_vars'))
      .sort();
  } catch {
    return [];
  }
}

function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
