// The plays and tasks of a project, and the arguments of their modules in each of Ansible's spellings.
import type { YamlEntry, YamlNode } from '../../core/manifest/yaml-tree.ts';
import type { Location } from '../files.ts';
import type { YamlSource } from './yaml.ts';

/** A play, a block, a task or an entry of `roles`. */
export interface AnsibleTask {
  readonly yaml: YamlSource;
  readonly node: YamlNode;
  readonly entries: ReadonlyMap<string, YamlEntry>;
  readonly at: Location;
  readonly isRole: boolean;
  /** As far as its own file tells. */
  readonly runsOn: 'nodes' | 'host' | 'both';
}

const assignment = /(?<!\S)(\w+)=((?:\{\{.*?\}\}|"[^"]*"|'[^']*'|\S)*)/gu;

/** The values of these arguments, if the task calls the module. The empty name stands for the free-form argument. */
export function argumentsOf(
  { yaml, entries }: AnsibleTask,
  module: string,
  names: readonly string[],
): readonly string[] {
  for (const [key, { value }] of entries) {
    const action = key === 'action' ? scalarsOf(yaml.entries(value).get('module')?.value ?? value)[0]?.text : undefined;
    const called = action?.split(/\s/u)[0] ?? key;
    if (called !== module && !called.endsWith(`.${module}`)) continue;
    const inline = action?.slice(called.length) ?? (value.kind === 'scalar' ? value.text : '');
    const values = names.includes('') && inline !== '' ? [inline.replaceAll(assignment, '')] : [];
    for (const [, name = '', text = ''] of inline.matchAll(assignment))
      if (names.includes(name)) values.push(text.replaceAll(/^["']|["']$/gu, ''));
    for (const [name, entry] of [...yaml.entries(value), ...yaml.entries(entries.get('args')?.value)])
      if (names.includes(name)) values.push(...scalarsOf(entry.value).map(({ text }) => text));
    return values;
  }
  return [];
}

/** The values at any depth, without the keys. */
export function scalarsOf(node: YamlNode | undefined): readonly Extract<YamlNode, { kind: 'scalar' }>[] {
  if (node === undefined) return [];
  if (node.kind === 'scalar') return [node];
  return (node.kind === 'list' ? node.items : node.entries.map(({ value }) => value)).flatMap(scalarsOf);
}
