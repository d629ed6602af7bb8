// The record of one guest, and its stored form: a line of JSON for the header, and one for each batch of table rows.
import * as z from 'zod';
import { type Infer, isRecord, parseJson, text, validate } from '../base/schema.ts';
import { unreadSchema } from './report.ts';

const format = 1;
const batchLength = 2 ** 15;
const tableNames = ['sections', 'files', 'texts', 'listings'] as const;

const headerSchema = z.object({ instance: text, unread: z.array(unreadSchema), rows: z.int() });
const batchSchema = z.tuple([z.enum(tableNames), z.array(text), z.array(text)]);

export interface SystemRecord {
  /** The UUID of the node. */
  instance: string;
  unread: Infer<typeof headerSchema>['unread'];
  /** The output of each section of survey.sh. It is parsed for each comparison, so that old records get later fixes. */
  readonly sections: Map<string, string>;
  /** By path: `DIGEST|MODE UID:GID SIZE INODE|MTIME|CTIME|LINK_TARGET`. Objects would need far more memory. */
  readonly files: Map<string, string>;
  /** The contents of small text files, by digest. */
  readonly texts: Map<string, string>;
  /** The files of each package, as the package manager lists them. */
  readonly listings: Map<string, string>;
}

export interface FileEntry {
  /** Empty if the file was not read. */
  readonly digest: string;
  /** As `ls -l` prints it. */
  readonly mode: string;
  readonly ids: string;
  readonly bytes: number;
  readonly modified: string;
  readonly changed: string;
  readonly target: string;
}

export function emptyRecord(instance: string): SystemRecord {
  return { instance, unread: [], sections: new Map(), files: new Map(), texts: new Map(), listings: new Map() };
}

export function parseEntry(row: string): FileEntry {
  const [digest = '', status = '', modified = '', changed = '', ...target] = row.split('|');
  const [mode = '', ids = '', size] = status.split(' ');
  return { digest, mode, ids, bytes: Number(size), modified, changed, target: target.join('|') };
}

export function digestOf(row = '|'): string {
  return row.slice(0, row.indexOf('|'));
}

/** Archives keep whole seconds, so a fraction shows that a running system wrote the file. */
export function isUnpacked({ modified }: FileEntry): boolean {
  return !/\.0*[1-9]/u.test(modified);
}

/** A search that cannot start `stat` reports the same error as for a deleted file, so only its empty result shows the failure. */
export function unreadSections({ unread, files }: SystemRecord): SystemRecord['unread'] {
  if (files.size > 0 || unread.some(({ section }) => section === 'files')) return unread;
  return [
    ...unread,
    { section: 'files', problem: 'the guest listed no files. It needs find and stat', unsupported: false },
  ];
}

export function linesOf({ sections }: SystemRecord, section: string): readonly string[] {
  return sections.get(section)?.match(/[^\n]+/gu) ?? [];
}

export function* encodeRecord(record: SystemRecord): Generator<string> {
  yield `${JSON.stringify({ format, instance: record.instance, unread: record.unread, rows: countRows(record) })}\n`;
  for (const table of tableNames) {
    let [keys, values, length] = [[] as string[], [] as string[], 0];
    for (const [key, value] of record[table]) {
      keys.push(key);
      values.push(value);
      length += key.length + value.length;
      if (length < batchLength) continue;
      yield `${JSON.stringify([table, keys, values])}\n`;
      [keys, values, length] = [[], [], 0];
    }
    yield `${JSON.stringify([table, keys, values])}\n`;
  }
}

/** Returns the problem if the lines are not a complete record. */
export async function decodeRecord(lines: AsyncIterable<string>): Promise<SystemRecord | 'damaged' | 'too_new'> {
  const record = emptyRecord('');
  let rows: number | undefined;
  for await (const line of lines) {
    const json = parseJson(line);
    if (rows === undefined) {
      if (isRecord(json) && Number(json['format']) > format) return 'too_new';
      const header = validate(headerSchema, json, 'header');
      if (!header.ok) return 'damaged';
      ({ rows, instance: record.instance, unread: record.unread } = header.value);
      continue;
    }
    const batch = validate(batchSchema, json, 'batch');
    if (!batch.ok) return 'damaged';
    const [table, keys, values] = batch.value;
    for (const [index, key] of keys.entries()) record[table].set(key, values[index] ?? '');
  }
  return rows === countRows(record) ? record : 'damaged';
}

function countRows(record: SystemRecord): number {
  return tableNames.reduce((sum, table) => sum + record[table].size, 0);
}
