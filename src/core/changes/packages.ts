// Compares the installed packages, and finds the package to which a file belongs.
import { type SystemRecord, linesOf } from './record.ts';
import { type Difference, differingEntries, kindOf, transition } from './report.ts';

export interface PackagedFile {
  readonly package: string;
  readonly digest?: string | undefined;
  /** `MODE USER:GROUP`. Only rpm knows it. */
  readonly access?: string | undefined;
}

interface Package {
  readonly name: string;
  readonly version: string | undefined;
  readonly isHeld: boolean;
  /** As dpkg names it. */
  readonly status: string;
}

const brokenStatuses = new Set(['half-installed', 'half-configured', 'unpacked']);

/** The lines of dpkg's file lists, checksums and configuration files, and those of rpm. */
const listingLines = [
  /^\/(?<path>.*)/u,
  /^(?<digest>[\da-f]{32}) {2}(?<path>.*)/u,
  /^ \/(?<path>.*) (?<digest>[\da-f]{32})/u,
  /^(?<digest>[\da-f]+)? (?<access>\S{10} \S+) \/(?<path>.*)/u,
];

export function* comparePackages(before: SystemRecord, after: SystemRecord): Generator<Difference> {
  const broken = new Set(readPackages(after).flatMap(({ name, status }) => (brokenStatuses.has(status) ? name : [])));
  for (const [name, old, current] of differingEntries(packageVersions(before), packageVersions(after))) {
    const kind = broken.has(name) ? 'failed' : kindOf(old, current);
    yield { kind, name, details: [transition(old, current)], group: kind };
  }
}

/** rpm can have several versions of a package. */
export function packageVersions(record: SystemRecord): ReadonlyMap<string, string> {
  const versions = new Map<string, string>();
  for (const { name, version, isHeld, status } of readPackages(record)) {
    const words = [versions.get(name), version, isHeld && '(held)', status !== 'installed' && `(${status})`];
    versions.set(name, words.filter(Boolean).join(' '));
  }
  return versions;
}

function readPackages(record: SystemRecord): readonly Package[] {
  const packages: Package[] = [];
  for (const line of linesOf(record, 'packages').toSorted()) {
    const [name = '', version, selection, status = 'installed'] = line.split(' ');
    if (status !== 'not-installed' && status !== 'config-files')
      packages.push({ name, version, isHeld: selection === 'hold', status });
  }
  return packages;
}

/** Returns the wanted files of all packages, by `packagePath`. */
export function findPackagedFiles(
  { listings }: SystemRecord,
  isWanted: (path: string) => boolean,
): ReadonlyMap<string, PackagedFile> {
  const found = new Map<string, PackagedFile>();
  for (const [name, listing] of listings) {
    for (const line of listing.split('\n')) {
      const { path = '', digest, access } = listingLines.find((each) => each.test(line))?.exec(line)?.groups ?? {};
      const key = packagePath(`/${path}`);
      if (isWanted(key) && (digest !== undefined || !found.has(key))) found.set(key, { package: name, digest, access });
    }
  }
  return found;
}

/** A package can list /lib/x, which a link turns into /usr/lib/x. */
export function packagePath(path: string): string {
  return path.replace(/^\/usr(?=\/(?:s?bin|lib\w*)\/)/u, '');
}
