// Reads an inventory or a variables file in YAML or JSON.
import { messageWithoutPosition } from '../../core/errors/catalog.ts';
import { failure } from '../../core/errors/result.ts';
import { readYamlTree } from '../../core/manifest/yaml.ts';
import {
  hasCustomTag,
  isNull,
  mergedEntries,
  type PositionResolver,
  type YamlEntry,
  type YamlNode,
} from '../../core/manifest/yaml-tree.ts';
import type { Location } from '../files.ts';
import type { Options } from '../values.ts';
import { addEntry, type InventoryProblem, nestGroup } from './entries.ts';
import type { Inventory } from './model.ts';

export class YamlSource {
  /** Null if the file is empty or invalid. */
  readonly root: YamlNode | null;
  readonly syntaxError: InventoryProblem | null;
  readonly #locate: PositionResolver;

  constructor(text: string, file: string) {
    const tree = readYamlTree(text, file, () => undefined);
    const errors = tree.ok
      ? tree.value.lookAlikes
          .filter(({ isStructural }) => isStructural)
          .map((each) => failure('look_alike_character', each))
      : tree.failures;
    const [error] = errors;
    const line = error !== undefined && 'at' in error && typeof error.at === 'object' ? error.at.line : 0;
    const cause = error && messageWithoutPosition(error);
    this.root = tree.ok ? tree.value.root : null;
    this.syntaxError = cause === undefined ? null : { file, line, problem: `invalid YAML: ${cause}` };
    this.#locate = tree.ok ? tree.value.locate : () => ({ file, line, column: 0 });
  }

  locate({ offset }: YamlNode): Location {
    const { file, line } = this.#locate(offset);
    return { file, line };
  }

  /** Empty for anything but a mapping. As in Ansible, the last of two equal keys wins. */
  entries(node: YamlNode | null | undefined): ReadonlyMap<string, YamlEntry> {
    return node?.kind === 'map'
      ? mergedEntries(node, { locate: this.#locate, report: () => undefined, keys: 'any' })
      : new Map();
  }

  /** Leaves out empty variables. A collection is the list of its keys and values, and an encrypted value is null. */
  variables(node: YamlNode | null | undefined): Options {
    const set = [...this.entries(node)].filter(([, { value }]) => !isNull(value));
    return Object.fromEntries(set.map(([name, { value }]) => [name, valueOf(value)]));
  }
}

function valueOf(node: YamlNode): string | readonly string[] | null {
  if (node.kind === 'scalar') return hasCustomTag(node) ? null : node.text;
  const parts = node.kind === 'list' ? node.items : node.entries.flatMap(({ key, value }) => [key, value]);
  return parts.flatMap((part) => valueOf(part) ?? []);
}

/** Adds the file to the inventory, up to its first problem. */
export function addYamlInventory(inventory: Inventory, source: YamlSource): InventoryProblem | null {
  for (const [name, { value }] of source.entries(source.root))
    for (const problem of addGroup(inventory, source, name, value)) if (problem !== null) return problem;
  return null;
}

function* addGroup(
  inventory: Inventory,
  source: YamlSource,
  group: string,
  body: YamlNode,
): Generator<InventoryProblem | null> {
  if (!isMappingOrEmpty(body)) return;
  const { vars } = inventory.group(group);
  for (const [section, { value }] of source.entries(body)) {
    if (!['hosts', 'children', 'vars'].includes(section)) continue;
    if (value.kind === 'list')
      yield { ...source.locate(value), problem: `${group}.${section} must be a mapping, not a list` };
    if (section === 'vars') {
      Object.assign(vars, source.variables(value));
      continue;
    }
    for (const [name, member] of membersOf(source, value)) {
      const at = source.locate(member.key);
      if (!isMappingOrEmpty(member.value))
        yield { ...at, problem: `${name} must have a mapping or no value. Check its indentation` };
      else if (section === 'hosts')
        yield addEntry(inventory, { pattern: name, group, vars: source.variables(member.value), at });
      else yield* [...addGroup(inventory, source, name, member.value), nestGroup(inventory, group, name, at)];
    }
  }
}

function isMappingOrEmpty(node: YamlNode): boolean {
  return node.kind === 'map' || isNull(node) || (node.kind === 'list' ? node.items : node.text).length === 0;
}

/** A single member needs no colon. */
function membersOf(source: YamlSource, node: YamlNode): ReadonlyMap<string, YamlEntry> {
  if (node.kind !== 'scalar' || isMappingOrEmpty(node)) return source.entries(node);
  return new Map([[node.text, { key: node, value: { ...node, text: '' } }]]);
}
