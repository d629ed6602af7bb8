// The ways to name an image, and the normalized form that node specs store.
import { findCatalogImage } from './catalog.ts';

export type ImageSelector =
  | { readonly kind: 'channel'; readonly alias: string; readonly channel: string }
  | { readonly kind: 'version'; readonly alias: string; readonly version: string }
  | { readonly kind: 'local'; readonly name: string }
  /** A self-hosted image. The checksum of the file is its identity, and the URL only says where to get it. */
  | { readonly kind: 'checksum'; readonly checksum: string; readonly url: string | null };

/** `alias`, `alias:channel`, `distribution:release`, `alias@version`, `local-…` or `sha256:…`, or null. */
export function parseImageSelector(text: string): ImageSelector | null {
  if (/^local-[a-z0-9][a-z0-9._-]*$/.test(text)) return { kind: 'local', name: text };
  if (text.startsWith('sha256:')) return isChecksum(text) ? { kind: 'checksum', checksum: text, url: null } : null;
  if (/^(?!local:)[a-z]+(?:-stream)?:\d[\d.-]*(?:@\d[\d.-]*)?$/.test(text)) return releaseSelector(text);
  const match = /^([a-z][a-z0-9]*(?:[._-][a-z0-9]+)*)(?:(:)([a-z][a-z0-9-]*)|(@)([0-9A-Za-z][0-9A-Za-z.+_-]*))?$/.exec(
    text,
  );
  const alias = match?.[1];
  if (match === null || alias === undefined || alias === 'local' || alias.startsWith('local-')) return null;
  if (match[4] !== undefined) return { kind: 'version', alias, version: match[5] ?? '' };
  return { kind: 'channel', alias, channel: match[3] ?? 'stable' };
}

/** `ubuntu:24.04` becomes `u24`. An unknown release is kept, so that the lookup can suggest the nearest name. */
function releaseSelector(text: string): ImageSelector {
  const image = findCatalogImage(text);
  if (image === null) {
    const [alias = '', channel = ''] = text.split(':');
    return { kind: 'channel', alias, channel };
  }
  const { family, version } = image;
  return version === null
    ? { kind: 'channel', alias: family.name, channel: 'stable' }
    : { kind: 'version', alias: family.name, version };
}

/**
 * The form that is stored and hashed: `u24` is `u24:stable`, and a version prefix follows a `~`, as in `el9:stable~9.6`.
 * Aliases such as `noble` are kept as written, because stored spec hashes contain them.
 */
export function normalizeImage(selector: ImageSelector, versionPrefix: string | null): string {
  switch (selector.kind) {
    case 'local':
      return selector.name;
    case 'checksum':
      return selector.checksum;
    case 'version':
      return `${selector.alias}@${selector.version}`;
    case 'channel':
      return `${selector.alias}:${selector.channel}${versionPrefix === null ? '' : `~${versionPrefix}`}`;
  }
}

/** The URL of each image that a manifest names by its checksum. A URL can hold credentials, so it is never stored. */
export type ImageUrls = Readonly<Record<string, string>>;

/** If several URLs have the same checksum, the first is used. */
export function collectImageUrls(selectors: readonly (ImageSelector | undefined)[]): {
  readonly imageUrls?: ImageUrls;
} {
  const imageUrls: Record<string, string> = {};
  for (const selector of selectors) {
    if (selector?.kind === 'checksum' && selector.url !== null) imageUrls[selector.checksum] ??= selector.url;
  }
  return Object.keys(imageUrls).length === 0 ? {} : { imageUrls };
}

/** Normalizes a SHA-256 digest in any case, with or without its prefix, to `sha256:<hex>`. */
export function parseChecksum(text: string): string | null {
  const hex = /^(?:sha256:)?([0-9a-f]{64})$/.exec(text.trim().toLowerCase())?.[1];
  return hex === undefined ? null : `sha256:${hex}`;
}

/** Whether a normalized selector or a cache alias is the checksum of a self-hosted image. */
export function isChecksum(name: string): boolean {
  return /^sha256:[0-9a-f]{64}$/.test(name);
}

/** Abbreviates a checksum for display. Other names are unchanged. */
export function shortImageName(name: string): string {
  return isChecksum(name) ? name.slice(0, 'sha256:'.length + 12) : name;
}

/** Completes the start of a checksum that matches exactly one of the `known` names. */
export function expandChecksum(text: string, known: readonly string[]): string {
  const start = text.toLowerCase();
  if (!/^sha256:[0-9a-f]{4,}$/.test(start)) return text;
  const [match = start, ...others] = new Set(known.filter((name) => name.startsWith(start)));
  return others.length === 0 ? match : start;
}
