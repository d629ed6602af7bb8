// Fills the image cache, which all labs of a host share.
import { fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { findCatalogImage } from '../../core/image/catalog.ts';
import type { ImageAvailability, StoredImage } from '../../core/image/records.ts';
import { expandChecksum, isChecksum } from '../../core/image/selector.ts';
import { type OperationContext, withPorts } from '../../lab/context.ts';
import { withImageUrls } from '../../lab/hosted-images.ts';
import { loadManifest } from '../../lab/manifest.ts';
import type { FetchRequest, ImageStore, ImageUpdate } from '../../ports/images.ts';
import type { InputOf, OptionsOf } from '../specs.ts';
import { type ImageSource, readSource } from './source.ts';

type Arch = StoredImage['arch'];

type ArchRequest = Pick<OptionsOf<'image pull'>, 'arch'>;

export interface CachedImage {
  readonly image: StoredImage;
  readonly hostArch: Arch;
}

interface Cache {
  readonly images: ImageStore;
  /** The selectors of the request, with abbreviated checksums expanded. */
  readonly selectors: readonly string[];
  readonly arch: Arch;
  readonly hostArch: Arch;
  readonly fetchRequest: FetchRequest;
}

export function describeImage(
  request: OptionsOf<'image info'>,
  context: OperationContext,
): Promise<Result<{ readonly found: Exclude<ImageAvailability, { kind: 'unknown' }>; readonly arch: Arch }>> {
  return withCache({ ...request, selectors: [request.selector] }, context, async ({ images, selectors, arch }) => {
    const [selector = ''] = selectors;
    const found = await images.availability(selector, arch);
    if (!found.ok) return found;
    return found.value.kind === 'unknown'
      ? fail(failure('image_unknown', { selector, nearest: found.value.nearest }))
      : ok({ found: found.value, arch });
  });
}

/** Returns one result for each image, up to an interrupt. */
export function pullImages(
  request: OptionsOf<'image pull'>,
  context: OperationContext,
): Promise<Result<readonly Result<CachedImage>[]>> {
  return withCache(request, context, async ({ images, selectors, arch, hostArch, fetchRequest }) => {
    const results: Result<CachedImage>[] = [];
    for (const selector of selectors) {
      results.push(cached(await images.ensure(selector, arch, fetchRequest), hostArch));
      if (context.signal.aborted) break;
    }
    return ok(results);
  });
}

/** Like `pullImages`. Without selectors, updates all cached catalog images. */
export function updateImages(
  request: OptionsOf<'image update'>,
  context: OperationContext,
): Promise<Result<readonly Result<ImageUpdate>[]>> {
  return withCache(request, context, async ({ images, selectors, arch, fetchRequest }) => {
    let targets = selectors.map((alias) => ({ alias, arch }));
    if (targets.length === 0) {
      const listing = await images.list();
      if (!listing.ok) return listing;
      targets = listing.value.images.filter(
        (image) => findCatalogImage(image.alias) !== null && (request.arch === null || image.arch === arch),
      );
    }
    const results: Result<ImageUpdate>[] = [];
    for (const target of targets) {
      results.push(await images.update(target.alias, target.arch, fetchRequest));
      if (context.signal.aborted) break;
    }
    return ok(results);
  });
}

export function buildImage(request: OptionsOf<'image build'>, context: OperationContext): Promise<Result<CachedImage>> {
  const { recipe, force } = request;
  return withCache(request, context, async ({ images, arch, hostArch, fetchRequest }) => {
    const onLine = (line: string): void => {
      fetchRequest.onLine(`${recipe}: ${line}`);
    };
    return cached(await images.build(recipe, { arch, onLine, force, signal: context.signal }), hostArch);
  });
}

/** The client of a server has already read the source, because it uploads a file. */
export async function importImage(
  given: InputOf<'image import'> | ImageSource,
  context: OperationContext,
): Promise<Result<CachedImage>> {
  const source = readSource(given, context);
  if (!source.ok) return source;
  const request = source.value;
  return withCache(request, context, async ({ images, arch, hostArch, fetchRequest }) => {
    if (isChecksum(request.name) && (request.checksum ?? request.name) !== request.name)
      return usageError('--name and --sha256 give different checksums');
    const boot =
      request.boot ?? (('url' in request && !isChecksum(request.name)) || arch === 'arm64' ? 'uefi' : undefined);
    const imported =
      'url' in request
        ? await images.importUrl({ ...fetchRequest, ...request, arch, boot })
        : await images.importFile({ ...fetchRequest, ...request, arch, boot });
    return cached(imported, hostArch);
  });
}

export function withCache<T>(
  { arch, selectors = [] }: ArchRequest & Partial<OptionsOf<'image pull'>>,
  context: OperationContext,
  run: (cache: Cache) => Promise<Result<T>>,
): Promise<Result<T>> {
  return withPorts(context, async (ports) => {
    const { images, events, resources } = ports;
    const fetchRequest: FetchRequest = {
      signal: context.signal,
      onLine: (text) => {
        events.emit({ kind: 'note', text });
      },
      onProgress: (progress) => {
        events.emit({ kind: 'download', progress });
      },
    };
    const cache = { images, selectors, arch: arch ?? resources.arch(), hostArch: resources.arch(), fetchRequest };
    if (!selectors.some((selector) => /^sha256:/i.test(selector))) return run(cache);
    // Only the project's manifest has the URL of a self-hosted image. A cached image needs no valid manifest.
    const manifest = await loadManifest(ports, { file: null, cwd: context.cwd });
    const urls = manifest.ok ? manifest.value.desired.imageUrls : undefined;
    const listing = await images.list();
    if (!listing.ok) return listing;
    const known = [...listing.value.images.map(({ alias }) => alias), ...Object.keys(urls ?? {})];
    const expanded = selectors.map((selector) => expandChecksum(selector, known));
    return run({ ...withImageUrls(cache, urls), selectors: expanded });
  });
}

export function cached(image: Result<StoredImage>, hostArch: Arch): Result<CachedImage> {
  return image.ok ? ok({ image: image.value, hostArch }) : image;
}
