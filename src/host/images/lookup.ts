// Resolves an image selector against the cache, the catalog and the recipes, without network access.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import transportsJson from '../../../qemu/images/share-ways.json' with { type: 'json' };
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { findCatalogImage, nearestImageName } from '../../core/image/catalog.ts';
import { cachePaths, type ImageAvailability, type ImageRecord, type StoredImage } from '../../core/image/records.ts';
import { isChecksum } from '../../core/image/selector.ts';
import {
  checkRecipeArch,
  type ImageCache,
  readImageRecords,
  readRecipe,
  readRecordFile,
  listRecipes,
} from './cache.ts';

type CacheLocation = Pick<ImageCache, 'folder' | 'recipes' | 'hostArch'>;
type Arch = StoredImage['arch'];

/** `ImageStore.availability`. This module starts no programs, so read-only commands can load it alone. */
export async function imageAvailability(
  cache: CacheLocation,
  selector: string,
  arch: Arch,
): Promise<Result<ImageAvailability>> {
  const record = await findRecord(cache, selector, arch);
  if (!record.ok) return record;
  const image = record.value === null ? null : toStoredImage(cache, record.value);
  if (image !== null && existsSync(image.file)) return ok({ kind: 'cached', image });
  if (isChecksum(selector)) return ok({ kind: 'unknown', nearest: null });
  const listed = findCatalogImage(selector);
  if (listed !== null) {
    const { title, virtualSizeBytes } = listed.family;
    return ok({ kind: 'download', alias: listed.alias, title, virtualSizeBytes });
  }
  const recipes = await listRecipes(cache.recipes);
  const recipe = recipes.find((name) => selector === `local-${name}`);
  if (recipe !== undefined) {
    const supported = checkRecipeArch(await readRecipe(cache.recipes, recipe), arch);
    if (supported.ok) return ok({ kind: 'build', alias: selector, recipe });
    if (image === null) return supported;
  }
  // An import whose file is missing cannot be obtained again; verification reports the damage.
  if (image !== null) return ok({ kind: 'cached', image });
  const others = await readImageRecords(cache.folder);
  if (!others.ok) return others;
  const cached = others.value.records
    .filter((each) => each.arch === arch && !isChecksum(each.alias))
    .map((each) => each.alias);
  return ok({
    kind: 'unknown',
    nearest: nearestImageName(selector, [...cached, ...recipes.map((name) => `local-${name}`)]),
  });
}

/** `ImageStore.resolve`. */
export async function resolveImage(cache: CacheLocation, selector: string, arch: Arch): Promise<Result<ImageRecord>> {
  const record = await findRecord(cache, selector, arch);
  if (!record.ok) return record;
  if (record.value !== null) return ok(record.value);
  const available = await imageAvailability(cache, selector, arch);
  if (!available.ok) return available;
  const found = available.value;
  if (found.kind === 'unknown') return fail(failure('image_unknown', { selector, nearest: found.nearest }));
  const foreign = arch === cache.hostArch ? {} : { foreignArch: arch };
  if (found.kind === 'download') return fail(failure('image_not_local', { selector, ...foreign }));
  return fail(failure('image_absent', { selector, recipe: found.kind === 'build' ? found.recipe : null, ...foreign }));
}

/** Reads only the selector's own record, so that a damaged record does not affect other images. */
export async function findRecord(
  cache: CacheLocation,
  selector: string,
  arch: Arch,
): Promise<Result<ImageRecord | null>> {
  const alias = aliasOf(selector);
  if (alias === null) return ok(null);
  const record = await readRecordFile(join(cache.folder, cachePaths.record(alias, arch)));
  if (!record.ok) return record;
  return ok(record.value?.alias === alias && record.value.arch === arch ? record.value : null);
}

/** The cache's name for a selector. It is safe to pass to `cachePaths.record`. */
export function aliasOf(selector: string): string | null {
  if (isChecksum(selector)) return selector;
  return /^local-[a-z0-9][a-z0-9._-]*$/.test(selector) ? selector : (findCatalogImage(selector)?.alias ?? null);
}

/** The share transports that each recipe's image supports. */
const recipeTransports = z.record(z.string(), z.array(z.enum(['virtiofs', '9p']))).parse(transportsJson);

export function toStoredImage(cache: CacheLocation, record: ImageRecord): StoredImage {
  const { alias, arch, digest, virtualSizeBytes, boot, origin, addedAt, recipe, source } = record;
  const file = join(cache.folder, cachePaths.image(digest));
  const transports =
    recipe === null ? findCatalogImage(alias)?.family.publisher.shareTransports : recipeTransports[recipe.name];
  return {
    alias,
    arch,
    file,
    digest,
    virtualSizeBytes,
    boot,
    origin,
    addedAt,
    source,
    shareTransports: transports ?? null,
  };
}
