// Recognizes failures that a full file system caused. QEMU and its tools report that only as free-form text.
import { fail, failure, type Failure, type Result } from '../../core/errors/result.ts';
import type { EnginePorts } from '../runtime/ports.ts';

/** An empty qcow2 image of any virtual size needs less space than this. */
const minFreeBytes = 2 ** 20;

/** Replaces a failure to write `path` with `disk_full`, if its text says so or the file system is still full. */
export async function orDiskFull<T>(
  { ports }: { readonly ports: Pick<EnginePorts, 'resources'> },
  path: string,
  result: Result<T>,
): Promise<Result<T>> {
  if (result.ok) return result;
  const space = await ports.resources.diskSpace(path);
  if (!space.ok || (space.value.freeBytes >= minFreeBytes && !result.failures.some(isOutOfSpace))) return result;
  return fail(failure('disk_full', { path, mountPoint: space.value.mountPoint }));
}

function isOutOfSpace(problem: Failure): boolean {
  if (problem.reason === 'command_failed')
    return /No space left on device|quota exceeded/u.test(problem.command.stderr);
  if (problem.reason === 'file_error') return problem.code === 'ENOSPC' || problem.code === 'EDQUOT';
  return problem.reason === 'vm_refused' && problem.detail.includes('No space left on device');
}
