// Selects the proxy for a download from the environment, and recognizes a proxy's refusal.

type Environment = { readonly [name: string]: string | undefined };

export interface ProxyChoice {
  /** The variable that names the proxy, spelled as in the environment. */
  readonly variable: string;
  /** Null if the variable's value is not a valid proxy URL. */
  readonly url: URL | null;
}

/** Returns null for a direct connection. Only the variable that applies to `target` is parsed. */
export function selectProxy(target: URL, env: Environment): ProxyChoice | null {
  if (isLoopback(target) || isExempt(target, findVariable(env, ['NO_PROXY'])?.value ?? '')) return null;
  const names = target.protocol === 'https:' ? ['HTTPS_PROXY', 'ALL_PROXY', 'HTTP_PROXY'] : ['HTTP_PROXY', 'ALL_PROXY'];
  const found = findVariable(env, names);
  return found === null ? null : { variable: found.name, url: parseProxyUrl(found.value) };
}

export function isLoopback({ hostname }: URL): boolean {
  return /^(localhost|\[::1\]|127(\.\d+){3})$/.test(hostname);
}

/** The HTTP status with which a proxy refused a request. undici reports it only in the error's message. */
export function refusalStatus({ message }: Error): number | null {
  const status = /^Proxy (?:response|Authentication Required) \((\d{3})\)/.exec(message)?.[1];
  return status === undefined ? null : Number(status);
}

/** Finds the first variable that is set. The lower-case spelling takes precedence. */
function findVariable(env: Environment, names: readonly string[]): { name: string; value: string } | null {
  for (const name of names.flatMap((each) => [each.toLowerCase(), each])) {
    const value = env[name] ?? '';
    if (value !== '') return { name, value };
  }
  return null;
}

/**
 * An entry of NO_PROXY matches a host and its subdomains, on every port unless it names one. undici's own agent does not
 * tell which variable it has used, and proxy-from-env reads only the environment of this process.
 */
function isExempt({ hostname, port, protocol }: URL, noProxy: string): boolean {
  if (noProxy === '*') return true;
  const targetPort = port || (protocol === 'https:' ? '443' : '80');
  return noProxy.split(/[,\s]/).some((entry) => {
    const suffix = `.${entry.toLowerCase().replace(/^\*?\./, '')}`;
    return entry !== '' && [`.${hostname}`, `.${hostname}:${targetPort}`].some((name) => name.endsWith(suffix));
  });
}

function parseProxyUrl(value: string): URL | null {
  // The client always lets a SOCKS proxy resolve names, which is what curl calls socks5h.
  const text = value.includes('://') ? value.replace(/^socks5h:/i, 'socks5:') : `http://${value}`;
  if (!/^(https?|socks5?):/i.test(text)) return null;
  try {
    const url = new URL(text);
    // Throws if the credentials contain a percent sign that is not escaped.
    decodeURIComponent(`${url.username}:${url.password}`);
    return url.hostname === '' ? null : url;
  } catch {
    return null;
  }
}
