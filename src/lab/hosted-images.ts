// Tells the image cache, which knows self-hosted images only by checksum, the URLs that a manifest gives for them.
import { ok } from '../core/errors/result.ts';
import type { ImageUrls } from '../core/image/selector.ts';
import type { ImageStore } from '../ports/images.ts';

type Lookup = Pick<ImageStore, 'availability'> & Partial<Pick<ImageStore, 'ensure'>>;

/** Returns ports whose image store can download the images in `urls`. */
export function withImageUrls<Ports extends { readonly images: Lookup }>(
  ports: Ports,
  urls: ImageUrls | undefined,
): Ports {
  if (urls === undefined) return ports;
  const { images } = ports;
  const { ensure } = images;
  const overrides: Lookup = {
    async availability(selector, arch) {
      const found = await images.availability(selector, arch);
      const isDownload = found.ok && found.value.kind === 'unknown' && Object.hasOwn(urls, selector);
      return isDownload ? ok({ kind: 'download', alias: selector, title: 'Self-hosted image' }) : found;
    },
    ...(ensure && { ensure: (selector, arch, request) => ensure(selector, arch, { ...request, url: urls[selector] }) }),
  };
  return { ...ports, images: { ...images, ...overrides } };
}
