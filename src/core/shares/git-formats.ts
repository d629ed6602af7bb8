// Tells whether the Git of an image is too old for a repository's format.
import { findCatalogImage } from '../image/catalog.ts';

/** Its Git knows every extension below. */
export const imageWithNewGit = 'u26';

/** The minor version of Git 2 that introduced each extension. Git refuses a repository with one that it does not know. */
const extensionVersions = { objectformat: 29, refstorage: 45, compatobjectformat: 45, relativeworktrees: 48 };

/** The minor version in each image that lacks an extension. */
const imageVersions: { readonly [family: string]: number } = {
  u18: 17,
  u20: 25,
  u22: 34,
  u24: 43,
  d11: 30,
  d12: 39,
  d13: 47,
  el8: 43,
};

/** Null if the image's Git accepts the extensions, or is unknown. */
export function describeOldGit(image: string, extensions: readonly string[]): string | null {
  const family = findCatalogImage(image)?.family.name ?? '';
  const version = imageVersions[family] ?? Infinity;
  const [name, needed = 0] = Object.entries(extensionVersions).findLast(([each]) => extensions.includes(each)) ?? [];
  if (name === undefined || needed <= version) return null;
  return `the repository's extension ${name} needs Git 2.${needed}, and ${family} has Git 2.${version}`;
}
