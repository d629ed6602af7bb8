// Ansible groups and variables, from the options of a provisioner or from the project's own inventory file.
import { parseDocument } from 'yaml';
import { expandHostPattern } from '../../core/manifest/inventory.ts';
import { isMapping, type Options } from '../values.ts';
import { listOf, textOf } from './recording.ts';

/** Paddock sets these for each node. */
export const connectionVariable = /^ansible_(?:ssh_)?(?:host|port|user|private_key_file)$/u;

/** Ansible knows the machine that it runs on by these names, also if no inventory lists it. */
export const localNames: readonly string[] = ['localhost', '127.0.0.1'];

export interface Group {
  readonly hosts: string[];
  readonly children: string[];
  readonly vars: Record<string, unknown>;
}

export class Inventory {
  readonly groups = new Map<string, Group>();
  readonly hosts = new Map<string, Record<string, unknown>>();

  group(name: string): Group {
    const group = this.groups.get(name) ?? { hosts: [], children: [], vars: {} };
    this.groups.set(name, group);
    return group;
  }

  addHosts(pattern: string, group: string | null, vars: Options = {}): void {
    for (const name of expandHostPattern(pattern) ?? []) {
      this.hosts.set(name, { ...this.hosts.get(name), ...vars });
      if (group !== null && !this.group(group).hosts.includes(name)) this.group(group).hosts.push(name);
    }
  }

  /** Includes the hosts of child groups. */
  members(name: string, seen = new Set<string>()): readonly string[] {
    const group = this.groups.get(name);
    if (group === undefined || seen.has(name)) return [];
    seen.add(name);
    return [...new Set([...group.hosts, ...group.children.flatMap((child) => this.members(child, seen))])];
  }

  /** The hosts of a `--limit` pattern. An unlisted `localhost` is among them only by name, or without a limit. */
  select(pattern: string): readonly string[] {
    if (pattern === '') return [...new Set([...this.hosts.keys(), 'localhost'])];
    const terms = pattern.split(/[,:]/u).map((term) => term.trim());
    const matching = (operator: RegExp): readonly (readonly string[])[] =>
      terms.filter((term) => operator.test(term)).map((term) => this.#match(term.replace(/^[&!]/u, '')));
    const [plain, required, excluded] = [matching(/^[^&!]/u), matching(/^&/u), matching(/^!/u)];
    return [...new Set([...this.hosts.keys(), ...plain.flat()])].filter((host) => {
      const has = (hosts: readonly string[]): boolean => hosts.includes(host);
      return (plain.length === 0 || plain.some(has)) && required.every(has) && !excluded.some(has);
    });
  }

  #match(term: string): readonly string[] {
    if (localNames.includes(term) && !this.groups.has(term)) return [term];
    const glob = (term === 'all' ? '*' : term).replace(
      /[^\w*-]/gu,
      (character) => `[\\u{${(character.codePointAt(0) ?? 0).toString(16)}}]`,
    );
    const isMatch = (name: string): boolean => new RegExp(`^${glob.replaceAll('*', '.*')}$`, 'u').test(name);
    return [
      ...[...this.hosts.keys()].filter(isMatch),
      ...[...this.groups.keys()].filter(isMatch).flatMap((name) => this.members(name)),
    ];
  }
}

/** Adds the `groups` and `host_vars` of a provisioner. Vagrant ignores names that are not machines or groups. */
export function addGeneratedInventory(inventory: Inventory, groups: unknown, hostVars: unknown): void {
  const sections = Object.entries(isMapping(groups) ? groups : {});
  const defined = [
    'all',
    ...sections.flatMap(([key]) => (key.endsWith(':vars') ? [] : key.replace(/:children$/u, ''))),
  ];
  for (const [key, value] of sections) {
    const [name = '', section] = key.split(':');
    if (!defined.includes(name)) continue;
    const group = inventory.group(name);
    const members = typeof value === 'string' ? value.trim().split(/\s+/u) : listOf(value).map(textOf);
    if (section === 'vars') Object.assign(group.vars, readVariables(value));
    else if (section === 'children')
      group.children.push(...members.filter((each) => defined.includes(each) && !group.children.includes(each)));
    else {
      const names = members.flatMap((member) => expandHostPattern(member) ?? []);
      for (const host of names.filter((each) => inventory.hosts.has(each))) inventory.addHosts(host, name);
    }
  }
  for (const [host, vars] of Object.entries(isMapping(hostVars) ? hostVars : {}))
    if (inventory.hosts.has(host)) inventory.addHosts(host, null, readVariables(vars));
}

/** Vagrant writes the variables to an INI file, so they have the types that Ansible reads there. */
function readVariables(vars: unknown): Options {
  if (!isMapping(vars)) return parseAssignments(listOf(vars).map(textOf).join(' '));
  return Object.fromEntries(
    Object.entries(vars).map(([name, value]) => [
      name,
      typeof value === 'object' && value !== null ? value : iniValue(textOf(value)),
    ]),
  );
}

function parseAssignments(text: string): Options {
  const assignments = text.matchAll(/(\w+)=((?:'[^']*'|"[^"]*"|\S)*)/gu);
  return Object.fromEntries([...assignments].map(([, name = '', value = '']) => [name, iniValue(value)]));
}

function iniValue(text: string): unknown {
  const value = /^(['"])(.*)\1$/su.exec(text)?.[2] ?? text;
  if (value === 'True' || value === 'False') return value === 'True';
  if (/^-?(?:0|[1-9]\d{0,14})(?:\.\d+)?$/u.test(value)) return Number(value);
  const literal: unknown = /^(?:\[.*\]|\{\s*['"].*\})$/su.test(value) ? parseYaml(value) : null;
  return literal ?? value;
}

function parseYaml(text: string): unknown {
  const document = parseDocument(text, { version: '1.1', logLevel: 'silent', uniqueKeys: false });
  return document.errors.length > 0 ? null : document.toJS({ maxAliasCount: -1 });
}

/** Reads the hosts and groups of an INI or YAML inventory. Ansible reads the file itself for everything else. */
export function parseInventory(text: string): Inventory {
  const inventory = new Inventory();
  const data = parseYaml(text);
  if (isMapping(data)) {
    addYamlGroups(inventory, data, 0);
    return inventory;
  }
  let [group, section]: readonly (string | undefined)[] = [];
  for (const line of text.split('\n').map((each) => each.trim())) {
    const header = /^\[([^\]:]+)(?::(vars|children))?\]\s*(?:#.*)?$/u.exec(line);
    const [first = ''] = line.split(/\s+/u);
    if (header !== null) [, group, section] = header;
    else if (!/^[^#;]/u.test(line) || section === 'vars') continue;
    else if (section === 'children') inventory.group(group ?? '').children.push(first);
    else inventory.addHosts(first, group ?? null, parseAssignments(line.slice(first.length)));
  }
  return inventory;
}

function addYamlGroups(inventory: Inventory, groups: Options, depth: number): void {
  for (const [name, body] of Object.entries(groups)) {
    if (!isMapping(body) || depth > 32) continue;
    const { hosts, children } = body;
    for (const [host, vars] of Object.entries(isMapping(hosts) ? hosts : {}))
      inventory.addHosts(host, name, isMapping(vars) ? vars : {});
    if (!isMapping(children)) continue;
    inventory.group(name).children.push(...Object.keys(children));
    addYamlGroups(inventory, children, depth + 1);
  }
}
