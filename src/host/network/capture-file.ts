// The destination of a packet capture: a file, a named pipe or stdout.
import { constants, openSync } from 'node:fs';
import { type FileHandle, open, stat } from 'node:fs/promises';
import type { Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { fail, type Failure, failure, ok, type Result } from '../../core/errors/result.ts';
import { errorCode, fileFailure } from '../files/fs.ts';

export interface CaptureFile {
  /** False if the bytes were not written, because of an error or because the reader is gone. */
  write(bytes: Uint8Array): Promise<boolean>;
  /** Fails if a write has failed for a reason other than the reader's exit. */
  close(): Promise<Result<void>>;
}

/** After an interruption, a reader has this long to take the remaining frames. */
const graceMs = 2000;
const readerPollMs = 100;

/** A path is opened by the first write, so that a refused command leaves an existing file alone. */
export function openCaptureFile(destination: string | Writable, signal: AbortSignal): CaptureFile {
  const timedOut = new AbortController();
  const startGrace = (): void => {
    setTimeout(() => {
      timedOut.abort();
    }, graceMs).unref();
  };
  if (signal.aborted) startGrace();
  signal.addEventListener('abort', startGrace, { once: true });
  let sink: Sink | undefined;
  let problem: Failure | undefined;
  const record = (error: unknown): void => {
    const code = errorCode(error);
    if (['EPIPE', 'ECONNRESET', 'ABORT_ERR'].includes(code)) return;
    problem ??=
      typeof destination === 'string'
        ? fileFailure(error, { path: destination, doing: 'write the capture' })
        : failure('output_failed', { code });
  };
  return {
    async write(bytes) {
      try {
        sink ??= await openSink(destination, timedOut.signal);
        return await sink.write(bytes);
      } catch (error) {
        record(error);
        return false;
      }
    },
    async close() {
      await sink?.close().catch(record);
      return problem === undefined ? ok(undefined) : fail(problem);
    },
  };
}

interface Sink {
  write(bytes: Uint8Array): Promise<boolean>;
  close(): Promise<void>;
}

async function openSink(destination: string | Writable, timedOut: AbortSignal): Promise<Sink> {
  if (typeof destination !== 'string') return streamSink(destination, timedOut);
  const isPipe = (await stat(destination).catch(() => null))?.isFIFO() === true;
  // Frames may contain passwords.
  if (!isPipe) return fileSink(await open(destination, 'w', 0o600));
  return streamSink(await openPipe(destination, timedOut), timedOut);
}

function fileSink(file: FileHandle): Sink {
  let size = 0;
  return {
    async write(bytes) {
      try {
        await file.writeFile(bytes);
      } catch (error) {
        // On a full disk, the file still ends with a whole record.
        await file.truncate(size).catch(() => undefined);
        throw error;
      }
      size += bytes.length;
      return true;
    },
    close: () => file.close(),
  };
}

/** Waits for a reader. A blocking open or write would keep the process from exiting. */
async function openPipe(path: string, signal: AbortSignal): Promise<Writable> {
  for (;;) {
    try {
      const fd = openSync(path, constants.O_WRONLY | constants.O_NONBLOCK);
      // The bundle's lazy import of this module has no classes.
      const { Socket } = process.getBuiltinModule('node:net');
      return new Socket({ fd, readable: false }).on('error', () => undefined);
    } catch (error) {
      if (errorCode(error) !== 'ENXIO') throw error;
    }
    await sleep(readerPollMs, undefined, { signal });
  }
}

/** The stream stays open until the process exits. */
function streamSink(stream: Writable, timedOut: AbortSignal): Sink {
  return {
    write: (bytes) =>
      new Promise((resolve, reject) => {
        const giveUp = (): void => {
          resolve(false);
        };
        if (timedOut.aborted) {
          giveUp();
          return;
        }
        timedOut.addEventListener('abort', giveUp);
        stream.write(bytes, (error) => {
          timedOut.removeEventListener('abort', giveUp);
          if (error instanceof Error) reject(error);
          else resolve(true);
        });
      }),
    close: () => Promise.resolve(),
  };
}
