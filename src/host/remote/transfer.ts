// Copies one large file between a client and a server, in chunks.
import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { basename } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { DownloadProgress } from '../../core/image/records.ts';
import { type Payload, payloadChunkBytes } from '../../core/provision/launch.ts';
import { describePathError } from '../../core/spec/host-tools.ts';
import type { Processes } from '../../ports/host.ts';
import { prepareDestination, withPartialFile } from '../archive/write.ts';
import { catchFileErrors, errorCode, fileFailure } from '../files/fs.ts';
import { createMeter } from '../files/progress.ts';
import { checkFreeSpace } from '../images/download.ts';

export interface ChunkSource {
  readonly sizeBytes: number;
  /** Returns null for a chunk of zeros, which stays a hole in the copy. */
  read(offset: number): Promise<Result<Uint8Array | null>>;
}

interface Copy {
  readonly source: ChunkSource;
  readonly signal: AbortSignal;
  readonly verb: 'uploaded' | 'downloaded';
  readonly onProgress: (progress: DownloadProgress) => void;
}

/** A payload's chunks travel as they are. */
const chunkBytes = payloadChunkBytes;
/** Keeps a link with a long round trip busy. */
const chunksInFlight = 8;

/** Runs `use` while the file is open for reading. */
export async function withChunkSource<T>(
  path: string,
  use: (source: ChunkSource) => Promise<Result<T>>,
): Promise<Result<T>> {
  const unusable = (problem: string): Result<never> => fail(failure('path_unusable', { path, problem }));
  let handle: FileHandle;
  try {
    // Opening a named pipe would otherwise wait for a writer.
    handle = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  } catch (error) {
    return unusable(describePathError(errorCode(error)));
  }
  const zeros = Buffer.alloc(chunkBytes);
  try {
    const stats = await handle.stat();
    if (!stats.isFile()) return unusable('is not a regular file');
    return await use({
      sizeBytes: stats.size,
      async read(offset) {
        try {
          const chunk = Buffer.alloc(Math.min(chunkBytes, stats.size - offset));
          const { bytesRead } = await handle.read(chunk, 0, chunk.length, offset);
          if (bytesRead < chunk.length) return unusable('became shorter while it was being sent');
          return ok(chunk.equals(zeros) ? null : chunk);
        } catch (error) {
          return unusable(describePathError(errorCode(error)));
        }
      },
    });
  } finally {
    await handle.close();
  }
}

/** Creates a private file. The caller deletes it after a failure. */
export async function receiveFile(file: string, { source, signal, verb, onProgress }: Copy): Promise<Result<void>> {
  const { sizeBytes } = source;
  const meter = createMeter({ file, onProgress }, verb, [{ sizeBytes }]);
  let nextOffset = 0;
  const copyChunks = async (handle: FileHandle): Promise<Result<void>> => {
    while (nextOffset < sizeBytes) {
      if (signal.aborted) return fail({ ...failure('interrupted', { command: 'the transfer' }), left: 'nothing' });
      const offset = nextOffset;
      nextOffset += chunkBytes;
      const chunk = await source.read(offset);
      const written =
        chunk.ok && chunk.value !== null ? await writeChunk(handle, { file, offset }, chunk.value) : chunk;
      if (!written.ok) {
        nextOffset = sizeBytes;
        return written;
      }
      meter.add(Math.min(chunkBytes, sizeBytes - offset));
    }
    return ok(undefined);
  };
  let handle: FileHandle | undefined;
  try {
    const opened = await open(file, 'wx', 0o600);
    handle = opened;
    await opened.truncate(sizeBytes);
    const results = await Promise.all(Array.from({ length: chunksInFlight }, () => copyChunks(opened)));
    await opened.sync();
    return results.find((each) => !each.ok) ?? ok(undefined);
  } catch (error) {
    return fail(fileFailure(error, { path: file, doing: 'write it' }));
  } finally {
    meter.end();
    await handle?.close();
  }
}

/** The payload stays readable after `file` has been deleted, so that a killed process leaves nothing behind. */
export async function receivePayload(file: string, copy: Copy): Promise<Result<Payload>> {
  const received = await receiveFile(file, copy);
  if (!received.ok) return received;
  const { sizeBytes } = copy.source;
  const handle = await open(file);
  return ok({
    sizeBytes,
    async *read() {
      try {
        for (let offset = 0; offset < sizeBytes; offset += chunkBytes) {
          const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(chunkBytes), 0, chunkBytes, offset);
          yield ok(buffer.subarray(0, bytesRead));
        }
      } catch (error) {
        yield fail(fileFailure(error, { path: file, doing: 'read it' }));
      }
    },
    close: () => handle.close(),
  });
}

function writeChunk(
  handle: FileHandle,
  { file, offset }: { readonly file: string; readonly offset: number },
  chunk: Uint8Array,
): Promise<Result<void>> {
  return catchFileErrors({ path: file, doing: 'write it' }, async () => {
    const space = checkFreeSpace(file, chunk.length);
    if (!space.ok) return space;
    for (let done = 0; done < chunk.length; )
      done += (await handle.write(chunk, done, chunk.length - done, offset + done)).bytesWritten;
    return ok(undefined);
  });
}

/** Checks that `file` can be created, and runs `produce`. The file at the path that it gets then becomes `file`. */
export async function withNewFile<T>(
  { file, processes }: { readonly file: string; readonly processes: Processes },
  produce: (partial: string) => Promise<Result<T>>,
): Promise<Result<T>> {
  const usable = await prepareDestination(processes, file);
  return usable.ok ? withPartialFile({ file, partialName: basename(file), processes }, produce) : usable;
}
