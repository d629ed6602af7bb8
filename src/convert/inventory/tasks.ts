// The plays and tasks of a project, and the arguments of their modules in each of Ansible's spellings.
import { hasCustomTag, isNull, type YamlEntry, type YamlNode } from '../../core/manifest/yaml-tree.ts';
import type { Location } from '../files.ts';
import type { YamlSource } from './yaml.ts';

/** A play, a block, a task or an entry of `roles`. */
export interface AnsibleTask {
  readonly yaml: YamlSource;
  readonly entries: ReadonlyMap<string, YamlEntry>;
  readonly at: Location;
  readonly isRole: boolean;
  /** The hosts of its play. Null if they are unknown, as in a role. */
  readonly hosts: readonly string[] | null;
  /** As far as its own file tells. */
  readonly isLocal: boolean;
  readonly isConditional: boolean;
}

const assignment = /(?<!\S)(\w+)=((?:\{\{.*?\}\}|"[^"]*"|'[^']*'|\S)*)/gu;

/** The text of a keyword or of a key within it, also from the `apply` of an include. Empty if it is absent. */
export function keywordOf({ yaml, entries }: AnsibleTask, keyword: string, key?: string): string {
  const applied = [...entries.values()].map(({ value }) => yaml.entries(yaml.entries(value).get('apply')?.value));
  for (const keywords of [entries, ...applied]) {
    const outer = keywords.get(keyword)?.value;
    const value = key === undefined ? outer : yaml.entries(outer).get(key)?.value;
    if (value?.kind === 'scalar' && !isNull(value) && !hasCustomTag(value)) return value.text.trim();
  }
  return '';
}

export function callsModule(task: AnsibleTask, modules: readonly string[]): boolean {
  return modules.some((module) => findCall(task, module) !== null);
}

/** The values of these arguments, if the task calls the module. The empty name stands for the free-form argument. */
export function argumentsOf(task: AnsibleTask, module: string, names: readonly string[]): readonly string[] {
  const call = findCall(task, module);
  if (call === null) return [];
  const [{ yaml, entries }, { value, inline }] = [task, call];
  const values = names.includes('') && inline !== '' ? [inline.replaceAll(assignment, '')] : [];
  for (const [, name = '', text = ''] of inline.matchAll(assignment))
    if (names.includes(name)) values.push(text.replaceAll(/^["']|["']$/gu, ''));
  for (const [name, entry] of [...yaml.entries(value), ...yaml.entries(entries.get('args')?.value)])
    if (names.includes(name)) values.push(...scalarsOf(entry.value).map(({ text }) => text));
  return values;
}

function findCall(
  { yaml, entries }: AnsibleTask,
  module: string,
): { readonly value: YamlNode; readonly inline: string } | null {
  for (const [key, { value }] of entries) {
    const isAction = key === 'action' || key === 'local_action';
    const action = isAction ? scalarsOf(yaml.entries(value).get('module')?.value ?? value)[0]?.text : undefined;
    const called = action?.split(/\s/u)[0] ?? key;
    if (called === module || called.endsWith(`.${module}`))
      return { value, inline: action?.slice(called.length) ?? (value.kind === 'scalar' ? value.text : '') };
  }
  return null;
}

/** The values at any depth, without the keys. */
export function scalarsOf(node: YamlNode | undefined): readonly Extract<YamlNode, { kind: 'scalar' }>[] {
  if (node === undefined) return [];
  if (node.kind === 'scalar') return [node];
  return (node.kind === 'list' ? node.items : node.entries.map(({ value }) => value)).flatMap(scalarsOf);
}
