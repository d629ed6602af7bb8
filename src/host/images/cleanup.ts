// Deletes images from the cache for `image rm` and `image prune`, except files that a lab may still use.
import { existsSync, lstatSync, readdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { type CacheCleanup, type CacheFile, cachePaths, type KeptFile } from '../../core/image/records.ts';
import type { PruneRequest, RemoveRequest } from '../../ports/images.ts';
import { catchFileErrors, type FileOperation } from '../files/fs.ts';
import { checkoutScratch, isLeftover, listTree, type ScratchLocation } from '../system/scratch-directory.ts';
import { type ImageCache, readImageRecords } from './cache.ts';
import { listPartialFiles } from './download.ts';
import { aliasOf, resolveImage } from './lookup.ts';
import { pruneTemplates } from './templates.ts';

interface ImageFile extends CacheFile {
  readonly digest: string;
  /** Why the file must be kept. Null when no lab can depend on it. */
  readonly protection: KeptFile['reason'] | null;
}

/** `ImageStore.remove`. Every name is checked before the first is removed. */
export function removeImages(
  cache: ImageCache,
  { selectors, arch, force, dryRun = false }: RemoveRequest,
): Promise<Result<CacheCleanup>> {
  return catchFileErrors(deletion(cache), async () => {
    const aliases = new Set<string>();
    for (const selector of selectors) {
      const found = await resolveImage(cache, selector, arch);
      if (!found.ok && found.failures[0]?.reason === 'image_unknown') return found;
      const alias = aliasOf(selector);
      if (alias === null || !existsSync(join(cache.folder, cachePaths.record(alias, arch)))) {
        return usageError(`image ${selector} (${arch}) is not in the cache`);
      }
      aliases.add(alias);
    }
    const files = listImageFiles(cache, { force });
    const read = await readImageRecords(cache.folder);
    if (!read.ok) return read;
    const removed = read.value.records.filter((each) => each.arch === arch && aliases.has(each.alias));
    const referencedDigests = read.value.records.filter((each) => !removed.includes(each)).map((each) => each.digest);
    const candidates = files
      .filter(({ digest }) => removed.some((each) => each.digest === digest))
      .map(
        (each): ImageFile => (referencedDigests.includes(each.digest) ? { ...each, protection: 'other_name' } : each),
      );
    const cleanup = planCleanup(
      [...aliases].map((alias) => ({ alias, arch })),
      candidates,
    );
    if (!dryRun) await applyCleanup(cache, cleanup);
    return ok(cleanup);
  });
}

/** `ImageStore.prune`. Templates go first, because they hold links to images. */
export function pruneImages(cache: ImageCache, request: PruneRequest): Promise<Result<CacheCleanup>> {
  return catchFileErrors(deletion(cache), async () => {
    const { templates, abandoned } = await pruneTemplates(cache, request);
    const released = [...templates.map(({ directory }) => directory), ...abandoned.map(({ file }) => file)];
    const images =
      request.templates === true ? ok(planCleanup([], [])) : await pruneImageFiles(cache, request, released);
    if (!images.ok) return images;
    const copies = request.templates === true ? [] : listAbandoned(checkoutScratch(cache.folder, cache.processes));
    if (!request.dryRun) await applyCleanup(cache, { ...planCleanup([], []), deleted: copies });
    const deleted = [...images.value.deleted, ...copies, ...abandoned.map((each) => ({ ...each, digest: null }))];
    return ok({ ...images.value, deleted, ...(templates.length > 0 && { templates }) });
  });
}

async function pruneImageFiles(
  cache: ImageCache,
  { all, dryRun, force }: PruneRequest,
  released: readonly string[],
): Promise<Result<CacheCleanup>> {
  if (!existsSync(join(cache.folder, cachePaths.images))) return ok(planCleanup([], []));
  // Files are listed before records: an image being registered has a second link until its record exists.
  const files = listImageFiles(cache, { force, released });
  const read = await readImageRecords(cache.folder);
  if (!read.ok) return read;
  const { records, damaged } = read.value;
  // An unreadable record could name any of the files.
  if (damaged.length > 0) return fail(...damaged.map((file) => failure('image_record_damaged', { file })));
  const prunableRecords = all ? records.filter(({ alias }) => !alias.startsWith('local-')) : [];
  const referencedDigests = records.filter((each) => !prunableRecords.includes(each)).map((each) => each.digest);
  const candidates = files.filter(({ digest }) => !referencedDigests.includes(digest));
  const names = prunableRecords
    .filter(({ digest }) => candidates.some((each) => each.digest === digest && each.protection === null))
    .map(({ alias, arch }) => ({ alias, arch }));
  const partial = listPartialFiles(cache)
    .filter(({ owner }) => owner === 'gone')
    .map(({ file, bytes }) => ({ file, bytes, digest: null }));
  const images = planCleanup(names, candidates);
  const imports = { parent: join(cache.folder, cachePaths.images), prefix: basename(cachePaths.incoming('')) };
  const abandoned = listAbandoned({ ...imports, processes: cache.processes });
  const cleanup = { ...images, deleted: [...images.deleted, ...partial, ...abandoned] };
  if (!dryRun) await applyCleanup(cache, cleanup);
  return ok(cleanup);
}

/** The staging directories of this user's killed commands. They can hold a whole decompressed disk, or a repository. */
function listAbandoned(location: ScratchLocation): readonly CacheFile[] {
  if (!existsSync(location.parent)) return [];
  const abandoned: CacheFile[] = [];
  for (const name of readdirSync(location.parent).filter((each) => isLeftover(location, each))) {
    const file = join(location.parent, name);
    const stats = lstatSync(file, { throwIfNoEntry: false });
    if (stats?.isDirectory() !== true || stats.uid !== process.getuid?.()) continue;
    const blocks = listTree(file).map((each) => lstatSync(each, { throwIfNoEntry: false })?.blocks ?? 0);
    abandoned.push({ file, bytes: 512 * blocks.reduce((sum, count) => sum + count, 0), digest: null });
  }
  return abandoned;
}

/** Links in the `released` directories, which a dry run leaves in place, do not count as uses. */
function listImageFiles(
  cache: ImageCache,
  { force, released = [] }: { readonly force: boolean; readonly released?: readonly string[] },
): readonly ImageFile[] {
  return readdirSync(join(cache.folder, cachePaths.images)).flatMap((name): readonly ImageFile[] => {
    const hex = /^sha256-([0-9a-f]{64})\.qcow2$/.exec(name)?.[1];
    if (hex === undefined) return [];
    const digest = `sha256:${hex}`;
    const file = join(cache.folder, cachePaths.image(digest));
    const stats = lstatSync(file, { throwIfNoEntry: false });
    if (stats?.isFile() !== true) return [];
    const links = released.filter(
      (each) => existsSync(join(each, name)) && lstatSync(join(each, name)).ino === stats.ino,
    );
    if (stats.nlink - links.length > 1) return [{ file, digest, bytes: stats.size, protection: 'in_use' }];
    const isManaged = existsSync(join(cache.folder, cachePaths.managed(digest)));
    return [{ file, digest, bytes: stats.size, protection: isManaged || force ? null : 'untracked' }];
  });
}

function planCleanup(removed: CacheCleanup['removed'], candidates: readonly ImageFile[]): CacheCleanup {
  return {
    removed,
    deleted: candidates.flatMap(({ protection, ...file }) => (protection === null ? [file] : [])),
    kept: candidates.flatMap(({ protection, ...file }) =>
      protection === null ? [] : [{ ...file, reason: protection }],
    ),
  };
}

/** Deletes records before files, so that an interruption leaves no record that points to a missing file. */
async function applyCleanup(cache: ImageCache, { removed, deleted }: CacheCleanup): Promise<void> {
  const remove = (path: string): Promise<void> => rm(join(cache.folder, path), { force: true });
  for (const { alias, arch } of removed) await remove(cachePaths.record(alias, arch));
  for (const { file, digest } of deleted) {
    await rm(file, { force: true, recursive: true });
    if (digest !== null) await Promise.all([cachePaths.verified(digest), cachePaths.managed(digest)].map(remove));
  }
}

function deletion({ folder }: ImageCache): FileOperation {
  return { path: join(folder, cachePaths.images), doing: 'delete images' };
}
