// Handles a working directory that has been deleted, or whose path Node.js has decoded with loss.
import { isUtf8 } from 'node:buffer';
import { existsSync, realpathSync } from 'node:fs';
import { isAbsolute, resolve } from 'node:path';
import { attempt } from '../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';

/** Returns null if the path is intact. */
export function describeUndecodableDirectory(cwd: string | null): string | null {
  if (cwd === null || !cwd.includes('\uFFFD') || (existsSync(cwd) && !isDecodedFromOtherName(cwd))) return null;
  return `the path of the working directory is not valid UTF-8: ${cwd}. Rename the directory, or change to another one`;
}

/** Another directory may really have the replacement character in its name. */
function isDecodedFromOtherName(cwd: string): boolean {
  const bytes = attempt(() => realpathSync.native('.', 'buffer'));
  return bytes !== null && !isUtf8(bytes) && bytes.toString() === cwd;
}

/** Makes a path argument absolute. A relative path fails if the working directory has been deleted. */
export function resolvePath({ cwd }: { readonly cwd: string | null }, path: string): Result<string> {
  if (cwd === null && !isAbsolute(path)) return fail(failure('working_directory_gone', { wanted: path }));
  return ok(resolve(cwd ?? '/', path));
}
