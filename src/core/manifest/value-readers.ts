// The value types that several variables use: scalars, sizes, names and paths.
import * as z from 'zod';
import { isAtOrBelow, isBelow } from '../base/paths.ts';
import { aliasPattern, type NodeName } from '../base/primitives.ts';
import { nearestName } from '../base/text.ts';
import { systemDirectories } from '../errors/manifest.ts';
import { bytesPerUnit, formatSize, ipv4Octets, parseSize, sizePattern, type SizeUnit } from '../spec/units.ts';
import { type Input, invalid, type Invalid, mapping, type Schema, shared, ValueType } from './value-type.ts';
import { classifyScalar, containsTemplate, isNull, showNode, type YamlNode } from './yaml-tree.ts';

export const textSchema = shared(() => z.string());
export const numberSchema = shared(() => z.number());
export const textOrNumberSchema = (): z.ZodType => textSchema().or(numberSchema());

/** Any scalar without a tag or a template, as written. `expected` describes a valid value for the error message. */
export function scalar(expected: string, schema: Schema = textSchema): ValueType<string> {
  return new ValueType(schema, (input) => {
    if (input.rejectTemplateOrTag()) return invalid;
    return input.node.kind === 'scalar' ? input.node.text : input.reject('wrong_type', { expected });
  });
}

function scalarKind(node: YamlNode): ReturnType<typeof classifyScalar> {
  return node.kind === 'scalar' && node.style === 'plain' ? classifyScalar(node.text) : 'text';
}

/** A scalar that is a string in both YAML 1.1 and 1.2. */
export const text = scalar('text').refine((value, input) => {
  const kind = scalarKind(input.node);
  if (kind === 'text') return value;
  const quoted = JSON.stringify(value);
  if (kind === 'ambiguous') return input.reject('ambiguous_scalar', { suggestion: quoted });
  return input.reject('wrong_type', { expected: value === '' ? 'text' : `text, in quotes: ${quoted}` });
});

export function matching(
  pattern: RegExp,
  reason: 'bad_setting' | 'bad_user_name' | 'bad_version',
  rule: string,
): ValueType<string> {
  return text.refine((value, input) => (pattern.test(value) ? value : input.reject(reason, { rule })));
}

/** For variables that belong to another tool: every value is accepted. A blank value is null. */
export const anyText = new ValueType(
  shared(() => z.unknown()),
  ({ node }) => {
    if (node.kind !== 'scalar') return '';
    // `null` has always given a valid node name, such as `null-1`, which existing labs keep.
    return (isNull(node) && node.text !== 'null') || node.text.trim() === '' ? null : node.text;
  },
);

/** The enum gives editors their completions. The pattern allows any case, for which JSON Schema has no flag. */
function wordSchema(words: readonly string[]): z.ZodType {
  const pattern = words.join('|').replaceAll(/[a-z]/g, (letter) => `[${letter}${letter.toUpperCase()}]`);
  return z.union([z.enum(words), z.string().regex(new RegExp(`^(${pattern})$`))]);
}

/** One word of a fixed set, or a synonym of one, in any case. */
export function choice<const C extends string>(
  choices: readonly C[],
  synonyms: Readonly<Record<string, NoInfer<C>>> = {},
): ValueType<C> {
  const written = text.withSchema(() => wordSchema([...choices, ...Object.keys(synonyms)]));
  return written.refine<C>((value, input) => {
    const word = value.toLowerCase();
    const chosen = choices.find((each) => each === word || each === synonyms[word]);
    return chosen ?? input.reject('bad_choice', { choices, nearest: nearestName(word, choices) });
  });
}

/** A word in place of another type's value, for `or`, whose test must recognize the word. */
export function keyword<const W extends string>(word: W): ValueType<W> {
  return new ValueType(
    () => wordSchema([word]),
    () => word,
  );
}

export const trueWords: readonly string[] = ['true', 'yes', 'on', 'y'];
export const falseWords: readonly string[] = ['false', 'no', 'off', 'n'];
export const booleanWords = [...trueWords, ...falseWords];
const booleanSchema = shared(() => z.union([z.boolean(), wordSchema(booleanWords)]));

/** A YAML 1.1 boolean in any case, with or without quotes. */
export const boolean = scalar('true or false', booleanSchema).refine((_, input) => {
  if (input.isWord(booleanWords)) return input.isWord(trueWords);
  return input.reject('wrong_type', { expected: 'true or false' });
});

/** A boolean for a key that is absent unless it is true. */
export const flag = boolean.refine((value) => value || undefined);

interface IntegerRange {
  readonly min: number;
  readonly max: number;
  /** A valid value to show in errors. */
  readonly example: string;
  /** Replaces the range in the error message, if a later check refuses a part of it. */
  readonly rule?: string;
}

/** A decimal integer within a range, with or without quotes. */
export function integer({ min, max, example, rule }: IntegerRange): ValueType<number> {
  const expected = `a whole number, for example ${example}`;
  const schema = (): z.ZodType =>
    z.union([z.int().min(min).max(max), z.string().regex(min > 0 ? /^\+?[1-9][0-9]*$/ : /^[-+]?[0-9]+$/)]);
  return scalar(expected, schema).refine((digits, input) => {
    if (scalarKind(input.node) === 'ambiguous')
      return input.reject('ambiguous_scalar', { suggestion: `a decimal number such as ${example}` });
    if (!/^[-+]?(?:0|[1-9][0-9]*)$/.test(digits)) return input.reject('wrong_type', { expected });
    const value = Number(digits);
    if (value >= min && value <= max) return value;
    return input.reject('out_of_range', { rule: rule ?? `must be from ${min} to ${max}`, example });
  });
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

const sizeSchema = shared(() => z.union([z.number().positive(), z.string().regex(sizePattern)]));

/** A size in bytes. Fractions and decimal units are rounded up to the rule's step; other sizes must be exact. */
export function size(rule: SizeRule): ValueType<number> {
  return scalar(`a size, for example ${rule.example}`, sizeSchema)
    .refine((written, input) => readSize(written, input, rule))
    .withWriter({ write: formatSize, formatDefault: (bytes) => String(bytes / bytesPerUnit[rule.bareUnit]) });
}

function readSize(written: string, input: Input, rule: SizeRule): number | Invalid {
  const { example, minBytes, maxBytes, stepBytes, bareUnit } = rule;
  const isNegative = /^-[1-9][0-9]*$/.test(written);
  const parsed = isNegative ? { amount: Number(written), unit: bareUnit } : parseSize(written, bareUnit);
  if (parsed === null && scalarKind(input.node) === 'ambiguous')
    return input.reject('ambiguous_scalar', { suggestion: `a size such as ${example}` });
  if (parsed === null) return input.reject('bad_size', { suggestion: `a value such as ${example}` });
  const { amount, unit } = parsed;
  const isDecimal = /^[KMGT]B$/.test(unit);
  const exactBytes = Math.round(amount * bytesPerUnit[unit]);
  const bytes = isDecimal || !Number.isInteger(amount) ? Math.ceil(exactBytes / stepBytes) * stepBytes : exactBytes;
  if (bytes < minBytes)
    return input.reject('out_of_range', { rule: `must be at least ${formatSpacedSize(minBytes)}`, example });
  if (bytes > maxBytes)
    return input.reject('out_of_range', { rule: `must be at most ${formatSpacedSize(maxBytes)}`, example });
  if (bytes % stepBytes !== 0) {
    const suggestion = formatSize(bytes - (bytes % stepBytes));
    return input.reject('size_granularity', { multiple: formatSpacedSize(stepBytes), suggestion });
  }
  if (isDecimal && bytes !== exactBytes) {
    const binary = `${amount}${unit.charAt(0)}iB`;
    const message = `${input.context.subject} ${input.context.variable} = ${showNode(input.node)}: ${unit} is a decimal unit, so this is ${formatSpacedSize(bytes)} after rounding up. Write ${binary} for the binary size`;
    input.context.notify({ level: 'note', reason: 'decimal_size', at: input.at, message });
  }
  return bytes;
}

function formatSpacedSize(bytes: number): string {
  return formatSize(bytes).replace(/(?<=[0-9])(?=[A-Z])/, ' ');
}

export const domainPattern = /^(?=.{1,189}$)(?=.*[a-z][a-z0-9-]*$)(?:[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?(?:\.|$))+$/u;

const nodeNameSchema: Schema = () => textSchema().regex(/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/);

export const nodeName = text.withSchema(nodeNameSchema).refine((name, input) => {
  if (isNodeName(name)) return name;
  const [, label = '', domain = ''] = /^([^.]+)\.(.+?)\.?$/u.exec(name.toLowerCase()) ?? [];
  const rule =
    isNodeName(label) && domainPattern.test(domain)
      ? `a node name has no domain. Set nodename: ${label} and vm_domain: ${domain}`
      : nodeNameRule(name);
  return input.reject('bad_node_name', { rule });
});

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

const userNameRule =
  'a user name must have 1–32 characters (a-z, 0-9, _, -), start with a letter or _, and not be root, for example dba';

export const userName = matching(userNamePattern, 'bad_user_name', userNameRule).withSchema(() =>
  textSchema().regex(/^[a-z_][a-z0-9_-]{0,31}$/),
);

export const ipv4 = text.withSchema(z.ipv4).refine((value, input) => {
  const rule = 'expected an IPv4 address without leading zeros, for example 10.10.10.10';
  return ipv4Octets(value) === null ? input.reject('bad_address', { rule }) : value;
});

export function isAlias(name: string): boolean {
  return aliasPattern.test(name);
}

const aliasSchema = shared(() => z.string().regex(/^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/));
const alias = text
  .withSchema(aliasSchema)
  .refine((name, input) => (isAlias(name) ? name : input.reject('bad_alias', { rule: aliasRule(name) })));

function aliasRule(text: string): string {
  if (text === 'localhost') return 'localhost is reserved. Choose another name, for example db.lab';
  if (ipv4Octets(text) !== null) return 'an alias must be a name rather than an address, for example db.lab';
  if (/(?:^|\.)[0-9-]+$/.test(text))
    return 'resolvers would read this as an address. Include a letter in the last label, for example db.lab';
  return 'an alias must be a lowercase DNS name, for example db.lab';
}

/** Additional lowercase DNS names, sorted. */
export const aliases = alias.list({ example: '[db, db.lab]' }).refine((names): readonly string[] => names.toSorted());

/** An additional hosts-file line, for example for a virtual IP address. */
export interface ExtraHost {
  readonly address: string;
  readonly names: readonly [string, ...string[]];
}

const extraHostExample = '{address: 10.10.10.10, names: [app.lab]}';

const hostNames = alias
  .list({ example: '[app.lab]' })
  .withSchema(() => z.array(aliasSchema()).min(1).or(aliasSchema()));

const extraHost = mapping(
  { fields: { address: ipv4.required(), names: hostNames.required() }, example: extraHostExample },
  ({ address, names: [first, ...others] }, fields): ExtraHost | Invalid => {
    if (first === undefined) return fields.inputOf('names').reject('wrong_type', { expected: 'at least one name' });
    return { address, names: [first, ...others] };
  },
);

export const extraHosts = extraHost.list({ example: `[${extraHostExample}]` });

/** True if the path can be written in a manifest. Making a path absolute can add characters that are not allowed. */
export function isFilePath(path: string): boolean {
  return !invalidPathCharacter.test(path) && !containsTemplate(path);
}

/** Control characters would break lines of output, and unpaired surrogates cannot be encoded in a file name. */
const invalidPathCharacter = /[\p{Cc}\p{Cs}]/u;

const fileText = text.withSchema(() => textSchema().min(1));

/** A file path, absolute or relative to the manifest. */
export const filePath = fileText.refine((path, input) => {
  if (path !== '' && !path.endsWith('/') && !invalidPathCharacter.test(path)) return path;
  const rule = invalidPathCharacter.test(path)
    ? 'expected a path without control characters or invalid Unicode, for example user-data.yml'
    : 'expected a file path, for example user-data.yml';
  return input.reject('bad_path', { rule });
});

export const nonEmptySchema = (): z.ZodType => z.string().min(1);

/** A host directory: absolute, relative to the manifest, or below `~`. The caller makes it absolute. */
export const hostPath = text.withSchema(nonEmptySchema).refine((path, input) => {
  if (path !== '' && !invalidPathCharacter.test(path) && !/^~[^/]/.test(path)) return normalizePath(path);
  const rule = 'expected a directory such as /srv/src, ./src or ~/src, without control characters';
  return input.reject('bad_path', { rule });
});

const absolutePathSchema = shared(() => z.string().regex(/^\/+[^/]/));

/** A normalized absolute guest path where a mount hides nothing that the guest needs to boot or to accept a login. */
export function mountPoint(example: string): ValueType<string> {
  return text.withSchema(absolutePathSchema).refine((written, input) => {
    if (!written.startsWith('/') || invalidPathCharacter.test(written) || written.split('/').includes('..')) {
      const rule = `expected an absolute path without .. or control characters, for example ${example}`;
      return input.reject('bad_path', { rule });
    }
    const path = normalizePath(written);
    const folder = findReservedDirectory(path);
    return folder === undefined ? path : input.reject('forbidden_path', { folder });
  });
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
