// Adds images to the cache: decompresses and validates a file, converts it to qcow2 and registers it under a name.
import { randomUUID } from 'node:crypto';
import { constants, existsSync } from 'node:fs';
import { chmod, copyFile, link, open, rm, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { checkDiskStart, detectCompression, findForeignFormat } from '../../core/image/compression.ts';
import { checkImport, type DiskFileInfo, type ImageInfo } from '../../core/image/facts.ts';
import { hasEfiSystemPartition, hasText, partitionTableBytes } from '../../core/image/partitions.ts';
import { cachePaths, type ImageRecord, serializeImageRecord, type ImageSource } from '../../core/image/records.ts';
import { isChecksum, shortImageName } from '../../core/image/selector.ts';
import { describePathError } from '../../core/spec/host-tools.ts';
import type { Processes } from '../../ports/host.ts';
import type { FetchRequest, ImportRequest, NewLocalImage } from '../../ports/images.ts';
import { ensureDirectory, replacePrivateFile, createPrivateFile } from '../files/atomic-write.ts';
import { catchFileErrors, errorCode, syncPath, tryFileOperation } from '../files/fs.ts';
import { withScratchDirectory } from '../system/scratch-directory.ts';
import { digestFile, type ImageCache, readImageRecords, readRecordFile } from './cache.ts';
import { checkRoom, decompress } from './decompress.ts';
import { readQcow2Start, readRawStart } from './disk-start.ts';

/** Copies and validates an image, then registers it under its name. A raw image is converted to qcow2. */
export async function importImage(
  cache: ImageCache,
  request: ImportRequest & FetchRequest,
): Promise<Result<ImageRecord>> {
  const { file, name } = request;
  const alias = importAlias(name);
  if (!alias.ok) return alias;
  const checksum = isChecksum(name) ? name : request.checksum;
  const source = await readSource(file);
  if (!source.ok) return source;
  const isCompressed = detectCompression(source.value.header) !== null;
  // Fails before the copy, which can be large.
  const foreign = isCompressed ? null : findForeignFormat(source.value.header);
  if (foreign !== null) return fail(failure('image_refused', { file, problem: foreign }));
  return withStagingDirectory(cache, async (folder) => {
    if (isCompressed) {
      const room = checkRoom({ file, folder }, { usedBytes: 0, moreBytes: source.value.sizeBytes });
      if (!room.ok) return room;
    }
    const copied = await copySource(file, join(folder, 'source'));
    if (!copied.ok) return copied;
    if (checksum !== undefined) {
      const actual = await digestFile(copied.value);
      if (actual !== checksum) return fail(failure('checksum_mismatch', { url: file, expected: checksum, actual }));
    }
    const image = await toQcow2(cache, { file, copy: copied.value, folder }, { ...request, alias: alias.value });
    if (!image.ok) return image;
    const registered = await registerImage(cache, {
      stagedFile: image.value.file,
      alias: alias.value,
      arch: request.arch,
      boot: request.boot ?? image.value.boot,
      origin: `imported from ${basename(file)}`,
      recipe: null,
      onConflict: 'refuse',
    });
    return registered.ok ? withFirmware(cache, registered.value, request.boot) : registered;
  });
}

/** A repeated import keeps the existing record, except that it can select another firmware. */
async function withFirmware(
  cache: ImageCache,
  record: ImageRecord,
  requested: ImportRequest['boot'],
): Promise<Result<ImageRecord>> {
  const boot = requested ?? record.boot;
  if (boot === record.boot) return ok(record);
  return catchFileErrors({ path: join(cache.folder, cachePaths.images), doing: 'register the image' }, () =>
    writeImageRecord(cache, { ...record, boot }, 'replace'),
  );
}

/** Registers a verified download without copying it. The file must be in the cache directory. */
export async function importDownload(
  cache: ImageCache,
  request: Omit<ImportRequest, 'name'> & ImportProgress,
  source: ImageSource,
): Promise<Result<ImageRecord>> {
  const { file, alias, arch, boot } = request;
  return withStagingDirectory(cache, async (folder) => {
    const image = await toQcow2(cache, { file: source.url, copy: file, folder }, request);
    if (!image.ok) return image;
    const description = {
      alias,
      arch,
      boot: boot ?? (arch === 'arm64' ? 'uefi' : image.value.boot),
      origin: `${isChecksum(alias) ? 'downloaded' : 'imported'} from ${source.url}`,
      recipe: null,
      source,
    };
    // Another version of qemu-img can convert the same raw file to different bytes.
    const onConflict = isChecksum(alias) ? 'replace' : 'refuse';
    const registered = await registerImage(cache, { ...description, stagedFile: image.value.file, onConflict });
    return registered.ok ? withFirmware(cache, registered.value, boot) : registered;
  });
}

/** `ImageStore.create`. */
export async function createImage(
  cache: ImageCache,
  { name, ...description }: NewLocalImage,
  write: (directory: string) => Promise<Result<string>>,
): Promise<Result<ImageRecord>> {
  const valid = checkImageName(name);
  if (!valid.ok) return valid;
  const alias = `local-${name}`;
  // Fails before the slow part. Registration checks the name again.
  const existing = await readRecordFile(join(cache.folder, cachePaths.record(alias, description.arch)));
  if (!existing.ok) return existing;
  if (existing.value !== null)
    return fail(failure('image_exists', { alias, digest: existing.value.digest, other: null }));
  return withStagingDirectory(cache, async (folder) => {
    const file = await write(folder);
    if (!file.ok) return file;
    return registerImage(cache, { ...description, alias, stagedFile: file.value, recipe: null, onConflict: 'refuse' });
  });
}

/** `ImageStore.inspectFile`. */
export async function inspectFile(cache: ImageCache, file: string): Promise<Result<DiskFileInfo>> {
  const source = await readSource(file);
  if (!source.ok) return source;
  const foreign = findForeignFormat(source.value.header);
  if (foreign !== null) return fail(failure('image_refused', { file, problem: foreign }));
  const validated = await withStagingDirectory(cache, (folder) => validate(cache, { file, copy: file, folder }));
  if (!validated.ok) return validated;
  const { info, start } = validated.value;
  const { format, virtualSizeBytes } = info;
  // Raw has no signature, and QEMU rounds its size up to whole sectors.
  if (format === 'raw' && (start.length < partitionTableBytes || source.value.sizeBytes !== virtualSizeBytes)) {
    const problem = 'it is neither qcow2 nor a raw disk: a raw disk has at least 1 MiB, in sectors of 512 bytes';
    return fail(failure('image_refused', { file, problem }));
  }
  const hasBootRecord = hasText(start, 510, '\x55\xaa');
  return ok({ format, virtualSizeBytes, hasBootRecord, hasEfiSystemPartition: hasEfiSystemPartition(start) });
}

/** The alias of an import: `local-<name>`, or the name itself if that is the checksum of the file. */
export function importAlias(name: string): Result<string> {
  if (isChecksum(name)) return ok(name);
  const valid = checkImageName(name);
  return valid.ok ? ok(`local-${name}`) : valid;
}

function checkImageName(name: string): Result<void> {
  return /^[a-z0-9][a-z0-9._-]{0,63}$/.test(name) ? ok(undefined) : fail(failure('image_name_wrong', { name }));
}

/** Detects truncation and corruption. The image must have passed `checkImport`, or qemu-img would open other files. */
export async function checkQcow2Tables(
  cache: Pick<ImageCache, 'programs'>,
  file: string,
  displayPath: string = file,
): Promise<Result<void>> {
  const result = await cache.programs.run({
    executable: 'qemu-img',
    arguments: ['check', '-q', '-f', 'qcow2', file],
    packages: 'qemu-utils',
    timeoutMs: 10 * 60_000,
  });
  if (result.ok) return ok(undefined);
  const [first] = result.failures;
  if (first?.reason !== 'command_failed' || first.command.exitStatus === null) return result;
  const onlyLeakedClusters = first.command.exitStatus === 3;
  return onlyLeakedClusters
    ? ok(undefined)
    : fail(failure('image_refused', { file: displayPath, problem: 'its qcow2 structure is damaged' }));
}

async function readSource(file: string): Promise<Result<{ readonly header: Uint8Array; readonly sizeBytes: number }>> {
  try {
    const stats = await stat(file);
    if (!stats.isFile()) return fail(failure('image_refused', { file, problem: 'it is not a regular file' }));
    const handle = await open(file);
    try {
      const { buffer } = await handle.read(Buffer.alloc(128), 0, 128, 0);
      return ok({ header: buffer, sizeBytes: stats.size });
    } finally {
      await handle.close();
    }
  } catch (error) {
    return fail(failure('image_refused', { file, problem: `it ${describePathError(errorCode(error))}` }));
  }
}

/** Validation runs on a copy because the source could change in the meantime. */
function copySource(file: string, copy: string): Promise<Result<string>> {
  return tryFileOperation({ path: copy, doing: `copy ${basename(file)} here` }, async () => {
    await copyFile(file, copy, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
    return copy;
  });
}

interface StagedSource {
  /** The name for messages. */
  readonly file: string;
  readonly copy: string;
  readonly folder: string;
}

/** Checks the structure of an image, and returns its metadata and its first bytes. */
async function validate(
  cache: ImageCache,
  source: StagedSource,
): Promise<Result<{ readonly info: ImageInfo; readonly start: Uint8Array }>> {
  const info = await cache.inspect(source.copy);
  if (!info.ok) {
    const unreadable = info.failures.find((each) => each.reason === 'image_unreadable');
    return unreadable === undefined
      ? info
      : fail(failure('image_refused', { file: source.file, problem: unreadable.problem }));
  }
  const problem = checkImport(info.value);
  if (problem !== null) return fail(failure('image_refused', { file: source.file, problem }));
  const isQcow2 = info.value.format === 'qcow2';
  const checked = isQcow2 ? await checkQcow2Tables(cache, source.copy, source.file) : ok(undefined);
  if (!checked.ok) return checked;
  const start = isQcow2 ? await readQcow2Start(cache, source.copy, source.folder) : await readRawStart(source.copy);
  return start.ok ? ok({ info: info.value, start: start.value }) : start;
}

interface ImportProgress extends FetchRequest {
  readonly alias: string;
}

/** Returns the qcow2 file, and the firmware that its partition table suggests. */
async function toQcow2(
  cache: ImageCache,
  source: StagedSource,
  request: ImportProgress,
): Promise<Result<{ readonly file: string; readonly boot: ImageRecord['boot'] }>> {
  const disk = await plainDisk(cache, source, request);
  if (!disk.ok) return disk;
  const validated = await validate(cache, { ...source, copy: disk.value });
  if (!validated.ok) return validated;
  const { info, start } = validated.value;
  const boot = hasEfiSystemPartition(start) ? 'uefi' : 'both';
  if (info.format === 'qcow2') return ok({ file: disk.value, boot });
  const converted = join(source.folder, 'converted.qcow2');
  const result = await cache.programs.run({
    executable: 'qemu-img',
    arguments: ['convert', '-f', 'raw', '-O', 'qcow2', disk.value, converted],
    packages: 'qemu-utils',
    timeoutMs: 30 * 60_000,
    signal: request.signal,
    killOnParentExit: true,
  });
  return result.ok ? ok({ file: converted, boot }) : result;
}

/** Returns the path of an uncompressed file that begins like a qcow2 image or a bootable raw disk. */
async function plainDisk(cache: ImageCache, source: StagedSource, request: ImportProgress): Promise<Result<string>> {
  const start = await readRawStart(source.copy);
  if (!start.ok) return start;
  const format = detectCompression(start.value);
  if (format !== null)
    return decompress(cache, { ...request, ...source, format, image: shortImageName(request.alias) });
  const problem = checkDiskStart(start.value);
  return problem === null ? ok(source.copy) : fail(failure('image_refused', { file: source.file, problem }));
}

/** An image to register. `stagedFile` is the path of the finished qcow2 file. */
export interface NewImage extends Omit<ImageRecord, 'schema' | 'digest' | 'virtualSizeBytes' | 'addedAt'> {
  readonly stagedFile: string;
  /** The file's digest, if the caller has just verified it. */
  readonly digest?: string;
  /** If the alias already names another image: fail, return that image, or reassign the alias. No file is deleted. */
  readonly onConflict: 'refuse' | 'keep' | 'replace';
}

/**
 * Stores the file under its digest, synced and read-only, then atomically writes the record that names it. A crash in
 * between leaves only an unreferenced file. Registering the same image again succeeds.
 */
export async function registerImage(cache: ImageCache, image: NewImage): Promise<Result<ImageRecord>> {
  const info = await cache.inspect(image.stagedFile);
  if (!info.ok) return info;
  return catchFileErrors({ path: join(cache.folder, cachePaths.images), doing: 'register the image' }, async () => {
    await syncPath(image.stagedFile);
    const digest = image.digest ?? (await digestFile(image.stagedFile));
    const file = join(cache.folder, cachePaths.image(digest));
    if (!existsSync(file)) await markManaged(cache, digest);
    await storeFile(image.stagedFile, file, digest);
    const { alias, arch, boot, origin, recipe, source } = image;
    const virtualSizeBytes = info.value.virtualSizeBytes;
    const record = {
      schema: 1,
      alias,
      arch,
      digest,
      virtualSizeBytes,
      boot,
      origin,
      addedAt: cache.clock.now(),
      recipe,
      source,
    } as const;
    return await writeImageRecord(cache, record, image.onConflict);
  });
}

/**
 * Marks an image as safe to delete whenever no lab has a hard link to it. A file that restores a missing image is not
 * marked, because existing root disks may use its cache path as their backing file.
 */
async function markManaged(cache: ImageCache, digest: string): Promise<void> {
  const read = await readImageRecords(cache.folder);
  if (!read.ok || read.value.records.some((record) => record.digest === digest)) return;
  await writeFile(join(cache.folder, cachePaths.managed(digest)), '', { flag: 'a', mode: 0o600 });
}

/** Links the file into the cache. An existing file is kept if it is intact and replaced otherwise. */
async function storeFile(incoming: string, file: string, digest: string): Promise<void> {
  await chmod(incoming, 0o444);
  for (;;) {
    try {
      await link(incoming, file);
      await syncPath(dirname(file));
      return;
    } catch (error) {
      if (errorCode(error) !== 'EEXIST') throw error;
      if ((await digestFile(file)) === digest) return;
      await rm(file);
    }
  }
}

/** Writes the record that gives an alias to a file already in the cache. Throws system errors. */
export async function writeImageRecord(
  cache: ImageCache,
  record: ImageRecord,
  onConflict: NewImage['onConflict'],
): Promise<Result<ImageRecord>> {
  const path = join(cache.folder, cachePaths.record(record.alias, record.arch));
  const text = serializeImageRecord(record);
  if (onConflict === 'replace') {
    await replacePrivateFile(path, text);
    return ok(record);
  }
  const tempFile = join(dirname(path), `.draft-${randomUUID()}`);
  try {
    await createPrivateFile(tempFile, text);
    await link(tempFile, path);
    await syncPath(dirname(path));
    return ok(record);
  } catch (error) {
    if (errorCode(error) !== 'EEXIST') throw error;
    return await resolveNameConflict(path, record, onConflict);
  } finally {
    await rm(tempFile, { force: true });
  }
}

async function resolveNameConflict(
  path: string,
  record: ImageRecord,
  onConflict: NewImage['onConflict'],
): Promise<Result<ImageRecord>> {
  const existing = await readRecordFile(path);
  if (!existing.ok) return existing;
  const { alias, digest } = record;
  if (existing.value !== null && (onConflict === 'keep' || existing.value.digest === digest)) return ok(existing.value);
  return fail(failure('image_exists', { alias, digest: existing.value?.digest ?? 'none', other: digest }));
}

interface StagingContext {
  /** PADDOCK_CACHE, absolute. */
  readonly folder: string;
  readonly processes: Pick<Processes, 'self' | 'checkLiveness'>;
}

/** Runs `work` in a temporary directory on the cache's file system. */
export async function withStagingDirectory<T>(
  { folder: cacheDirectory, processes }: StagingContext,
  work: (folder: string) => Promise<Result<T>>,
): Promise<Result<T>> {
  const parent = join(cacheDirectory, cachePaths.images);
  const created = await ensureDirectory(parent);
  const prefix = basename(cachePaths.incoming(''));
  return created.ok ? withScratchDirectory({ parent, prefix, processes }, work) : created;
}
