// Parses YAML as Ansible does, within size limits, into the tree that yaml-tree.ts defines.
import {
  Composer,
  type CST,
  type Document,
  type ErrorCode,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  Lexer,
  type ParsedNode,
  Parser,
  type YAMLError,
} from 'yaml';
import { describeLookAlike } from '../errors/manifest.ts';
import { fail, failure, type Failure, ok, type Result } from '../errors/result.ts';
import { collectErrors, type Notify } from './diagnostics.ts';
import { explainWithLookAlikes, findFences, findLookAlikes, type LookAlike } from './look-alikes.ts';
import {
  isNull,
  type PositionResolver,
  type YamlEntry,
  type YamlMap,
  type YamlNode,
  type YamlScalar,
} from './yaml-tree.ts';

/** The size of the tree with all aliases expanded. It bounds every later walk. */
const expandedNodesLimit = 1_000_000;

interface YamlFile {
  /** Null for an empty document. */
  readonly root: YamlNode | null;
  readonly locate: PositionResolver;
  /** Possible causes of errors that later stages find. */
  readonly lookAlikes: readonly LookAlike[];
}

/** Reads a YAML file into a tree with positions and resolved aliases. */
export function readYaml(source: string, file: string, notify: Notify): Result<YamlFile> {
  const tree = readYamlTree(source, file, notify);
  if (!tree.ok || tree.value.root === null) return tree;
  const repeated = checkKeys(tree.value.root, tree.value.locate, notify);
  return repeated.length > 0 ? fail(...repeated) : tree;
}

/** Like `readYaml`, but allows repeated keys. */
export function readYamlTree(source: string, file: string, notify: Notify): Result<YamlFile> {
  const text = source.replace(/^\uFEFF/, '').replaceAll(/\r(?!\n)/g, '\n');
  const locate = lineIndex(text, file);
  const textErrors = checkText(text, locate);
  if (textErrors.length > 0) return fail(...textErrors);
  const document = parseDocument(text, locate);
  const lookAlikes = findLookAlikes(text, locate);
  if (!document.ok) {
    const fences = findFences(text, locate);
    return fail(...(fences.length > 0 ? fences : explainWithLookAlikes(document.failures, lookAlikes)));
  }
  for (const found of lookAlikes.filter(({ isStructural }) => isStructural)) {
    notify({ level: 'warning', reason: 'look_alike_character', at: found.at, message: describeLookAlike(found) });
  }
  const root = document.value === null ? ok(null) : convert(document.value, locate);
  if (!root.ok) return fail(...explainWithLookAlikes(root.failures, lookAlikes));
  return ok({ root: root.value === null || isNull(root.value) ? null : root.value, locate, lookAlikes });
}

/** Finds control characters and merge conflict markers before parsing. */
function checkText(text: string, locate: PositionResolver): readonly Failure[] {
  const control = controlCharacter.exec(text);
  if (control !== null) {
    return [failure('control_character', { at: locate(control.index), code: text.charCodeAt(control.index) })];
  }
  const failures: Failure[] = [];
  for (const { index } of text.matchAll(conflictMarker)) {
    failures.push(failure('merge_conflict_marker', { at: locate(index) }));
    if (failures.length >= maxSyntaxErrors) break;
  }
  return failures;
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: this pattern detects them
const controlCharacter = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f]/;

const conflictMarker = /^<{7}(?: .*)?$/gm;

/** Bounds memory. Enough for 1 MiB of very dense YAML: `[1,1,1]` has three lexemes for two bytes. */
const lexemeLimit = 1_600_000;

/** Inventories need about ten levels. The composer recurses, so depth is checked before it runs. */
const nestingLimit = 64;

/** Control lexemes, which do not appear in the source text. */
const markers: ReadonlySet<string> = new Set(['\u0002', '\u0018', '\u001f']);

/** Parses one YAML document with the syntax that Ansible accepts. Returns null for a text without a document. */
function parseDocument(text: string, locate: PositionResolver): Result<Document.Parsed | null> {
  const strict = parseWith(new Lexer(), text, locate);
  if (strict.ok || !strict.failures.some(({ reason }) => reason === 'yaml_syntax' || reason === 'tab_character')) {
    return strict;
  }
  // If both fail, the strict errors are closer to an unclosed bracket or quote.
  const lenient = parseWith(lenientLexer(), text, locate);
  return lenient.ok ? lenient : strict;
}

function parseWith(lexer: Lexer, text: string, locate: PositionResolver): Result<Document.Parsed | null> {
  const tokens = tokenize(lexer, text, locate);
  if (!tokens.ok) return tokens;
  // Scalars stay text and tags stay unresolved. The library's duplicate check is quadratic, so checkKeys replaces it.
  const composer = new Composer({
    schema: 'failsafe',
    resolveKnownTags: false,
    uniqueKeys: false,
    prettyErrors: false,
    logLevel: 'silent',
  });
  const documents = [...composer.compose(tokens.value, false, text.length)];
  const errors = documents.flatMap((document) => document.errors).filter((error) => !isUnspacedComment(error));
  if (errors.length > 0) return fail(...toSyntaxFailures(errors, text, locate));
  const [first = null, second] = documents;
  return second === undefined ? ok(first) : fail(failure('several_documents', { at: locate(second.range[0]) }));
}

function tokenize(lexer: Lexer, text: string, locate: PositionResolver): Result<readonly CST.Token[]> {
  const parser = new Parser();
  const tokens: CST.Token[] = [];
  let offset = 0;
  let count = 0;
  for (const lexeme of lexer.lex(text)) {
    count += 1;
    for (const token of parser.next(lexeme)) tokens.push(token);
    if (parser.stack.length > nestingLimit) {
      return fail(failure('nesting_too_deep', { at: locate(offset), limit: nestingLimit }));
    }
    if (count > lexemeLimit) return fail(failure('too_much_syntax', { at: locate(offset), limit: lexemeLimit }));
    if (!markers.has(lexeme)) offset += lexeme.length;
  }
  for (const token of parser.end()) tokens.push(token);
  return ok(tokens);
}

/** Ansible accepts `"text"# comment`. The library reads it the same way, but reports an error. */
function isUnspacedComment({ code, message }: YAMLError): boolean {
  return code === 'MISSING_CHAR' && message.startsWith('Comments must be separated');
}

const delimitedStates = ['parseFlowCollection', 'parseQuotedScalar', 'parsePlainScalar'] as const;

interface LexerInternals extends Record<(typeof delimitedStates)[number], () => Generator<string, unknown>> {
  indentNext: number;
  flowLevel: number;
}

/**
 * Ansible ignores indentation inside brackets and quotes, where YAML 1.2 requires it. The library has no option for
 * that, so this sets the lexer's private `indentNext` to 0 there. The syntax tests detect an upgrade that breaks this.
 */
function lenientLexer(): Lexer {
  const lexer = new Lexer();
  const internals = lexer as unknown as LexerInternals;
  for (const state of delimitedStates) {
    const original = internals[state].bind(lexer);
    internals[state] = function* () {
      const { indentNext, flowLevel } = internals;
      if (flowLevel > 0 || state === 'parseQuotedScalar') internals.indentNext = 0;
      const next = yield* original();
      internals.indentNext = indentNext;
      return next;
    };
  }
  return lexer;
}

/** Converts the parser's errors. Keeps only the first on each line, because one mistake often causes several. */
function toSyntaxFailures(errors: readonly YAMLError[], text: string, locate: PositionResolver): readonly Failure[] {
  const seen = new Set<number>();
  const failures: Failure[] = [];
  for (const error of errors) {
    if (failures.length >= maxSyntaxErrors) break;
    if (seen.has(locate(error.pos[0]).line)) continue;
    const found = toSyntaxFailure(error, text, locate);
    if (!seen.has(found.at.line)) failures.push(found);
    seen.add(found.at.line).add(locate(error.pos[0]).line);
  }
  return failures;
}

/** Further errors usually have the same cause. */
const maxSyntaxErrors = 20;

function toSyntaxFailure(error: YAMLError, text: string, locate: PositionResolver) {
  const [start, end] = error.pos;
  const lineStart = text.lastIndexOf('\n', start - 1) + 1;
  const tab = /(?<=^|\n) *\t/.exec(text.slice(lineStart, Math.max(end, start + 1)));
  if (tab !== null) return failure('tab_character', { at: locate(lineStart + tab.index + tab[0].length - 1) });
  return failure('yaml_syntax', { at: locate(start), problem: syntaxMessages[error.code] });
}

/** Replaces the library's messages, which refer to parser internals. */
const syntaxMessages = {
  BAD_INDENT: 'incorrect indentation, or an unclosed bracket above',
  BLOCK_AS_IMPLICIT_KEY:
    'two "key: value" pairs on one line, or a line that is indented too far. Put each pair on its own line',
  MULTILINE_IMPLICIT_KEY: 'expected "key: value" or the continuation of a value',
  UNEXPECTED_TOKEN: 'unexpected text. Check the indentation',
  MISSING_CHAR: 'missing a closing quote, a bracket or a separator such as ":"',
  BAD_DQ_ESCAPE: 'invalid escape sequence in double quotes. Use single quotes',
  BAD_SCALAR_START: 'a value cannot start with this character unless it is quoted',
  BLOCK_IN_FLOW: 'block syntax is not allowed inside [ ] or { }. Use brackets for the nested value too',
  ALIAS_PROPS: 'an alias cannot have an anchor or a tag. Write only the alias, for example *defaults',
  BAD_ALIAS: 'an alias or an anchor needs a name, for example &defaults and *defaults',
  MULTIPLE_ANCHORS: 'a value can have only one anchor',
  MULTIPLE_TAGS: 'a value can have only one tag',
  BAD_PROP_ORDER: 'an anchor or a tag must come after the "-", "?" or ":"',
  TAG_RESOLVE_FAILED: 'this tag has an empty name or a handle that no %TAG line defines. Use a tag such as !vault',
  BAD_DIRECTIVE: 'invalid directive: expected %YAML VERSION or %TAG HANDLE PREFIX. Quote or delete the line',
  KEY_OVER_1024_CHARS: 'a key has more than 1024 characters, or its ":" is missing',
  TAB_AS_INDENT: 'tabs are not allowed in indentation. Use spaces',
  DUPLICATE_KEY: 'duplicate key. Remove one of them',
  NON_STRING_KEY: 'this key must be plain text',
  BAD_COLLECTION_TYPE: 'the tag does not match the type of its value',
  MULTIPLE_DOCS: 'a second YAML document starts here. Move it to a separate file',
  RESOURCE_EXHAUSTION: 'the YAML is too complex. Use less nesting and fewer aliases',
  IMPOSSIBLE: 'invalid YAML',
} satisfies { readonly [C in ErrorCode]: string };

/** Aborts the conversion at the first invalid alias or exceeded limit. Never escapes this module. */
class ConversionError extends Error {
  readonly failure: Failure;

  constructor(reason: Failure) {
    super(reason.reason);
    this.failure = reason;
  }
}

interface Conversion {
  readonly locate: PositionResolver;
  /** Null while the anchored node is being converted. An alias to it would then form a cycle. */
  readonly anchors: Map<string, YamlNode | null>;
  anchorCount: number;
}

function convert(document: Document.Parsed, locate: PositionResolver): Result<YamlNode | null> {
  try {
    return ok(convertNode(document.contents, 0, { locate, anchors: new Map(), anchorCount: 0 }));
  } catch (error) {
    if (error instanceof ConversionError) return fail(error.failure);
    throw error;
  }
}

/** `emptyOffset` is the position for an empty node, because the library points past it. */
function convertNode(node: ParsedNode | null, emptyOffset: number, conversion: Conversion): YamlNode {
  if (node === null) return { kind: 'scalar', text: '', style: 'plain', tag: null, offset: emptyOffset, size: 1 };
  if (isAlias(node)) return aliasTarget(node.source, node.range[0], conversion);
  const { anchorCount } = conversion;
  if (node.anchor !== undefined) {
    conversion.anchors.set(node.anchor, null);
    conversion.anchorCount += 1;
  }
  const converted = convertContent(node, emptyOffset, conversion);
  if (node.anchor !== undefined) conversion.anchors.set(node.anchor, converted);
  return conversion.anchorCount > anchorCount ? { ...converted, hasAnchor: true } : converted;
}

function aliasTarget(name: string, offset: number, { locate, anchors }: Conversion): YamlNode {
  const target = anchors.get(name);
  if (target === undefined) throw new ConversionError(failure('unknown_alias', { at: locate(offset), name }));
  if (target === null) throw new ConversionError(failure('alias_cycle', { at: locate(offset), name }));
  return target;
}

function convertContent(
  node: Exclude<ParsedNode, { readonly type?: never }>,
  emptyOffset: number,
  conversion: Conversion,
): YamlNode {
  const tag = node.tag ?? null;
  const offset = node.range[0];
  if (isScalar(node)) {
    const text = String(node.value);
    const style = styles[node.type ?? 'PLAIN'];
    return {
      kind: 'scalar',
      text,
      style,
      tag,
      offset: text === '' && style === 'plain' ? emptyOffset : offset,
      size: 1,
    };
  }
  let size = 1;
  const convertChild = (child: unknown, empty: number): YamlNode => {
    const converted = convertNode(child as ParsedNode | null, empty, conversion);
    size += converted.size;
    if (size <= expandedNodesLimit) return converted;
    throw new ConversionError(
      failure('expansion_too_large', { at: conversion.locate(offset), limit: expandedNodesLimit }),
    );
  };
  if (isSeq(node))
    return { kind: 'list', items: node.items.map((item) => convertChild(item, offset)), tag, offset, size };
  if (!isMap(node)) throw new Error('unknown YAML node kind');
  const entries = node.items.map((pair): YamlEntry => {
    const key = positionKey(convertChild(pair.key, offset), pair.key);
    return { key, value: convertChild(pair.value, key.offset) };
  });
  return { kind: 'map', entries, tag, offset, size };
}

/** An alias used as a key keeps its own position, so that errors about the key do not point at the anchor. */
function positionKey(key: YamlNode, written: ParsedNode | null): YamlNode {
  return isAlias(written) ? { ...key, offset: written.range[0] } : key;
}

const styles = {
  PLAIN: 'plain',
  QUOTE_DOUBLE: 'quoted',
  QUOTE_SINGLE: 'quoted',
  BLOCK_LITERAL: 'block',
  BLOCK_FOLDED: 'block',
} as const;

/** Finds repeated keys. In a `vm_` variable they are errors. Elsewhere the last value wins with a warning, as in Ansible. */
function checkKeys(root: YamlNode, locate: PositionResolver, notify: Notify): readonly Failure[] {
  return collectErrors([], (report) => {
    const pending = [{ node: root, strict: false }];
    for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
      const { node, strict } = next;
      if (node.kind === 'list') for (const item of node.items) pending.push({ node: item, strict });
      if (node.kind !== 'map') continue;
      for (const [first, key] of repeatedKeys(node)) {
        const at = locate(key.offset);
        const firstLine = locate(first.offset).line;
        const message = `key ${key.text} is repeated and replaces the value on line ${firstLine}`;
        if (strict || isVmKey(key)) report(failure('duplicate_key', { at, key: key.text, firstLine }));
        else notify({ level: 'warning', reason: 'duplicate_key', at, message });
      }
      for (const { key, value } of node.entries) pending.push({ node: value, strict: strict || isVmKey(key) });
    }
  }).errors;
}

function isVmKey(key: YamlNode): boolean {
  return key.kind === 'scalar' && key.text.startsWith('vm_');
}

function* repeatedKeys(map: YamlMap): Generator<readonly [YamlScalar, YamlScalar]> {
  const seen = new Map<string, YamlScalar>();
  for (const { key } of map.entries) {
    // A mapping may have several merge keys; mergedEntries compares them.
    if (key.kind !== 'scalar' || (key.text === '<<' && key.style === 'plain')) continue;
    const first = seen.get(key.text);
    if (first === undefined) seen.set(key.text, key);
    else yield [first, key];
  }
}

/** Builds the line index on first use, then finds positions by binary search. */
function lineIndex(text: string, file: string): PositionResolver {
  let starts: readonly number[] | null = null;
  return (offset) => {
    starts ??= lineStarts(text);
    let low = 0;
    let high = starts.length;
    while (high - low > 1) {
      const middle = (low + high) >> 1;
      if ((starts[middle] ?? 0) <= offset) low = middle;
      else high = middle;
    }
    return { file, line: low + 1, column: offset - (starts[low] ?? 0) + 1 };
  };
}

function lineStarts(text: string): readonly number[] {
  const starts = [0];
  for (let end = text.indexOf('\n'); end !== -1; end = text.indexOf('\n', end + 1)) starts.push(end + 1);
  return starts;
}
