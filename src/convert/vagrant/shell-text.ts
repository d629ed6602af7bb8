// Reads the quoting of shell text, so that the conversion changes only the parts whose meaning is certain.

/** `expanding` is text in double quotes or in a here-document with variables. `fixed` must stay as it is. */
type Quoting = 'plain' | 'expanding' | 'single' | 'comment' | 'fixed';

export interface Replacement {
  readonly start: number;
  readonly end: number;
  readonly variable: string;
  /** The script fails if the variable is not set, as on a node that was added without it. */
  readonly isRequired?: boolean;
}

const fixedText = /\\.|`(?:[^`\\]|\\.)*`|\$\{[^}]*\}|\$\w+|\$[#$]/suy;
const plainParts: readonly (readonly [RegExp, Quoting])[] = [
  [/\$'(?:[^'\\]|\\.)*'|<<</suy, 'fixed'],
  [/'[^']*'?/uy, 'single'],
  [/(?<![^\s;&|(])#[^\n]*/uy, 'comment'],
];
const documentStart = /<<-?[ \t]*((?:'[^'\n]*'|"[^"\n]*"|[^\s;&|<>()'"])+)/uy;

/** Text without `#!` runs in Bash. */
export function isShellText(text: string): boolean {
  return !text.startsWith('#!') || /^#!\s*\S*(?:\/|\/env\s+)(?:ba|da|k|z)?sh(?:\s|$)/u.test(text);
}

/** The text with spaces in place of its comments, and `%` in place of strings, expansions and here-documents. */
export function commandsOf(text: string): string {
  const quoting = scan(text);
  return text.replace(/[^\n]/gu, (found, index: number) =>
    quoting[index] === 'plain' ? found : (quoting[index] === 'comment' ? ' ' : '%').repeat(found.length),
  );
}

/** The comments that have a line to themselves, without the `#`. */
export function commentsOf(text: string): readonly string[] {
  const quoting = scan(text);
  const lines = [...text.matchAll(/(?<=^[ \t]*)#+(?!!)(.*)/gmu)];
  return lines.filter(({ index }) => quoting[index] === 'comment').map(([, comment = '']) => comment.trim());
}

/**
 * Writes variables in place of parts of the text, which must be in order and free of spaces and wildcards. Null if the
 * shell would not expand one of them there.
 */
export function withVariables(text: string, replacements: readonly Replacement[]): string | null {
  // Another separator could split a value, and a printed function can run where the variables are not set.
  if (!isShellText(text) || /\bIFS=|\b(?:declare|typeset) +-\w*f/u.test(text)) return null;
  const quoting = scan(text);
  let result = text;
  for (const { start, end, variable, isRequired = false } of replacements.toReversed()) {
    const kinds = new Set(quoting.slice(start, end));
    if (kinds.size !== 1 || kinds.has('fixed')) return null;
    const needsBraces = isRequired || /^[\w[$]/u.test(result.slice(end, end + 1));
    const bare = needsBraces ? `\${${variable}${isRequired ? '?' : ''}}` : `$${variable}`;
    const [before, after] = [result.slice(0, start), result.slice(end)];
    const reopened = after.startsWith("'") ? after.slice(1) : `'${after}`;
    result = kinds.has('single') ? `${before}'"${bare}"${reopened}` : before + bare + after;
  }
  return result;
}

/** Whether the shell would expand a variable in each place of this character, other than in comments. */
export function expandsAt(text: string, marker: string): boolean {
  return (
    isShellText(text) &&
    scan(text).every((kind, index) => text[index] !== marker || (kind !== 'single' && kind !== 'fixed'))
  );
}

/** The quoting of each UTF-16 unit. */
function scan(text: string): readonly Quoting[] {
  const quoting: Quoting[] = [];
  const open: ('(' | '"')[] = [];
  const documents: string[] = [];
  const take = (pattern: RegExp, kind: Quoting): RegExpExecArray | null => {
    pattern.lastIndex = quoting.length;
    const match = pattern.exec(text);
    for (let count = match?.[0].length ?? 0; count > 0; count -= 1) quoting.push(kind);
    return match;
  };
  const takeDocument = (word: string): void => {
    const end = word.replace(/['"\\]/gu, '');
    while (quoting.length < text.length) {
      const start = quoting.length;
      const line = take(/[^\n]*\n?/uy, 'fixed')?.[0] ?? '';
      if (line.replace(/^\t+|\n$/gu, '') === end) return;
      if (end === word && !/[$`\\]/u.test(line)) quoting.fill('expanding', start);
    }
  };
  while (quoting.length < text.length) {
    const isQuoted = open.at(-1) === '"';
    if (take(fixedText, 'fixed') !== null) continue;
    if (!isQuoted && plainParts.some(([pattern, kind]) => take(pattern, kind) !== null)) continue;
    const delimiter = isQuoted ? undefined : take(documentStart, 'fixed')?.[1];
    if (delimiter !== undefined) {
      documents.push(delimiter);
      continue;
    }
    const character = text[quoting.length];
    if (character === '"' && !isQuoted) open.push('"');
    else if (character === '(' && (!isQuoted || text[quoting.length - 1] === '$')) open.push('(');
    else if (character === (isQuoted ? '"' : ')')) open.pop();
    quoting.push(isQuoted || character === '"' ? 'expanding' : 'plain');
    if (character === '\n' && !isQuoted) documents.splice(0).forEach(takeDocument);
  }
  return quoting;
}
