// Reads the static files among the sources of an inventory. Nothing is executed or decrypted.
import { posix } from 'node:path';
import { listFiles, type ProjectFiles, relativePath } from '../files.ts';
import type { AnsibleConfig } from './config.ts';
import type { InventoryProblem } from './entries.ts';
import { addIniInventory } from './ini.ts';
import { isListing, listingPipe } from './listing.ts';
import { Inventory } from './model.ts';
import { compileExpression } from './patterns.ts';
import { addYamlInventory, YamlSource } from './yaml.ts';

const maxFiles = 1000;
const ignoredName =
  /^\.|^(?:group_vars|host_vars|vars_plugins)$|(?:~|\.(?:bak|cfg|md|orig|py[co]|retry|rpm|rst|swp|txt))$/u;

export interface StaticInventory {
  readonly inventory: Inventory;
  /** The arguments of `-i` with which Ansible reads the same files. Empty for a listing, which Ansible cannot read. */
  readonly sources: readonly string[];
  /** The files that were left out. */
  readonly problems: readonly InventoryProblem[];
}

type Reader = Pick<ProjectFiles, 'inspect' | 'list'> & { readonly root?: string };

/** `paths` are absolute, and name files or directories. */
export function readInventories(project: Reader, paths: readonly string[], config?: AnsibleConfig): StaticInventory {
  const inventory = new Inventory();
  const sources: string[] = [];
  const problems: InventoryProblem[] = [];
  const isIgnored = (name: string): boolean =>
    ignoredName.test(name) ||
    // Only older versions of Ansible ignore .ini files in a directory, so a user who names the directory means them.
    config?.ignoredEndings.some((ending) => ending !== '.ini' && name.endsWith(ending)) === true ||
    config?.ignoredPatterns.some((pattern) => compileExpression(pattern)?.test(name)) === true;
  for (const path of paths) {
    const files = listFiles(project, path, isIgnored, maxFiles + 1);
    if (files.length > maxFiles) {
      problems.push({
        file: path,
        line: 0,
        problem: `the directory has more than ${maxFiles} files. Name the inventory itself`,
      });
      continue;
    }
    const found = files.map((file) => addWholeFile(inventory, project, file, path));
    const read = files.filter((_, index) => found[index] === null);
    problems.push(...found.filter((problem) => problem !== null));
    const isWhole = read.length === files.length && !files.some((file) => file.endsWith('.ini'));
    sources.push(...(isWhole ? [path] : read));
  }
  return { inventory, sources, problems };
}

/** A trial keeps the hosts of an invalid file out of the inventory. */
function addWholeFile(inventory: Inventory, project: Reader, file: string, source: string): InventoryProblem | null {
  const add = chooseFormat(project, file, source);
  if (typeof add === 'string') return { file, line: 0, problem: add };
  const trial = new Inventory();
  trial.entryCount = inventory.entryCount;
  for (const [name, { children }] of inventory.groups) trial.group(name).children.push(...children);
  return add(trial) ?? add(inventory);
}

/** Returns the reader of the file, or the reason that it has none. `source` is the file or its inventory directory. */
function chooseFormat(
  project: Reader,
  file: string,
  source: string,
): string | ((inventory: Inventory) => InventoryProblem | null) {
  const found = project.inspect(file);
  if (found?.kind !== 'file') return 'the file does not exist, or cannot be read';
  if (found.isOmitted === true || found.text.includes('\0')) return 'expected a UTF-8 text file of at most 4 MiB';
  const text = found.text.replace(/^\uFEFF/u, '');
  const shown = project.root === undefined ? source : relativePath(project.root, source) || '.';
  const remedy = `Let Ansible list its hosts: ${listingPipe(shown)}`;
  const dynamic = `this is a dynamic inventory, which Paddock does not run. ${remedy}`;
  if (text.startsWith('$ANSIBLE_VAULT;')) return `the inventory is encrypted, and Paddock decrypts nothing. ${remedy}`;
  if (isListing(text))
    return 'Ansible cannot read the output of ansible-inventory as an inventory. Pass this file itself to --from';
  if (text.startsWith('#!')) return dynamic;
  const extension = posix.extname(file);
  if (extension === '.toml') return `Paddock reads INI, YAML and JSON inventories, but not TOML. ${remedy}`;
  if (!['', '.yml', '.yaml', '.json'].includes(extension)) return (inventory) => addIniInventory(inventory, text, file);
  const yaml = new YamlSource(text, file);
  if (typeof yaml.variables(yaml.root)['plugin'] === 'string') return dynamic;
  if ([...yaml.entries(yaml.root).values()].some(({ value }) => value.kind === 'map'))
    return (inventory) => {
      const problem = addYamlInventory(inventory, yaml);
      return problem !== null || inventory.hosts.size === 0 ? (yaml.syntaxError ?? problem) : null;
    };
  const isMeantAsYaml = extension !== '' || /^(?:---|\w+:)\s*$/mu.test(text);
  return (inventory) => {
    const problem = addIniInventory(inventory, text, file);
    if (problem === null || !isMeantAsYaml) return problem;
    return yaml.syntaxError ?? { file, line: 0, problem: 'expected an inventory, with groups that have hosts' };
  };
}
