// Async iteration helpers for commands that stream their output.
import { spawn } from 'node:child_process';
import { fstatSync } from 'node:fs';
import { attempt } from '../core/base/primitives.ts';
import type { Result } from '../core/errors/result.ts';
import type { Streams } from '../lab/environment.ts';
import { failedOutcome, type Output } from '../ui/outcomes.ts';
import type { CommandOutcome, OutputChunk, OutputFormat, StreamOutcome } from './command.ts';

/** Starts `run` and streams the chunks that it sends, followed by its outcome. */
export function streamOutput(
  run: (output: Pick<Channel<OutputChunk>, 'send'>) => Promise<CommandOutcome>,
): StreamOutcome {
  const output = openChannel<OutputChunk>();
  const completion = run(output).finally(() => {
    output.close();
  });
  // Avoid an unhandled rejection. `end` rethrows the error.
  completion.catch(() => undefined);
  return { kind: 'stream', chunks: output.values, end: () => completion };
}

/** Streams the text that `run` prints to stdout. If `run` succeeds, the exit status is `exit`. */
export function streamWhile(
  run: (print: (text: string) => Promise<void>) => Promise<Result<unknown>>,
  exit: number,
): StreamOutcome {
  return streamOutput(async (output) => {
    const result = await run((text) => output.send({ to: 'stdout', text }));
    return result.ok ? { kind: 'passed_through', exit } : failedOutcome(result);
  });
}

/** Formats one of several results: a line of text, a line of JSON or a YAML document. */
export function streamRecord(format: OutputFormat, { json, text }: Output): string {
  if (format === 'text') return `${text}\n`;
  return format === 'json' ? `${JSON.stringify(json)}\n` : `--- ${JSON.stringify(json)}\n...\n`;
}

/** A queue with backpressure between producers and a single consumer. */
interface Channel<T> {
  /** Resolves when the value has been consumed or the consumer has stopped. */
  send(value: T): Promise<void>;
  close(): void;
  readonly values: AsyncIterable<T>;
}

interface QueueEntry<T> {
  readonly value: T;
  readonly onConsumed: () => void;
}

export function openChannel<T>(): Channel<T> {
  const queue: QueueEntry<T>[] = [];
  let closed = false;
  let consumerStopped = false;
  let wake = (): void => undefined;
  async function* consume(): AsyncGenerator<T> {
    try {
      for (;;) {
        const next = queue.shift();
        if (next !== undefined) yield* deliver(next);
        else if (closed) return;
        else await new Promise<void>((resolve) => (wake = resolve));
      }
    } finally {
      consumerStopped = true;
      for (const { onConsumed } of queue.splice(0)) onConsumed();
    }
  }
  return {
    send: (value) =>
      consumerStopped
        ? Promise.resolve()
        : new Promise((onConsumed) => {
            queue.push({ value, onConsumed });
            wake();
          }),
    close() {
      closed = true;
      wake();
    },
    values: consume(),
  };
}

/** Releases the sender even if the consumer stops at this value. */
function* deliver<T>({ value, onConsumed }: QueueEntry<T>): Generator<T> {
  try {
    yield value;
  } finally {
    onConsumed();
  }
}

/** Yields from the source until it ends or the reader of `stream` closes the pipe, even while the source is idle. */
export async function* untilReaderCloses<T>(source: AsyncIterable<T>, stream: Streams['stdout']): AsyncGenerator<T> {
  const chunks = source[Symbol.asyncIterator]();
  let stop = (): void => undefined;
  const readerClosed = new Promise<IteratorReturnResult<undefined>>((resolve) => {
    stop = watchReader(stream, () => {
      resolve({ done: true, value: undefined });
    });
  });
  try {
    for (;;) {
      const next = await Promise.race([chunks.next(), readerClosed]);
      if (next.done === true) return;
      yield next.value;
    }
  } finally {
    stop();
    // Not awaited, because an idle source returns only after its current wait.
    void chunks.return?.().catch(() => undefined);
  }
}

/**
 * Calls `onClose` when the read end of the pipe is closed, and returns a function that stops watching. Node cannot
 * detect this without writing, but GNU tail can, and exits with SIGPIPE. Without GNU tail, the next write detects it.
 */
export function watchReader(stream: Streams['stdout'], onClose: () => void): () => void {
  const fd = pipeDescriptor(stream);
  if (fd === null) return () => undefined;
  // tail keeps the pipe open, so it must not outlive this process.
  const tail = spawn('tail', [`--pid=${process.pid}`, '-f', '/dev/null'], { stdio: ['ignore', fd, 'ignore'] });
  tail.on('error', () => undefined);
  tail.on('exit', (_status, signal) => {
    if (signal === 'SIGPIPE') onClose();
  });
  return () => {
    tail.kill('SIGKILL');
  };
}

function pipeDescriptor(stream: Streams['stdout']): number | null {
  if (!('fd' in stream) || typeof stream.fd !== 'number') return null;
  const { fd } = stream;
  return attempt(() => fstatSync(fd))?.isFIFO() === true ? fd : null;
}
