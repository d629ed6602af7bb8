// Readers that convert YAML nodes to typed values: scalars, collections, sizes, names and paths.
// A reader returns undefined after reporting an error, so that validation can continue.
import { isAtOrBelow, isBelow } from '../base/paths.ts';
import { aliasPattern, type NodeName } from '../base/primitives.ts';
import { nearestName } from '../base/text.ts';
import { systemDirectories, type ValueLocation } from '../errors/manifest.ts';
import { failure, type Failure } from '../errors/result.ts';
import { bytesPerUnit, formatSize, ipv4Octets, parseSize, type SizeUnit } from '../spec/units.ts';
import type { Notify } from './diagnostics.ts';
import {
  isNull,
  mergedEntries,
  type PositionResolver,
  classifyScalar,
  type YamlNode,
  type YamlScalar,
} from './yaml-tree.ts';

/** The owner (`subject`) and name of the variable being read, and where its diagnostics go. */
export interface ReadContext {
  readonly subject: string;
  readonly variable: string;
  /** Converts a node's offset to its file, line and column. */
  readonly locate: PositionResolver;
  readonly report: (failure: Failure) => void;
  readonly notify: Notify;
}

/** Reads a scalar that is a string in both YAML 1.1 and 1.2. */
export function readText(node: YamlNode, context: ReadContext): string | undefined {
  const scalar = readScalar(node, context, 'text');
  if (scalar === undefined) return undefined;
  const kind = scalar.style === 'plain' ? classifyScalar(scalar.text) : 'text';
  if (kind === 'text') return scalar.text;
  const about = locateValue(node, context);
  const write = JSON.stringify(scalar.text);
  if (kind === 'ambiguous') context.report(failure('ambiguous_scalar', { ...about, suggestion: write }));
  else
    context.report(
      failure('wrong_type', { ...about, expected: scalar.text === '' ? 'text' : `text, in quotes: ${write}` }),
    );
  return undefined;
}

export const trueWords: readonly string[] = ['true', 'yes', 'on', 'y'];
export const falseWords: readonly string[] = ['false', 'no', 'off', 'n'];

/** A YAML 1.1 boolean in any case, with or without quotes. */
export function readBoolean(node: YamlNode, context: ReadContext): boolean | undefined {
  const expected = 'true or false';
  const word = readScalar(node, context, expected)?.text.toLowerCase();
  if (word === undefined) return undefined;
  if (trueWords.includes(word)) return true;
  if (falseWords.includes(word)) return false;
  context.report(failure('wrong_type', { ...locateValue(node, context), expected }));
  return undefined;
}

/** Reads text that must match a pattern. */
export function readMatching(
  node: YamlNode,
  context: ReadContext,
  rule: { readonly pattern: RegExp; readonly toFailure: (about: ValueLocation, text: string) => Failure },
): string | undefined {
  const text = readText(node, context);
  if (text === undefined) return undefined;
  if (rule.pattern.test(text)) return text;
  context.report(rule.toFailure(locateValue(node, context), text));
  return undefined;
}

/** One word of a fixed set, or a synonym of one, in any case. */
export function readChoice<const C extends string>(
  node: YamlNode,
  context: ReadContext,
  choices: readonly C[],
  synonyms: Readonly<Record<string, C>> = {},
): C | undefined {
  const text = readText(node, context);
  if (text === undefined) return undefined;
  const word = text.toLowerCase();
  const chosen = choices.find((choice) => choice === word || choice === synonyms[word]);
  if (chosen === undefined) {
    context.report(
      failure('bad_choice', {
        ...locateValue(node, context),
        choices,
        nearest: nearestName(word, choices),
      }),
    );
  }
  return chosen;
}

interface IntegerRange {
  readonly min: number;
  readonly max: number;
  /** A valid value to show in errors. */
  readonly example: string;
  /** Replaces the range in the error message, if a later check refuses a part of it. */
  readonly rule?: string;
}

/** A decimal integer within a range, with or without quotes. */
export function readInteger(node: YamlNode, context: ReadContext, range: IntegerRange): number | undefined {
  const expected = `a whole number, for example ${range.example}`;
  const scalar = readScalar(node, context, expected);
  if (scalar === undefined) return undefined;
  const about = locateValue(node, context);
  const kind = scalar.style === 'plain' ? classifyScalar(scalar.text) : 'text';
  if (kind === 'ambiguous')
    context.report(failure('ambiguous_scalar', { ...about, suggestion: `a decimal number such as ${range.example}` }));
  else if (!/^[-+]?(?:0|[1-9][0-9]*)$/.test(scalar.text)) {
    context.report(failure('wrong_type', { ...about, expected }));
  } else {
    const value = Number(scalar.text);
    if (value >= range.min && value <= range.max) return value;
    context.report(
      failure('out_of_range', {
        ...about,
        rule: range.rule ?? `must be from ${range.min} to ${range.max}`,
        example: range.example,
      }),
    );
  }
  return undefined;
}

/** Reads a scalar that has no tag or template. `expected` describes a valid value for the error message. */
export function readScalar(node: YamlNode, context: ReadContext, expected: string): YamlScalar | undefined {
  if (rejectTemplateOrTag(node, context)) return undefined;
  if (node.kind !== 'scalar') {
    context.report(failure('wrong_type', { ...locateValue(node, context), expected }));
    return undefined;
  }
  return node;
}

/** Reports a Jinja template or a YAML tag. Returns true if it found one. */
function rejectTemplateOrTag(node: YamlNode, context: ReadContext): boolean {
  if (node.tag !== null) {
    context.report(failure('tagged_value', { ...locateValue(node, context), tag: shortTag(node.tag) }));
    return true;
  }
  if (!isTemplate(node)) return false;
  context.report(failure('jinja_value', locateValue(node, context)));
  return true;
}

function isTemplate(node: YamlNode): boolean {
  if (node.kind === 'scalar') return containsTemplate(node.text);
  // Without quotes {{ name }} is a mapping whose only key is a mapping.
  return node.kind === 'map' && node.entries.some((entry) => entry.key.kind === 'map');
}

export function containsTemplate(text: string): boolean {
  return /\{\{|\{%|\{#/.test(text);
}

/** Reads every item, so that all errors are reported. A single value counts as a list of one. */
export function readList<T>(
  node: YamlNode,
  context: ReadContext,
  read: { readonly example: string; readonly item: (item: YamlNode, context: ReadContext) => T | undefined },
): readonly T[] | undefined {
  if (rejectTemplateOrTag(node, context)) return undefined;
  if (isNull(node)) {
    context.report(
      failure('wrong_type', { ...locateValue(node, context), expected: `a list, for example ${read.example}` }),
    );
    return undefined;
  }
  const items =
    node.kind !== 'list'
      ? [read.item(node, context)]
      : node.items.map((item, index) => read.item(item, childContext(context, `[${index}]`)));
  return items.every((item) => item !== undefined) ? items : undefined;
}

interface AllowedFields<F extends string> {
  readonly fields: readonly F[];
  readonly required: readonly F[];
  readonly example: string;
}

/** Reads a mapping with a fixed set of fields. Unknown fields and missing required fields are errors. */
export function readFields<const F extends string>(
  node: YamlNode,
  context: ReadContext,
  allowed: AllowedFields<F>,
): Partial<Record<F, YamlNode>> | undefined {
  if (rejectTemplateOrTag(node, context)) return undefined;
  const { subject, variable, locate, report } = context;
  const { fields, required, example } = allowed;
  if (node.kind !== 'map') {
    report(failure('wrong_type', { ...locateValue(node, context), expected: `a mapping, for example ${example}` }));
    return undefined;
  }
  const found: Partial<Record<F, YamlNode>> = {};
  let isValid = true;
  const reportUnknown = (name: string, key: YamlNode): void => {
    isValid = false;
    const about = { at: locate(key.offset), subject, variable, field: name, fields };
    report(failure('unknown_field', { ...about, nearest: nearestName(name, fields) }));
  };
  const reportInvalidKey = (error: Failure): void => {
    isValid = false;
    report(error);
  };
  for (const [name, { key, value }] of mergedEntries(node, { locate, report: reportInvalidKey, keys: 'strict' })) {
    const field = fields.find((candidate) => candidate === name);
    if (field === undefined) reportUnknown(name, key);
    else found[field] = value;
  }
  for (const field of required.filter((name) => found[name] === undefined)) {
    isValid = false;
    report(failure('missing_field', { at: locate(node.offset), subject, variable, field, example }));
  }
  return isValid ? found : undefined;
}

export interface SizeRule {
  /** The unit of a number that has none. */
  readonly bareUnit: SizeUnit;
  readonly minBytes: number;
  readonly maxBytes: number;
  /** The size must be a multiple of this. */
  readonly stepBytes: number;
  readonly example: string;
}

/** A size in bytes. Fractions and decimal units are rounded up to the rule's step; other sizes must be exact. */
export function readSize(node: YamlNode, context: ReadContext, rule: SizeRule): number | undefined {
  const { example, minBytes, maxBytes, stepBytes } = rule;
  const scalar = readScalar(node, context, `a size, for example ${example}`);
  if (scalar === undefined) return undefined;
  const size = /^-[1-9][0-9]*$/.test(scalar.text)
    ? { amount: Number(scalar.text), unit: rule.bareUnit }
    : parseSize(scalar.text, rule.bareUnit);
  if (size === null) {
    reportMalformedSize(scalar, context, rule);
    return undefined;
  }
  const about = locateValue(node, context);
  const isDecimal = /^[KMGT]B$/.test(size.unit);
  const exactBytes = Math.round(size.amount * bytesPerUnit[size.unit]);
  const bytes =
    isDecimal || !Number.isInteger(size.amount) ? Math.ceil(exactBytes / stepBytes) * stepBytes : exactBytes;
  if (bytes < minBytes)
    context.report(
      failure('out_of_range', { ...about, rule: `must be at least ${formatSpacedSize(minBytes)}`, example }),
    );
  else if (bytes > maxBytes)
    context.report(
      failure('out_of_range', { ...about, rule: `must be at most ${formatSpacedSize(maxBytes)}`, example }),
    );
  else if (bytes % stepBytes !== 0) {
    const write = formatSize(bytes - (bytes % stepBytes));
    context.report(failure('size_granularity', { ...about, multiple: formatSpacedSize(stepBytes), suggestion: write }));
  } else {
    if (isDecimal && bytes !== exactBytes) {
      const binary = `${size.amount}${size.unit.charAt(0)}iB`;
      const message = `${about.subject} ${about.variable} = ${about.shown}: ${size.unit} is a decimal unit, so this is ${formatSpacedSize(bytes)} after rounding up. Write ${binary} for the binary size`;
      context.notify({ level: 'note', reason: 'decimal_size', at: about.at, message });
    }
    return bytes;
  }
  return undefined;
}

function reportMalformedSize(scalar: YamlScalar, context: ReadContext, { example }: SizeRule): void {
  const about = locateValue(scalar, context);
  if (scalar.style === 'plain' && classifyScalar(scalar.text) === 'ambiguous')
    context.report(failure('ambiguous_scalar', { ...about, suggestion: `a size such as ${example}` }));
  else context.report(failure('bad_size', { ...about, suggestion: `a value such as ${example}` }));
}

function formatSpacedSize(bytes: number): string {
  return formatSize(bytes).replace(/(?<=[0-9])(?=[A-Z])/, ' ');
}

export const domainPattern = /^(?=.{1,189}$)(?=.*[a-z][a-z0-9-]*$)(?:[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?(?:\.|$))+$/u;

export function readNodeName(node: YamlNode, context: ReadContext): NodeName | undefined {
  const text = readText(node, context);
  if (text === undefined) return undefined;
  if (isNodeName(text)) return text;
  const [, label = '', domain = ''] = /^([^.]+)\.(.+?)\.?$/u.exec(text.toLowerCase()) ?? [];
  const rule =
    isNodeName(label) && domainPattern.test(domain)
      ? `a node name has no domain. Set nodename: ${label} and vm_domain: ${domain}`
      : nodeNameRule(text);
  context.report(failure('bad_node_name', { ...locateValue(node, context), rule }));
  return undefined;
}

// The state is keyed by node name, and this is the only well-formed name that every JavaScript object inherits.
const reservedName = 'constructor';

/** True for a lowercase DNS label that is not reserved. */
export function isNodeName(text: string): text is NodeName {
  return /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/.test(text) && text !== 'localhost' && text !== reservedName;
}

/** Explains why `text` is not a valid node name, and suggests one. */
export function nodeNameRule(text: string): string {
  if (text === reservedName) return `${reservedName} is reserved. Choose another name, for example ${reservedName}-1`;
  const suggestion = text
    .toLowerCase()
    .replaceAll(/[^a-z0-9-]+/g, '-')
    .slice(0, 63)
    .replaceAll(/^-+|-+$/g, '');
  const example = isNodeName(suggestion) ? suggestion : 'node-1';
  return `a node name must have 1–63 characters (a-z, 0-9, inner hyphens) and not be localhost, for example ${example}`;
}

/** Rejects `root`, because guests keep that account locked. */
export const userNamePattern = /^(?!root$)[a-z_][a-z0-9_-]{0,31}$/;

export function readUserName(node: YamlNode, context: ReadContext): string | undefined {
  const rule =
    'a user name must have 1–32 characters (a-z, 0-9, _, -), start with a letter or _, and not be root, for example dba';
  return readMatching(node, context, {
    pattern: userNamePattern,
    toFailure: (about) => failure('bad_user_name', { ...about, rule }),
  });
}

export function readAddress(node: YamlNode, context: ReadContext): string | undefined {
  const text = readText(node, context);
  if (text === undefined || ipv4Octets(text) !== null) return text;
  const rule = 'expected an IPv4 address without leading zeros, for example 10.10.10.10';
  context.report(failure('bad_address', { ...locateValue(node, context), rule }));
  return undefined;
}

/** Additional lowercase DNS names, sorted. */
export function readAliases(node: YamlNode, context: ReadContext): readonly string[] | undefined {
  return readList(node, context, { example: '[db, db.lab]', item: readAlias })?.toSorted();
}

/** An additional hosts-file line, for example for a virtual IP address. */
export interface ExtraHost {
  readonly address: string;
  readonly names: readonly [string, ...string[]];
}

const extraHostExample = '{address: 10.10.10.10, names: [app.lab]}';

export function readExtraHosts(node: YamlNode, context: ReadContext): readonly ExtraHost[] | undefined {
  return readList(node, context, { example: `[${extraHostExample}]`, item: readExtraHost });
}

function readExtraHost(node: YamlNode, context: ReadContext): ExtraHost | undefined {
  const fields = ['address', 'names'] as const;
  const found = readFields(node, context, { fields, required: fields, example: extraHostExample });
  if (found?.address === undefined || found.names === undefined) return undefined;
  const address = readAddress(found.address, childContext(context, '.address'));
  const namesContext = childContext(context, '.names');
  const names = readList(found.names, namesContext, { example: '[app.lab]', item: readAlias });
  if (address === undefined || names === undefined) return undefined;
  const [first, ...others] = names;
  if (first !== undefined) return { address, names: [first, ...others] };
  context.report(failure('wrong_type', { ...locateValue(found.names, namesContext), expected: 'at least one name' }));
  return undefined;
}

export function isAlias(text: string): boolean {
  return aliasPattern.test(text);
}

function readAlias(node: YamlNode, context: ReadContext): string | undefined {
  return readMatching(node, context, {
    pattern: aliasPattern,
    toFailure: (about, text) => failure('bad_alias', { ...about, rule: aliasRule(text) }),
  });
}

function aliasRule(text: string): string {
  if (text === 'localhost') return 'localhost is reserved. Choose another name, for example db.lab';
  if (ipv4Octets(text) !== null) return 'an alias must be a name rather than an address, for example db.lab';
  if (/(?:^|\.)[0-9-]+$/.test(text))
    return 'resolvers would read this as an address. Include a letter in the last label, for example db.lab';
  return 'an alias must be a lowercase DNS name, for example db.lab';
}

/** A file path, absolute or relative to the manifest. */
export function readFilePath(node: YamlNode, context: ReadContext): string | undefined {
  const text = readText(node, context);
  if (text === undefined || (text !== '' && !text.endsWith('/') && !invalidPathCharacter.test(text))) return text;
  const rule = invalidPathCharacter.test(text)
    ? 'expected a path without control characters or invalid Unicode, for example user-data.yml'
    : 'expected a file path, for example user-data.yml';
  context.report(failure('bad_path', { ...locateValue(node, context), rule }));
  return undefined;
}

/** True if the path can be written in a manifest. Making a path absolute can add characters that are not allowed. */
export function isFilePath(path: string): boolean {
  return !invalidPathCharacter.test(path) && !containsTemplate(path);
}

/** Control characters would break lines of output, and unpaired surrogates cannot be encoded in a file name. */
const invalidPathCharacter = /[\p{Cc}\p{Cs}]/u;

/** A host directory: absolute, relative to the manifest, or below `~`. The caller makes it absolute. */
export function readHostPath(node: YamlNode, context: ReadContext): string | undefined {
  const text = readText(node, context);
  if (text === undefined) return undefined;
  if (text !== '' && !invalidPathCharacter.test(text) && !/^~[^/]/.test(text)) return normalizePath(text);
  const rule = 'expected a directory such as /srv/src, ./src or ~/src, without control characters';
  context.report(failure('bad_path', { ...locateValue(node, context), rule }));
  return undefined;
}

/** A normalized absolute guest path where a mount hides nothing that the guest needs to boot or to accept a login. */
export function readMountPoint(node: YamlNode, context: ReadContext, example: string): string | undefined {
  const text = readText(node, context);
  if (text === undefined) return undefined;
  if (!text.startsWith('/') || invalidPathCharacter.test(text) || text.split('/').includes('..')) {
    const rule = `expected an absolute path without .. or control characters, for example ${example}`;
    context.report(failure('bad_path', { ...locateValue(node, context), rule }));
    return undefined;
  }
  const path = normalizePath(text);
  const folder = findReservedDirectory(path);
  if (folder === undefined) return path;
  context.report(failure('forbidden_path', { ...locateValue(node, context), folder }));
  return undefined;
}

/** Drops extra slashes and every `.` but a leading one. Spec hashes cover the result, so `..` stays as written. */
function normalizePath(path: string): string {
  const parts = path.split('/').filter((part, index) => index === 0 || (part !== '' && part !== '.'));
  return parts.join('/') || '/';
}

const loginDirectories = /^(?:\/home|(?:\/home\/[^/]+|\/root)(?:\/\.ssh(?:\/.*)?)?)$/u;

export function findReservedDirectory(path: string): string | undefined {
  if (path === '/' || loginDirectories.test(path)) return path;
  if (path.startsWith('/usr/local/')) return undefined;
  return systemDirectories.find((folder) => isAtOrBelow(path, folder) || isBelow(folder, path));
}

/** The fields that all errors about a value share. */
export function locateValue(node: YamlNode, context: ReadContext): ValueLocation {
  return {
    at: context.locate(node.offset),
    subject: context.subject,
    variable: context.variable,
    shown: showNode(node),
  };
}

/** The context of a list item or a field. `suffix` is for example `[0]` or `.size`. */
export function childContext(context: ReadContext, suffix: string): ReadContext {
  return { ...context, variable: `${context.variable}${suffix}` };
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
