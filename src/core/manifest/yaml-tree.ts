// The parsed YAML tree, with scalar classification, merge keys and the abbreviations for messages.
import type { Position } from '../base/primitives.ts';
import { compareText } from '../base/text.ts';
import { failure, type Failure } from '../errors/result.ts';

/** Aliases are already resolved. Scalars stay text: the reader of a variable decides whether `yes` is a boolean. */
export type YamlNode = YamlScalar | YamlMap | YamlList;

interface NodeBase {
  /** The offset in the source text. An empty value has the offset of its key. */
  readonly offset: number;
  /** The explicit tag, such as `!vault`, or null. */
  readonly tag: string | null;
  /** The number of nodes in this subtree with all aliases expanded. */
  readonly size: number;
  /** Set when an anchor is defined on this node or inside it. */
  readonly hasAnchor?: true;
}

export interface YamlScalar extends NodeBase {
  readonly kind: 'scalar';
  readonly text: string;
  readonly style: 'plain' | 'quoted' | 'block';
}

export interface YamlMap extends NodeBase {
  readonly kind: 'map';
  readonly entries: readonly YamlEntry[];
}

export interface YamlEntry {
  readonly key: YamlNode;
  readonly value: YamlNode;
}

interface YamlList extends NodeBase {
  readonly kind: 'list';
  readonly items: readonly YamlNode[];
}

/** Converts an offset in a file to a line and column. */
export type PositionResolver = (offset: number) => Position;

/** True if the node has a tag other than the standard string, mapping and list tags. */
export function hasCustomTag(node: YamlNode): node is YamlNode & { readonly tag: string } {
  const { tag } = node;
  return tag !== null && !/^(?:!|tag:yaml\.org,2002:(?:str|map|seq))$/.test(tag);
}

/** True for an empty value, `~` and `null`. */
export function isNull(node: YamlNode): boolean {
  return (
    node.kind === 'scalar' && node.style === 'plain' && node.tag === null && /^(?:|~|null|Null|NULL)$/.test(node.text)
  );
}

/**
 * The type of an unquoted scalar. `ambiguous` means that YAML 1.1 (used by Ansible) and the YAML 1.2 core schema
 * disagree about its type or value.
 */
type PlainKind = 'null' | 'boolean' | 'integer' | 'number' | 'text' | 'ambiguous';

export function classifyScalar(text: string): PlainKind {
  for (const [pattern, kind] of scalarPatterns) {
    if (pattern.test(text)) return kind;
  }
  return 'text';
}

const scalarPatterns: readonly (readonly [RegExp, PlainKind])[] = [
  [/^[a-z][a-z0-9]*-[a-z0-9-]*$/, 'text'],
  [/^(?:|~|null|Null|NULL)$/, 'null'],
  [/^(?:true|True|TRUE|false|False|FALSE)$/, 'boolean'],
  [/^(?:y|Y|yes|Yes|YES|n|N|no|No|NO|on|On|ON|off|Off|OFF)$/, 'ambiguous'],
  [/^[-+]?(?:0|[1-9][0-9]*)$/, 'integer'],
  [/^[-+]?0x[0-9a-fA-F]+$/, 'integer'],
  // Octal in 1.1 (0777 is 511), decimal in 1.2; 0o777 the other way round; 0b1 and 1_000 are numbers in 1.1 only.
  [/^[-+]?(?:0[0-9_]+|0o[0-7]+|0b[01_]+|0x[0-9a-fA-F_]+|[1-9][0-9_]*)$/, 'ambiguous'],
  // Base 60 in 1.1: 1:20 is 80.
  [/^[-+]?[0-9][0-9_]*(?::[0-5]?[0-9])+(?:\.[0-9_]*)?$/, 'ambiguous'],
  [/^[-+]?(?:[0-9]+\.[0-9]*|\.[0-9]+)(?:[eE][-+][0-9]+)?$/, 'number'],
  [/^[-+]?(?:\.inf|\.Inf|\.INF)$|^(?:\.nan|\.NaN|\.NAN)$/, 'number'],
  [/^[-+]?(?:[0-9][0-9_]*(?:\.[0-9_]*)?|\.[0-9_]+)(?:[eE][-+]?[0-9]+)?$/, 'ambiguous'],
  // Dates are a type of their own in 1.1.
  [/^[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}(?:[Tt \t].*)?$/, 'ambiguous'],
  [/^=$/, 'ambiguous'],
];

export interface MergeOptions {
  readonly locate: PositionResolver;
  readonly report: (failure: Failure) => void;
  /** `strict` reports keys that are not text. `any` allows them, for mappings that also hold other tools' variables. */
  readonly keys: 'strict' | 'any';
}

/** Returns a mapping's entries with merge keys (`<<`) applied. Explicit keys win, then the first merged mapping. */
export function mergedEntries(map: YamlMap, options: MergeOptions): ReadonlyMap<string, YamlEntry> {
  const { locate, report, keys } = options;
  const entries = new Map<string, YamlEntry>();
  const merges: YamlEntry[] = [];
  for (const entry of map.entries) {
    const { key } = entry;
    if (keys === 'strict' && (key.kind !== 'scalar' || hasCustomTag(key))) {
      report(failure('key_not_text', { at: locate(key.offset) }));
    } else if (key.kind !== 'scalar') continue;
    else if (key.text === '<<' && key.style === 'plain') merges.push(entry);
    else entries.set(key.text, entry);
  }
  const merged = new Map<string, MergedEntry>();
  for (const { key: mergeKey, value } of merges) {
    for (const [key, entry] of expandMergeKey(value, options)) {
      if (entries.has(key)) continue;
      const first = merged.get(key);
      // Ansible takes the last merge key. Only the structure and `vm_` variables must be unambiguous.
      if (first === undefined || (keys === 'any' && !key.startsWith('vm_'))) merged.set(key, { mergeKey, entry });
      else if (!sameNode(first.entry.value, entry.value))
        report(mergeConflict(key, [first.mergeKey, mergeKey], locate));
    }
  }
  for (const [key, { entry }] of merged) entries.set(key, entry);
  return entries;
}

interface MergedEntry {
  readonly mergeKey: YamlNode;
  readonly entry: YamlEntry;
}

// YAML parsers disagree about which of several merge keys wins. The error omits the values, which may be secrets.
function mergeConflict(key: string, [first, second]: readonly [YamlNode, YamlNode], locate: PositionResolver): Failure {
  return failure('merge_conflict', { at: locate(second.offset), key, firstLine: locate(first.offset).line });
}

/** The entries that one merge key adds. In a list, the first mapping that has a key wins. */
function expandMergeKey(value: YamlNode, options: MergeOptions): ReadonlyMap<string, YamlEntry> {
  const entries = new Map<string, YamlEntry>();
  for (const source of mergeSources(value)) {
    if (source.kind !== 'map' || hasCustomTag(source)) {
      options.report(failure('bad_merge_key', { at: options.locate(source.offset) }));
      continue;
    }
    for (const [key, entry] of mergedEntries(source, options)) {
      if (!entries.has(key)) entries.set(key, entry);
    }
  }
  return entries;
}

function mergeSources(value: YamlNode): readonly YamlNode[] {
  return value.kind === 'list' && !hasCustomTag(value) ? value.items : [value];
}

/** Structural equality, ignoring positions and key order. */
function sameNode(left: YamlNode, right: YamlNode): boolean {
  if (left === right) return true;
  if (left.tag !== right.tag || left.size !== right.size) return false;
  if (left.kind === 'scalar') {
    if (right.kind !== 'scalar' || left.text !== right.text) return false;
    // Quotes matter only if the unquoted scalar would not be a string.
    return (left.style === 'plain') === (right.style === 'plain') || classifyScalar(left.text) === 'text';
  }
  if (left.kind === 'list') return right.kind === 'list' && sameNodes(left.items, right.items);
  return right.kind === 'map' && sameNodes(inKeyOrder(left), inKeyOrder(right));
}

function sameNodes(left: readonly YamlNode[], right: readonly YamlNode[]): boolean {
  return (
    left.length === right.length &&
    left.every((node, index) => {
      const other = right[index];
      return other !== undefined && sameNode(node, other);
    })
  );
}

/** Alternating keys and values, sorted by key. */
function inKeyOrder({ entries }: YamlMap): readonly YamlNode[] {
  return entries.toSorted((a, b) => compareText(keyText(a), keyText(b))).flatMap(({ key, value }) => [key, value]);
}

function keyText({ key }: YamlEntry): string {
  return key.kind === 'scalar' ? key.text : '';
}

export function isTemplate(node: YamlNode): boolean {
  if (node.kind === 'scalar') return containsTemplate(node.text);
  // Without quotes {{ name }} is a mapping whose only key is a mapping.
  return node.kind === 'map' && node.entries.some((entry) => entry.key.kind === 'map');
}

export function containsTemplate(text: string): boolean {
  return /\{\{|\{%|\{#/.test(text);
}

/** Abbreviates a value for a message. */
export function showNode(node: YamlNode): string {
  if (node.kind === 'list') return node.items.length === 0 ? '[]' : '[…]';
  if (node.kind === 'map') return node.entries.length === 0 ? '{}' : '{…}';
  if (node.style === 'plain') return node.text === '' ? 'nothing' : showText(node.text);
  return JSON.stringify(showText(node.text));
}

/** Text on one line, at most 40 characters. */
export function showText(text: string): string {
  const line = text.replaceAll(/\s+/g, ' ');
  return line.length <= 40 ? line : `${line.slice(0, 39)}…`;
}

/** A resolved tag as people write it, for example `!!set`. */
export function shortTag(tag: string): string {
  return tag.replace(/^tag:yaml\.org,2002:/, '!!');
}
