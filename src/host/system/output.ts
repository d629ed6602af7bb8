// Consumes the output of child processes with bounded memory: collected, streamed to a callback or copied to stdout.
import { createWriteStream, fstatSync } from 'node:fs';
import type { Readable, Writable } from 'node:stream';
import { classifyWriteError, type WriteOutcome } from '../../core/base/primitives.ts';
import { maxStderrBytes, stderrTail } from '../../core/base/text.ts';
import type { ProgramRequest, RelayRequest } from '../../ports/host.ts';

const defaultMaxStdoutBytes = 16 * 1024 * 1024;
/** Only this many trailing characters of an unterminated line are buffered. */
const maxLineLength = 64 * 1024;

interface OutputStreams {
  readonly stdout: Readable | null;
  readonly stderr: Readable | null;
}

interface OutputOptions {
  readonly maxStdoutBytes?: number | undefined;
  readonly onLine?: ProgramRequest['onLine'];
  /** Called once if stdout exceeds its limit. */
  readonly onOverflow: () => void;
}

interface CollectedOutput {
  stdout(): string;
  stderrTail(): string;
}

/** Collects stdout up to its limit and the tail of stderr. Each line also goes to `onLine` as it arrives. */
export function collectOutput(streams: OutputStreams, options: OutputOptions): CollectedOutput {
  const limit = options.maxStdoutBytes ?? defaultMaxStdoutBytes;
  const chunks: string[] = [];
  let length = 0;
  let recentStderr = '';
  readText(streams.stdout, lineHandler('stdout', options), (text) => {
    if (length > limit) return;
    length += Buffer.byteLength(text);
    if (length > limit) options.onOverflow();
    else chunks.push(text);
  });
  readText(streams.stderr, lineHandler('stderr', options), (text) => {
    // Buffer twice the reported amount, because the cut may fall inside the line that turns out to be last.
    recentStderr = (recentStderr + text).slice(-2 * maxStderrBytes);
  });
  return { stdout: () => chunks.join(''), stderrTail: () => stderrTail(recentStderr) };
}

function lineHandler(from: 'stdout' | 'stderr', { onLine }: OutputOptions): ((line: string) => void) | undefined {
  if (onLine === undefined) return undefined;
  return (line) => {
    onLine(line, from);
  };
}

function readText(
  stream: Readable | null,
  onLine: ((line: string) => void) | undefined,
  onText: (text: string) => void,
): void {
  if (stream === null) return;
  let partialLine = '';
  stream.setEncoding('utf8');
  stream.on('data', (text: string) => {
    onText(text);
    if (onLine === undefined) return;
    const lines = (partialLine + text).split('\n');
    partialLine = (lines.pop() ?? '').slice(-maxLineLength);
    for (const line of lines) onLine(line);
  });
  stream.on('end', () => {
    if (partialLine !== '') onLine?.(partialLine);
  });
}

interface RelayedOutput {
  stderrTail(): string;
  /** Resolves when both streams have ended and all output has been delivered. */
  readonly ended: Promise<void>;
}

/** Streams both outputs to `onOutput` with backpressure, so a slow consumer slows the program. */
export function relayOutput(
  streams: OutputStreams,
  { onOutput, onStdoutBytes }: Pick<RelayRequest, 'onOutput' | 'onStdoutBytes'>,
): RelayedOutput {
  let recentStderr = '';
  const relay = async (stream: Readable | null, from: 'stdout' | 'stderr'): Promise<void> => {
    if (stream === null) return;
    if (from === 'stdout' && onStdoutBytes !== undefined) {
      for await (const chunk of stream as AsyncIterable<Uint8Array>) await onStdoutBytes(chunk);
      return;
    }
    stream.setEncoding('utf8');
    for await (const text of stream as AsyncIterable<string>) {
      if (from === 'stderr') recentStderr = (recentStderr + text).slice(-2 * maxStderrBytes);
      await onOutput({ from, text });
    }
  };
  const ended = Promise.all([relay(streams.stdout, 'stdout'), relay(streams.stderr, 'stderr')]).then(() => undefined);
  // The caller awaits this only after the program exits. Avoid an unhandled rejection until then.
  ended.catch(() => undefined);
  return { stderrTail: () => stderrTail(recentStderr), ended };
}

/**
 * Whether an attached program's stdout should pass through this process so that write errors are detected. ssh does
 * not report a full disk, and with some servers it runs forever after its reader exits. A terminal is inherited
 * instead. So is a destination shared with stderr, because forwarding would reorder the two streams.
 */
export function shouldForwardStdout(): boolean {
  return !process.stdout.isTTY && !hasOneOutput();
}

/** True if stdout and stderr lead to the same file, pipe or terminal, or if one of them is closed. */
export function hasOneOutput(): boolean {
  try {
    const [out, err] = [fstatSync(1), fstatSync(2)];
    return out.dev === err.dev && out.ino === err.ino;
  } catch {
    return true;
  }
}

/** Copies `source` to this process's stdout, with backpressure, and reports how the writing ended. */
export async function forwardStdout(source: AsyncIterable<Uint8Array>): Promise<WriteOutcome> {
  // A write to a file can be short. Unlike process.stdout, a WriteStream then writes the remainder.
  const destination = fstatSync(1).isFile() ? createWriteStream('', { fd: 1, autoClose: false }) : process.stdout;
  // Errors are reported through each write's callback.
  destination.on('error', () => undefined);
  try {
    for await (const chunk of source) if (chunk.length > 0) await write(destination, chunk);
    return 'written';
  } catch (error) {
    return classifyWriteError(error instanceof Error ? error : new Error(String(error)));
  }
}

/** Drains `source` even if this process's stderr has closed. */
export async function forwardStderr(source: AsyncIterable<Uint8Array>): Promise<void> {
  for await (const chunk of source) if (chunk.length > 0) await write(process.stderr, chunk).catch(() => undefined);
}

function write(destination: Writable, chunk: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    destination.write(chunk, (error) => {
      if (error instanceof Error) reject(error);
      else resolve();
    });
  });
}
