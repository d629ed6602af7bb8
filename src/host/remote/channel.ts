// Calls functions in both directions over a pair of byte streams. A frame is a 32-bit length and a MessagePack value.
import type { Readable, Writable } from 'node:stream';
import { decode, encode, ExtensionCodec } from '@msgpack/msgpack';
import { createBirpc } from 'birpc';
import { startActiveTimeout, type Timers } from '../../core/base/timeout.ts';

type Functions<T> = { readonly [Name in keyof T]: (...args: never[]) => unknown };

export interface Channel<Peer extends Functions<Peer>> {
  /** Returns null if the channel closes before the answer arrives. Rethrows an exception of the peer's function. */
  call<Name extends keyof Peer & string>(
    name: Name,
    ...args: Parameters<Peer[Name]>
  ): Promise<{ readonly answer: Awaited<ReturnType<Peer[Name]>> } | null>;
  /** Does not wait for the peer. */
  send<Name extends keyof Peer & string>(name: Name, ...args: Parameters<Peer[Name]>): void;
  /** Aborts when the channel closes. */
  readonly closed: AbortSignal;
  close(): void;
}

interface ChannelOptions {
  readonly input: Readable;
  readonly output: Writable;
  /** Sends an empty frame at this interval. */
  readonly heartbeatMs?: number;
  /** Closes the channel after this long without input. */
  readonly silenceLimitMs?: number;
}

const headerBytes = 4;
/** The largest message holds all scripts of a manifest, of up to 16 MiB each. */
const maxFrameBytes = 320 * 2 ** 20;

/** The input stream decides whether the channel keeps the process alive. */
const backgroundTimers: Timers<NodeJS.Timeout> = {
  setTimeout: (callback, ms) => setTimeout(callback, ms).unref(),
  clearTimeout: (timer) => {
    clearTimeout(timer);
  },
};

/** `findFunction` returns the local function of that name, if the peer may call it. */
export function openChannel<Peer extends Functions<Peer>>(
  findFunction: (name: string) => unknown,
  options: ChannelOptions,
): Channel<Peer> {
  const { input, output, heartbeatMs, silenceLimitMs } = options;
  const closing = new AbortController();
  const close = (): void => {
    closing.abort();
  };
  const write = (payload: Uint8Array): void => {
    if (closing.signal.aborted) return;
    const header = Buffer.alloc(headerBytes);
    header.writeUInt32BE(payload.length);
    output.write(Buffer.concat([header, payload]));
  };
  const rpc = createBirpc<Record<string, (...args: unknown[]) => unknown>, object, false>(
    {},
    {
      resolver: (name) => findFunction(name) as ((...args: unknown[]) => unknown) | undefined,
      post: (message: unknown) => {
        write(encode(message, codecOptions));
      },
      on: (receive) => {
        readFrames(input, { onMessage: receive, onDamage: close });
      },
      // An operation has its own limits, and may wait for the user.
      timeout: -1,
      proxify: false,
    },
  );

  const heartbeat = heartbeatMs === undefined ? undefined : setInterval(write, heartbeatMs, new Uint8Array());
  let cancelTimeout = (): void => undefined;
  const restartTimeout = (): void => {
    cancelTimeout();
    if (silenceLimitMs !== undefined) cancelTimeout = startActiveTimeout(silenceLimitMs, backgroundTimers, close);
  };
  restartTimeout();
  input.on('data', restartTimeout).on('end', close).on('close', close).on('error', close).resume();
  output.on('error', close);
  closing.signal.addEventListener('abort', () => {
    clearInterval(heartbeat);
    cancelTimeout();
    rpc.$close();
    input.destroy();
    output.end();
  });
  if (input.destroyed) close();

  return {
    async call(name, ...args) {
      try {
        return { answer: (await rpc.$call(name, ...args)) as Awaited<ReturnType<Peer[typeof name]>> };
      } catch (error) {
        if (closing.signal.aborted) return null;
        throw error;
      }
    },
    send(name, ...args) {
      if (!closing.signal.aborted) void rpc.$callEvent(name, ...args);
    },
    closed: closing.signal,
    close,
  };
}

const extensionCodec = new ExtensionCodec();
const codecOptions = { extensionCodec, ignoreUndefined: true };
extensionCodec.register({
  type: 0,
  encode: (value) => (value instanceof Map ? encode([...value], codecOptions) : null),
  decode: (bytes) => new Map(decode(bytes, codecOptions) as [unknown, unknown][]),
});
extensionCodec.register({
  type: 1,
  encode: (value) => (value instanceof Error ? encode({ message: value.message, stack: value.stack }) : null),
  decode: (bytes) => Object.assign(new Error(), decode(bytes)),
});

function readFrames(
  input: Readable,
  { onMessage, onDamage }: { readonly onMessage: (message: unknown) => void; readonly onDamage: () => void },
): void {
  let chunks: Buffer[] = [];
  let bufferedBytes = 0;
  // Joining the chunks only when a frame is complete keeps a large frame linear in its size.
  let neededBytes = headerBytes;
  input.on('data', (chunk: Buffer) => {
    chunks.push(chunk);
    bufferedBytes += chunk.length;
    if (bufferedBytes < neededBytes) return;
    let bytes = Buffer.concat(chunks);
    try {
      for (;;) {
        neededBytes = headerBytes + (bytes.length < headerBytes ? 0 : bytes.readUInt32BE());
        if (neededBytes > maxFrameBytes) throw new RangeError('the frame is too large');
        if (bytes.length < neededBytes) break;
        if (neededBytes > headerBytes) onMessage(decode(bytes.subarray(headerBytes, neededBytes), codecOptions));
        bytes = bytes.subarray(neededBytes);
      }
    } catch {
      onDamage();
    }
    chunks = [bytes];
    bufferedBytes = bytes.length;
  });
}
