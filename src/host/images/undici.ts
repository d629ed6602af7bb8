// Wraps the HTTP client, which is bundled separately and loaded only for downloads.
import { setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';
import { Agent, type Dispatcher, ProxyAgent } from 'undici';

export type { Dispatcher };

/**
 * Node abandons each address of a server, except the last, after this time. Its default of 250 ms is shorter than the
 * round trip to a distant server.
 */
const addressAttemptTimeoutMs = 3000;

/** The only use of undici. The build puts this module into dist/http.mjs, which is loaded on the first call. */
export function createDispatcher(proxy: URL | null, timeoutMs: number): Promise<Dispatcher> {
  // Unlike the client's own option, the default of the process also applies to connections to a proxy.
  setDefaultAutoSelectFamilyAttemptTimeout(addressAttemptTimeoutMs);
  const options = { connectTimeout: timeoutMs, headersTimeout: timeoutMs, bodyTimeout: timeoutMs };
  if (proxy === null) return Promise.resolve(new Agent(options));
  // The client decodes the credentials in the URL of an HTTP proxy, but not those of a SOCKS proxy.
  const credentials = { username: decodeURIComponent(proxy.username), password: decodeURIComponent(proxy.password) };
  return Promise.resolve(new ProxyAgent({ ...options, ...credentials, uri: proxy.href, proxyTunnel: false }));
}
