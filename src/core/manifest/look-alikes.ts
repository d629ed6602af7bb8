// Finds the invisible characters, look-alikes of ASCII and Markdown fences that come with text pasted from a web page.
// YAML allows these characters in text, so they only explain other errors and never make a file invalid.
import { Lexer } from 'yaml';
import { formatPosition, type Position } from '../base/primitives.ts';
import type { LookAlikeCharacter } from '../errors/manifest.ts';
import { failure, type Failure } from '../errors/result.ts';
import type { PositionResolver } from './yaml-tree.ts';

export interface LookAlike extends LookAlikeCharacter {
  readonly at: Position;
  /** The start of the key or value that contains the character. */
  readonly scalarAt: Position;
  /** True in a key or in place of YAML's own syntax, where the character changes the structure of the file. */
  readonly isStructural: boolean;
}

/** The first matching row applies. */
const kinds: readonly (readonly [pattern: RegExp, name: string, ascii: string | null])[] = [
  [/[\u00a0\u2007\u202f]/u, 'no-break space', ' '],
  [/\u3000/u, 'ideographic space', ' '],
  [/(?! )\p{Zs}/u, 'typographic space', ' '],
  [/[\u0085\u2028\u2029]/u, 'Unicode line separator', ''],
  [/\u200b/u, 'zero-width space', ''],
  [/\ufeff/u, 'byte order mark', ''],
  [/\u00ad/u, 'soft hyphen', ''],
  [/\p{Default_Ignorable_Code_Point}/u, 'invisible character', ''],
  [/[\u2018-\u201b]/u, 'typographic quote', "'"],
  [/[\u201c-\u201f]/u, 'typographic quote', '"'],
  [/[\u2010-\u2015\u2212]/u, 'typographic dash', '-'],
  [/\u2022/u, 'bullet', '-'],
  [/[\u2236\ua789]/u, 'colon-like sign', ':'],
  [/\u3001/u, 'ideographic comma', ','],
  [/\u3002/u, 'ideographic full stop', '.'],
  [/[\uff01-\uff5e]/u, 'full-width character', null],
  [/[\u0400-\u04ff]/u, 'Cyrillic letter', null],
  [/[\u0391-\u03c9]/u, 'Greek letter', null],
];

const anyKind = new RegExp(kinds.map(([pattern]) => pattern.source).join('|'), 'u');

const foreignLetter = /[\u0391-\u03c9\u0400-\u04ff]/u;

/** Bounds the work and the output for a file that is pasted throughout. */
const maxFound = 1000;
const maxReported = 20;

/** Returns the first look-alike of each key and value. Comments and block scalars are free text. */
export function findLookAlikes(text: string, locate: PositionResolver): readonly LookAlike[] {
  if (!anyKind.test(text)) return [];
  const found: LookAlike[] = [];
  for (const { source, offset } of scalarsOf(text)) {
    const index = indexOfLookAlike(source);
    const character = String.fromCodePoint(source.codePointAt(index) ?? 0);
    const [, name, ascii = null] = kinds.find(([pattern]) => pattern.test(character)) ?? [];
    if (name === undefined) continue;
    const normalized = character.normalize('NFKC');
    const isKey = /^ *:/u.test(text.slice(offset + source.length, offset + source.length + 20));
    found.push({
      at: locate(offset + index),
      scalarAt: locate(offset),
      code: character.codePointAt(0) ?? 0,
      name,
      ascii: ascii ?? (isAscii(normalized) ? normalized : null),
      isStructural: isOtherwiseAscii(source) && (isKey || replacesSyntax(source)),
    });
    if (found.length >= maxFound) break;
  }
  return found;
}

/** Yields the plain and quoted scalars as they are written. */
function* scalarsOf(text: string): Generator<{ readonly source: string; readonly offset: number }> {
  let offset = 0;
  let isMarked = false;
  let isBlock = false;
  for (const source of new Lexer().lex(text)) {
    // The lexer's markers are not part of the text. The last of them precedes a plain or a block scalar.
    if (['\u0002', '\u0018', '\u001f'].includes(source)) {
      isMarked = source === '\u001f';
      continue;
    }
    if (isMarked ? !isBlock : /^["']/u.test(source)) yield { source, offset };
    isBlock = !isMarked && (isBlock || /^[|>]/u.test(source));
    isMarked = false;
    offset += source.length;
  }
}

/** A Greek or Cyrillic letter counts only next to a Latin letter. Returns -1 if there is no look-alike. */
function indexOfLookAlike(source: string): number {
  for (const { 0: character, index } of source.matchAll(new RegExp(anyKind, 'gu'))) {
    const neighbors = source.charAt(index - 1) + source.charAt(index + 1);
    if (!foreignLetter.test(character) || /[a-z]/iu.test(neighbors)) return index;
  }
  return -1;
}

/** False for prose in another script, which has its own punctuation. */
function isOtherwiseAscii(source: string): boolean {
  return isAscii(source.split(anyKind).join(''));
}

function isAscii(text: string): boolean {
  return /^\p{ASCII}*$/u.test(text);
}

/** True for unquoted text that only looks like `key: value` or like indentation. */
function replacesSyntax(source: string): boolean {
  return /^(?:[\w.-]+(?::\P{ASCII}|[\uff1a\u2236\ua789])|[\p{Zs}\p{Default_Ignorable_Code_Point}])/u.test(source);
}

/** Puts the look-alikes that may have caused `errors` first, in place of the syntax errors on their lines. */
export function explainWithLookAlikes(errors: readonly Failure[], found: readonly LookAlike[]): readonly Failure[] {
  if (errors.length === 0 || found.length === 0) return errors;
  const positions = new Set(errors.flatMap((error) => ('at' in error ? [formatPosition(error.at)] : [])));
  const syntaxLines = new Set(errors.flatMap((error) => (error.reason === 'yaml_syntax' ? [lineOf(error.at)] : [])));
  const causes = new Map<string, Failure>();
  for (const { at, scalarAt, isStructural, ...character } of found) {
    const isCause = isStructural || positions.has(formatPosition(scalarAt)) || syntaxLines.has(lineOf(at));
    if (isCause && causes.size < maxReported && !causes.has(lineOf(at)))
      causes.set(lineOf(at), failure('look_alike_character', { at, ...character }));
  }
  const others = errors.filter((error) => error.reason !== 'yaml_syntax' || !causes.has(lineOf(error.at)));
  return [...causes.values(), ...others];
}

function lineOf({ file, line }: Position): string {
  return `${file}:${line}`;
}

/** Finds the fences of a Markdown code block in a file that is not valid YAML. An indented fence may be text. */
export function findFences(text: string, locate: PositionResolver): readonly Failure[] {
  const fences: Failure[] = [];
  for (const { 0: line, index } of text.matchAll(/^ *(?:```|~~~)/gmu)) {
    const fence = line.trimStart();
    const isIndented = line !== fence;
    if (isIndented && fences.length === 0 && index > text.search(/\S/u)) continue;
    fences.push(failure('markdown_fence', { at: locate(index + line.length - fence.length), fence }));
    if (fences.length >= maxReported) break;
  }
  return fences;
}
