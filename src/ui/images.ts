// Text and JSON output of the `image` commands, and the messages about image downloads.
import { displaySize } from '../core/base/text.ts';
import { catalogFirmware, findCatalogImage, otherNames } from '../core/image/catalog.ts';
import { imageFamilies } from '../core/image/publishers.ts';
import type {
  CacheCleanup,
  DownloadProgress,
  ImageAvailability,
  ImageListing,
  KeptFile,
  StoredImage,
} from '../core/image/records.ts';
import { isChecksum, shortImageName } from '../core/image/selector.ts';
import type { MissingImage } from '../core/report/schemas.ts';
import type { NodeSpec } from '../core/spec/spec.ts';
import { formatTable, type Terminal } from './format.ts';

const cacheHeader = ['IMAGE', 'ARCH', 'SIZE', 'BOOT', 'ADDED', 'DIGEST', 'ORIGIN'];

/** Renders the cached images, followed by the catalog. */
export function imageListText({ images, damagedRecords, templates }: ImageListing, terminal: Terminal): string {
  const damaged = damagedRecords.map(
    (file) => `warning: ${file}: image metadata is damaged or has an unsupported format`,
  );
  const rows = images.map((image) => [
    shortImageName(image.alias),
    image.arch,
    displaySize(image.virtualSizeBytes),
    image.boot === 'both' ? 'bios, uefi' : image.boot,
    image.addedAt.slice(0, 10),
    shortDigest(image.digest),
    image.origin,
  ]);
  const table = rows.length === 0 ? ['no images in the cache yet'] : formatTable(cacheHeader, rows, terminal);
  const problems = images.flatMap(({ alias, file, problem }) =>
    problem === null ? [] : [`warning: ${alias}: ${file} ${problem}`],
  );
  const catalog = formatTable(
    ['IMAGE', 'DESCRIPTION', 'SIZE', 'OTHER NAMES'],
    catalogJson().map((entry) => [
      entry.alias,
      entry.outOfSupport ? `${entry.title} (out of support)` : entry.title,
      displaySize(entry.virtualSizeBytes),
      entry.otherNames.join(', '),
    ]),
    terminal,
  );
  const available = [
    '',
    'Available with paddock image pull (amd64 and arm64):',
    ...catalog,
    '',
    'Built on this host:',
    'local-mini    paddock image build mini',
    'local-debian  paddock image build debian',
  ];
  return [...table, ...problems, ...damaged, ...templateLines(templates, terminal), ...available].join('\n');
}

function templateLines(templates: ImageListing['templates'], terminal: Terminal): readonly string[] {
  if (templates.length === 0) return [];
  const rows = templates.map(({ id, bytes, createdAt, checkpoint, nodes, steps }) => [
    id,
    checkpoint ? 'checkpoint' : 'finished',
    displaySize(bytes),
    createdAt?.slice(0, 10) ?? '-',
    String(steps.length),
    describeUsers(nodes),
  ]);
  return [
    '',
    'Saved by paddock up --cache:',
    ...formatTable(['TEMPLATE', 'KIND', 'SIZE', 'ADDED', 'STEPS', 'NODES'], rows, terminal),
    ...templates.flatMap(({ id, problem }) => (problem === null ? [] : [`warning: template ${id}: ${problem}`])),
  ];
}

/** The public fields of a cached image, for JSON output. */
export function imageJson(image: StoredImage): Omit<StoredImage, 'shareTransports'> {
  const { alias, arch, file, digest, virtualSizeBytes, boot, origin, addedAt } = image;
  return { alias, arch, file, digest, virtualSizeBytes, boot, origin, addedAt };
}

/** The output of `image info`. The fields of a stored image are present only when it is cached. */
interface ImageInfo extends Partial<Omit<StoredImage, 'shareTransports'>> {
  readonly alias: string;
  readonly arch: StoredImage['arch'];
  readonly title: string | null;
  readonly availability: 'cached' | 'download' | 'build';
}

export function imageInfoJson(
  found: Exclude<ImageAvailability, { readonly kind: 'unknown' }>,
  arch: StoredImage['arch'],
): ImageInfo {
  const { alias } = found.kind === 'cached' ? found.image : found;
  const family = findCatalogImage(alias)?.family;
  const common = { alias, arch, title: family?.title ?? null, availability: found.kind };
  if (found.kind === 'cached') return { ...common, ...imageJson(found.image), source: found.image.source };
  if (family === undefined) return common;
  return { ...common, virtualSizeBytes: family.virtualSizeBytes, boot: catalogFirmware(family, arch) };
}

interface CatalogEntry {
  readonly alias: string;
  readonly title: string;
  readonly otherNames: readonly string[];
  readonly virtualSizeBytes: number;
  readonly outOfSupport: boolean;
}

/** The images that can be pulled. */
export function catalogJson(): readonly CatalogEntry[] {
  return imageFamilies.map((family) => ({
    alias: family.name,
    title: family.title,
    otherNames: otherNames(family),
    virtualSizeBytes: family.virtualSizeBytes,
    outOfSupport: family.outOfSupport,
  }));
}

export function imageCachedText({ alias, arch }: StoredImage, hostArch: StoredImage['arch']): string {
  const foreign = arch === hostArch ? '' : ` and vm_arch: ${arch}`;
  return `${alias} is in the image cache; use it with vm_image: ${alias}${foreign}`;
}

export function imageUpdateText({ alias, arch, digest }: StoredImage, previousDigest: string | null): string {
  if (previousDigest === digest) return `${alias} (${arch}) is up to date`;
  if (previousDigest === null) return `${alias} (${arch}) is pinned to ${shortDigest(digest)}`;
  return `${alias} (${arch}) was updated from ${shortDigest(previousDigest)} to ${shortDigest(digest)}; existing nodes keep their image`;
}

export function imageInfoText(info: ImageInfo): string {
  const status = {
    cached: 'cached',
    download: 'not cached; paddock up or paddock image pull downloads it',
    build: 'not cached; paddock up or paddock image build builds it',
  }[info.availability];
  const rows = Object.entries({
    Description: info.title,
    Support: findCatalogImage(info.alias)?.family.outOfSupport === true ? 'ended; no security updates' : null,
    Architecture: info.arch,
    Status: status,
    'Disk size': info.virtualSizeBytes === undefined ? null : displaySize(info.virtualSizeBytes),
    Boot: info.boot,
    Build: info.source?.build,
    URL: info.source?.url,
    Origin: info.origin,
    Added: info.addedAt,
    Digest: info.digest,
    File: info.file,
  }).flatMap(([label, value]) => (typeof value === 'string' ? [[`${label}:`, value]] : []));
  return formatTable(['Image:', info.alias], rows, {}).join('\n');
}

const keptReasons = {
  in_use: 'a lab or a template uses it',
  other_name: 'another image name refers to it',
  untracked:
    'a lab without its own copy may need it; run paddock up in each lab that uses the image, then paddock image prune --force',
} satisfies Record<KeptFile['reason'], string>;

export function cleanupText(
  { removed, deleted, kept, templates = [] }: CacheCleanup,
  { dryRun }: { readonly dryRun: boolean },
): string {
  const total = displaySize([...templates, ...deleted].reduce((sum, { bytes }) => sum + bytes, 0));
  return [
    ...templates.map(
      ({ id, bytes }) => `${dryRun ? 'would delete' : 'deleted'} template ${id} (${displaySize(bytes)})`,
    ),
    ...removed.map(({ alias, arch }) => `${dryRun ? 'would remove' : 'removed'} ${alias} (${arch})`),
    ...deleted.map(({ file, bytes }) => `${dryRun ? 'would delete' : 'deleted'} ${file} (${displaySize(bytes)})`),
    ...kept.map(({ file, reason }) => `${dryRun ? 'would keep' : 'kept'} ${file}: ${keptReasons[reason]}`),
    deleted.length + templates.length === 0 ? 'no files to delete' : `${dryRun ? 'would free' : 'freed'} ${total}`,
  ].join('\n');
}

function shortDigest(digest: string): string {
  return digest.replace('sha256:', '').slice(0, 12);
}

/** One line with the amount, rate and time left. A `barWidth` of 0 omits the bar. */
export function downloadLine(progress: DownloadProgress, barWidth = 0): string {
  const { image, receivedBytes, totalBytes, bytesPerSecond, ended, verb = 'received' } = progress;
  const rate = bytesPerSecond > 0 ? `, ${displaySize(Math.round(bytesPerSecond))}/s` : '';
  if (ended) return `${image}: ${verb} ${displaySize(receivedBytes)}${rate}`;
  if (totalBytes === null || totalBytes === 0) return `${image}: ${displaySize(receivedBytes)}${rate}`;
  const fraction = Math.min(1, receivedBytes / totalBytes);
  const bar = barWidth === 0 ? '' : `${'█'.repeat(Math.floor(fraction * barWidth)).padEnd(barWidth, '░')} `;
  const left = bytesPerSecond > 0 ? `, ${timeLeft((totalBytes - receivedBytes) / bytesPerSecond)} left` : '';
  return `${image}: ${bar}${Math.floor(fraction * 100)}% of ${displaySize(totalBytes)}${rate}${left}`;
}

function timeLeft(seconds: number): string {
  return seconds < 120 ? `${Math.ceil(seconds)} s` : `${Math.round(seconds / 60)} min`;
}

const namedNodeLimit = 4;

function describeUsers(nodes: readonly string[]): string {
  return nodes.length > namedNodeLimit ? `${nodes.length} nodes` : nodes.join(', ');
}

/** The lines that `plan` prints for the expired releases among the images of these nodes. */
export function outOfSupportLines(specs: readonly Pick<NodeSpec, 'name' | 'image'>[]): readonly string[] {
  return imageFamilies
    .filter(({ outOfSupport }) => outOfSupport)
    .flatMap((family) => {
      const nodes = specs.filter(({ image }) => findCatalogImage(image)?.family === family).map(({ name }) => name);
      if (nodes.length === 0) return [];
      return `note: image ${family.name} (${describeUsers(nodes)}) is out of support; ${family.title} gets no security updates`;
    });
}

export function missingXfsLines(specs: readonly Pick<NodeSpec, 'name' | 'image' | 'disks'>[]): readonly string[] {
  const nodes = specs
    .filter(
      ({ image, disks }) =>
        findCatalogImage(image)?.family.publisher.lacksXfs === true && disks.some(({ fs }) => fs === 'xfs'),
    )
    .map(({ name }) => name);
  if (nodes.length === 0) return [];
  return [
    `note: the image of ${describeUsers(nodes)} lacks mkfs.xfs. Use fs: ext4. Otherwise up fails, and shows how to install xfsprogs`,
  ];
}

/** The line that `plan` and `validate` print for an image that is not in the cache. */
export function missingImageLine({ image, nodes, status, nearest }: MissingImage): string {
  const users = describeUsers(nodes);
  if (status !== 'unknown')
    return `note: image ${shortImageName(image)} (${users}) is not cached; up or recreate will ${status} it for a new node`;
  const fallback = isChecksum(image)
    ? 'give its url and sha256 in vm_image'
    : 'paddock image list shows the available images';
  const advice = nearest === null ? fallback : `did you mean ${nearest}?`;
  return `warning: image ${image} (${users}) is unknown; ${advice}`;
}
