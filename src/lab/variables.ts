// Reads the variables that `-e` and `--dotenv` pass to a session. No message shows a value, which may be a secret.
import { isUtf8 } from 'node:buffer';
import { resolve } from 'node:path';
import { fail, failure, ok, type Result, usageError } from '../core/errors/result.ts';
import { loadDotenv, nameRule, validName } from '../core/guest/dotenv.ts';
import { readPipedInput } from './compose.ts';
import type { Environment } from './environment.ts';

type Caller = Pick<Environment, 'cwd' | 'env' | 'streams'> & { readonly signal: AbortSignal };

const maxFileBytes = 2 ** 20;

/** A later file wins over an earlier one, and each of `assignments` wins over the files, also in their references. */
export async function readVariables(
  { files, assignments }: { readonly files: readonly string[]; readonly assignments: readonly string[] },
  context: Caller,
): Promise<Result<{ readonly [name: string]: string }>> {
  const variables = new Map<string, string>();
  for (const assignment of assignments) {
    const [name = '', ...parts] = assignment.split('=');
    if (!validName.test(name)) return usageError(`-e takes NAME[=VALUE], and ${nameRule}`);
    const value = parts.length === 0 ? context.env[name] : parts.join('=');
    if (typeof value !== 'string')
      return usageError(`-e ${name}: the variable is not set. Export it, or use -e ${name}=VALUE`);
    // Node has replaced the invalid bytes.
    if (parts.length === 0 && value.includes('\uFFFD')) return usageError(`-e ${name}: the value is not valid UTF-8`);
    variables.set(name, value);
  }
  const scope = { variables, fixed: new Set(variables.keys()), host: context.env };
  for (const path of files) {
    const text = await readText(path, context);
    if (!text.ok) return text;
    const problem = loadDotenv(text.value, scope);
    if (problem !== null) return fail(failure('path_unusable', { path, problem }));
  }
  return ok(Object.fromEntries(variables));
}

async function readText(path: string, { cwd, streams, signal }: Caller): Promise<Result<string>> {
  if (cwd === null && !path.startsWith('/')) return fail(failure('working_directory_gone', { wanted: path }));
  const options = { stdin: streams.stdin, signal, maxBytes: maxFileBytes };
  const input = await readPipedInput(resolve(cwd ?? '/', path), options);
  if (input === 'interrupted') return fail(failure('interrupted', { command: 'exec' }));
  if ('problem' in input) return fail(failure('path_unusable', { path, problem: input.problem }));
  // The decoder drops a byte order mark.
  if (isUtf8(input.bytes) && !input.bytes.includes(0)) return ok(new TextDecoder().decode(input.bytes));
  return fail(failure('path_unusable', { path, problem: 'is not UTF-8 text (save it as UTF-8)' }));
}
