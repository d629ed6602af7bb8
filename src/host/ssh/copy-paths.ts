// Checks the host paths of `paddock cp`.
import { constants, type Stats } from 'node:fs';
import { access, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { CopyRequest } from '../../core/guest/copy.ts';
import { describePathError } from '../../core/spec/host-tools.ts';
import { errorCode } from '../files/fs.ts';

interface PathProblem {
  readonly path: string;
  readonly problem: string;
}

/** Checks the host paths of a copy before connecting, and reports all problems at once. */
export async function checkCopyPaths(
  copy: Pick<CopyRequest, 'direction' | 'sources' | 'destination'> & { readonly recursive: boolean },
): Promise<Result<void>> {
  const problems =
    copy.direction === 'to_node'
      ? await Promise.all(copy.sources.map((path) => checkSource(path, copy)))
      : [await checkDestination(copy)];
  const failures = problems.flatMap((each) => (each === null ? [] : [failure('path_unusable', each)]));
  return failures.length > 0 ? fail(...failures) : ok(undefined);
}

async function checkSource(path: string, { recursive }: { readonly recursive: boolean }): Promise<PathProblem | null> {
  const stats = await statWithAccess(path, constants.R_OK);
  if ('problem' in stats) return stats;
  if (stats.isDirectory())
    return recursive ? null : { path, problem: 'is a directory. Use the recursive option (-r) to copy directories' };
  // Reading a pipe could block forever.
  return stats.isFile() ? null : { path, problem: 'is not a regular file or a directory' };
}

/** An existing destination must be writable. A new one needs a writable parent directory. */
async function checkDestination({
  sources,
  destination: path,
}: Pick<CopyRequest, 'sources' | 'destination'>): Promise<PathProblem | null> {
  const needsDirectory = sources.length > 1 || path.endsWith('/');
  const existing = await statWithAccess(path, constants.W_OK);
  if (!('problem' in existing)) {
    return needsDirectory && !existing.isDirectory() ? { path, problem: 'is not a directory' } : null;
  }
  if (needsDirectory || existing.code !== 'ENOENT') return existing;
  const directory = dirname(path);
  const parent = await statWithAccess(directory, constants.W_OK | constants.X_OK);
  if ('problem' in parent) return parent;
  return parent.isDirectory() ? null : { path: directory, problem: 'is not a directory' };
}

async function statWithAccess(path: string, mode: number): Promise<Stats | (PathProblem & { readonly code: string })> {
  try {
    const stats = await stat(path);
    await access(path, mode);
    return stats;
  } catch (error) {
    const code = errorCode(error);
    return { path, problem: describePathError(code), code };
  }
}
