// HTTP requests for image downloads, with mirror, proxy, redirect and retry handling.
import { unescape } from 'node:querystring';
import { fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import type { Clock } from '../../ports/host.ts';
import { isLoopback, refusalStatus, selectProxy } from './proxy.ts';
import type { Dispatcher } from './undici.ts';

export interface HttpContext {
  /** Supplies PADDOCK_MIRROR and the proxy variables. */
  readonly env: { readonly [name: string]: string | undefined };
  readonly clock: Clock;
  /** How long a server may send nothing. */
  readonly stallTimeoutMs: number;
  readonly signal: AbortSignal;
  readonly notify: (text: string) => void;
}

export type HttpResponse = Dispatcher.ResponseData;

export interface HttpRequest<T> {
  /** The publisher's URL, before the mirror is applied. */
  readonly url: string;
  /** Only content with a known digest may come over plain HTTP from another host. */
  readonly hasDigest: boolean;
  /** The first byte to request, evaluated for each attempt. */
  readonly offset?: () => number;
  /** Receives 200, and 206 or 416 for a range. Throws a `TransferError` to reject the response. */
  readonly consume: (response: HttpResponse) => Promise<Result<T>>;
}

export class TransferError extends Error {
  readonly details: {
    readonly retry: boolean;
    readonly status?: number;
    readonly retryAfterMs?: number;
    /** The variable that names the proxy of the failed request. */
    readonly proxyVariable?: string;
  };

  constructor(message: string, details: TransferError['details']) {
    super(message);
    this.details = details;
  }
}

const maxAttemptsWithoutProgress = 4;
const maxAttempts = 30;
const maxRedirects = 10;
const maxRetryDelayMs = 30_000;
const maxTextBytes = 64 * 2 ** 20;
const invalidProxyMessage =
  'the value is not a valid proxy URL; use http://, https://, socks5:// or socks5h://, and percent-encode the credentials';
const proxyLoginMessage = 'the proxy requires valid credentials, as USER:PASSWORD@ before its host name';

/** A GET request with the mirror, proxies, redirects and bounded retries. */
export async function httpGet<T>(context: HttpContext, request: HttpRequest<T>): Promise<Result<T>> {
  const url = applyMirror(new URL(request.url), context.env);
  if (!url.ok) return url;
  let furthest = request.offset?.() ?? 0;
  let failedInARow = 0;
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await followRedirects(context, request, url.value);
    } catch (error) {
      if (context.signal.aborted) return fail(failure('interrupted', { command: 'the download' }));
      if (!(error instanceof TransferError)) throw error;
      const { message, details } = error;
      const offset = request.offset?.() ?? 0;
      failedInARow = offset > furthest ? 1 : failedInARow + 1;
      furthest = Math.max(furthest, offset);
      if (!details.retry || failedInARow >= maxAttemptsWithoutProgress || attempt >= maxAttempts) {
        const { status: httpStatus = null, proxyVariable = null } = details;
        const fields = { url: displayUrl(url.value), problem: message, httpStatus, attempts: attempt, proxyVariable };
        return fail(failure('download_failed', fields));
      }
      const delayMs = Math.min(maxRetryDelayMs, Math.max(details.retryAfterMs ?? 0, 500 * 2 ** failedInARow));
      context.notify(`${message}; retrying in ${delayMs / 1000} s`);
      await context.clock.sleep(delayMs, context.signal);
    }
  }
}

/** Fetches a checksum file or an index. */
export function fetchText(context: HttpContext, url: string): Promise<Result<string>> {
  return httpGet(context, {
    url,
    hasDigest: false,
    async consume({ body }) {
      const chunks: Buffer[] = [];
      let bytes = 0;
      for await (const chunk of body as AsyncIterable<Buffer>) {
        bytes += chunk.length;
        if (bytes > maxTextBytes) throw new TransferError('the response is too large for an index', { retry: false });
        chunks.push(chunk);
      }
      return ok(Buffer.concat(chunks).toString('utf8'));
    },
  });
}

/** The URL that a request for `url` goes to, for messages. */
export function effectiveUrl({ env }: HttpContext, url: string): string {
  const mirrored = applyMirror(new URL(url), env);
  return displayUrl(mirrored.ok ? mirrored.value : new URL(url));
}

/** Omits credentials and the query, which can hold a token. */
export function displayUrl(url: URL): string {
  return `${url.protocol}//${url.host}${url.pathname}`;
}

function applyMirror(url: URL, env: HttpContext['env']): Result<URL> {
  const setting = env['PADDOCK_MIRROR'] ?? '';
  if (setting === '' || url.protocol !== 'https:') return ok(url);
  const mirror = URL.canParse(setting) ? new URL(setting) : null;
  if (mirror === null || !isSecure(mirror) || mirror.search !== '') {
    return usageError('PADDOCK_MIRROR must be an https:// URL without a query; http:// is accepted only on loopback');
  }
  if (url.origin === mirror.origin) return ok(url);
  mirror.pathname = `${mirror.pathname.replace(/\/+$/, '')}/${url.host}${url.pathname}`;
  mirror.search = url.search;
  return ok(mirror);
}

async function followRedirects<T>(context: HttpContext, request: HttpRequest<T>, first: URL): Promise<Result<T>> {
  const { env, signal, stallTimeoutMs } = context;
  const { createDispatcher } = await import('./undici.ts');
  let url = first;
  for (let redirects = 0; redirects <= maxRedirects; redirects += 1) {
    const proxy = selectProxy(url, env);
    const route = proxy === null ? {} : { proxyVariable: proxy.variable };
    if (proxy?.url === null) throw new TransferError(invalidProxyMessage, { retry: false, ...route });
    const dispatcher = await createDispatcher(proxy?.url ?? null, stallTimeoutMs);
    // The client does not apply the signal or its own timeouts to every stage of connecting through a proxy.
    const cancel = (): void => void dispatcher.destroy(new TransferError(stallMessage(context), { retry: true }));
    const timer = setTimeout(cancel, stallTimeoutMs);
    signal.addEventListener('abort', cancel);
    try {
      signal.throwIfAborted();
      const offset = request.offset?.() ?? 0;
      const headers = {
        'user-agent': 'paddock',
        'accept-encoding': 'identity',
        ...(offset > 0 ? { range: `bytes=${offset}-` } : {}),
        ...(url.origin === first.origin ? basicAuthorization(first) : {}),
      };
      const response = await dispatcher.request({
        method: 'GET',
        origin: url.origin,
        path: url.pathname + url.search,
        headers,
      });
      clearTimeout(timer);
      // Destroying the dispatcher fails a body that was not read.
      response.body.on('error', () => undefined);
      const status = response.statusCode;
      if (status === 200 || (offset > 0 && [206, 416].includes(status))) return await request.consume(response);
      if (![301, 302, 303, 307, 308].includes(status)) throw statusError(response);
      url = redirectTarget(response, { from: url, first, request });
    } catch (error) {
      const { message, details } = asTransferError(error, context);
      throw new TransferError(message, { ...details, ...route });
    } finally {
      clearTimeout(timer);
      signal.removeEventListener('abort', cancel);
      await dispatcher.destroy();
    }
  }
  throw new TransferError('too many redirects', { retry: false });
}

function redirectTarget(
  { headers: { location } }: HttpResponse,
  { from, first, request }: { readonly from: URL; readonly first: URL; readonly request: HttpRequest<unknown> },
): URL {
  const target = typeof location === 'string' && URL.canParse(location, from.href) ? new URL(location, from) : null;
  if (target === null || !['http:', 'https:'].includes(target.protocol)) {
    throw new TransferError('the server sent an invalid redirect', { retry: false });
  }
  const publisher = new URL(request.url).host;
  if (first.host !== publisher && target.host === publisher) {
    throw new TransferError(`the mirror redirects to the publisher, ${publisher}`, { retry: false });
  }
  if (!request.hasDigest && target.protocol !== 'https:' && !(from.protocol === 'http:' && isLoopback(target))) {
    throw new TransferError(`checksums require HTTPS, but the server redirects to ${displayUrl(target)}`, {
      retry: false,
    });
  }
  return target;
}

function statusError({ statusCode: status, headers }: HttpResponse): TransferError {
  return new TransferError(`the server returned HTTP ${status}`, {
    status,
    retry: isTransient(status),
    retryAfterMs: (Number(headers['retry-after']) || 0) * 1000,
  });
}

function isTransient(status: number): boolean {
  return status >= 500 || status === 408 || status === 429;
}

function asTransferError(error: unknown, context: HttpContext): TransferError {
  if (error instanceof TransferError) return error;
  if (!(error instanceof Error)) throw error;
  // The timeouts of undici's SOCKS client have no code.
  if (!('code' in error) && !error.message.startsWith('SOCKS5 ')) throw error;
  const code = 'code' in error ? String(error.code) : '';
  const status = refusalStatus(error);
  if (status === 407) return new TransferError(`${proxyLoginMessage} (HTTP 407)`, { retry: false, status });
  // Without `status`, because the proxy's 403 or 404 does not mean that the publisher lacks the file.
  if (status !== null) return new TransferError(`the proxy returned HTTP ${status}`, { retry: isTransient(status) });
  if (code.startsWith('UND_ERR_SOCKS5_AUTH')) return new TransferError(proxyLoginMessage, { retry: false });
  if (code.endsWith('_TIMEOUT')) return new TransferError(stallMessage(context), { retry: true });
  if (/CERT|SIGNATURE/.test(code)) {
    return new TransferError(`${error.message}; to trust a private CA, set NODE_EXTRA_CA_CERTS`, { retry: false });
  }
  return new TransferError(`the connection failed (${error.message.trim() || code})`, { retry: code !== 'ENOTFOUND' });
}

function stallMessage({ stallTimeoutMs }: HttpContext): string {
  return `timed out after ${stallTimeoutMs / 1000} s without data`;
}

function basicAuthorization({ username, password }: URL): { readonly authorization?: string } {
  if (username === '' && password === '') return {};
  return { authorization: `Basic ${Buffer.from(unescape(`${username}:${password}`)).toString('base64')}` };
}

function isSecure(url: URL): boolean {
  return url.protocol === 'https:' || (url.protocol === 'http:' && isLoopback(url));
}
