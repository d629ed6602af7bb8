// Fits text to the width of a terminal.

export interface TextDestination {
  readonly isTTY?: boolean;
  readonly columns?: number;
}

/** Narrower terminals cannot hold an indent and a few words, and a terminal of unknown size reports 0. */
const minColumns = 20;

/**
 * Wraps text at the width of a terminal, and returns it unchanged for any other destination. Words and commands are
 * never split, so that they can be pasted. Table cells that do not fit move to a labeled line below their row.
 */
export function fitToTerminal(text: string, { isTTY, columns = 0 }: TextDestination): string {
  if (isTTY !== true || columns < minColumns) return text;
  const lines = text.split('\n');
  const fitted: string[] = [];
  for (let start = 0; start < lines.length; ) {
    const table = readTable(lines, start);
    fitted.push(...(table === null ? wrapLine(lines[start] ?? '', columns) : fitTable(table, columns)));
    start += 1 + (table?.rows.length ?? 0);
  }
  return fitted.join('\n');
}

interface Table {
  readonly header: string;
  readonly rows: readonly string[];
  /** The offset of each column. */
  readonly offsets: readonly number[];
}

const tableHeader = /^[A-Z][A-Z ()]* {2}[A-Z][A-Z ()]*$/u;

/** A table is a header in capitals and the following lines that have a gap before each of its columns. */
function readTable(lines: readonly string[], start: number): Table | null {
  const header = lines[start] ?? '';
  if (!tableHeader.test(header)) return null;
  const offsets = [0, ...columnOffsets(header)];
  const isRow = (line: string): boolean =>
    line.length > (offsets[1] ?? 0) && offsets.slice(1).every((offset) => line.slice(offset - 2, offset).trim() === '');
  let end = start + 1;
  while (isRow(lines[end] ?? '')) end += 1;
  return { header, rows: lines.slice(start + 1, end), offsets };
}

/** The offsets of the words that follow a gap of two or more spaces. */
function columnOffsets(line: string): readonly number[] {
  return [...line.matchAll(/(?<= {2})\S/gu)].map(({ index }) => index);
}

function fitTable({ header, rows, offsets }: Table, columns: number): readonly string[] {
  const firstCells = (line: string, count: number): string => line.slice(0, offsets[count]).trimEnd();
  const cell = (line: string, column: number): string => line.slice(offsets[column], offsets[column + 1]).trim();
  const countFitting = (line: string, limit: number): number => {
    let count = limit;
    while (count > 1 && firstCells(line, count).length > columns) count -= 1;
    return count;
  };
  const headerCount = countFitting(header, offsets.length);
  const lines = [firstCells(header, headerCount)];
  for (const row of rows) {
    const count = countFitting(row, headerCount);
    const moved: string[] = [];
    for (let column = count; column < offsets.length; column += 1) {
      if (cell(row, column) !== '') moved.push(`${cell(header, column).toLowerCase()}: ${cell(row, column)}`);
    }
    lines.push(firstCells(row, count));
    if (moved.length > 0) lines.push(...wrapLine(`  ${moved.join(', ')}`, columns));
  }
  return lines;
}

/** The programs whose command lines appear in messages. */
const commandStart =
  /(?:paddock|sudo|ansible-playbook|apt-get|brew|dnf|pacman|ip|sysctl|ulimit|qemu-img|qemu-system-\w+) [-\w]/u;
/** Messages do not mark the end of a command, so it is taken to last until punctuation outside shell quotes. */
const restOfClause = /(?:\\.|'[^']*'|(?![,;.)] ).)*/u;
const unbreakableToken = new RegExp(`\\s*(?:["(]?${commandStart.source}${restOfClause.source}\\S*|\\S+)`, 'gu');

function wrapLine(text: string, columns: number): readonly string[] {
  if (visibleLength(text) <= columns) return [text];
  const indent = ' '.repeat(continuationIndent(withoutColor(text), columns));
  const [first = '', ...tokens] = text.match(unbreakableToken) ?? [];
  const lines: string[] = [];
  let line = first;
  for (const token of tokens) {
    // A label such as `next:` is never left alone on its line.
    const followsLabel = line === first && first.endsWith(':');
    if (followsLabel || visibleLength(line + token) <= columns) line += token;
    else {
      lines.push(line);
      line = indent + token.trimStart();
    }
  }
  // Trailing space matters in a prompt.
  return [...lines, line + text.slice(text.trimEnd().length)];
}

/** Continues below the last aligned column in the left half of the terminal, or else two spaces further in. */
function continuationIndent(line: string, columns: number): number {
  const margin = line.length - line.trimStart().length;
  const aligned = columnOffsets(line).findLast((offset) => offset > margin && offset <= columns / 2);
  return aligned ?? Math.min(margin + 2, Math.floor(columns / 2));
}

function visibleLength(text: string): number {
  return withoutColor(text).length;
}

function withoutColor(text: string): string {
  return text.replace(/\u001b\[\d+m/gu, '');
}
