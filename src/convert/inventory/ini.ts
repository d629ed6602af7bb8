// Reads an inventory in Ansible's INI format.
import type { Location } from '../files.ts';
import { addEntry, type InventoryProblem, nestGroup } from './entries.ts';
import type { Inventory } from './model.ts';

/** Adds the file to the inventory, up to its first problem. Variables stay text. */
export function addIniInventory(inventory: Inventory, text: string, file: string): InventoryProblem | null {
  const reader = new IniReader(inventory);
  for (const [index, line] of text.split(/\r\n?|\n/u).entries()) {
    const problem = reader.readLine(line.trim(), { file, line: index + 1 });
    if (problem !== null) return problem;
  }
  return reader.finish();
}

class IniReader {
  readonly #inventory: Inventory;
  #section = { group: 'ungrouped', kind: 'hosts' };
  /** Groups that were used before their definition. They join their parents only then, which decides the order. */
  readonly #awaited = new Map<string, { readonly at: Location; readonly parents: string[] }>();

  constructor(inventory: Inventory) {
    this.#inventory = inventory;
  }

  readLine(line: string, at: Location): InventoryProblem | null {
    if (!/^[^#;]/u.test(line)) return null;
    const [, group, kind = 'hosts'] = /^\[([^\s:\]]+)(?::(hosts|vars|children))?\]\s*(?:#|$)/u.exec(line) ?? [];
    if (group !== undefined) return this.#openSection(group, kind, at);
    if (/^\[.*\]$/u.test(line))
      return { ...at, problem: 'expected [GROUP], [GROUP:vars] or [GROUP:children], without spaces' };
    if (this.#section.kind === 'hosts') return this.#readHosts(line, at);
    if (this.#section.kind === 'children') return this.#readChild(line, at);
    const assignment = splitAssignment(line);
    if (assignment === null) return { ...at, problem: 'expected NAME=VALUE' };
    this.#inventory.group(this.#section.group).vars[assignment[0]] = assignment[1];
    return null;
  }

  finish(): InventoryProblem | null {
    const [first] = this.#awaited;
    return first === undefined
      ? null
      : { ...first[1].at, problem: `group ${first[0]} is not defined. Add the line [${first[0]}]` };
  }

  #openSection(group: string, kind: string, at: Location): InventoryProblem | null {
    this.#section = { group, kind };
    if (!this.#inventory.hasGroup(group)) this.#await(group, at);
    this.#inventory.group(group);
    if (kind === 'vars') return null;
    for (const parent of this.#awaited.get(group)?.parents ?? []) {
      const problem = nestGroup(this.#inventory, parent, group, at);
      if (problem !== null) return problem;
    }
    this.#awaited.delete(group);
    return null;
  }

  #readChild(line: string, at: Location): InventoryProblem | null {
    const child = /^([^\s:\]]+)\s*(?:#|$)/u.exec(line)?.[1];
    if (child === undefined) return { ...at, problem: 'expected the name of one group' };
    if (this.#inventory.hasGroup(child)) return nestGroup(this.#inventory, this.#section.group, child, at);
    this.#await(child, at).push(this.#section.group);
    return null;
  }

  /** Returns the parents that wait for the group. */
  #await(group: string, at: Location): string[] {
    const entry = this.#awaited.get(group) ?? { at, parents: [] };
    this.#awaited.set(group, entry);
    return entry.parents;
  }

  #readHosts(line: string, at: Location): InventoryProblem | null {
    const words = splitWords(line);
    if (words === null) return { ...at, problem: 'a quote is not closed, or the line ends with a backslash' };
    const [pattern = '', ...rest] = words;
    if (pattern === '---' || pattern.endsWith(':'))
      return { ...at, problem: 'this looks like YAML, which needs groups with hosts, in a file that ends with .yml' };
    const assignments = rest.map(splitAssignment).filter((each) => each !== null);
    if (assignments.length < rest.length)
      return { ...at, problem: 'expected only NAME=VALUE after the host. Quote a value with spaces' };
    return addEntry(this.#inventory, {
      pattern,
      group: this.#section.group,
      vars: Object.fromEntries(assignments),
      at,
    });
  }
}

/** Ansible reads a value as a Python literal if it can, so only a quoted text or a number can have a comment. */
function splitAssignment(text: string): readonly [name: string, value: string] | null {
  const separator = text.indexOf('=');
  if (separator < 0) return null;
  const value = text.slice(separator + 1).trim();
  const [, single, double, number] = /^(?:'([^']*)'|"([^"]*)"|(\d+))\s*(?:#|$)/u.exec(value) ?? [];
  return [text.slice(0, separator).trim(), single ?? double ?? number ?? value];
}

/** Unlike in a shell, a comment can start within a word. Null if a quote or an escape is incomplete. */
function splitWords(line: string): readonly string[] | null {
  const words = [''];
  for (const [part] of line.matchAll(/'[^']*'|"(?:[^"\\]|\\.)*"|\\.|[ \t]*#|[ \t]+|[^ \t#'"\\]+|./gu)) {
    if (/^[ \t]*#/u.test(part)) break;
    if (/^['"\\]$/u.test(part)) return null;
    if (/^[ \t]/u.test(part)) words.push('');
    else words.push(`${words.pop() ?? ''}${/^['"]/u.test(part) ? part.slice(1, -1) : part.replace(/^\\/u, '')}`);
  }
  return words;
}
