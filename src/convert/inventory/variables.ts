// Finds the variables of a host, with Ansible's precedence.
import { posix } from 'node:path';
import { compareText } from '../../core/base/text.ts';
import { findVarsFiles, type ProjectFiles } from '../files.ts';
import type { Options } from '../values.ts';
import type { Inventory } from './model.ts';
import { YamlSource } from './yaml.ts';

/** The value of the first of these variables that is set. Null if only Ansible can tell it. */
export type VariableLookup = (...names: readonly string[]) => string | null | undefined;

/** The variables of a host, each with the value that takes precedence. */
export type HostVariables = ReadonlyMap<string, unknown>;

export function lookUpIn(variables: HostVariables): VariableLookup {
  return (...names) => {
    const value = names.map((name) => variables.get(name)).find((each) => each !== undefined);
    if (value === undefined || value === '') return undefined;
    if (typeof value === 'number') return String(value);
    return typeof value === 'string' && !/\{[{%]/u.test(value) ? value : null;
  };
}

/**
 * `directories` can hold group_vars and host_vars. The last has the highest precedence. In a listing, Ansible has already
 * read the values that are tagged in those files.
 */
export function createVariableReader(
  project: ProjectFiles,
  inventory: Inventory,
  directories: readonly string[],
  isListing: boolean,
): (host: string) => HostVariables {
  const read = (directory: string, kind: string, owner: string): readonly Options[] =>
    findVarsFiles(project, posix.join(directory, kind), owner).map(({ file, text }) => {
      const yaml = new YamlSource(text, file);
      return yaml.variables(yaml.root);
    });
  const groups = groupsByPrecedence(inventory).map((name) => ({
    members: new Set(inventory.members(name)),
    vars: inventory.groups.get(name)?.vars ?? {},
    files: directories.map((directory) => read(directory, 'group_vars', name)),
  }));
  return (host) => {
    const own = groups.filter(({ members }) => members.has(host));
    const layers = [
      ...own.map(({ vars }) => vars),
      ...(own[0]?.files.flat() ?? []),
      ...directories.flatMap((_, index) => own.slice(1).flatMap(({ files }) => files[index] ?? [])),
      inventory.hosts.get(host) ?? {},
      ...directories.flatMap((directory) => read(directory, 'host_vars', host)),
    ];
    const variables = new Map<string, unknown>();
    for (const [name, value] of layers.flatMap((layer) => Object.entries(layer)))
      if (!(isListing && value === null && variables.has(name))) variables.set(name, value);
    return variables;
  };
}

/** Starts with `all`. */
function groupsByPrecedence(inventory: Inventory): readonly string[] {
  const depths = new Map<string, number>();
  for (let depth = 0, level = ['all']; level.length > 0; depth += 1) {
    for (const name of level) depths.set(name, depth);
    level = [...new Set(level.flatMap((name) => inventory.childrenOf(name)))];
  }
  const priorityOf = (name: string): number => Number(inventory.groups.get(name)?.vars['ansible_group_priority'] ?? 1);
  return [...depths]
    .sort(([a, depthA], [b, depthB]) => depthA - depthB || priorityOf(a) - priorityOf(b) || compareText(a, b))
    .map(([name]) => name);
}
