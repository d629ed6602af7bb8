import { describe, expect, it } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { selectProxy } from '../../../../src/host/images/proxy.ts';
import { startProxy } from '../../../fakes/proxies.ts';
import { hex, openFixture, useSecureMirror } from './fixture.ts';

describe('the choice of a proxy', () => {
  const choose = (url, env) => {
    const choice = selectProxy(new URL(url), env);
    return choice && [choice.variable, choice.url?.href ?? null];
  };

  it.each([
    ['https', {}, null],
    ['https', { HTTPS_PROXY: 'a:1', ALL_PROXY: 'ftp://b', HTTP_PROXY: '://' }, ['HTTPS_PROXY', 'http://a:1/']],
    ['https', { https_proxy: 'https://a', HTTPS_PROXY: 'b' }, ['https_proxy', 'https://a/']],
    ['https', { https_proxy: '', ALL_PROXY: 'socks5h://a:1', HTTP_PROXY: 'b' }, ['ALL_PROXY', 'socks5://a:1']],
    ['https', { HTTP_PROXY: 'a' }, ['HTTP_PROXY', 'http://a/']],
    ['http', { HTTP_PROXY: 'a', ALL_PROXY: 'ftp://b' }, ['HTTP_PROXY', 'http://a/']],
    ['http', { HTTPS_PROXY: 'ftp://a' }, null],
    ['https', { ALL_PROXY: 'ftp://a', NO_PROXY: 'mirror.invalid' }, null],
    ['https', { ALL_PROXY: 'socks4://a' }, ['ALL_PROXY', null]],
    ['https', { ALL_PROXY: 'socks5://' }, ['ALL_PROXY', null]],
    ['https', { ALL_PROXY: 'http://user:100%@a' }, ['ALL_PROXY', null]],
  ])('for %s with %j is %j', (scheme, env, expected) => {
    expect(choose(`${scheme}://mirror.invalid/`, env)).toEqual(expected);
  });

  it.each([
    ['*', true],
    ['other, Mirror.Invalid', true],
    ['.invalid', true],
    ['*.mirror.invalid', true],
    ['mirror.invalid:443', true],
    ['mirror.invalid:80', false],
    ['ror.invalid', false],
    ['sub.mirror.invalid,,', false],
  ])('with NO_PROXY=%s is direct: %s', (list, isDirect) => {
    expect(choose('https://mirror.invalid/', { ALL_PROXY: 'a', no_proxy: list }) === null).toBe(isDirect);
  });
});

describe('a download through a proxy', () => {
  async function behindProxy(kind) {
    const f = await openFixture();
    const mirror = await useSecureMirror(f);
    return { f, proxy: await startProxy(kind, { targetPort: mirror.port, login: 'user:p@ss' }) };
  }

  it.each([
    ['http', 'http'],
    ['socks5', 'socks'],
    ['socks5h', 'socks'],
  ])('logs in to %s://, lets it resolve names and ignores unused variables', async (scheme, kind) => {
    const { f, proxy } = await behindProxy(kind);
    Object.assign(f.env, { ALL_PROXY: `${scheme}://user:p%40ss@${proxy.address}`, HTTP_PROXY: 'ftp://unused' });
    const pulled = await f.run(['image', 'pull', 'u24', '--arch', 'amd64']);
    expect(pulled.exitCode, pulled.stderr).toBe(0);
    expect(proxy.requests).toEqual(Array(2).fill('mirror.invalid:443'));
  });

  it.each([
    ['no credentials', 'http', 'http://', 407],
    ['wrong credentials', 'http', 'http://user:secret@', 407],
    ['wrong SOCKS credentials', 'socks', 'socks5h://user:secret@', null],
    ['an unsupported scheme', 'http', 'ftp://user:secret@', null],
  ])('fails at once with %s and names the variable', async (_, kind, prefix, httpStatus) => {
    const { f, proxy } = await behindProxy(kind);
    f.env.https_proxy = prefix + proxy.address;
    const { failures } = await f.pull();
    expect(failures).toMatchObject([
      { reason: 'download_failed', httpStatus, attempts: 1, proxyVariable: 'https_proxy' },
    ]);
    expect(describeFailure(failures[0]).message).toContain('https_proxy');
    expect(JSON.stringify(failures)).not.toContain('secret');
  });

  it('does not retry HTTP 407 for a plain HTTP URL', async () => {
    const { f, proxy } = await behindProxy('http');
    f.env.HTTP_PROXY = proxy.address;
    const image = { url: 'http://mirror.invalid/a', checksum: `sha256:${hex(f.bytes)}`, name: 'a', arch: 'amd64' };
    expect((await f.store.importUrl({ ...f.request, ...image })).failures).toMatchObject([
      { reason: 'download_failed', httpStatus: 407, proxyVariable: 'HTTP_PROXY' },
    ]);
    expect(proxy.requests).toEqual(['mirror.invalid']);
  });

  it.each([
    [403, 1],
    [503, 4],
  ])('treats a tunnel that is refused with %i as a fault of the proxy', async (status, attempts) => {
    const { f, proxy } = await behindProxy('http');
    proxy.server
      .removeAllListeners('connect')
      .on('connect', (_, socket) => socket.end(`HTTP/1.1 ${status} No\r\n\r\n`));
    f.env.ALL_PROXY = proxy.address;
    expect((await f.pull()).failures).toMatchObject([
      { reason: 'download_failed', httpStatus: null, attempts, proxyVariable: 'ALL_PROXY' },
    ]);
  });
});
