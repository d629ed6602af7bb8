// Reads the user's provisioning scripts.
import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { addAbortSignal, type Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import { describePathError } from '../../core/spec/host-tools.ts';
import type { ScriptFiles } from '../../ports/host.ts';
import { collectBounded, errorCode } from './fs.ts';

export const maxScriptBytes = 16 * 2 ** 20;
/** Linux reads this much of a script to find its interpreter. */
const maxShebangBytes = 256;
const pipeIdleTimeoutMs = 60_000;
const pipePollMs = 20;

/** Implements the ScriptFiles port. A script may be a pipe, as with the shell's `<(command)`. */
export function createScriptFiles(stdin: Readable): ScriptFiles {
  return {
    async read(path, signal) {
      try {
        if (path === '-') return await readScript('<stdin>', addAbortSignal(signal, stdin));
        return await readScriptFile(path, signal);
      } catch (error) {
        const code = errorCode(error);
        if (code === 'ABORT_ERR') return fail(failure('interrupted', { command: 'provision' }));
        return unreadable(path, describePathError(code));
      }
    },
  };
}

async function readScriptFile(path: string, signal: AbortSignal): Promise<Result<Uint8Array>> {
  // Without O_NONBLOCK, opening a named pipe would wait for a writer and could not be interrupted.
  const handle = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const stats = await handle.stat();
    if (stats.isDirectory()) return unreadable(path, 'is a directory');
    if (!stats.isFile() && !stats.isFIFO()) return unreadable(path, 'is not a regular file or a pipe');
    return await readScript(path, readChunks(handle, signal));
  } finally {
    await handle.close();
  }
}

async function readScript(path: string, chunks: Readable | AsyncIterable<Uint8Array>): Promise<Result<Uint8Array>> {
  const read = await collectBounded(chunks, maxScriptBytes);
  if (read.kind !== 'read') return unreadable(path, 'is larger than 16 MiB');
  const script = normalizeScript(read.bytes);
  return 'problem' in script ? unreadable(path, script.problem) : ok(script.bytes);
}

/** Converts CRLF, and drops a byte order mark, which would hide the `#!` line from the kernel. */
export function normalizeScript(bytes: Uint8Array): { readonly bytes: Uint8Array } | { readonly problem: string } {
  // Latin-1 preserves every byte.
  const text = withUnixLineEndings(
    Buffer.from(bytes)
      .toString('latin1')
      .replace(/^\u00ef\u00bb\u00bf/u, ''),
  );
  if (text === '') return { problem: 'is empty' };
  if (/^(?:\u00ff\u00fe|\u00fe\u00ff)/u.test(text)) return { problem: 'is UTF-16 text (save it as UTF-8)' };
  // The kernel would treat the carriage return as part of the interpreter name and give a confusing error.
  if (/^#![^\n]*\r/.test(text.slice(0, maxShebangBytes)))
    return { problem: 'has a carriage return in its first line (save it with LF line endings)' };
  return { bytes: Buffer.from(text, 'latin1') };
}

/** Converts text whose first line ends in CRLF. In a binary or an LF script, a carriage return may be data. */
function withUnixLineEndings(text: string): string {
  const isCrlfText = /^[^\n]*\r(?:\n|$)/.test(text) && !text.includes('\0');
  return isCrlfText ? text.replaceAll(/\r(?=\n|$)/g, '') : text;
}

function unreadable(path: string, problem: string): Failed {
  return fail(failure('script_unreadable', { path, problem }));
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
