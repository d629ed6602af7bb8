import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { createClock } from '../../../../src/host/system/clock-ids.ts';
import { createImageStore } from '../../../../src/host/images/store.ts';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { encodeProcessIdentity } from '../../../../src/host/system/process-identity.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import type { ImageStore } from '../../../../src/ports/images.ts';
import type { StoredImage } from '../../../../src/core/image/records.ts';
import { inspectImage } from '../../../../src/backends/qemu/storage/volumes.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { needs } from '../../../setup/needs.ts';
import { releaseTest } from '../../../setup/tiers.ts';
import { reasonsOf, valueOf } from '../../../unit/engine/lab.ts';

const present = spawnSync('qemu-img', ['--version']).status === 0;

const programs = createPrograms();
const processes = createProcesses();
const signal = new AbortController().signal;

let directory = '';
let store: ImageStore;

beforeEach(() => {
  directory = temporaryDirectory('paddock images, "ü" ');
  mkdirSync(join(directory, 'recipes/tiny'), { recursive: true });
  writeFileSync(join(directory, 'recipes/tiny/recipe.json'), '{ "summary": "x", "boot": "bios" }');
  recipe('echo making; qemu-img create -q -f qcow2 "$1" 8M');
  store = createImageStore({
    folder: join(directory, 'cache'),
    recipes: join(directory, 'recipes'),
    env: process.env,
    hostArch: 'amd64',
    programs,
    clock: createClock(),
    processes,
    inspect: (file) =>
      inspectImage(file, {
        programs,
        searchPath: process.env['PATH'] ?? '',
        platform: 'linux',
        arch: 'amd64',
      } as Parameters<typeof inspectImage>[1]),
  });
});

function recipe(script: string): void {
  writeFileSync(join(directory, 'recipes/tiny/build.sh'), script);
}

function qcow2(name: string, ...args: readonly string[]): string {
  const file = join(directory, name);
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', ...args, name, '16M'], { cwd: directory });
  return file;
}

/** Retries because qemu-img benchmarks key derivation and fails if the CPU clock did not advance. */
function encrypted(name: string): string {
  const secret = [
    '--object',
    'secret,id=s,data=x',
    '-o',
    'encrypt.format=luks,encrypt.key-secret=s,encrypt.iter-time=10',
  ];
  for (let tries = 1; ; tries += 1) {
    try {
      return qcow2(name, ...secret);
    } catch (error) {
      if (tries === 20 || !String(error).includes('accurate CPU usage')) throw error;
    }
  }
}

const importing = (file: string, name = 'one') =>
  store.importFile({ file, name, arch: 'amd64', boot: 'both', signal, onLine() {}, onProgress() {} });
const building = (options: { readonly force?: boolean; readonly onLine?: (line: string) => void } = {}) =>
  store.build('tiny', { onLine: () => undefined, signal, force: false, ...options });
const images = (): readonly string[] => readdirSync(join(directory, 'cache/images')).toSorted();

describe('the image store', needs('qemu-img', present), () => {
  it('reads a missing cache as empty without creating it', async () => {
    expect(await store.list()).toEqual({ ok: true, value: { images: [], damagedRecords: [], templates: [] } });
    expect(reasonsOf(await store.resolve('local-none', 'amd64'))).toEqual(['image_unknown']);
    expect(() => statSync(join(directory, 'cache'))).toThrow();
  });

  it('imports a qcow2 image read-only, and finds it again', async () => {
    const image = valueOf(await importing(qcow2('source.qcow2')));
    expect(image).toMatchObject({ alias: 'local-one', virtualSizeBytes: 16 * 1024 * 1024, boot: 'both' });
    expect(statSync(image.file).mode & 0o777).toBe(0o444);
    expect(image.digest).toBe(
      `sha256:${execFileSync('sha256sum', ['-b', image.file], { encoding: 'utf8' }).replace(/^\\/, '').slice(0, 64)}`,
    );
    expect(await store.resolve('local-one', 'amd64')).toEqual({ ok: true, value: image });
    expect(valueOf(await store.list()).images).toEqual([{ ...image, problem: null }]);
    expect(reasonsOf(await store.resolve('local-one', 'arm64'))).toEqual(['image_unknown']);
  });

  it('refuses a truncated qcow2 image', async () => {
    const file = qcow2('truncated.qcow2', '-o', 'preallocation=full');
    writeFileSync(file, readFileSync(file).subarray(0, 2 ** 20));
    expect(await importing(file)).toMatchObject({ ok: false, failures: [{ reason: 'image_refused', file }] });
  });

  it('converts a raw image to qcow2', async () => {
    const raw = join(directory, 'disk.img');
    const bytes = Buffer.alloc(1024 * 1024, 7);
    writeFileSync(raw, bytes);
    expect(reasonsOf(await importing(raw))).toEqual(['image_refused']);
    expect(reasonsOf(await importing('/etc/passwd'))).toEqual(['image_refused']);
    bytes.set([0x55, 0xaa], 510);
    writeFileSync(raw, bytes);
    const image = valueOf(await importing(raw));
    expect(
      JSON.parse(execFileSync('qemu-img', ['info', '--output=json', image.file], { encoding: 'utf8' })),
    ).toMatchObject({
      format: 'qcow2',
      'virtual-size': 1024 * 1024,
    });
  });

  it('accepts a repeated import and refuses different content under the same name', async () => {
    const source = qcow2('source.qcow2');
    const image = valueOf(await importing(source));
    expect(await importing(source)).toEqual({ ok: true, value: image });
    expect(reasonsOf(await importing(qcow2('other.qcow2', '-o', 'cluster_size=4096')))).toEqual(['image_exists']);
    expect(valueOf(await store.list()).images).toEqual([{ ...image, problem: null }]);
  });

  releaseTest('refuses images with external references, non-disks and unreadable files without leftovers', async () => {
    const base = qcow2('base.qcow2');
    const text = join(directory, 'vm.vmdk');
    writeFileSync(text, `KDMV${'x'.repeat(1000)}`);
    const refused = [
      await importing(qcow2('overlay.qcow2', '-b', base, '-F', 'qcow2')),
      await importing(qcow2('split.qcow2', '-o', 'data_file=data.raw')),
      await importing(encrypted('secret.qcow2')),
      await importing(text),
      await importing(directory),
    ];
    expect(refused.map(reasonsOf)).toEqual(Array.from(refused, () => ['image_refused']));
    expect(reasonsOf(await importing(join(directory, 'absent.qcow2')))).toEqual(['image_refused']);
    expect(reasonsOf(await importing(base, '../escape'))).toEqual(['image_name_wrong']);
    expect(images()).toEqual([]);
  });

  it('detects a changed file and trusts the cached digest of an unchanged file', async () => {
    const image = valueOf(await importing(qcow2('source.qcow2')));
    expect(await store.verify(image)).toEqual({ ok: true, value: undefined });
    const memo = images().find((name) => name.endsWith('.verified.json'));
    expect(memo).toBeDefined();
    damage(image);
    expect(reasonsOf(await store.verify(image))).toEqual(['image_damaged']);
    rmSync(image.file);
    expect(reasonsOf(await store.verify(image))).toEqual(['image_damaged']);
  });

  it('detects a change that preserves size and modification time', async () => {
    const image = valueOf(await importing(qcow2('source.qcow2')));
    await store.verify(image);
    const { atime, mtime } = statSync(image.file);
    damage(image);
    utimesSync(image.file, atime, mtime);
    expect(reasonsOf(await store.verify(image))).toEqual(['image_damaged']);
  });

  it('repairs a damaged image on reimport', async () => {
    const source = qcow2('source.qcow2');
    const image = valueOf(await importing(source));
    damage(image);
    await importing(source);
    expect(await store.verify(image)).toEqual({ ok: true, value: undefined });
  });

  it('reports the closest image name, an available recipe or an unsupported request', async () => {
    await importing(qcow2('source.qcow2'), 'debian-12');
    expect(await store.resolve('local-debain-12', 'amd64')).toMatchObject({
      failures: [{ reason: 'image_unknown', nearest: 'local-debian-12' }],
    });
    expect(await store.resolve('local-tiny', 'amd64')).toMatchObject({
      failures: [{ reason: 'image_absent', recipe: 'tiny' }],
    });
    expect(await store.resolve('u24:stable', 'amd64')).toMatchObject({ failures: [{ reason: 'image_not_local' }] });
  });

  it('concurrent imports under one name produce one image', async () => {
    const source = qcow2('source.qcow2');
    const imported = await Promise.all(Array.from({ length: 5 }, () => importing(source)));
    expect(imported.map(reasonsOf).flat()).toEqual([]);
    expect(valueOf(await store.list()).images).toHaveLength(1);
    expect(images().filter((name) => name.startsWith('.'))).toEqual([]);
  });

  it('builds a recipe once, and again when it is forced or has changed', async () => {
    const lines: string[] = [];
    const first = valueOf(await building({ onLine: (line) => lines.push(line) }));
    expect(first).toMatchObject({ alias: 'local-tiny', boot: 'bios', arch: 'amd64' });
    expect(lines).toEqual(['making']);
    const again: string[] = [];
    expect(valueOf(await building({ onLine: (line) => again.push(line) }))).toEqual(first);
    expect(again).toEqual([]);
    recipe('echo changed; qemu-img create -q -f qcow2 "$1" 9M');
    const second = valueOf(await building());
    expect(second.virtualSizeBytes).toBe(9 * 1024 * 1024);
    // The first build may still back a disk.
    expect(readFileSync(first.file).length).toBeGreaterThan(0);
    const forced: string[] = [];
    await building({ force: true, onLine: (line) => forced.push(line) });
    expect(forced).toEqual(['changed']);
  });

  releaseTest('builds one image per architecture, and names a foreign architecture in its advice', async () => {
    const description = { summary: 'x', boot: 'both', architectures: ['amd64', 'arm64'] };
    writeFileSync(join(directory, 'recipes/tiny/recipe.json'), JSON.stringify(description));
    recipe('case $3 in amd64) size=8M ;; arm64) size=9M ;; esac; qemu-img create -q -f qcow2 "$1" $size');
    const advice = (result) => describeFailure(result.failures[0]).next[0].join(' ');
    const native = valueOf(await building());
    expect(advice(await store.resolve('local-tiny', 'arm64'))).toBe('image build tiny --arch arm64');
    const foreign = valueOf(await store.ensure('local-tiny', 'arm64', { signal, onLine() {}, onProgress() {} }));
    expect(foreign).toMatchObject({ arch: 'arm64', boot: 'uefi', virtualSizeBytes: 9 * 1024 * 1024 });
    expect(valueOf(await store.resolve('local-tiny', 'amd64'))).toEqual(native);
    for (const { file } of [native, foreign]) rmSync(file);
    expect(advice(await store.verify(native))).toBe('image build tiny --force');
    expect(advice(await store.verify(foreign))).toBe('image build tiny --arch arm64 --force');
  });

  it('refuses an architecture that the recipe does not support', async () => {
    expect(reasonsOf(await building({ arch: 'arm64' }))).toEqual(['recipe_needs']);
    expect(reasonsOf(await store.availability('local-tiny', 'arm64'))).toEqual(['recipe_needs']);
  });

  it('reports the missing tools and errors of a recipe', async () => {
    recipe('echo "missing host tools: mtools" >&2; exit 3');
    expect(await building()).toMatchObject({
      failures: [{ reason: 'recipe_needs', detail: 'missing host tools: mtools', lacksTools: true }],
    });
    recipe('echo broken >&2; exit 1');
    expect(await building()).toMatchObject({
      failures: [{ reason: 'recipe_failed', command: { exitStatus: 1, stderr: 'broken' } }],
    });
    expect(await store.build('tni', { onLine: () => undefined, signal, force: false })).toMatchObject({
      failures: [{ reason: 'recipe_unknown', known: ['tiny'] }],
    });
    expect(images()).toEqual([]);
  });

  it('registers nothing when a build is aborted', async () => {
    recipe('qemu-img create -q -f qcow2 "$1" 8M; echo ready; sleep 600');
    const stop = new AbortController();
    const built = await store.build('tiny', {
      onLine: () => {
        stop.abort();
      },
      signal: stop.signal,
      force: false,
    });
    expect(reasonsOf(built)).toEqual(['interrupted']);
    expect(images()).toEqual([]);
  });

  it('cleans up after a killed build but never a build that may still be running', async () => {
    const image = valueOf(await importing(qcow2('source.qcow2')));
    const self = processes.self();
    const boot = '11111111-2222-4333-8444-555555555555';
    const owners = { self, gone: { ...self, startTime: '1' }, elsewhere: { ...self, machineId: 'ab', bootId: boot } };
    const [own, gone, elsewhere] = Object.values(owners).map((owner) => `.incoming-${encodeProcessIdentity(owner)}-0a`);
    const old = [own, elsewhere, '.incoming-nobody'].map((name) => name ?? '');
    for (const name of [...old, gone ?? '']) cpSync(image.file, join(directory, 'cache/images', name, 'x.qcow2'));
    for (const name of old) utimesSync(join(directory, 'cache/images', name), new Date(0), new Date(0));
    await building();
    expect(images().filter((name) => name.startsWith('.'))).toEqual(old.toSorted());
  });

  it('reports an unreadable record', async () => {
    await importing(qcow2('source.qcow2'));
    writeFileSync(join(directory, 'cache/images/local-bad.amd64.json'), '{');
    const listed = valueOf(await store.list());
    expect(listed.images.map((image) => image.alias)).toEqual(['local-one']);
    expect(listed.damagedRecords).toEqual([join(directory, 'cache/images/local-bad.amd64.json')]);
    expect(reasonsOf(await store.resolve('local-bad', 'amd64'))).toEqual(['image_record_damaged']);
    expect(reasonsOf(await store.resolve('local-one', 'amd64'))).toEqual([]);
  });

  releaseTest('lists an image as damaged and rebuilds it', async () => {
    const image = valueOf(await building());
    damage(image);
    const problems = async () => valueOf(await store.list()).images.map((each) => each.problem);
    expect(await problems()).toEqual([expect.stringContaining('does not match its recorded digest')]);
    const lines: string[] = [];
    valueOf(await building({ onLine: (line) => lines.push(line) }));
    expect(lines).toEqual(['making']);
    expect(await problems()).toEqual([null]);
    rmSync(valueOf(await building()).file);
    expect(await problems()).toEqual(['is missing']);
    valueOf(await building());
    expect(await problems()).toEqual([null]);
  });
});

function damage(image: StoredImage): void {
  const bytes = readFileSync(image.file);
  bytes[bytes.length - 1] = (bytes[bytes.length - 1] ?? 0) ^ 0xff;
  chmodSync(image.file, 0o644);
  writeFileSync(image.file, bytes);
  chmodSync(image.file, 0o444);
}
