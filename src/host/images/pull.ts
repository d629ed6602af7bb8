// Obtains missing images, updates pinned catalog images and imports images from URLs.
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fail, type Failed, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { catalogFirmware, findCatalogImage } from '../../core/image/catalog.ts';
import { cachePaths, type ImageRecord, type ImageSource } from '../../core/image/records.ts';
import { checkImport } from '../../core/image/facts.ts';
import { isChecksum, shortImageName } from '../../core/image/selector.ts';
import type { EnsureRequest, FetchRequest, ImageUpdate, UrlImportRequest } from '../../ports/images.ts';
import { buildImage } from './build.ts';
import { type ImageCache, readImageRecords, verifyImage } from './cache.ts';
import { type Download, downloadFile, withPartialFile } from './download.ts';
import { findBuild, isAbsent, type WantedImage } from './find-build.ts';
import { displayUrl, effectiveUrl, type HttpContext } from './http.ts';
import {
  checkQcow2Tables,
  importAlias,
  importDownload,
  type NewImage,
  writeImageRecord,
  registerImage,
} from './import.ts';
import { findRecord, imageAvailability, resolveImage, toStoredImage } from './lookup.ts';

interface PullRequest extends EnsureRequest {
  readonly selector: string;
  readonly arch: 'amd64' | 'arm64';
}

interface Transfer {
  readonly http: HttpContext;
  readonly onProgress: Download['onProgress'];
}

interface Pull extends Transfer {
  readonly wanted: WantedImage;
  readonly onConflict: NewImage['onConflict'];
}

const defaultStallTimeoutMs = 30_000;
const maxBuildsPerPull = 3;

/** `ImageStore.ensure`. It never changes the pinned build. */
export async function ensureImage(cache: ImageCache, request: PullRequest): Promise<Result<ImageRecord>> {
  const { selector, arch, url } = request;
  if (url !== undefined)
    return importUrl(cache, { ...request, url, checksum: selector, name: selector, boot: undefined });
  const listed = findCatalogImage(selector);
  if (listed === null) return ensureLocalImage(cache, request);
  const pinned = await findRecord(cache, selector, arch);
  if (!pinned.ok) return pinned;
  const pull: Pull = { ...openTransfer(cache, listed.alias, request), wanted: { ...listed, arch }, onConflict: 'keep' };
  if (pinned.value === null) return pullNewest(cache, pull);
  const verified = await verifyImage(cache, toStoredImage(cache, pinned.value));
  if (verified.ok) return ok(pinned.value);
  const { source } = pinned.value;
  if (source === undefined || verified.failures[0]?.reason !== 'image_damaged') return verified;
  pull.http.notify('the cached file is missing or damaged');
  return restorePinned(cache, pull, source);
}

/** `ImageStore.update`. */
export async function updateImage(cache: ImageCache, request: PullRequest): Promise<Result<ImageUpdate>> {
  const { selector, arch } = request;
  const listed = findCatalogImage(selector);
  if (listed === null) {
    const local = await resolveImage(cache, selector, arch);
    const remedy = isChecksum(selector) ? 'change sha256 in vm_image' : 'use image build or image import';
    const problem = `${selector} has no publisher to update from; ${remedy}`;
    return local.ok ? usageError(problem) : local;
  }
  const before = await findRecord(cache, selector, arch);
  const pulled = await pullNewest(cache, {
    ...openTransfer(cache, listed.alias, request),
    wanted: { ...listed, arch },
    onConflict: 'replace',
  });
  if (!pulled.ok) return pulled;
  return ok({
    image: toStoredImage(cache, pulled.value),
    previousDigest: before.ok ? (before.value?.digest ?? null) : null,
  });
}

/** `ImageStore.importUrl`. */
export async function importUrl(cache: ImageCache, request: UrlImportRequest): Promise<Result<ImageRecord>> {
  const { url, name, arch } = request;
  const named = importAlias(name);
  if (!named.ok) return named;
  const alias = named.value;
  const checksum = isChecksum(alias) ? alias : request.checksum;
  const source = { url: displayUrl(new URL(url)), checksum, build: null };
  const { http, onProgress } = openTransfer(cache, shortImageName(alias), request);
  return withPartialFile(cache, { ...source, http }, async (file) => {
    const existing = await findRecord(cache, alias, arch);
    if (!existing.ok) return existing;
    if (existing.value !== null && (await isIntactWithChecksum(cache, existing.value, checksum)))
      return ok(existing.value);
    const image = { ...request, alias, boot: request.boot ?? existing.value?.boot };
    const stored = await findStoredFile(cache, checksum);
    if (stored !== null) return importDownload(cache, { ...image, file: stored }, source);
    http.notify(`downloading ${effectiveUrl(http, url)}`);
    const downloaded = await downloadFile(http, { url, checksum, file, onProgress });
    if (!downloaded.ok) return downloaded;
    const imported = await importDownload(cache, { ...image, file }, source);
    if (imported.ok) return imported;
    // The download would otherwise keep occupying a disk that is nearly full.
    if (imported.failures[0]?.reason === 'image_space_short') await rm(file);
    return discardIfRefused(imported, { file, url: source.url });
  });
}

/** The cache can hold a download under another name, even decompressed or converted, or under none after `image rm`. */
async function findStoredFile(cache: ImageCache, checksum: string): Promise<string | null> {
  const read = await readImageRecords(cache.folder);
  const derived = (read.ok ? read.value.records : []).filter(
    ({ alias, source }) => alias === checksum || source?.checksum === checksum,
  );
  for (const digest of new Set([checksum, ...derived.map((record) => record.digest)])) {
    const file = join(cache.folder, cachePaths.image(digest));
    if ((await verifyImage(cache, { alias: checksum, digest, file })).ok) return file;
  }
  return null;
}

async function ensureLocalImage(
  cache: ImageCache,
  { selector, arch, signal, onLine }: PullRequest,
): Promise<Result<ImageRecord>> {
  const available = await imageAvailability(cache, selector, arch);
  if (!available.ok) return available;
  if (available.value.kind === 'build') {
    const notify = (line: string): void => {
      onLine(`${selector}: ${line}`);
    };
    notify('building the image');
    return buildImage(cache, { recipe: available.value.recipe, arch, force: false, signal, onLine: notify });
  }
  const found = await resolveImage(cache, selector, arch);
  if (!found.ok) return found;
  const verified = await verifyImage(cache, toStoredImage(cache, found.value));
  return verified.ok ? found : verified;
}

/** A publisher can replace an image after its checksum was read, so a mismatch is followed by a new lookup. */
async function pullNewest(cache: ImageCache, pull: Pull): Promise<Result<ImageRecord>> {
  let source = await findBuild(pull.http, pull.wanted);
  for (let builds = 1; source.ok; builds += 1) {
    const pulled = await pullBuild(cache, pull, source.value);
    if (pulled.ok || !suggestsReplacedBuild(pulled) || builds === maxBuildsPerPull) return pulled;
    const { checksum } = source.value;
    source = await findBuild(pull.http, pull.wanted);
    if (!source.ok || source.value.checksum === checksum) return pulled;
    pull.http.notify('the publisher replaced the image during the download');
  }
  return source;
}

/** Downloads the pinned build again, from its first location or under its dated name. */
async function restorePinned(cache: ImageCache, pull: Pull, pinned: ImageSource): Promise<Result<ImageRecord>> {
  const { wanted } = pull;
  for (const version of new Set([wanted.version, pinned.build ?? wanted.version])) {
    const source = await findBuild(pull.http, { ...wanted, version });
    if (!source.ok && !isAbsent(source)) return source;
    if (source.ok && source.value.checksum === pinned.checksum) return pullBuild(cache, pull, source.value);
  }
  return fail(failure('image_pin_unavailable', { alias: wanted.alias, arch: wanted.arch }));
}

function pullBuild(
  cache: ImageCache,
  { http, onProgress, wanted, onConflict }: Pull,
  source: ImageSource,
): Promise<Result<ImageRecord>> {
  const { alias, arch } = wanted;
  const url = effectiveUrl(http, source.url);
  const description = {
    alias,
    arch,
    boot: catalogFirmware(wanted.family, arch),
    origin: `downloaded from ${new URL(url).host}`,
    recipe: null,
    source,
  } as const;
  return withPartialFile(cache, { ...source, http }, async (file) => {
    const cached = await readImageRecords(cache.folder);
    if (!cached.ok) return cached;
    for (const record of cached.value.records) {
      if (findCatalogImage(record.alias) === null || !(await isIntactWithChecksum(cache, record, source.checksum)))
        continue;
      return record.alias === alias && record.arch === arch
        ? ok(record)
        : writeImageRecord(cache, { ...record, ...description }, onConflict);
    }
    http.notify(`downloading ${url}`);
    const downloaded = await downloadFile(http, { ...source, file, onProgress });
    if (!downloaded.ok) return downloaded;
    const checked = await checkQcow2(cache, file);
    if (!checked.ok) return discardIfRefused(checked, { file, url });
    const known = source.checksum.startsWith('sha256:') ? { digest: source.checksum } : {};
    return registerImage(cache, { ...description, ...known, stagedFile: file, onConflict });
  });
}

async function isIntactWithChecksum(cache: ImageCache, record: ImageRecord, checksum: string): Promise<boolean> {
  return (
    [record.alias, record.digest, record.source?.checksum].includes(checksum) &&
    (await verifyImage(cache, toStoredImage(cache, record))).ok
  );
}

async function checkQcow2(cache: ImageCache, file: string): Promise<Result<void>> {
  const facts = await cache.inspect(file);
  if (!facts.ok) return facts;
  const problem = facts.value.format === 'qcow2' ? checkImport(facts.value) : 'it is not a qcow2 image';
  return problem === null ? checkQcow2Tables(cache, file) : fail(failure('image_refused', { file, problem }));
}

/** Deletes a download that can never be used, and reports it under its URL. Other failures keep it for the next attempt. */
async function discardIfRefused(
  failed: Failed,
  { file, url }: { readonly file: string; readonly url: string },
): Promise<Failed> {
  const [first] = failed.failures;
  let problem: string;
  if (first?.reason === 'image_refused' || first?.reason === 'image_unreadable') problem = first.problem;
  else if (first?.reason === 'command_failed' && first.command.exitStatus === 1)
    problem = first.command.stderr.trim().replaceAll(file, url);
  else return failed;
  await rm(file);
  return fail(failure('image_refused', { file: url, problem }));
}

function suggestsReplacedBuild(failed: Failed): boolean {
  return isAbsent(failed) || failed.failures[0]?.reason === 'checksum_mismatch';
}

function openTransfer(cache: ImageCache, alias: string, { signal, onLine, onProgress }: FetchRequest): Transfer {
  const { env, clock, stallTimeoutMs = defaultStallTimeoutMs } = cache;
  return {
    http: {
      env,
      clock,
      stallTimeoutMs,
      signal,
      notify: (text) => {
        onLine(`${alias}: ${text}`);
      },
    },
    onProgress: (progress) => {
      onProgress({ ...progress, image: alias });
    },
  };
}
