import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished } from 'vitest';
import { createClock } from '../../../../src/host/system/clock-ids.ts';
import { createImageStore } from '../../../../src/host/images/store.ts';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { inspectImage } from '../../../../src/backends/qemu/storage/volumes.ts';
import { startMirror } from '../../../fakes/image-mirror.ts';
import { buildCommand } from '../../../lab/build-command.ts';

const root = join(import.meta.dirname, '../../../..');

export const hex = (bytes, algorithm = 'sha256') => createHash(algorithm).update(bytes).digest('hex');

/** An empty cache, and a mirror that serves a small image as u24. Retries of `store` do not wait. */
export async function openFixture({ stallTimeoutMs = 30_000, programs = createPrograms() } = {}) {
  buildCommand();
  const directory = mkdtempSync(join(tmpdir(), 'paddock-pull-'));
  const mirror = await startMirror();
  onTestFinished(async () => {
    await mirror.close();
    rmSync(directory, { recursive: true });
  });
  const qcow2 = (size, ...options) => {
    execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', ...options, join(directory, 'made.qcow2'), size]);
    return readFileSync(join(directory, 'made.qcow2'));
  };
  const bytes = qcow2('8M');
  const path = await mirror.publish('u24', bytes);
  const cache = join(directory, 'cache');
  const images = join(cache, 'images');
  const env = { PATH: process.env['PATH'], HOME: directory, PADDOCK_CACHE: cache, PADDOCK_MIRROR: mirror.url };
  const clock = createClock();
  const delays = [];
  const store = createImageStore({
    folder: cache,
    recipes: join(directory, 'recipes'),
    hostArch: 'amd64',
    env,
    stallTimeoutMs,
    programs,
    clock: {
      ...clock,
      sleep: (ms, signal) => {
        delays.push(ms);
        return clock.sleep(ms / 100, signal);
      },
    },
    processes: createProcesses(),
    inspect: (file) => inspectImage(file, { programs, searchPath: env.PATH, platform: 'linux', arch: 'amd64' }),
  });
  const request = { signal: new AbortController().signal, onLine() {}, onProgress() {} };
  const pull = (selector = 'u24', { arch = 'amd64', ...more } = {}) =>
    store.ensure(selector, arch, { ...request, ...more });
  const partials = () =>
    (existsSync(images) ? readdirSync(images) : [])
      .filter((name) => name.startsWith('.'))
      .map((name) => join(images, name));
  return {
    folder: directory,
    cache,
    mirror,
    env,
    store,
    request,
    delays,
    bytes,
    path,
    qcow2,
    pull,
    partials,
    ranges: () => mirror.requests.filter((each) => each.path === path).map((each) => each.range),
    /** A handler that sends the first 1000 bytes and then nothing. */
    stall: (_, response) => response.writeHead(200, { 'content-length': bytes.length }).write(bytes.subarray(0, 1000)),
    /** Runs the built command, optionally under a wrapper command. */
    run(args, { under = [] } = {}) {
      const [program, ...rest] = [...under, process.execPath, join(root, 'dist/paddock.cjs'), ...args];
      return execa(program, rest, { env, extendEnv: false, cwd: directory, reject: false });
    },
    async expectPulled(expected = bytes, selector = 'u24', arch = 'amd64') {
      const pulled = await pull(selector, { arch });
      expect(pulled.failures).toBeUndefined();
      const boot = selector.startsWith('cs') && arch === 'amd64' ? 'bios' : 'uefi';
      expect(pulled.value).toMatchObject({ digest: `sha256:${hex(expected)}`, boot, arch });
      expect(hex(readFileSync(pulled.value.file))).toBe(hex(expected));
      expect(partials()).toEqual([]);
      return pulled.value;
    },
  };
}

/** Makes the fixture use an HTTPS mirror named mirror.invalid. Only the built command trusts its certificate. */
export async function useSecureMirror(f) {
  const [key, cert] = ['key.pem', 'cert.pem'].map((name) => join(f.folder, name));
  const options = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=mirror.invalid'.split(' ');
  execFileSync('openssl', [...options, '-keyout', key, '-out', cert], { stdio: 'ignore' });
  const secure = await startMirror({ tls: { key: readFileSync(key), cert: readFileSync(cert) } });
  onTestFinished(secure.close);
  await secure.publish('u24', f.bytes);
  Object.assign(f.env, { PADDOCK_MIRROR: 'https://mirror.invalid/', NODE_EXTRA_CA_CERTS: cert });
  return { ...secure, port: secure.server.address().port };
}
