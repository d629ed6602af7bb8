// A small text file of a lab that is no part of its state.
import { mkdir, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fail, ok, type Result } from '../../core/errors/result.ts';
import { labPaths } from '../../core/state/paths.ts';
import { replacePrivateFile } from '../files/atomic-write.ts';
import { errorCode, fileFailure, removeTree, tryFileOperation } from '../files/fs.ts';

/** `home` is the lab directory. A missing file reads as null. */
interface LabFile {
  read(home: string): Promise<Result<string | null>>;
  write(home: string, text: string): Promise<Result<void>>;
  remove(home: string): Promise<Result<void>>;
}

/** Holds the path of the manifest with `vm_ansible.local_tasks`, or `-` for stdin. */
export const rehearsalMarker = labFile(labPaths.rehearsalMarker);

export const acceptedAccess = labFile(labPaths.acceptedAccess);

export function labFile(name: string): LabFile {
  return {
    async read(home) {
      const path = join(home, name);
      try {
        return ok(await readFile(path, 'utf8'));
      } catch (error) {
        const isAbsent = ['ENOENT', 'ENOTDIR'].includes(errorCode(error));
        return isAbsent ? ok(null) : fail(fileFailure(error, { path, doing: 'read it' }));
      }
    },
    write(home, text) {
      const path = join(home, name);
      return tryFileOperation({ path, doing: 'write it' }, async () => {
        await mkdir(dirname(path), { recursive: true, mode: 0o700 });
        await replacePrivateFile(path, text);
      });
    },
    remove: (home) => removeTree(join(home, name)),
  };
}
