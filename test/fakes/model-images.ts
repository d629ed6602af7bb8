import { findCatalogImage, nearestImageName } from '../../src/core/image/catalog.ts';
import { fail, ok } from '../../src/core/errors/result.ts';
import type { ImageStore } from '../../src/ports/images.ts';
import type { StoredImage } from '../../src/core/image/records.ts';
import { modelCache } from './model-paths.ts';

const mini: StoredImage = {
  alias: 'local-mini',
  arch: 'amd64',
  file: `${modelCache}/images/sha256-mini.qcow2`,
  digest: 'sha256:mini',
  virtualSizeBytes: 2 ** 29,
  boot: 'bios',
  origin: 'recipe mini',
  addedAt: '2026-01-01T00:00:00.000Z',
  shareTransports: null,
};

/** An image cache in memory. It starts with two images, can build `local-debian` and can download the catalog. */
export function modelImages(): ImageStore {
  const cached = new Set(['local-mini', 'local-other']);
  let stagings = 0;
  const availability = (selector) => {
    const listed = findCatalogImage(selector);
    const alias = listed?.alias ?? selector;
    if (cached.has(alias)) return { kind: 'cached', image: { ...mini, alias } };
    if (listed)
      return { kind: 'download', alias, title: listed.family.title, virtualSizeBytes: listed.family.virtualSizeBytes };
    if (alias === 'local-debian') return { kind: 'build', alias, recipe: 'debian' };
    return { kind: 'unknown', nearest: nearestImageName(selector, [...cached]) };
  };
  return {
    list: async () => ok({ images: [{ ...mini, problem: null }], damagedRecords: [], templates: [] }),
    availability: async (selector) => ok(availability(selector)),
    async resolve(selector) {
      const { image } = availability(selector);
      return image ? ok(image) : fail({ reason: 'image_absent', selector, recipe: null });
    },
    async ensure(selector, _arch, { onProgress }) {
      const { kind, alias, image, nearest } = availability(selector);
      if (kind === 'unknown') return fail({ reason: 'image_unknown', selector, nearest });
      if (kind === 'cached') return ok(image);
      if (kind === 'download')
        onProgress({ image: alias, receivedBytes: 1024, totalBytes: 1024, bytesPerSecond: 1024, ended: true });
      cached.add(alias);
      return ok({ ...mini, alias });
    },
    verify: async () => ok(undefined),
    inspectFile: async () =>
      ok({ format: 'qcow2', virtualSizeBytes: 2 ** 29, hasBootRecord: true, hasEfiSystemPartition: false }),
    async create({ name, ...description }, write) {
      const alias = `local-${name}`;
      if (cached.has(alias)) return fail({ reason: 'image_exists', alias, digest: mini.digest, other: null });
      const file = await write(`${modelCache}/images/.incoming-${(stagings += 1)}`);
      if (!file.ok) return file;
      cached.add(alias);
      return ok({ ...mini, ...description, alias, file: file.value });
    },
    importFile: async () => ok(mini),
    build: async () => ok(mini),
  };
}
