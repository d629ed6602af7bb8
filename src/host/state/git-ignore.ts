// Keeps the keys and disks of a lab directory out of the Git repository that contains it.
import { readdir, unlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { remoteRecordName } from '../../core/remote/record.ts';
import { labDirectories } from '../../core/state/paths.ts';
import { readPrivateFile, realPath } from '../files/fs.ts';
import { findWorkingTree } from '../git/pointers.ts';

export const ignoreFileName = '.gitignore';

const heading = '# Written by Paddock: this lab directory holds private keys and disks.\n';

/** Never replaces an existing file. Errors are ignored, because the lab works without the file. */
export async function addIgnoreFile(home: string): Promise<void> {
  if (findWorkingTree(realPath(home)) === null) return;
  const own: readonly string[] = [...Object.values(labDirectories), remoteRecordName];
  const entries = await readdir(home).catch(() => []);
  // The user's files must stay visible if the lab shares their directory.
  const patterns = entries.every((name) => own.includes(name))
    ? ['*']
    : [ignoreFileName, ...own].map((name) => `/${name}`);
  const text = `${heading}${patterns.join('\n')}\n`;
  await writeFile(join(home, ignoreFileName), text, { flag: 'wx', mode: 0o600 }).catch(() => undefined);
}

/** Deletes the file only if Paddock wrote it. */
export async function removeIgnoreFile(home: string): Promise<void> {
  const path = join(home, ignoreFileName);
  const text = await readPrivateFile(path, { maxBytes: 4096 });
  if (text.ok && text.value?.startsWith(heading) === true) await unlink(path).catch(() => undefined);
}
