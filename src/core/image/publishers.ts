// The catalog of downloadable images, with each publisher's URL layout and checksum format.
import { posix } from 'node:path';
import * as z from 'zod';
import { parseJson } from '../base/schema.ts';
import type { ShareTransport } from '../spec/devices.ts';

/** A series of cloud images with one name, such as `u24`. */
export interface ImageFamily {
  readonly name: string;
  readonly title: string;
  /** Null when the family follows the newest release. */
  readonly release: string | null;
  readonly codename: string | null;
  /** The last known size. The downloaded file decides the real one. */
  readonly virtualSizeBytes: number;
  /** The publisher no longer provides free security updates. */
  readonly outOfSupport: boolean;
  readonly publisher: Publisher;
}

/** Rules for finding a distribution's images. Publishers delete old builds, so there are no digests here. */
interface Publisher {
  /** The images have no mkfs.xfs. */
  readonly lacksXfs?: true;
  /** Names of the distribution that can precede a release number. */
  readonly names: readonly string[];
  /** The family that the bare name of the distribution selects. */
  readonly defaultFamily: string;
  readonly archNames: { readonly amd64: string; readonly arm64: string };
  /** Regular expression for a complete build version. */
  readonly buildPattern: string;
  /** Whether build versions start with a date or with the release number. */
  readonly versioning: 'date' | 'release';
  /** The share transports that the guest kernel supports. Null if unknown. */
  readonly shareTransports: readonly ShareTransport[] | null;
  readonly hasSelinux?: true;
  /** The amd64 image has no EFI system partition. */
  readonly needsBios?: true;
  /** Locations of the current build, in the order to try. */
  readonly latest: readonly ImageLocation[];
  /** Locations of specific builds, in the order to try. */
  readonly builds: readonly ImageLocation[];
}

/**
 * URL templates. `{release}`, `{codename}` and `{arch}` come from the family, `{build}` is a build version, and `{point}`
 * is the part of the version before the first dash.
 */
export interface ImageLocation {
  readonly image: string;
  /** Relative to the image, whose name is `{file}`. */
  readonly checksums: string;
  /** Pages that list builds, for locations where the checksum URL depends on the build. */
  readonly indexes?: readonly { readonly url: string; readonly entry: string }[];
}

const debianArches = { amd64: 'amd64', arm64: 'arm64' };
const rpmArches = { amd64: 'x86_64', arm64: 'aarch64' };

const ubuntuRoot = 'https://cloud-images.ubuntu.com/releases';
const ubuntuArchive = 'https://s3.us-east-1.amazonaws.com/cloud-images-archive.ubuntu.com/releases';
const ubuntuFile = 'ubuntu-{release}-server-cloudimg-{arch}.img';
const ubuntuBuild = `{codename}/release-{build}/${ubuntuFile}`;
const ubuntu: Publisher = {
  names: ['ubuntu', 'u'],
  defaultFamily: 'u24',
  archNames: debianArches,
  buildPattern: String.raw`\d{8}(?:\.\d+)?`,
  versioning: 'date',
  shareTransports: null,
  latest: [{ image: `${ubuntuRoot}/{codename}/release/${ubuntuFile}`, checksums: 'SHA256SUMS' }],
  builds: [
    {
      image: `${ubuntuRoot}/${ubuntuBuild}`,
      checksums: 'SHA256SUMS',
      indexes: [
        { url: `${ubuntuRoot}/{codename}/`, entry: 'release-{build}/' },
        { url: `${ubuntuRoot}/streams/v1/com.ubuntu.cloud:released:download.json`, entry: ubuntuBuild },
      ],
    },
    { image: `${ubuntuArchive}/${ubuntuBuild}`, checksums: 'SHA256SUMS' },
  ],
};

const bionic: Publisher = {
  ...ubuntu,
  // Linux 4.15 has no virtiofs.
  shareTransports: ['9p'],
  latest: [
    ...ubuntu.latest,
    {
      image: 'https://cloud-images.ubuntu.com/{codename}/current/{codename}-server-cloudimg-{arch}.img',
      checksums: 'SHA256SUMS',
    },
  ],
};

const debianRoot = 'https://cloud.debian.org/images/cloud/{codename}';
// The kernel of the `genericcloud` variant has no 9p.
const debianFile = 'debian-{release}-generic-{arch}';
const debian: Publisher = {
  names: ['debian', 'd'],
  defaultFamily: 'd13',
  lacksXfs: true,
  archNames: debianArches,
  buildPattern: String.raw`\d{8}-\d+`,
  versioning: 'date',
  shareTransports: null,
  latest: [{ image: `${debianRoot}/latest/${debianFile}.qcow2`, checksums: 'SHA512SUMS' }],
  builds: [
    {
      image: `${debianRoot}/{build}/${debianFile}-{build}.qcow2`,
      checksums: 'SHA512SUMS',
      indexes: [{ url: `${debianRoot}/`, entry: '{build}/' }],
    },
  ],
};

const enterpriseLinux = {
  hasSelinux: true,
  archNames: rpmArches,
  buildPattern: String.raw`\d+\.\d+-\d{8}(?:\.\d+)?`,
  versioning: 'release',
  shareTransports: ['virtiofs'],
} as const;

const rockyCurrent = 'https://dl.rockylinux.org/pub/rocky/{release}/images/{arch}/Rocky-{release}-GenericCloud';
const rockyVault = 'https://dl.rockylinux.org/vault/rocky/{point}/images/{arch}/Rocky-{release}-GenericCloud';
const rocky: Publisher = {
  ...enterpriseLinux,
  names: ['rocky', 'rockylinux', 'el'],
  defaultFamily: 'el9',
  latest: [`${rockyCurrent}-Base.latest.{arch}.qcow2`, `${rockyCurrent}.latest.{arch}.qcow2`].flatMap(rockyLocations),
  builds: [rockyCurrent, rockyVault].flatMap((stem) => rockyLocations(`${stem}-Base-{build}.{arch}.qcow2`)),
};

const almaCurrent = 'https://repo.almalinux.org/almalinux/{release}';
const almaPath = 'cloud/{arch}/images/AlmaLinux-{release}-GenericCloud';
const alma: Publisher = {
  ...enterpriseLinux,
  names: ['alma', 'almalinux'],
  defaultFamily: 'alma9',
  latest: [{ image: `${almaCurrent}/${almaPath}-latest.{arch}.qcow2`, checksums: 'CHECKSUM' }],
  builds: [almaCurrent, 'https://vault.almalinux.org/{point}'].map((root) => ({
    image: `${root}/${almaPath}-{build}.{arch}.qcow2`,
    checksums: 'CHECKSUM',
  })),
};

const centosDirectory = 'https://cloud.centos.org/centos/{release}-stream/{arch}/images/';
const centosFile = 'CentOS-Stream-GenericCloud-{release}-{build}.{arch}.qcow2';
const centos: Publisher = {
  ...enterpriseLinux,
  names: ['centos', 'cs', 'stream'],
  defaultFamily: 'cs9',
  buildPattern: String.raw`\d{8}\.\d+`,
  versioning: 'date',
  needsBios: true,
  latest: ['CHECKSUM', '{file}.SHA256SUM'].map((checksums) => ({
    image: centosDirectory + centosFile.replace('{build}', 'latest'),
    checksums,
  })),
  builds: [
    { image: centosDirectory + centosFile, checksums: 'CHECKSUM' },
    {
      image: centosDirectory + centosFile,
      checksums: '{file}.SHA256SUM',
      indexes: [{ url: centosDirectory, entry: centosFile }],
    },
  ],
};

const fedoraPath = 'fedora/linux/releases/{point}/Cloud/{arch}/images';
const fedoraFile = 'Fedora-Cloud-Base-Generic-{build}.{arch}.qcow2';
const fedoraArchive = `https://archives.fedoraproject.org/pub/archive/${fedoraPath}`;
// The download host redirects to third-party mirrors, so the digest comes from the project's own index.
const fedoraCurrent: ImageLocation = {
  image: `https://download.fedoraproject.org/pub/${fedoraPath}/${fedoraFile}`,
  checksums: 'https://fedoraproject.org/releases.json',
};
const fedora: Publisher = {
  hasSelinux: true,
  names: ['fedora', 'fc', 'f'],
  defaultFamily: 'fedora',
  archNames: rpmArches,
  buildPattern: String.raw`\d+-\d+\.\d+`,
  versioning: 'release',
  shareTransports: null,
  latest: [fedoraCurrent],
  builds: [
    fedoraCurrent,
    {
      image: `${fedoraArchive}/${fedoraFile}`,
      checksums: 'Fedora-Cloud-{build}-{arch}-CHECKSUM',
      indexes: [{ url: `${fedoraArchive}/`, entry: fedoraFile }],
    },
  ],
};

const GiB = 2 ** 30;

const expiredFamilies = ['u18', 'u20', 'd11'];

export const imageFamilies: readonly ImageFamily[] = (
  [
    ['u18', 'Ubuntu 18.04', '18.04', 'bionic', 2_361_393_152, bionic],
    ['u20', 'Ubuntu 20.04', '20.04', 'focal', 2_361_393_152, ubuntu],
    ['u22', 'Ubuntu 22.04', '22.04', 'jammy', 2_361_393_152, ubuntu],
    ['u24', 'Ubuntu 24.04', '24.04', 'noble', 3.5 * GiB, ubuntu],
    ['u26', 'Ubuntu 26.04', '26.04', 'resolute', 3.5 * GiB, ubuntu],
    ['d11', 'Debian 11', '11', 'bullseye', 2 * GiB, debian],
    ['d12', 'Debian 12', '12', 'bookworm', 3 * GiB, debian],
    ['d13', 'Debian 13', '13', 'trixie', 3 * GiB, debian],
    ['el8', 'Rocky Linux 8', '8', null, 10 * GiB, rocky],
    ['el9', 'Rocky Linux 9', '9', null, 10 * GiB, rocky],
    ['el10', 'Rocky Linux 10', '10', null, 10 * GiB, rocky],
    ['alma9', 'AlmaLinux 9', '9', null, 10 * GiB, alma],
    ['alma10', 'AlmaLinux 10', '10', null, 10 * GiB, alma],
    ['cs9', 'CentOS Stream 9', '9', null, 10 * GiB, centos],
    ['cs10', 'CentOS Stream 10', '10', null, 10 * GiB, centos],
    ['fedora', 'Fedora Cloud', null, null, 5 * GiB, fedora],
  ] as const
).map(([name, title, release, codename, virtualSizeBytes, publisher]) => ({
  name,
  title,
  release,
  codename,
  virtualSizeBytes,
  outOfSupport: expiredFamilies.includes(name),
  publisher,
}));

function rockyLocations(image: string): readonly ImageLocation[] {
  return ['CHECKSUM', '{file}.CHECKSUM'].map((checksums) => ({ image, checksums }));
}

interface ChecksumEntry {
  readonly file: string;
  /** `sha256:<hex>` or `sha512:<hex>` */
  readonly checksum: string;
}

const lineFormats = [
  /^(?<hex>[0-9a-f]+)\s+\*?(?:\.\/)?(?<file>\S+)$/i,
  /^SHA(?:256|512) ?\((?<file>\S+)\) ?= ?(?<hex>[0-9a-f]+)$/i,
];

/**
 * Reads GNU and BSD checksum lines, and Fedora's JSON release index. Comments and signature armor are skipped. A text
 * that is only a digest belongs to `defaultFile`.
 */
export function parseChecksums(text: string, defaultFile: string): readonly ChecksumEntry[] {
  const trimmed = text.trim();
  if (trimmed.startsWith('[')) return parseReleaseIndex(trimmed);
  if (!/\s/.test(trimmed)) return entry(defaultFile, trimmed);
  return trimmed.split('\n').flatMap((line) =>
    lineFormats.flatMap((format) => {
      const { file = '', hex = '' } = format.exec(line.trim())?.groups ?? {};
      return entry(file, hex);
    }),
  );
}

function parseReleaseIndex(text: string): readonly ChecksumEntry[] {
  // Prereleases have versions such as "45 Beta".
  const releaseShape = z.object({ version: z.string().regex(/^\d+$/), link: z.string(), sha256: z.string() });
  const items = z.array(z.unknown()).safeParse(parseJson(text)).data ?? [];
  return items.flatMap((item) => {
    const release = releaseShape.safeParse(item).data;
    return release === undefined ? [] : entry(posix.basename(release.link), release.sha256);
  });
}

function entry(file: string, hex: string): readonly ChecksumEntry[] {
  if (!/^(?:[0-9a-f]{64}){1,2}$/i.test(hex)) return [];
  return [{ file, checksum: `${hex.length === 64 ? 'sha256' : 'sha512'}:${hex.toLowerCase()}` }];
}
