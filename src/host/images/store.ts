// Implements the ImageStore port on a cache directory.
import { describeFailure } from '../../core/errors/catalog.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { ImageRecord, ListedImage, StoredImage } from '../../core/image/records.ts';
import type { ImageStore } from '../../ports/images.ts';
import { buildImage } from './build.ts';
import { type ImageCache, readImageRecords, verifyImage } from './cache.ts';
import { pruneImages, removeImages } from './cleanup.ts';
import { createImage, importImage, inspectFile } from './import.ts';
import { imageAvailability, resolveImage, toStoredImage } from './lookup.ts';
import { ensureImage, importUrl, updateImage } from './pull.ts';
import { listTemplates } from './templates.ts';

export function createImageStore(cache: ImageCache): ImageStore {
  const stored = (record: ImageRecord): StoredImage => toStoredImage(cache, record);
  const asImage = (found: Result<ImageRecord>): Result<StoredImage> => (found.ok ? ok(stored(found.value)) : found);
  return {
    async list() {
      const read = await readImageRecords(cache.folder);
      if (!read.ok) return read;
      const { records, damaged } = read.value;
      const images = await Promise.all(records.map((record) => listedImage(cache, stored(record))));
      const templates = await listTemplates(cache);
      return templates.ok ? ok({ images, damagedRecords: damaged, templates: templates.value }) : templates;
    },
    resolve: async (selector, arch) => asImage(await resolveImage(cache, selector, arch)),
    availability: (selector, arch) => imageAvailability(cache, selector, arch),
    ensure: async (selector, arch, request) => asImage(await ensureImage(cache, { ...request, selector, arch })),
    update: (selector, arch, request) => updateImage(cache, { ...request, selector, arch }),
    verify: (image) => verifyImage(cache, image),
    importFile: async (request) => asImage(await importImage(cache, request)),
    create: async (image, write) => asImage(await createImage(cache, image, write)),
    inspectFile: (file) => inspectFile(cache, file),
    importUrl: async (request) => asImage(await importUrl(cache, request)),
    build: async (recipe, request) => asImage(await buildImage(cache, { ...request, recipe })),
    remove: (request) => removeImages(cache, request),
    prune: (request) => pruneImages(cache, request),
  };
}

async function listedImage(cache: ImageCache, image: StoredImage): Promise<ListedImage> {
  const verified = await verifyImage(cache, image);
  const [first] = verified.ok ? [] : verified.failures;
  if (first === undefined) return { ...image, problem: null };
  return { ...image, problem: first.reason === 'image_damaged' ? first.problem : describeFailure(first).message };
}
