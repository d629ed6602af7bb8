// Links, writes and deletes frozen files.
import { existsSync } from 'node:fs';
import { mkdir, readdir, rm, rmdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { isFrozenFileName } from '../../core/state/frozen-files.ts';
import { labDirectories } from '../../core/state/paths.ts';
import { runIfLockHeld } from '../../core/state/permits.ts';
import type { FrozenFiles } from '../../ports/frozen.ts';
import type { Processes } from '../../ports/host.ts';
import type { Layout } from '../../ports/state.ts';
import { ensureDirectory, writeFileAtomic } from '../files/atomic-write.ts';
import { listDirectory, readBounded, refuseSymlinks, tryFileOperation } from '../files/fs.ts';
import { removeLeftovers, withScratchDirectory } from '../system/scratch-directory.ts';
import { linkImmutable, isBaseImageName, unlinkImmutable } from './lab-copies.ts';

type LabLayout = Pick<Layout, 'absolute' | 'cache'>;
type LivenessCheck = Pick<Processes, 'self' | 'checkLiveness'>;

/** The largest seed volume. */
const maxReadBytes = 8 * 2 ** 20;
const prefix = '.paddock-part-';

export function createFrozenFiles(layout: LabLayout, processes: LivenessCheck): FrozenFiles {
  return {
    link: (source, target) => inOwnDirectory(target, () => linkImmutable(layout.cache, source, target)),
    write: (target, bytes) => inOwnDirectory(target, () => writeFileAtomic(target, bytes, { existing: 'replace' })),
    withDirectory: (use) => withDirectory(layout, processes, use),
    removeLeftovers: () => removeCopyLeftovers(layout.absolute('.'), processes),
    read,
    list: () => listFrozenFiles(layout),
    remove: (permit, names) => runIfLockHeld(permit, () => removeFrozenFiles(layout, names)),
  };
}

/** Also accepts the temporary name of an interrupted link or write. */
export function isFrozenEntry(name: string): boolean {
  return isFrozenFileName(name.replace(/\.(?:new|[0-9a-f-]{36})$/u, ''));
}

async function inOwnDirectory(target: string, create: () => Promise<Result<void>>): Promise<Result<void>> {
  const created = await ensureDirectory(dirname(target), { within: dirname(target) });
  return created.ok ? create() : created;
}

/** A lab directory that does not exist yet is not created, because it would be listed as a lab. */
async function withDirectory<T>(
  layout: LabLayout,
  processes: LivenessCheck,
  use: (directory: string) => Promise<Result<T>>,
): Promise<Result<T>> {
  const home = layout.absolute('.');
  const parent = existsSync(home) ? home : dirname(home);
  await removeCopyLeftovers(home, processes);
  // Creating the scratch directory reports a problem with its parent.
  await mkdir(parent, { recursive: true, mode: 0o700 }).catch(() => undefined);
  return withScratchDirectory({ parent, prefix, processes }, (directory) =>
    use(directory).finally(() => unlinkBaseImages(layout.cache, directory)),
  );
}

async function removeCopyLeftovers(home: string, processes: LivenessCheck): Promise<void> {
  await Promise.allSettled([home, dirname(home)].map((parent) => removeLeftovers({ parent, prefix, processes })));
}

/** Best effort. Deleting them with the directory would make the cache hash its images again. */
async function unlinkBaseImages(cache: string, directory: string): Promise<void> {
  for (const name of (await readdir(directory).catch(() => [])).filter(isBaseImageName))
    await unlinkImmutable(cache, join(directory, name)).catch(() => undefined);
}

async function read(path: string): Promise<Result<Uint8Array>> {
  const file = await readBounded(path, maxReadBytes);
  if (file.kind === 'read') return ok(file.bytes);
  if (file.kind === 'not_regular') return fail(failure('foreign_file', { path, kind: file.what }));
  const code = file.kind === 'unreadable' ? file.code : 'EFBIG';
  return fail(failure('file_error', { path, doing: `read ${basename(path)}`, code }));
}

export async function listFrozenFiles(layout: LabLayout): Promise<Result<readonly string[]>> {
  const names = await listDirectory(layout.absolute(labDirectories.bases));
  return names.ok ? ok(names.value.filter(isFrozenEntry)) : names;
}

/** Also deletes the directory once it is empty. */
export async function removeFrozenFiles(layout: LabLayout, names: readonly string[]): Promise<Result<void>> {
  const directory = layout.absolute(labDirectories.bases);
  const checked = await refuseSymlinks(layout.absolute('.'), [directory]);
  if (!checked.ok) return checked;
  for (const path of names.map((name) => join(directory, name))) {
    const removed = await tryFileOperation({ path, doing: 'delete it' }, () => rm(path, { force: true }));
    if (!removed.ok) return removed;
  }
  await rmdir(directory).catch(() => undefined);
  return ok(undefined);
}
