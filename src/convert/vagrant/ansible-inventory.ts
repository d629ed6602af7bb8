// Ansible groups and variables, from the options of a provisioner.
import { parseDocument } from 'yaml';
import { expandHostPattern } from '../../core/manifest/inventory.ts';
import { isMapping, type Options } from '../values.ts';
import { listOf, textOf } from './recording.ts';
import type { Inventory } from '../inventory/model.ts';

/** Paddock sets these for each node. */
export const connectionVariable = /^ansible_(?:ssh_)?(?:host|port|user|private_key_file)$/u;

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
      for (const host of names.filter((each) => inventory.hosts.has(each))) inventory.addHost(host, name);
    }
  }
  for (const [host, vars] of Object.entries(isMapping(hostVars) ? hostVars : {}))
    if (inventory.hosts.has(host)) inventory.addHost(host, null, readVariables(vars));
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
