// Reads an input that may be a file, a pipe as from the shell's `<(command)`, or standard input.
import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { addAbortSignal, type Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { describePathError } from '../../core/spec/host-tools.ts';
import { collectBounded, errorCode } from './fs.ts';

const pipeIdleTimeoutMs = 60_000;
const pipePollMs = 20;

/** A problem completes a sentence that starts with the input's name. */
type Input = { readonly bytes: Uint8Array } | { readonly problem: string };

interface InputOptions {
  readonly stdin: Readable;
  readonly signal: AbortSignal;
  readonly maxBytes: number;
}

/** The path `-` stands for standard input. */
export async function readPipedInput(path: string, options: InputOptions): Promise<Input | 'interrupted'> {
  try {
    if (path === '-') return await collect(addAbortSignal(options.signal, options.stdin), options.maxBytes);
    return await readPath(path, options);
  } catch (error) {
    const code = errorCode(error);
    return code === 'ABORT_ERR' ? 'interrupted' : { problem: describePathError(code) };
  }
}

async function readPath(path: string, { signal, maxBytes }: InputOptions): Promise<Input> {
  // Without O_NONBLOCK, opening a named pipe would wait for a writer and could not be interrupted.
  const handle = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const stats = await handle.stat();
    if (stats.isDirectory()) return { problem: 'is a directory' };
    if (!stats.isFile() && !stats.isFIFO()) return { problem: 'is not a regular file or a pipe' };
    return await collect(readChunks(handle, signal), maxBytes);
  } finally {
    await handle.close();
  }
}

async function collect(chunks: Readable | AsyncIterable<Uint8Array>, maxBytes: number): Promise<Input> {
  const read = await collectBounded(chunks, maxBytes);
  return read.kind === 'read' ? read : { problem: `is larger than ${maxBytes / 2 ** 20} MiB` };
}

/** Polls a non-blocking file until EOF or the idle timeout. A pipe without a writer is at EOF immediately. */
async function* readChunks(handle: FileHandle, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  let idleMs = 0;
  while (idleMs < pipeIdleTimeoutMs) {
    const chunk = await readChunk(handle);
    if (chunk?.length === 0) return;
    if (chunk !== null) yield chunk;
    else await sleep(pipePollMs, undefined, { signal });
    idleMs = chunk === null ? idleMs + pipePollMs : 0;
  }
  throw Object.assign(new Error('timed out reading from the pipe'), { code: 'ETIMEDOUT' });
}

/** Returns an empty chunk at EOF, and null if no data is available yet. */
async function readChunk(handle: FileHandle): Promise<Uint8Array | null> {
  try {
    const { buffer, bytesRead } = await handle.read({ buffer: Buffer.alloc(65_536) });
    return buffer.subarray(0, bytesRead);
  } catch (error) {
    if (errorCode(error) === 'EAGAIN') return null;
    throw error;
  }
}
