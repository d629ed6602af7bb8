// Basic types and helpers that every layer uses.

/** 1 to 63 characters of `[a-z0-9-]`, with no leading or trailing hyphen. Unique in its lab. */
export type NodeName = string & Brand<'NodeName'>;
/** An RFC 9562 UUID in lower case, with hyphens. */
export type Uuid = string & Brand<'Uuid'>;
/** The SHA-256 of a spec's canonical JSON, in lower-case hex. See `hashSpec`. */
export type SpecHash = string & Brand<'SpecHash'>;
/** UTC time as `YYYY-MM-DDTHH:MM:SS.mmmZ`. */
export type Instant = string & Brand<'Instant'>;
/** Hashes UTF-8 text to lower-case hex. It is injected so that the core needs no platform modules. */
export type Sha256 = (text: string) => string;

declare const brand: unique symbol;

/** A compile-time tag for values that only a validator or factory may create. */
export interface Brand<Name extends string> {
  // One key per name lets a value have several brands.
  readonly [brand]: { readonly [Key in Name]: true };
}

/** `unread` means that the reader closed the stream, which is not an error. `lost` holds any other error code. */
export type WriteOutcome = 'written' | 'unread' | { readonly lost: string };

const closedReaderCodes: ReadonlySet<string> = new Set(['EPIPE', 'ECONNRESET', 'ERR_STREAM_DESTROYED']);

export function classifyWriteError(error: Error): Exclude<WriteOutcome, 'written'> {
  const code = 'code' in error && typeof error.code === 'string' ? error.code : error.message;
  return closedReaderCodes.has(code) ? 'unread' : { lost: code };
}

/** A location in a text file. Lines and columns start at 1. */
export interface Position {
  /** The path as the user gave it, or `<stdin>`. */
  readonly file: string;
  readonly line: number;
  readonly column: number;
}

/** `paddock.yml:7:15`, the form that editors jump to. */
export function formatPosition(position: Position): string {
  return `${position.file}:${position.line}:${position.column}`;
}

/** Use as the default case of a switch, so that an unhandled union member is a compile error. */
export function unreachable(value: never): never {
  throw new Error(`unreachable: ${JSON.stringify(value)}`);
}

/** The last label needs a letter, because resolvers treat a numeric name as an address. */
export const aliasPattern =
  /^(?=.{1,253}$)(?!localhost$)(?=[^]*[a-z][a-z0-9-]*$)(?:[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;

/** The result of an action, or null if it throws. For reads whose failure means only that the thing is absent. */
export function attempt<T>(action: () => T): T | null {
  try {
    return action();
  } catch {
    return null;
  }
}

/** False if the action throws. */
export function succeeds<A extends readonly unknown[]>(action: (...args: A) => unknown, ...args: A): boolean {
  try {
    action(...args);
    return true;
  } catch {
    return false;
  }
}

/** `Map.groupBy`, which Node.js 20 lacks. */
export function groupBy<T, Key>(items: Iterable<T>, keyOf: (item: T) => Key): ReadonlyMap<Key, readonly T[]> {
  const groups = new Map<Key, T[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key)?.push(item);
  }
  return groups;
}

/** `Promise.withResolvers`, which Node.js 20 lacks. */
export function createDeferred<T>(): { readonly promise: Promise<T>; readonly resolve: (value: T) => void } {
  let resolve: (value: T) => void = () => undefined;
  const promise = new Promise<T>((resolvePromise) => {
    resolve = resolvePromise;
  });
  return { promise, resolve };
}
