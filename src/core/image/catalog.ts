// Maps image selectors such as `ubuntu:24.04` to catalog entries, and suggests names for unknown selectors.
import { nearestName } from '../base/text.ts';
import type { ShareTransport } from '../spec/devices.ts';
import { imageFamilies, type ImageFamily } from './publishers.ts';

/** A downloadable image, whichever way its name was spelled. */
export interface CatalogImage {
  /** The name that the cache pins it under: `u24` or `el9@9.6`. */
  readonly alias: string;
  readonly family: ImageFamily;
  /** A build version or a prefix of one. Null selects the latest build. */
  readonly version: string | null;
}

/** Looks up a selector, as typed (`ubuntu:24.04`) or normalized (`el9:stable~9.6`). */
export function findCatalogImage(selector: string): CatalogImage | null {
  const { name, version } = splitSelector(selector);
  const isDistribution = imageFamilies.some(({ publisher }) => publisher.names.includes(name));
  const byRelease = isDistribution && version !== null ? findByName(`${name}:${version}`) : null;
  if (byRelease !== null) return byRelease;
  const named = findByName(name);
  if (named === null || version === null) return named;
  if (named.version === null || matchesVersion(version, named.version)) return withVersion(named.family, version);
  return matchesVersion(named.version, version) ? named : null;
}

/** The name that an unknown selector most likely meant, among the catalog and `localNames`. */
export function nearestImageName(selector: string, localNames: readonly string[] = []): string | null {
  const { name } = splitSelector(selector);
  if (name.startsWith('local-')) return nearestName(name, localNames);
  if (localNames.includes(`local-${name}`)) return `local-${name}`;
  const names = imageFamilies.flatMap((family) => [family.name, ...otherNames(family)]);
  const distributions = imageFamilies.flatMap(({ publisher }) => publisher.names.filter((each) => each.length > 2));
  return (
    findByName(name.replace(/:[a-z].*/, ''))?.alias ??
    nearestName(name, [...names, ...localNames]) ??
    findByName(nearestName(name.replace(/[^a-z].*/, ''), distributions) ?? '')?.alias ??
    null
  );
}

/** The most common other spellings of a family's name. */
export function otherNames({ publisher, release, codename }: ImageFamily): readonly string[] {
  const numbered = release === null ? [] : publisher.names.slice(0, 1).map((name) => `${name}:${release}`);
  return codename === null ? numbered : [...numbered, codename];
}

export function catalogFirmware({ publisher }: ImageFamily, arch: 'amd64' | 'arm64'): 'bios' | 'uefi' {
  return arch === 'amd64' && publisher.needsBios === true ? 'bios' : 'uefi';
}

/** False for an image outside the catalog, whose kernel is unknown until it boots. */
export function lacksShareTransport(image: string | null, transport: ShareTransport): boolean {
  return image !== null && findCatalogImage(image)?.family.publisher.shareTransports?.includes(transport) === false;
}

/** Compares whole components, so `9.1` does not match `9.10`. A year or a month matches the dates in it. */
export function matchesVersion(build: string, prefix: string): boolean {
  const parts = build.split(/[.-]/);
  return prefix.split(/[.-]/).every((wanted, index) => {
    const part = parts[index] ?? '';
    return part === wanted || (part.length === 8 && wanted.length >= 4 && part.startsWith(wanted));
  });
}

function splitSelector(selector: string): { readonly name: string; readonly version: string | null } {
  const [name = '', ...rest] = selector.toLowerCase().split(/[@~]/);
  const version = rest.length === 0 ? 'latest' : rest.join('@');
  return { name: withoutStream(name.replace(/:(stable|latest)$/, '')), version: version === 'latest' ? null : version };
}

/** Every current CentOS is CentOS Stream, so `centos-stream-9`, `centos9-stream` and `c9s` all mean `centos9`. */
function withoutStream(name: string): string {
  return name.replace(/^(centos(?:[:_-]?\d+)?)[:_-]?stream/, '$1').replace(/^c(\d+)s$/, 'centos$1');
}

function findByName(name: string): CatalogImage | null {
  const [, distribution = '', suffix = ''] = /^([a-z]+)(?:[:_-]?([a-z0-9].*))?$/.exec(name) ?? [];
  for (const family of imageFamilies) {
    if (name === family.codename) return withVersion(family, null);
    const { names, defaultFamily } = family.publisher;
    if (!names.includes(distribution)) continue;
    // Abbreviations such as `u` and `el` need a release.
    if (suffix === '' && distribution.length > 2 && family.name === defaultFamily) return withVersion(family, null);
    if (namesRelease(family, suffix) || startsWithRelease(family, suffix)) return withVersion(family, suffix);
  }
  return null;
}

function withVersion(family: ImageFamily, version: string | null): CatalogImage | null {
  if (version === null || namesRelease(family, version)) return { alias: family.name, family, version: null };
  const isDate = family.publisher.versioning === 'date' && /^20\d\d(\d\d(\d\d([.-]\d{1,8})?)?)?$/.test(version);
  return isDate || startsWithRelease(family, version) ? { alias: `${family.name}@${version}`, family, version } : null;
}

function namesRelease({ release, codename }: ImageFamily, text: string): boolean {
  return [codename, release, release?.replace('.', ''), release?.split('.')[0]].includes(text);
}

function startsWithRelease({ publisher, release }: ImageFamily, version: string): boolean {
  if (publisher.versioning !== 'release' || !/^\d{1,3}([.-]\d{1,8}){0,3}$/.test(version)) return false;
  return release === null || matchesVersion(version, release);
}
