// The interface to the image cache, which all of a user's labs share.
import type { Result } from '../core/errors/result.ts';
import type { DiskFileInfo } from '../core/image/facts.ts';
import type {
  CacheCleanup,
  DownloadProgress,
  ImageAvailability,
  ImageListing,
  StoredImage,
} from '../core/image/records.ts';

/** Base images in the cache: verified before use, then read-only. */
export interface ImageStore {
  /** Lists all images, rechecking files that changed since they were last verified. */
  list(): Promise<Result<ImageListing>>;
  /**
   * Finds the cached image for a normalized selector, offline. Fails with `image_unknown`, `image_absent` (a recipe
   * that is not built) or `image_not_local` (a catalog image that is not pulled).
   */
  resolve(selector: string, arch: 'amd64' | 'arm64'): Promise<Result<StoredImage>>;
  /** Reports how a selector can be satisfied. Works offline, reads no image data and writes nothing. */
  availability(selector: string, arch: 'amd64' | 'arm64'): Promise<Result<ImageAvailability>>;
  /** Returns the verified image, downloading or building it if it is missing. A cached image needs no network. */
  ensure(selector: string, arch: 'amd64' | 'arm64', request: EnsureRequest): Promise<Result<StoredImage>>;
  /** Checks the file's digest, or fails with `image_damaged`. Cached by inode, size, mtime and ctime. */
  verify(image: ImageFileRef): Promise<Result<void>>;
  /**
   * Copies a qcow2 or raw file, which may be compressed, into the cache as `local-<name>`. Idempotent. Fails with
   * `image_refused` if the copy's structure is unacceptable, and with `image_exists` if a different image has the name.
   */
  importFile(request: ImportRequest & FetchRequest): Promise<Result<StoredImage>>;
  /**
   * Adds the qcow2 file that `write` creates in a temporary directory, as `local-<name>`. Fails with `image_exists` if
   * the name is in use. The directory is deleted afterwards or, after a crash, by the next command that adds an image.
   */
  create(image: NewLocalImage, write: (directory: string) => Promise<Result<string>>): Promise<Result<StoredImage>>;
  /** Describes a user's file. Fails with `image_refused` unless it is an intact, self-contained qcow2 or raw disk. */
  inspectFile(file: string): Promise<Result<DiskFileInfo>>;
  /**
   * Builds `qemu/images/<recipe>` as `local-<recipe>`. Unless forced, reuses an intact build of the same recipe files.
   * Existing disks keep their base image. Fails with `recipe_needs` if a host tool is missing.
   */
  build(recipe: string, request: BuildRequest): Promise<Result<StoredImage>>;
  /** Downloads a file, verifies its checksum and imports it like `importFile`. */
  importUrl(request: UrlImportRequest): Promise<Result<StoredImage>>;
  /** Pins a catalog image to its newest build. The previous file stays, and a failure leaves the pin unchanged. */
  update(selector: string, arch: 'amd64' | 'arm64', request: FetchRequest): Promise<Result<ImageUpdate>>;
  /** Removes names, and deletes their files unless a lab or another name may use them. */
  remove(request: RemoveRequest): Promise<Result<CacheCleanup>>;
  /** Deletes templates, abandoned downloads, and image files that have no name and that no lab uses. */
  prune(request: PruneRequest): Promise<Result<CacheCleanup>>;
}

/** An image file and its expected digest. */
export type ImageFileRef = Pick<StoredImage, 'alias' | 'file' | 'digest'>;

export interface ImportRequest {
  readonly file: string;
  /** The expected `sha256:<hex>` of the file. */
  readonly checksum?: string | undefined;
  /** The name after `local-`, or `sha256:<hex>` to add a self-hosted image, whose file must have that checksum. */
  readonly name: string;
  readonly arch: 'amd64' | 'arm64';
  /** Defaults to `uefi` for a disk with an EFI system partition, and otherwise to `both`. */
  readonly boot: 'bios' | 'uefi' | 'both' | undefined;
}

export interface NewLocalImage extends Pick<StoredImage, 'arch' | 'boot' | 'origin'> {
  readonly name: string;
}

export interface UrlImportRequest extends Omit<ImportRequest, 'file'>, FetchRequest {
  readonly url: string;
  readonly checksum: string;
}

export interface ImageUpdate {
  readonly image: StoredImage;
  readonly previousDigest: string | null;
}

export interface RemoveRequest {
  readonly selectors: readonly string[];
  readonly arch: 'amd64' | 'arm64';
  /** Also delete files whose use by labs is not tracked. */
  readonly force: boolean;
  readonly dryRun?: boolean;
}

export interface PruneRequest extends Pick<RemoveRequest, 'force'> {
  /** Also remove downloaded images that no lab uses. */
  readonly all: boolean;
  /** Delete only templates. */
  readonly templates?: boolean;
  readonly dryRun: boolean;
}

export interface FetchRequest {
  readonly signal: AbortSignal;
  readonly onProgress: (progress: DownloadProgress) => void;
  /** Recipe output and download notices. Each line starts with the image's name. */
  readonly onLine: (line: string) => void;
}

export interface EnsureRequest extends FetchRequest {
  /** Where to download the image. Only for a selector that is a checksum. */
  readonly url?: string | undefined;
}

export interface BuildRequest {
  /** Defaults to the host's architecture. */
  readonly arch?: 'amd64' | 'arm64';
  /** Receives the recipe's output. */
  readonly onLine: (line: string) => void;
  readonly signal: AbortSignal;
  readonly force: boolean;
}
