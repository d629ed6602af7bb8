// Text layout, color and escaping for terminal output.
import { escapeCharacter } from '../core/base/text.ts';
import { displayWidth } from '../core/base/wrap.ts';
import type { CheckoutSpec, ShareSpec } from '../core/spec/spec.ts';

type Row = readonly string[];

export interface Terminal {
  /** The width of the terminal on stdout. Without one, tables have no limit. */
  readonly columns?: number | undefined;
}

/** Lays out left-aligned columns, two spaces apart. Cells that do not fit move to a labeled line below their row. */
export function formatTable(header: Row, cells: readonly Row[], { columns = Infinity }: Terminal): readonly string[] {
  const rows = cells.map((row) => row.map(escapeForTerminal));
  const widths = columnWidths(header, rows);
  const pad = (cell: string, column: number): string => cell + ' '.repeat((widths[column] ?? 0) - displayWidth(cell));
  const firstCells = (row: Row, count: number): string => row.slice(0, count).map(pad).join('  ').trimEnd();
  const countFitting = (row: Row, count: number): number =>
    count > 1 && displayWidth(firstCells(row, count)) > columns ? countFitting(row, count - 1) : count;
  const headerCount = countFitting(header, header.length);
  const lines = [firstCells(header, headerCount)];
  for (const row of rows) {
    const count = countFitting(row, headerCount);
    const moved = header.flatMap((label, column) =>
      column >= count && row[column] ? `${label.toLowerCase()}: ${row[column]}` : [],
    );
    lines.push(firstCells(row, count));
    if (moved.length > 0) lines.push(`  ${moved.join(', ')}`);
  }
  return lines;
}

export function columnWidths(header: Row, rows: readonly Row[]): readonly number[] {
  return header.map((_, column) => Math.max(...[header, ...rows].map((row) => displayWidth(row[column] ?? ''))));
}

export function formatDuration(ms: number | null): string {
  if (ms === null) return '-';
  if (ms < 1_000) return `${ms} ms`;
  if (ms < 120_000) return `${(ms / 1_000).toFixed(1)} s`;
  const minutes = Math.floor(ms / 60_000);
  return `${minutes} min ${Math.round((ms % 60_000) / 1_000)} s`;
}

/** Shortens an ISO 8601 timestamp to `2026-01-31 09:30`, still in UTC. */
export function formatTime(timestamp: string): string {
  return timestamp.slice(0, 16).replace('T', ' ');
}

/** Sorts `ADDRESS:HOST:GUEST[/udp]` forwards and joins consecutive ports: `127.0.0.1:8000-8002:80-82`. */
export function collapsePortRanges(forwards: readonly string[]): readonly string[] {
  const parsed = forwards.map((forward) => {
    const [, address = '', host, guestPrefix = '', guest, protocol = ''] =
      /^([^:]*):(\d+|auto):([\d.]+:)?(\d+)(\/udp)?$/u.exec(forward) ?? [];
    const isAutomatic = host === 'auto';
    // Automatic forwards are consecutive if their guest ports are.
    const first = Number(isAutomatic ? guest : host);
    return { forward, address, host: first, isAutomatic, guestPrefix, guest: Number(guest), protocol, count: 1 };
  });
  const ranges: typeof parsed = [];
  const latest = new Map<string, (typeof parsed)[number]>();
  for (const port of parsed.toSorted((a, b) => a.host - b.host)) {
    const key = `${port.address}:${String(port.isAutomatic)}:${port.guestPrefix}${port.protocol}`;
    const range = latest.get(key);
    if (range !== undefined && port.host === range.host + range.count && port.guest === range.guest + range.count) {
      range.count += 1;
    } else {
      ranges.push(port);
      latest.set(key, port);
    }
  }
  return ranges.map(({ forward, address, host, isAutomatic, guestPrefix, guest, protocol, count }) => {
    const span = (first: number): string => `${first}-${first + count - 1}`;
    return count === 1
      ? forward
      : `${address}:${isAutomatic ? 'auto' : span(host)}:${guestPrefix}${span(guest)}${protocol}`;
  });
}

/** Only the status of a node knows what its `watch` does. */
export function describeShare(share: ShareSpec, watching: 'watched' | 'polled' | 'with watch' = 'with watch'): string {
  const { host, guest, readonly, transport, cache, samePath, watch, guestDirs, gitDirectoryOf } = share;
  const place =
    gitDirectoryOf === undefined
      ? `at ${guest}${samePath === undefined ? '' : ' and at its host path'}`
      : `at its host path, as the Git directory of ${gitDirectoryOf}`;
  const options = [
    readonly ? 'read-only' : 'writable',
    transport,
    transport === '9p' ? undefined : cache && 'cached',
    watch && watching,
    guestDirs && `with ${guestDirs.join(', ')} on the root disk`,
  ];
  return `shares ${host} ${place}, ${options.filter((option) => option !== undefined).join(', ')}`;
}

const sgrCodes = { bold: 1, faint: 2, red: 31, green: 32, yellow: 33, cyan: 36 } as const;
const styleSequence = /(\u001b\[(?:0|1|2|31|32|33|36)m)/u;

export type Style = keyof typeof sgrCodes;

export function colorize(text: string, style: Style, color: boolean): string {
  return color ? `\u001b[${sgrCodes[style]}m${text}\u001b[0m` : text;
}

/** C0 controls except newline and tab, DEL, C1 controls, and the Unicode line and bidirectional controls. */
export const controlCharacters =
  /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/gu;

/** Escapes control characters, so that text from a file or a guest cannot manipulate the terminal. */
export function escapeForTerminal(text: string): string {
  return text.replace(controlCharacters, escapeCharacter);
}

/** Escapes control characters but keeps the sequences that `colorize` writes. */
export function escapeKeepingColor(text: string, color: boolean): string {
  if (!color) return escapeForTerminal(text);
  return text
    .split(styleSequence)
    .map((part) => (styleSequence.test(part) ? part : escapeForTerminal(part)))
    .join('');
}

/** Serializes a result as JSON that is safe to print even if it contains guest output. */
export function jsonText(value: unknown): string {
  return `${escapeQuoted(JSON.stringify(value, null, 2))}\n`;
}

/** Escapes control characters in JSON or YAML source. They must occur only inside double-quoted strings. */
export function escapeQuoted(text: string): string {
  return text.replace(controlCharacters, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

export function describeCheckout({ host, guest }: CheckoutSpec): string {
  return `has a private copy of ${host ?? 'a checkout'} at ${guest}`;
}
