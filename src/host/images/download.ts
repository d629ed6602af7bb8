// Downloads one file, with progress reports and checksum verification. Unfinished files are kept so that a download
// can resume, and locked so that concurrent commands download an image only once.
import { createHash, randomBytes, randomInt } from 'node:crypto';
import {
  appendFileSync,
  closeSync,
  fstatSync,
  ftruncateSync,
  lstatSync,
  openSync,
  readdirSync,
  statfsSync,
  statSync,
} from 'node:fs';
import { chmod, rename, rm, truncate, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { cachePaths, type DownloadProgress } from '../../core/image/records.ts';
import { ensureDirectory } from '../files/atomic-write.ts';
import { catchFileErrors, errorCode, fileFailure, mountPointOf } from '../files/fs.ts';
import { decodeProcessIdentity, encodeProcessIdentity, processIdentityPattern } from '../system/process-identity.ts';
import { digestFile, type ImageCache } from './cache.ts';
import { effectiveUrl, type HttpContext, httpGet, type HttpResponse, TransferError } from './http.ts';

export interface Download {
  readonly url: string;
  /** `sha256:<hex>` or `sha512:<hex>` */
  readonly checksum: string;
  /** An existing file that is empty or holds the start of the content. */
  readonly file: string;
  readonly onProgress: (progress: Omit<DownloadProgress, 'image'>) => void;
}

/** Left free, so that a download does not pause running guests by filling their file system. */
const reserveBytes = 64 * 2 ** 20;
const sampleIntervalMs = 200;
const samplesPerRate = 25;

/** Completes the file and verifies its checksum. A file with the wrong checksum is emptied. Throws file system errors. */
export async function downloadFile(http: HttpContext, download: Download): Promise<Result<void>> {
  const { url, file, checksum } = download;
  for (let pass = 1; ; pass += 1) {
    const statuses = new Set<number>();
    const received = await httpGet(http, {
      url,
      hasDigest: true,
      offset: () => statSync(file, { throwIfNoEntry: false })?.size ?? 0,
      consume(response) {
        statuses.add(response.statusCode);
        // After 416 the file is either complete or unusable. The checksum decides.
        return response.statusCode === 416 ? Promise.resolve(ok(undefined)) : receive(http, download, response);
      },
    });
    if (!received.ok) return received;
    const actual = await digestFile(file, checksum.startsWith('sha512:') ? 'sha512' : 'sha256');
    if (actual === checksum) return ok(undefined);
    await truncate(file);
    const wasResumed = statuses.has(206) || statuses.has(416);
    if (!wasResumed || pass > 1) {
      return fail(failure('checksum_mismatch', { url: effectiveUrl(http, url), expected: checksum, actual }));
    }
    http.notify('the partial download is not usable; starting again');
  }
}

async function receive(
  http: HttpContext,
  { file, onProgress }: Download,
  response: HttpResponse,
): Promise<Result<void>> {
  const { start, totalBytes } = contentRange(response);
  let receivedBytes = start;
  let samples = [{ atMs: http.clock.monotonicMs(), bytes: start }];
  const report = (state: 'running' | 'ended'): void => {
    const now = { atMs: http.clock.monotonicMs(), bytes: receivedBytes };
    const [oldest = now] = samples;
    const bytesPerSecond = ((now.bytes - oldest.bytes) * 1000) / Math.max(1, now.atMs - oldest.atMs);
    samples = [...samples.slice(-samplesPerRate), now];
    onProgress({ receivedBytes, totalBytes, bytesPerSecond, ended: state === 'ended' });
  };
  let nextSpaceCheck = start;
  const checkSpaceIfDue = (): Result<void> => {
    if (receivedBytes < nextSpaceCheck) return ok(undefined);
    nextSpaceCheck = receivedBytes + reserveBytes / 2;
    return checkFreeSpace(file, (totalBytes ?? receivedBytes) - receivedBytes);
  };

  const descriptor = openSync(file, 'a');
  let timer: NodeJS.Timeout | undefined;
  try {
    if (!(start <= fstatSync(descriptor).size)) {
      ftruncateSync(descriptor, 0);
      throw new TransferError('the server sent the wrong range', { retry: true });
    }
    for await (const chunk of response.body as AsyncIterable<Buffer>) {
      // Checked before truncating, so that a login page does not discard the partial download.
      if (receivedBytes === 0) rejectWebPage(chunk);
      if (timer === undefined) {
        ftruncateSync(descriptor, start);
        report('running');
        timer = setInterval(report, sampleIntervalMs, 'running');
      }
      const space = checkSpaceIfDue();
      if (!space.ok) return space;
      try {
        appendFileSync(descriptor, chunk);
      } catch (error) {
        return fail(fileFailure(error, { path: dirname(file), doing: 'store the download' }));
      }
      receivedBytes += chunk.length;
    }
    if (receivedBytes < (totalBytes ?? 0)) throw new TransferError('the response ended early', { retry: true });
    return ok(undefined);
  } finally {
    clearInterval(timer);
    closeSync(descriptor);
    if (timer !== undefined) report('ended');
  }
}

/** `start` is NaN when a partial response has no valid range. */
function contentRange({ statusCode, headers }: HttpResponse): {
  readonly start: number;
  readonly totalBytes: number | null;
} {
  if (statusCode === 200) return { start: 0, totalBytes: Number(headers['content-length']) || null };
  const [, start, total] = /^bytes (\d+)-\d+\/(\d+|\*)$/.exec(String(headers['content-range'])) ?? [];
  return { start: Number(start), totalBytes: Number(total) || null };
}

function rejectWebPage(start: Buffer): void {
  if (!/^\s*<(!doctype|!--|html|head|body|\?xml)/i.test(start.toString('utf8', 0, 512))) return;
  throw new TransferError(
    'the server sent an HTML page instead of an image; a proxy or a network login may be in the way',
    { retry: false },
  );
}

export function checkFreeSpace(file: string, remainingBytes: number): Result<void> {
  const { bavail, bsize } = statfsSync(file);
  const freeBytes = bavail * bsize;
  const neededBytes = remainingBytes + reserveBytes;
  return freeBytes >= neededBytes
    ? ok(undefined)
    : fail(failure('disk_space_short', { mountPoint: mountPointOf(file), freeBytes, neededBytes }));
}

/**
 * An unfinished download, named `<URL key>.<checksum key>.<owner>`. Only the owner writes to it, and a takeover is an
 * atomic rename. Waiting for another owner saves bandwidth, but correctness does not depend on it.
 */
interface PartialFile {
  readonly file: string;
  readonly urlKey: string;
  readonly checksumKey: string;
  readonly owner: 'alive' | 'gone' | 'unverifiable';
  readonly bytes: number;
  readonly links: number;
}

const noOwner = 'idle';
const prefix = basename(cachePaths.partial(''));
const namePattern = new RegExp(String.raw`^(\w+)\.(\w+)\.(?:${noOwner}|${processIdentityPattern}-\w+)$`);
/** After this long without growth, the other owner is assumed to be suspended. */
const maxIdleWaitMs = 180_000;

/** Runs `work` on a private file with the data of earlier attempts. After a failure the file is kept for resuming. */
export async function withPartialFile<T>(
  cache: ImageCache,
  download: { readonly url: string; readonly checksum: string; readonly http: HttpContext },
  work: (file: string) => Promise<Result<T>>,
): Promise<Result<T>> {
  const folder = join(cache.folder, cachePaths.images);
  const created = await ensureDirectory(folder);
  if (!created.ok) return created;
  const keys = { urlKey: shortHash(download.url), checksumKey: shortHash(download.checksum) };
  const pathForOwner = (owner: string): string =>
    join(cache.folder, cachePaths.partial(`${keys.urlKey}.${keys.checksumKey}.${owner}`));
  const file = pathForOwner(`${encodeProcessIdentity(cache.processes.self())}-${randomBytes(4).toString('hex')}`);
  return catchFileErrors({ path: folder, doing: 'store the download' }, async () => {
    let result: Result<T> = fail(failure('interrupted', { command: 'the download' }));
    try {
      if (await acquireDownload(cache, { ...keys, file }, download.http)) {
        await takeOverAbandoned(cache, { ...keys, file });
        result = await work(file);
      }
      return result;
    } finally {
      const hasData = (lstatSync(file, { throwIfNoEntry: false })?.size ?? 0) > 0;
      await (!result.ok && hasData ? rename(file, pathForOwner(noOwner)) : rm(file, { force: true }));
    }
  });
}

/** Throws the system's error. */
export function listPartialFiles(cache: ImageCache): readonly PartialFile[] {
  const folder = join(cache.folder, cachePaths.images);
  return readdirSync(folder)
    .filter((name) => name.startsWith(prefix))
    .flatMap((name) => {
      const [, urlKey, checksumKey, ...identity] = namePattern.exec(name.slice(prefix.length)) ?? [];
      const file = join(folder, name);
      const stats = lstatSync(file, { throwIfNoEntry: false });
      if (urlKey === undefined || checksumKey === undefined || stats?.isFile() !== true) return [];
      const owner = name.endsWith(noOwner) ? 'gone' : cache.processes.checkLiveness(decodeProcessIdentity(identity));
      return [{ file, urlKey, checksumKey, owner, bytes: stats.size, links: stats.nlink }];
    });
}

type OwnFile = Pick<PartialFile, 'file' | 'urlKey' | 'checksumKey'>;

/** Creates the file once no other process downloads the same bytes. Returns false when interrupted. */
async function acquireDownload(cache: ImageCache, own: OwnFile, http: HttpContext): Promise<boolean> {
  const findOtherDownload = (): PartialFile | undefined =>
    listPartialFiles(cache).find(
      (each) => each.checksumKey === own.checksumKey && each.owner === 'alive' && each.file !== own.file,
    );
  let lastProgress: { readonly bytes: number; readonly atMs: number } | undefined;
  while (!http.signal.aborted) {
    const otherDownload = findOtherDownload();
    const nowMs = cache.clock.monotonicMs();
    if (otherDownload !== undefined && otherDownload.bytes !== lastProgress?.bytes) {
      if (lastProgress === undefined) http.notify('waiting for another process that is downloading this image');
      lastProgress = { bytes: otherDownload.bytes, atMs: nowMs };
    }
    const timedOut = lastProgress !== undefined && nowMs - lastProgress.atMs > maxIdleWaitMs;
    if (otherDownload === undefined || timedOut) {
      await writeFile(own.file, '', { flag: 'wx', mode: 0o600 });
      if (timedOut || findOtherDownload() === undefined) return true;
      // Two processes started together. The random delay decides between them.
      await rm(own.file);
    }
    await cache.clock.sleep(randomInt(50, 300), http.signal);
  }
  return false;
}

/** Adopts the longest abandoned download with this checksum. Deletes those with the same URL but another checksum. */
async function takeOverAbandoned(cache: ImageCache, own: OwnFile): Promise<void> {
  const abandoned = listPartialFiles(cache)
    .filter((each) => each.owner === 'gone' && (each.checksumKey === own.checksumKey || each.urlKey === own.urlKey))
    .toSorted((a, b) => a.bytes - b.bytes);
  for (const { file, checksumKey, links } of abandoned) {
    try {
      // A file with a second link is already in the cache and must never be written again.
      await (checksumKey === own.checksumKey && links === 1 ? rename(file, own.file) : rm(file));
    } catch (error) {
      if (errorCode(error) !== 'ENOENT') throw error;
    }
  }
  await chmod(own.file, 0o600);
}

function shortHash(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}
