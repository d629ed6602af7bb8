// The files of a lab whose manifest has `vm_ansible.local_tasks`. They are no part of the state.
import { mkdir, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fail, ok, type Result } from '../../core/errors/result.ts';
import { labDirectories, labPaths } from '../../core/state/paths.ts';
import { replacePrivateFile } from '../files/atomic-write.ts';
import { errorCode, fileFailure, removeTree, tryFileOperation } from '../files/fs.ts';

/** Holds the path of that manifest, or `-` for stdin. */
export const rehearsalMarker = {
  async read(home: string): Promise<Result<string | null>> {
    const path = join(home, labPaths.rehearsalMarker);
    try {
      return ok(await readFile(path, 'utf8'));
    } catch (error) {
      const isAbsent = ['ENOENT', 'ENOTDIR'].includes(errorCode(error));
      return isAbsent ? ok(null) : fail(fileFailure(error, { path, doing: 'read it' }));
    }
  },
  async write(home: string, manifest: string): Promise<Result<void>> {
    const path = join(home, labPaths.rehearsalMarker);
    return tryFileOperation({ path, doing: 'write it' }, async () => {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      await replacePrivateFile(path, manifest);
    });
  },
  remove: (home: string): Promise<Result<void>> => removeTree(join(home, labPaths.rehearsalMarker)),
};

/** Also deletes the lab's passwords. Follows no link. */
export function removeRehearsalFiles(home: string): Promise<Result<void>> {
  return removeTree(join(home, labDirectories.rehearsal));
}
