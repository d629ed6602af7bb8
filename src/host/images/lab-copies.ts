// Keeps a hard link or copy of each base image in the lab directory, so that root disks do not depend on the cache.
import { randomUUID } from 'node:crypto';
import { constants } from 'node:fs';
import { copyFile, link, realpath, rename, rm, rmdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import pLimit from 'p-limit';
import { fail, ok, type Result } from '../../core/errors/result.ts';
import { labDirectories, labPaths } from '../../core/state/paths.ts';
import type { Layout } from '../../ports/state.ts';
import { ensureDirectory } from '../files/atomic-write.ts';
import { fileFailure, listDirectory, refuseSymlinks, syncPath, tryFileOperation } from '../files/fs.ts';
import { keepVerified } from './cache.ts';

type LabLayout = Pick<Layout, 'absolute' | 'cache'>;

/** Whether a name in `bases/` is an image or the temporary file of an interrupted copy. */
export function isBaseImageName(name: string): boolean {
  return /^sha256-[0-9a-f]{64}\.qcow2(\.[0-9a-f-]{36})?$/u.test(name);
}

/** See `LabDirectory.storeBase`. */
export async function storeBase(layout: LabLayout, digest: string, source: string): Promise<Result<void>> {
  const file = layout.absolute(labPaths.baseImage(digest));
  const created = await ensureDirectory(dirname(file), { within: layout.absolute('.') });
  return created.ok ? linkImmutable(layout.cache, source, file) : created;
}

/** Atomically makes `file` a hard link to `source`, or else a copy. Its directory must exist. */
export async function linkImmutable(cache: string, source: string, file: string): Promise<Result<void>> {
  const tempFile = `${file}.${randomUUID()}`;
  try {
    // A hard link to a symlink would not keep the data.
    const real = await realpath(source);
    const store = async (): Promise<void> => {
      await link(real, tempFile).catch(() => copyDurably(real, tempFile));
      await rename(tempFile, file);
      // A rename between two links to one file keeps both.
      await rm(tempFile, { force: true });
    };
    await changeLinks(cache, file, store);
    await syncPath(dirname(file));
    return ok(undefined);
  } catch (error) {
    await rm(tempFile, { force: true }).catch(() => undefined);
    return fail(fileFailure(error, { path: file, doing: `copy it from ${source}` }));
  }
}

/** Deletes every base image except those with these digests, and the directory once it is empty. */
export async function pruneBases(layout: LabLayout, usedDigests: readonly string[]): Promise<Result<void>> {
  const directory = layout.absolute(labDirectories.bases);
  const checked = await refuseSymlinks(layout.absolute('.'), [directory]);
  if (!checked.ok) return checked;
  const names = await listDirectory(directory);
  if (!names.ok) return names;
  const used = new Set(usedDigests.map((digest) => layout.absolute(labPaths.baseImage(digest))));
  for (const path of names.value.filter(isBaseImageName).map((name) => join(directory, name))) {
    if (used.has(path)) continue;
    const removed = await tryFileOperation({ path, doing: 'delete it' }, () => unlinkImmutable(layout.cache, path));
    if (!removed.ok) return removed;
  }
  await rmdir(directory).catch(() => undefined);
  return ok(undefined);
}

/** Throws the system error. */
export function unlinkImmutable(cache: string, file: string): Promise<void> {
  return changeLinks(cache, file, () => rm(file, { force: true }));
}

/** The nodes of a lab link their common image at the same time, and each would take another's link for an edit. */
const oneAtATime = pLimit(1);

/** A changed link count would otherwise make the cache hash its image again. */
function changeLinks(cache: string, file: string, change: () => Promise<void>): Promise<void> {
  return isBaseImageName(basename(file)) ? oneAtATime(keepVerified, cache, digestOf(file), change) : change();
}

function digestOf(baseImage: string): string {
  return basename(baseImage).replace('-', ':').replace(/\..*/u, '');
}

/** Uses a reflink where the file system supports it. */
async function copyDurably(source: string, target: string): Promise<void> {
  await copyFile(source, target, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
  await syncPath(target);
}
