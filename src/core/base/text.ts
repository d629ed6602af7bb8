// String helpers: spelling suggestions, truncation, terminal escaping, size formatting and shell quoting.
import compareSpelling from 'damerau-levenshtein';

/** The candidate that a mistyped name most likely meant, or null when none is close. Ties go to the first candidate. */
export function nearestName(name: string, candidates: readonly string[]): string | null {
  const limit = Math.max(1, Math.floor(name.length / 3));
  let best: { readonly candidate: string; readonly distance: number } | null = null;
  for (const candidate of candidates) {
    if (Math.abs(candidate.length - name.length) > limit) continue;
    const distance = editDistance(name.toLowerCase(), candidate.toLowerCase());
    if (distance <= limit && (best === null || distance < best.distance)) best = { candidate, distance };
  }
  return best?.candidate ?? null;
}

/** Counts insertions, deletions, substitutions and swaps of adjacent characters. */
export function editDistance(a: string, b: string): number {
  return compareSpelling(a, b).steps;
}

/** Limits on how much of a failed program's stderr is stored. */
const maxStderrLines = 20;
export const maxStderrBytes = 4096;

/** Returns the end of the text within the limits, starting at a line boundary if possible. */
export function stderrTail(text: string): string {
  const tail = text.trimEnd().split('\n').slice(-maxStderrLines).join('\n');
  const bytes = Buffer.from(tail);
  if (bytes.length <= maxStderrBytes) return tail;
  // The cut can split a character.
  const kept = bytes
    .subarray(-maxStderrBytes)
    .toString()
    .replace(/^\ufffd+/u, '');
  const lineEnd = kept.indexOf('\n');
  return lineEnd === -1 ? kept : kept.slice(lineEnd + 1);
}

/** C0 and C1 controls, DEL, Unicode line separators and bidirectional formatting marks. */
const controlCharacters = /[\u0000-\u001f\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/gu;

const namedEscapes = new Map([
  ['\n', '\\n'],
  ['\r', '\\r'],
  ['\t', '\\t'],
]);

/** Escapes control characters, so that untrusted text prints safely on one line. */
export function oneLine(text: string): string {
  return text.replace(controlCharacters, (character) => namedEscapes.get(character) ?? escapeCharacter(character));
}

/** The character as `\x1b` or `\u202e`. */
export function escapeCharacter(character: string): string {
  const code = character.charCodeAt(0);
  return code < 256 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u${code.toString(16).padStart(4, '0')}`;
}

const units = [
  ['TiB', 2 ** 40],
  ['GiB', 2 ** 30],
  ['MiB', 2 ** 20],
  ['KiB', 2 ** 10],
] as const;

/** Formats a size in the largest binary unit that fits, with at most one decimal: `4GiB`, `1.5GiB`. */
export function displaySize(bytes: number): string {
  for (const [unit, size] of units) {
    if (bytes < size) continue;
    const exact = bytes / size;
    return Number.isInteger(exact) ? `${exact}${unit}` : `${exact.toFixed(1)}${unit}`;
  }
  return `${bytes}B`;
}

const shellSafe = /^[\w@%+=:,./-]+$/;

/** Joins arguments into a POSIX shell command, quoting only where necessary. */
export function shellQuote(args: readonly string[]): string {
  return args.map((arg) => (shellSafe.test(arg) ? arg : `'${arg.replaceAll("'", `'\\''`)}'`)).join(' ');
}

/** Compares by UTF-16 code units, so that the order does not depend on the locale. */
export function compareText(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/** Copies plain data with every string rewritten. */
export function mapStrings<T>(data: T, rewrite: (text: string) => string): T {
  return JSON.parse(JSON.stringify(data), (_key, value: unknown) =>
    typeof value === 'string' ? rewrite(value) : value,
  ) as T;
}

/** The last line that is not blank, or an empty string. A failing program usually gives its reason there. */
export function lastLine(output: string): string {
  return output.trim().split('\n').at(-1)?.trim() ?? '';
}

/** For example, `a, b and 3 more`. */
export function listFirst(items: readonly string[], limit: number): string {
  return items.slice(0, limit).join(', ') + (items.length > limit ? ` and ${items.length - limit} more` : '');
}
