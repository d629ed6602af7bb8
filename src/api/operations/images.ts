// Operations on the image cache, which all labs of a host share.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { CacheCleanup, ImageAvailability, ImageListing, StoredImage } from '../../core/image/records.ts';
import type { FetchRequest, ImageStore, ImageUpdate, ImportRequest, PruneRequest } from '../../ports/images.ts';
import { type OperationContext, withPorts } from '../context.ts';
import { type EmptyRequest, selectNode } from './nodes.ts';

type Arch = StoredImage['arch'];

interface ArchRequest {
  /** Null selects the architecture of the host. */
  readonly arch: Arch | null;
}

interface SelectorsRequest extends ArchRequest {
  readonly selectors: readonly string[];
}

type ImportImageRequest = ArchRequest &
  Pick<ImportRequest, 'name' | 'boot'> &
  (Pick<ImportRequest, 'file' | 'checksum'> | { readonly url: string; readonly checksum: string });

export interface CachedImage {
  readonly image: StoredImage;
  readonly hostArch: Arch;
}

interface Cache {
  readonly images: ImageStore;
  readonly arch: Arch;
  readonly hostArch: Arch;
  readonly fetchRequest: FetchRequest;
}

export function listImages(_request: EmptyRequest, context: OperationContext): Promise<Result<ImageListing>> {
  return withPorts(context, ({ images }) => images.list());
}

export function describeImage(
  request: ArchRequest & { readonly selector: string },
  context: OperationContext,
): Promise<Result<{ readonly found: Exclude<ImageAvailability, { kind: 'unknown' }>; readonly arch: Arch }>> {
  const { selector } = request;
  return withCache(request, context, async ({ images, arch }) => {
    const found = await images.availability(selector, arch);
    if (!found.ok) return found;
    return found.value.kind === 'unknown'
      ? fail(failure('image_unknown', { selector, nearest: found.value.nearest }))
      : ok({ found: found.value, arch });
  });
}

/** Returns one result for each image, up to an interrupt. */
export function pullImages(
  request: SelectorsRequest,
  context: OperationContext,
): Promise<Result<readonly Result<CachedImage>[]>> {
  return withCache(request, context, async ({ images, arch, hostArch, fetchRequest }) => {
    const results: Result<CachedImage>[] = [];
    for (const selector of request.selectors) {
      results.push(cached(await images.ensure(selector, arch, fetchRequest), hostArch));
      if (context.signal.aborted) break;
    }
    return ok(results);
  });
}

/** Like `pullImages`. Without selectors, updates all downloaded images. */
export function updateImages(
  request: SelectorsRequest,
  context: OperationContext,
): Promise<Result<readonly Result<ImageUpdate>[]>> {
  return withCache(request, context, async ({ images, arch, fetchRequest }) => {
    let targets = request.selectors.map((alias) => ({ alias, arch }));
    if (targets.length === 0) {
      const listing = await images.list();
      if (!listing.ok) return listing;
      targets = listing.value.images.filter(
        (image) => !image.alias.startsWith('local-') && (request.arch === null || image.arch === arch),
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

export function buildImage(
  request: ArchRequest & { readonly recipe: string; readonly force: boolean },
  context: OperationContext,
): Promise<Result<CachedImage>> {
  const { recipe, force } = request;
  return withCache(request, context, async ({ images, arch, hostArch, fetchRequest }) => {
    const onLine = (line: string): void => {
      fetchRequest.onLine(`${recipe}: ${line}`);
    };
    return cached(await images.build(recipe, { arch, onLine, force, signal: context.signal }), hostArch);
  });
}

export function importImage(request: ImportImageRequest, context: OperationContext): Promise<Result<CachedImage>> {
  return withCache(request, context, async ({ images, arch, hostArch, fetchRequest }) => {
    const boot = request.boot ?? ('url' in request || arch === 'arm64' ? 'uefi' : undefined);
    const imported =
      'url' in request
        ? await images.importUrl({ ...fetchRequest, ...request, arch, boot })
        : await images.importFile({ ...request, arch, boot });
    return cached(imported, hostArch);
  });
}

export async function commitImage(
  request: { readonly node: string; readonly name: string; readonly snapshot: string | null },
  context: OperationContext,
): Promise<Result<CachedImage>> {
  const node = await selectNode({ name: request.node, command: 'image commit' }, context);
  if (!node.ok) return node;
  const engine = await import('../../engine/commands/copies/image-commit.ts');
  return withPorts(context, async (ports) => {
    const image = await engine.commitImage(ports, { ...request, node: node.value, signal: context.signal });
    return cached(image, ports.resources.arch());
  });
}

export function removeImages(
  request: SelectorsRequest & { readonly force: boolean },
  context: OperationContext,
): Promise<Result<CacheCleanup>> {
  return withCache(request, context, ({ images, arch }) => images.remove({ ...request, arch }));
}

export function pruneImages(request: PruneRequest, context: OperationContext): Promise<Result<CacheCleanup>> {
  return withPorts(context, ({ images }) => images.prune(request));
}

function withCache<T>(
  { arch }: ArchRequest,
  context: OperationContext,
  run: (cache: Cache) => Promise<Result<T>>,
): Promise<Result<T>> {
  return withPorts(context, ({ images, events, resources }) => {
    const fetchRequest: FetchRequest = {
      signal: context.signal,
      onLine: (text) => {
        events.emit({ kind: 'note', text });
      },
      onProgress: (progress) => {
        events.emit({ kind: 'download', progress });
      },
    };
    return run({ images, arch: arch ?? resources.arch(), hostArch: resources.arch(), fetchRequest });
  });
}

function cached(image: Result<StoredImage>, hostArch: Arch): Result<CachedImage> {
  return image.ok ? ok({ image: image.value, hostArch }) : image;
}
