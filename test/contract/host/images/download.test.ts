import { spawnSync } from 'node:child_process';
import { appendFileSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { startMirror } from '../../../fakes/image-mirror.ts';
import { startProxy } from '../../../fakes/proxies.ts';
import { releaseTest, sampleRows } from '../../../setup/tiers.ts';
import { hex, openFixture, useSecureMirror } from './fixture.ts';

const status =
  (code, headers = {}) =>
  (_, response) =>
    response.writeHead(code, headers).end();
const body = (content) => (_, response) => response.end(content);
const pullArgs = ['image', 'pull', 'u24', '--arch', 'amd64'];
const untilStalled = (f) => expect.poll(() => f.partials().map((file) => statSync(file).size)).toEqual([1000]);

/** Leaves a partial download of 1000 bytes. */
async function interrupt(f) {
  const controller = new AbortController();
  f.mirror.script(f.path, f.stall);
  const pulling = f.pull('u24', { signal: controller.signal });
  await untilStalled(f);
  controller.abort();
  expect((await pulling).failures).toMatchObject([{ reason: 'interrupted' }]);
  f.mirror.requests.length = 0;
}

describe('resuming', () => {
  it('continues after the process was killed', async () => {
    const f = await openFixture();
    f.mirror.script(f.path, f.stall);
    const child = f.run(pullArgs);
    await untilStalled(f);
    child.kill('SIGKILL');
    await child;
    await f.expectPulled();
    expect(f.ranges()).toEqual([undefined, 'bytes=1000-']);
  });

  it.each(
    sampleRows(3, [
      ['a server without ranges', (f) => f.mirror.script(f.path, body(f.bytes)), ['bytes=1000-']],
      ['416', (f) => f.mirror.script(f.path, status(416)), ['bytes=1000-', undefined]],
      [
        'a wrong range',
        (f) => f.mirror.script(f.path, status(206, { 'content-range': 'bytes 5000-5999/6000' })),
        ['bytes=1000-', undefined],
      ],
      ['a damaged partial file', (f) => writeFileSync(f.partials()[0], 'junk'), ['bytes=4-', undefined]],
      ['a complete partial file', (f) => appendFileSync(f.partials()[0], f.bytes.subarray(1000)), [expect.any(String)]],
    ]),
  )('handles %s', async (_, arrange, ranges) => {
    const f = await openFixture();
    await interrupt(f);
    arrange(f);
    await f.expectPulled();
    expect(f.ranges()).toEqual(ranges);
  });

  it('discards the partial file of a replaced build', async () => {
    const f = await openFixture();
    await interrupt(f);
    const newer = f.qcow2('9M');
    await f.mirror.publish('u24', newer);
    await f.expectPulled(newer);
    expect(f.ranges()).toEqual([undefined]);
  });

  it('lets prune delete an abandoned download', async () => {
    const f = await openFixture();
    await interrupt(f);
    expect((await f.store.prune({})).value.deleted).toMatchObject([{ bytes: 1000, digest: null }]);
    expect(f.partials()).toEqual([]);
  });

  releaseTest('continues after stalls and a dropped connection', async () => {
    const f = await openFixture({ stallTimeoutMs: 1500 });
    f.mirror.script(
      f.path,
      () => undefined,
      f.stall,
      (request) => request.socket.destroy(),
    );
    await f.expectPulled();
    expect(f.ranges()).toEqual([undefined, undefined, 'bytes=1000-', 'bytes=1000-']);
  });
});

describe('a faulty server', () => {
  it.each(
    sampleRows(3, [
      ['404', status(404), { reason: 'download_failed', httpStatus: 404, attempts: 1 }],
      ['503', status(503), { reason: 'download_failed', httpStatus: 503, attempts: 4 }],
      [
        'an HTML page',
        body('<!DOCTYPE html><p>Log in'),
        { reason: 'download_failed', problem: expect.stringContaining('HTML') },
      ],
      ['a wrong digest', body('other bytes'), { reason: 'checksum_mismatch' }],
      ['a redirect loop', status(302, { location: '#' }), { reason: 'download_failed', attempts: 1 }],
      [
        'an image larger than the disk',
        (_, response) => response.writeHead(200, { 'content-length': 2 ** 52 }).write('x'),
        { reason: 'disk_space_short' },
      ],
    ]),
  )('reports %s and succeeds on the next run', async (_, handler, expected) => {
    const f = await openFixture();
    f.mirror.script(f.path, ...Array(20).fill(handler));
    expect((await f.pull()).failures).toMatchObject([expected]);
    expect((await f.store.list()).value.images).toEqual([]);
    expect(f.partials()).toEqual([]);
    f.mirror.script(f.path);
    await f.expectPulled();
  });

  it('retries with backoff and a bounded Retry-After, then follows a redirect', async () => {
    const f = await openFixture();
    f.mirror.files.set('/elsewhere', f.bytes);
    f.mirror.script(
      f.path,
      status(503),
      status(502),
      status(429, { 'retry-after': '9999' }),
      status(302, { location: '/elsewhere' }),
    );
    await f.expectPulled();
    expect(f.delays).toEqual([1000, 2000, 30_000]);
  });

  it('reports an HTML page in place of the checksum file', async () => {
    const f = await openFixture();
    f.mirror.files.set(`${dirname(f.path)}/SHA256SUMS`, '<html>Log in</html>');
    expect((await f.pull()).failures).toMatchObject([{ reason: 'image_not_published' }]);
    expect(f.ranges()).toEqual([]);
  });

  it('takes the new image when it is replaced after the checksum was read', async () => {
    const f = await openFixture();
    const newer = f.qcow2('9M');
    f.mirror.script(f.path, async (request, response) => {
      await f.mirror.publish('u24', newer);
      f.mirror.serve(request, response);
    });
    await f.expectPulled(newer);
  });

  it.each(
    sampleRows(3, [
      ['a raw file', () => Buffer.alloc(4096)],
      ['a backing file', (f) => f.qcow2('8M', '-u', '-F', 'raw', '-b', join(f.folder, 'other'))],
      ['a broken header', (f) => f.bytes.subarray(0, 20)],
      ['a truncated image', (f) => f.qcow2('8M', '-o', 'preallocation=metadata').subarray(0, 2 ** 20)],
    ]),
  )('refuses %s although the checksum matches', async (_, make) => {
    const f = await openFixture();
    await f.mirror.publish('u24', make(f));
    expect((await f.pull()).failures).toMatchObject([{ reason: 'image_refused', file: f.mirror.url + f.path }]);
    expect(f.partials()).toEqual([]);
  });
});

describe('the host', () => {
  releaseTest('downloads once for two processes, and prune leaves the running download alone', async () => {
    const f = await openFixture();
    let finish;
    f.mirror.script(f.path, (request, response) => {
      f.stall(request, response);
      finish = () => response.end(f.bytes.subarray(1000));
    });
    const child = f.run(pullArgs);
    await untilStalled(f);
    expect((await f.store.prune({ all: true, force: true })).value.deleted).toEqual([]);
    expect((await f.pull('noble', { onLine: () => finish() })).ok).toBe(true);
    expect((await child).exitCode).toBe(0);
    await f.expectPulled();
    expect(f.ranges()).toHaveLength(1);
  });

  it('downloads once for pulls that start together', async () => {
    const f = await openFixture();
    expect(await Promise.all([f.pull(), f.pull(), f.pull()])).toMatchObject(Array(3).fill({ ok: true }));
    expect(f.ranges()).toHaveLength(1);
  });

  releaseTest(
    'reports a disk that fills up during the download, and resumes later',
    { tags: ['optional'] },
    async ({ skip }) => {
      skip(spawnSync('unshare', ['-rm', 'true']).status !== 0, 'needs a mount namespace');
      const f = await openFixture();
      mkdirSync(f.cache);
      let finish;
      f.mirror.script(f.path, (request, response) => {
        f.stall(request, response);
        finish = () => response.end(f.bytes.subarray(1000));
      });
      const script = `mount -t tmpfs -o size=70m none cache || exit
      "$@" --json >first.json &
      while kill -0 $! && ! test -s cache/images/.partial-*; do sleep 0.1; done
      head -c 71M /dev/zero >cache/filler; echo full; wait; rm cache/filler; "$@"`;
      const child = f.run(pullArgs, { under: ['unshare', '-rm', 'sh', '-c', script, 'sh'] });
      child.stdout.once('data', () => finish());
      expect((await child).exitCode).toBe(0);
      expect(readFileSync(join(f.folder, 'first.json'), 'utf8')).toContain('"disk_full"');
      expect(f.ranges()).toEqual([undefined, expect.stringMatching(/^bytes=\d{4,}-$/)]);
    },
  );
});

describe('mirrors and proxies', () => {
  /** An HTTPS mirror that only the proxy can reach. */
  async function behindProxy(f) {
    const secure = await useSecureMirror(f);
    const proxy = await startProxy('http', { targetPort: secure.port });
    f.env.https_proxy = `http://${proxy.address}`;
    return { secure, tunnels: proxy.requests };
  }

  releaseTest('tunnels through the proxy, and lets only the image be redirected to HTTP', async () => {
    const f = await openFixture();
    const { secure, tunnels } = await behindProxy(f);
    for (const path of secure.files.keys()) secure.script(path, status(302, { location: f.mirror.url + path }));
    expect(await f.run(pullArgs)).toMatchObject({ exitCode: 1, stderr: expect.stringContaining('HTTPS') });
    expect((await f.run(pullArgs)).exitCode).toBe(0);
    expect(tunnels).toEqual(Array(3).fill('mirror.invalid:443'));
    expect(f.mirror.requests.map(({ path }) => path)).toEqual([f.path]);
  });

  it('refuses an untrusted certificate', async () => {
    const f = await openFixture();
    const { secure } = await behindProxy(f);
    expect((await f.pull()).failures).toMatchObject([{ reason: 'download_failed', attempts: 1 }]);
    expect(secure.requests).toEqual([]);
  });

  it.each(['http://mirror.invalid', 'mirror.invalid', 'file:///mirror'])('refuses the mirror %s', async (url) => {
    const f = await openFixture();
    Object.assign(f.env, { PADDOCK_MIRROR: url, ALL_PROXY: f.mirror.url });
    expect((await f.pull()).failures).toMatchObject([{ reason: 'usage_error' }]);
    expect(f.mirror.requests).toEqual([]);
  });

  it('does not follow a mirror back to the publisher', async () => {
    const f = await openFixture();
    const publisher = await startMirror();
    onTestFinished(publisher.close);
    const { host } = new URL(publisher.url);
    f.mirror.script(`/${host}/a.qcow2`, status(302, { location: `${publisher.url}/a.qcow2` }));
    const image = { url: `https://${host}/a.qcow2`, checksum: `sha256:${hex(f.bytes)}`, name: 'a', arch: 'amd64' };
    expect((await f.store.importUrl({ ...f.request, ...image })).failures).toMatchObject([
      { reason: 'download_failed', httpStatus: null },
    ]);
    expect(publisher.requests).toEqual([]);
  });

  it('sends credentials to the mirror and keeps them out of errors', async () => {
    const f = await openFixture();
    f.env.PADDOCK_MIRROR = `${f.mirror.url.replace('//', '//user:secret@')}/prefix/`;
    expect((await f.pull()).failures).toMatchObject([{ url: `${f.mirror.url}/prefix${dirname(f.path)}/SHA256SUMS` }]);
    expect(f.mirror.requests).toMatchObject([{ authorization: `Basic ${btoa('user:secret')}` }]);
  });
});
