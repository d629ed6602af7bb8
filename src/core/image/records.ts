// The image cache's file layout, its record format and the types that image commands return.
import * as z from 'zod';
import { parseJson } from '../base/schema.ts';
import type { ShareTransport } from '../spec/devices.ts';
import { isChecksum } from './selector.ts';

/** The contents of the cache, including damaged entries. */
export interface ImageListing {
  readonly images: readonly ListedImage[];
  /** Record files that this version cannot parse. */
  readonly damagedRecords: readonly string[];
  readonly templates: readonly ListedTemplate[];
}

/** A lab that `up --cache` saved. */
export interface ListedTemplate {
  readonly id: string;
  readonly directory: string;
  /** Null if the record is unreadable. */
  readonly createdAt: string | null;
  /** Without the base images. */
  readonly bytes: number;
  /** Saved before the last step of its manifest. */
  readonly checkpoint: boolean;
  readonly nodes: readonly string[];
  readonly steps: readonly string[];
  /** Null if the template is intact. */
  readonly problem: string | null;
}

export interface ListedImage extends StoredImage {
  /** Describes the damage to the file. Null if the file is intact. */
  readonly problem: string | null;
}

/** The result of `image rm` or `image prune`. */
export interface CacheCleanup {
  /** Names that no longer resolve. */
  readonly removed: readonly Pick<StoredImage, 'alias' | 'arch'>[];
  readonly deleted: readonly CacheFile[];
  readonly kept: readonly KeptFile[];
  /** The templates that `image prune` deleted. Absent if there were none. */
  readonly templates?: readonly ListedTemplate[];
}

export interface CacheFile {
  readonly file: string;
  readonly bytes: number;
  /** Null for an unfinished download, import or template. */
  readonly digest: string | null;
}

export interface KeptFile extends CacheFile {
  /** `untracked`: a lab may use the file without having its own link to it. */
  readonly reason: 'in_use' | 'other_name' | 'untracked';
}

/** Whether an image is in the cache and, if not, how it can be obtained. */
export type ImageAvailability =
  | { readonly kind: 'cached'; readonly image: StoredImage }
  | {
      readonly kind: 'download';
      readonly alias: string;
      readonly title: string;
      /** The family's last known size; the downloaded file can differ. Absent for a self-hosted image. */
      readonly virtualSizeBytes?: number;
    }
  | { readonly kind: 'build'; readonly alias: string; readonly recipe: string }
  | { readonly kind: 'unknown'; readonly nearest: string | null };

/** A sample of a running download. */
export interface DownloadProgress {
  readonly image: string;
  readonly receivedBytes: number;
  /** Null when the server does not send the size. */
  readonly totalBytes: number | null;
  readonly bytesPerSecond: number;
  /** True for the last sample of a transfer, whether or not it succeeded. */
  readonly ended: boolean;
  /** What was done with the bytes of a local file. Absent for the download of an image. */
  readonly verb?: 'packed' | 'unpacked' | 'uploaded' | 'downloaded' | 'sent';
}

/** A base image that the cache holds. */
export interface StoredImage {
  /** For example `local-mini`. */
  readonly alias: string;
  readonly arch: 'amd64' | 'arm64';
  readonly file: string;
  /** `sha256:<hex>` */
  readonly digest: string;
  readonly virtualSizeBytes: number;
  readonly boot: 'bios' | 'uefi' | 'both';
  readonly origin: string;
  readonly addedAt: string;
  /** Present for a downloaded image. */
  readonly source?: ImageSource | undefined;
  /** The share transports that the image's kernel supports. Null if unknown. */
  readonly shareTransports: readonly ShareTransport[] | null;
}

/** All paths in the image cache, relative to its root. */
export const cachePaths = {
  images: 'images',
  /** The record that maps an alias to an image file. Existing caches have that of a checksum under its own suffix. */
  record: (alias: string, arch: string): string =>
    isChecksum(alias) ? `images/${alias.replace(':', '-')}.${arch}.hosted.json` : `images/${alias}.${arch}.json`,
  /** The image itself, read-only, named by its digest. */
  image: (digest: string): string => `images/${digest.replace(':', '-')}.qcow2`,
  /** The file's inode, size and timestamps at its last successful verification. */
  verified: (digest: string): string => `images/${digest.replace(':', '-')}.verified.json`,
  /** Marks a file that labs use only through their own link or copy. Without it, an overlay may point into the cache. */
  managed: (digest: string): string => `images/${digest.replace(':', '-')}.managed`,
  /** An unfinished download. */
  partial: (name: string): string => `images/.partial-${name}`,
  /** The temporary directory of a build or import. The token identifies the process. */
  incoming: (token: string): string => `images/.incoming-${token}`,
  /** One directory per template. Each user of a shared cache has separate templates. */
  templates: (uid: number): string => `templates-${uid}`,
  /** The passwords that the playbooks of templates have created. */
  passwords: (uid: number): string => `passwords-${uid}`,
  /** The digests of the large files that steps send or read. */
  digests: (uid: number): string => `digests-${uid}`,
  /** Files that a recipe reuses between builds, such as packages. */
  recipe: (name: string): string => `recipes/${name}`,
} as const;

/** Records with any other version are rejected. */
const recordVersion = 1;

/** The contents of `<alias>.<arch>.json`. */
const recordSchema = z.object({
  schema: z.literal(recordVersion),
  alias: z.string().regex(/^(?:local-[a-z0-9][a-z0-9._-]*|sha256:[0-9a-f]{64}|[a-z][a-z0-9]*(?:@[0-9][0-9.-]*)?)$/),
  arch: z.enum(['amd64', 'arm64']),
  /** Also names the image file, so that a new image never overwrites a backing file. */
  digest: z.string().regex(/^sha256:[0-9a-f]{64}$/),
  virtualSizeBytes: z.int().positive(),
  boot: z.enum(['bios', 'uefi', 'both']),
  origin: z.string(),
  addedAt: z.string(),
  /** The recipe that it was built from, and the digest of the recipe's own files; null for an import. */
  recipe: z.object({ name: z.string(), digest: z.string() }).nullable(),
  /** For a download: the publisher's URL, its checksum of the file, and the build version if it is known. */
  source: z.object({ url: z.string(), checksum: z.string(), build: z.string().nullable() }).optional(),
});

export type ImageRecord = Readonly<z.infer<typeof recordSchema>>;

export type ImageSource = NonNullable<ImageRecord['source']>;

/** Returns null if the text is not a valid record. */
export function parseImageRecord(text: string): ImageRecord | null {
  return recordSchema.safeParse(parseJson(text)).data ?? null;
}

export function serializeImageRecord(record: Omit<ImageRecord, 'schema'>): string {
  return `${JSON.stringify({ schema: recordVersion, ...record }, null, 2)}\n`;
}
