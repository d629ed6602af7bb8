// Finds a catalog image's download URL and checksum in its publisher's indexes and checksum files.
import { posix } from 'node:path';
import { fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import { type CatalogImage, matchesVersion } from '../../core/image/catalog.ts';
import { type ImageLocation, parseChecksums } from '../../core/image/publishers.ts';
import type { ImageSource } from '../../core/image/records.ts';
import { effectiveUrl, fetchText, type HttpContext } from './http.ts';

export interface WantedImage extends CatalogImage {
  readonly arch: 'amd64' | 'arm64';
}

/** Applies the publisher's rules to find the URL and checksum of the newest matching build. */
export function findBuild(http: HttpContext, wanted: WantedImage): Promise<Result<ImageSource>> {
  const { latest, builds } = wanted.family.publisher;
  return firstFound(wanted.version === null ? latest : builds, (location) => searchLocation(http, wanted, location));
}

async function searchLocation(
  http: HttpContext,
  wanted: WantedImage,
  location: ImageLocation,
): Promise<Result<ImageSource>> {
  const { buildPattern, builds } = wanted.family.publisher;
  let build = new RegExp(`^${buildPattern}$`).test(wanted.version ?? '') ? wanted.version : null;
  if (build === null && location.indexes !== undefined) {
    const indexed = await firstFound(location.indexes, async (index) => {
      const url = expand(index.url, wanted, null);
      const page = await fetchText(http, url);
      if (!page.ok) return page;
      const newest = newestBuild(page.value, index.entry, wanted);
      return newest === null ? notListed(http, wanted, url) : ok(newest);
    });
    if (!indexed.ok) return indexed;
    build = indexed.value;
  }

  const image = expand(location.image, wanted, build);
  const listUrl = new URL(expand(location.checksums, wanted, build).replace('{file}', posix.basename(image)), image)
    .href;
  if (decodeURI(listUrl).includes('{')) return notListed(http, wanted, posix.dirname(image));
  const list = await fetchText(http, listUrl);
  if (!list.ok) return list;
  const entries = parseChecksums(list.value, posix.basename(image));
  build = newestBuild(entries.map(({ file }) => file).join('\n'), posix.basename(location.image), wanted) ?? build;

  const url = expand(location.image, wanted, build);
  const checksum = entries.find(({ file }) => file === posix.basename(url))?.checksum;
  if (checksum === undefined) return notListed(http, wanted, listUrl);
  // Some publishers list the latest image a second time, under its dated name.
  const sameFiles = entries.filter((each) => each.checksum === checksum).map(({ file }) => file);
  build ??= newestBuild(sameFiles.join('\n'), posix.basename(builds[0]?.image ?? ''), wanted);
  return ok({ url, checksum, build });
}

/** Tries the next candidate only when the image is absent. Reports the first candidate's failure if none has it. */
async function firstFound<C, T>(
  candidates: readonly C[],
  search: (candidate: C) => Promise<Result<T>>,
): Promise<Result<T>> {
  let firstFailure: Failed | undefined;
  for (const candidate of candidates) {
    const result = await search(candidate);
    if (result.ok || !isAbsent(result)) return result;
    firstFailure ??= result;
  }
  if (firstFailure === undefined) throw new Error('a catalog rule has no locations');
  return firstFailure;
}

/** Object stores return 403 for a missing file. */
export function isAbsent({ failures }: Failed): boolean {
  return failures.every(
    (each) =>
      each.reason === 'image_not_published' ||
      (each.reason === 'download_failed' && [403, 404, 410].includes(each.httpStatus ?? 0)),
  );
}

function notListed(http: HttpContext, { alias, arch }: WantedImage, url: string): Failed {
  return fail(failure('image_not_published', { alias, arch, url: effectiveUrl(http, url) }));
}

/** The newest wanted build among the occurrences of `template` in `text`. */
function newestBuild(text: string, template: string, wanted: WantedImage): string | null {
  const pattern = expand(template, wanted, null)
    .replaceAll('.', String.raw`\.`)
    .replace('{build}', `(${wanted.family.publisher.buildPattern})`);
  return (
    [...text.matchAll(new RegExp(pattern, 'g'))]
      .flatMap(([, build]) => build ?? [])
      .filter((build) => wanted.version === null || matchesVersion(build, wanted.version))
      .toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true }))
      .at(-1) ?? null
  );
}

/** Placeholders without a value stay in the result. */
function expand(template: string, { family, version, arch }: WantedImage, build: string | null): string {
  const values: Record<string, string | null | undefined> = {
    release: family.release,
    codename: family.codename,
    arch: family.publisher.archNames[arch],
    point: (build ?? version)?.split('-')[0],
    build,
  };
  return template.replace(/\{(\w+)\}/g, (placeholder, name: string) => values[name] ?? placeholder);
}
