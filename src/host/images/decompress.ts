// Expands a compressed disk image into a sparse file, without filling the file system.
import { closeSync, createReadStream, ftruncateSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { createGunzip } from 'node:zlib';
import { isQcow2 } from '../../core/archive/qcow2-header.ts';
import { lastLine } from '../../core/base/text.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { checkDiskStart, type Compression } from '../../core/image/compression.ts';
import { partitionTableBytes } from '../../core/image/partitions.ts';
import { detectPackageManager, packageAdvice } from '../../core/spec/host-tools.ts';
import type { FetchRequest } from '../../ports/images.ts';
import { errorCode, fileFailure } from '../files/fs.ts';
import { createMeter } from '../files/progress.ts';
import { isInstalled } from '../system/exec.ts';
import type { ImageCache } from './cache.ts';
import { checkFreeSpace } from './download.ts';

interface Destination {
  /** The name of the compressed file in messages. */
  readonly file: string;
  /** The staging directory that receives the output. */
  readonly folder: string;
}

interface Decompression extends Destination, FetchRequest {
  /** The path of the compressed file. */
  readonly copy: string;
  readonly format: Compression;
  /** The name of the image in progress reports. */
  readonly image: string;
}

/** A failure stops the decompression, and becomes its result. */
type Consumer = (chunk: Uint8Array) => Result<void>;

/** The cluster size of qcow2, so that the data of a raw disk takes the same space after its conversion. */
const clusterBytes = 64 * 1024;
const zeroCluster = Buffer.alloc(clusterBytes);
const toolTimeoutMs = 6 * 3_600_000;
const toolArguments = {
  xz: ['--decompress', '--stdout', '--threads=0'],
  // Without --long, zstd refuses the large windows that suit disk images.
  zstd: ['--decompress', '--stdout', '--quiet', '--long=31'],
} as const;

/** Returns the path of the expanded disk. For a raw disk, it also leaves room for the conversion to qcow2. */
export async function decompress(cache: ImageCache, request: Decompression): Promise<Result<string>> {
  const { folder, format, image } = request;
  const output = join(folder, 'expanded');
  request.onLine(`${image}: decompressing with ${format}`);
  const onProgress: FetchRequest['onProgress'] = (progress) => {
    if (progress.receivedBytes > 0) request.onProgress({ ...progress, totalBytes: null });
  };
  const meter = createMeter({ file: image, onProgress }, 'unpacked', []);
  let descriptor: number | undefined;
  try {
    descriptor = openSync(output, 'wx', 0o600);
    const writer = createDiskWriter(descriptor, request);
    const consume: Consumer = (chunk) => {
      meter.add(chunk.length);
      return writer.write(chunk);
    };
    const read = await (format === 'gzip' ? gunzip(request, consume) : runTool(cache, { ...request, format }, consume));
    const finished = read.ok ? writer.finish() : read;
    return finished.ok ? ok(output) : finished;
  } catch (error) {
    return fail(fileFailure(error, { path: folder, doing: 'decompress the image' }));
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
    meter.end();
  }
}

/** Fails unless `moreBytes` fit beside the reserve. `usedBytes` become free again after a failure. */
export function checkRoom(
  { file, folder }: Destination,
  { usedBytes, moreBytes }: { readonly usedBytes: number; readonly moreBytes: number },
): Result<void> {
  const space = checkFreeSpace(folder, moreBytes);
  const [short] = space.ok ? [] : space.failures;
  if (short?.reason !== 'disk_space_short') return space;
  const { mountPoint, freeBytes } = short;
  return fail(failure('image_space_short', { file, mountPoint, freeBytes: freeBytes + usedBytes }));
}

/** Throws file system errors. */
async function gunzip(request: Decompression, consume: Consumer): Promise<Result<void>> {
  const input = createReadStream(request.copy);
  const output = input.pipe(createGunzip({ chunkSize: 4 * clusterBytes }));
  input.on('error', (error) => output.destroy(error));
  try {
    for await (const chunk of output as AsyncIterable<Uint8Array>) {
      if (request.signal.aborted) return interrupted();
      const consumed = consume(chunk);
      if (!consumed.ok) return consumed;
    }
    // zlib takes a zero byte after a member for the start of padding, and ignores all that follows.
    const rest = createReadStream(request.copy, { start: output.bytesWritten, highWaterMark: clusterBytes });
    for await (const chunk of rest as AsyncIterable<Buffer>) {
      if (!isZeros(chunk)) return damaged(request, 'more data follows its end');
    }
    return ok(undefined);
  } catch (error) {
    if (!(error instanceof Error && errorCode(error).startsWith('Z_'))) throw error;
    return damaged(request, error.message);
  } finally {
    input.destroy();
  }
}

async function runTool(
  { programs, env, hostArch }: ImageCache,
  request: Decompression & { readonly format: keyof typeof toolArguments },
  consume: Consumer,
): Promise<Result<void>> {
  const { format, copy } = request;
  const platform = process.platform === 'darwin' ? 'darwin' : 'linux';
  const manager = detectPackageManager(platform, (name) => isInstalled(env, name));
  const stop = new AbortController();
  let consumed: Result<void> = ok(undefined);
  const result = await programs.relay({
    executable: format,
    arguments: [...toolArguments[format], '--', copy],
    packages: packageAdvice(format, { arch: hostArch, platform, manager }).packages,
    timeoutMs: toolTimeoutMs,
    signal: AbortSignal.any([request.signal, stop.signal]),
    onOutput: () => Promise.resolve(),
    onStdoutBytes(chunk) {
      if (consumed.ok) consumed = consume(chunk);
      if (!consumed.ok) stop.abort();
      return Promise.resolve();
    },
  });
  if (stop.signal.aborted || result.ok) return consumed;
  const [first] = result.failures;
  if (first?.reason === 'interrupted') return interrupted();
  if (first?.reason !== 'command_failed' || first.command.exitStatus !== 1) return result;
  const detail = lastLine(first.command.stderr).replace(/.*: /u, '').trim();
  // A lack of memory has the same exit status, but is no reason to discard a download.
  if (/allocat|memory/iu.test(detail))
    return fail(failure('file_error', { path: request.file, doing: 'decompress it', code: 'ENOMEM' }));
  return damaged(request, detail);
}

function damaged({ file, format }: Decompression, detail: string): Result<never> {
  return fail(failure('image_refused', { file, problem: `its ${format} data is truncated or corrupt (${detail})` }));
}

function interrupted(): Result<never> {
  return fail({ ...failure('interrupted', { command: 'the decompression' }), left: 'nothing' });
}

/** Writes a disk in blocks, and skips clusters of zeros. The first block shows whether the data is a disk at all. */
function createDiskWriter(
  descriptor: number,
  destination: Destination,
): { readonly write: Consumer; readonly finish: () => Result<void> } {
  const block = Buffer.alloc(partitionTableBytes);
  let filledBytes = 0;
  let position = 0;
  let usedBytes = 0;
  let isRaw = false;

  const flush = (): Result<void> => {
    const data = block.subarray(0, filledBytes);
    if (position === 0) {
      const problem = checkDiskStart(data);
      if (problem !== null)
        return fail(failure('image_refused', { file: destination.file, problem: `after decompression, ${problem}` }));
      isRaw = !isQcow2(data);
    }
    try {
      // qcow2 also needs a table entry of 8 bytes for each cluster.
      const convertedBytes = isRaw ? usedBytes + data.length + (position / clusterBytes) * 8 : 0;
      const room = checkRoom(destination, { usedBytes, moreBytes: data.length + convertedBytes });
      if (!room.ok) return room;
      usedBytes += writeSparse(descriptor, data, position);
    } catch (error) {
      return fail(fileFailure(error, { path: destination.folder, doing: 'decompress the image' }));
    }
    position += filledBytes;
    filledBytes = 0;
    return ok(undefined);
  };

  return {
    write(chunk) {
      for (let offset = 0; offset < chunk.length; ) {
        const part = chunk.subarray(offset, offset + block.length - filledBytes);
        block.set(part, filledBytes);
        filledBytes += part.length;
        offset += part.length;
        const flushed = filledBytes === block.length ? flush() : ok(undefined);
        if (!flushed.ok) return flushed;
      }
      return ok(undefined);
    },
    finish() {
      const flushed = flush();
      // Zeros at the end were never written.
      if (flushed.ok) ftruncateSync(descriptor, position);
      return flushed;
    },
  };
}

/** Returns the number of bytes that it wrote. Throws system errors. */
function writeSparse(descriptor: number, data: Buffer, position: number): number {
  let writtenBytes = 0;
  for (let offset = 0; offset < data.length; offset += clusterBytes) {
    const cluster = data.subarray(offset, offset + clusterBytes);
    if (isZeros(cluster)) continue;
    for (let done = 0; done < cluster.length; )
      done += writeSync(descriptor, cluster, done, cluster.length - done, position + offset + done);
    writtenBytes += cluster.length;
  }
  return writtenBytes;
}

/** For at most one cluster. */
function isZeros(data: Buffer): boolean {
  return data.equals(zeroCluster.subarray(0, data.length));
}
