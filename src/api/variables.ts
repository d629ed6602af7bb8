// Reads the variables that `-e` and `--dotenv` pass to a session. No message shows a value, which may be a secret.
import { isUtf8 } from 'node:buffer';
import { resolve } from 'node:path';
import { parseEnv } from 'node:util';
import { fail, failure, ok, type Result, usageError } from '../core/errors/result.ts';
import { readPipedInput } from './compose.ts';
import type { Environment } from './environment.ts';

type Caller = Pick<Environment, 'cwd' | 'env' | 'streams'> & { readonly signal: AbortSignal };
type Entries = readonly (readonly [name: string, value: string])[];

const maxFileBytes = 2 ** 20;
const validName = /^[A-Za-z_]\w*$/u;
const nameRule = 'a name has letters, digits and underscores, and starts with no digit';

/** A blank line, a comment, or an assignment that ends where its value does. Only a quoted value can span lines. */
const entryPattern =
  /[ \t]*(?:(?:export[ \t]+)?([^\s=#]+)[ \t]*=(?:[ \t]*('[^']*'|"[^"]*"|`[^`]*`|[^\s'"`#][^\n#]*?))?[ \t]*)?(?:(?<!\S)#[^\n]*)?(?:\n|$)/uy;

/** A later file wins over an earlier one, and each of `assignments` wins over the files. */
export async function readVariables(
  { files, assignments }: { readonly files: readonly string[]; readonly assignments: readonly string[] },
  context: Caller,
): Promise<Result<{ readonly [name: string]: string }>> {
  const entries: Entries[number][] = [];
  for (const file of files) {
    const read = await readDotenv(file, context);
    if (!read.ok) return read;
    entries.push(...read.value);
  }
  for (const assignment of assignments) {
    const [name = '', ...parts] = assignment.split('=');
    if (!validName.test(name)) return usageError(`-e takes NAME[=VALUE], and ${nameRule}`);
    const value = parts.length === 0 ? context.env[name] : parts.join('=');
    if (typeof value !== 'string')
      return usageError(`-e ${name}: the variable is not set. Export it, or use -e ${name}=VALUE`);
    entries.push([name, value]);
  }
  return ok(Object.fromEntries(entries));
}

async function readDotenv(path: string, { cwd, streams, signal }: Caller): Promise<Result<Entries>> {
  if (cwd === null && !path.startsWith('/')) return fail(failure('working_directory_gone', { wanted: path }));
  const options = { stdin: streams.stdin, signal, maxBytes: maxFileBytes };
  const input = await readPipedInput(resolve(cwd ?? '/', path), options);
  if (input === 'interrupted') return fail(failure('interrupted', { command: 'exec' }));
  const parsed = 'problem' in input ? input : parseDotenv(input.bytes);
  return 'problem' in parsed ? fail(failure('path_unusable', { path, problem: parsed.problem })) : ok(parsed);
}

/** `parseEnv` skips or joins the lines that it does not understand, so it gets only whole entries, one at a time. */
function parseDotenv(bytes: Uint8Array): Entries | { readonly problem: string } {
  if (!isUtf8(bytes) || bytes.includes(0)) return { problem: 'is not UTF-8 text (save it as UTF-8)' };
  // The decoder drops a byte order mark.
  const text = new TextDecoder().decode(bytes).replaceAll(/\r\n?/gu, '\n');
  const entries: Entries[number][] = [];
  for (let index = 0; index < text.length; index = entryPattern.lastIndex) {
    entryPattern.lastIndex = index;
    const [entry, name, value = "''"] = entryPattern.exec(text) ?? [];
    if (entry === undefined || !validName.test(name ?? '_')) {
      const cause = entry === undefined ? describeBadEntry(text.slice(index)) : `has an invalid name; ${nameRule}`;
      return { problem: `line ${text.slice(0, index).split('\n').length} ${cause}` };
    }
    if (name !== undefined) entries.push([name, (parseEnv(`A=${value}\n`) as { readonly A: string }).A]);
  }
  return entries;
}

function describeBadEntry(text: string): string {
  const [, start] = /^[ \t]*(?:export[ \t]+)?[^\s=#]+[ \t]*=[ \t]*(.)/u.exec(text) ?? [];
  if (start === undefined) return 'is not NAME=VALUE or a comment';
  return /['"`]/u.test(start)
    ? 'has a value that does not end with its second quote. Enclose it in a kind of quotes that it does not contain'
    : 'has # in its value. Quote the value, or put a space before the comment';
}
