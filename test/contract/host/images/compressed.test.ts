import { execFileSync, spawnSync } from 'node:child_process';
import { createCipheriv } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { until } from '../../../lab/until.ts';
import { sampleRows } from '../../../setup/tiers.ts';
import { hex, openFixture } from './fixture.ts';

const mebibyte = 2 ** 20;
const formats = ['gzip', 'xz', 'zstd'];

const pack = (format, input, ...options) =>
  execFileSync(format, ['-1', '-c', ...options], { input, maxBuffer: 2 ** 28 });
/** Repeatable bytes that do not compress. */
const noise = (bytes) => createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)).update(Buffer.alloc(bytes));
const cacheFiles = (f) => readdirSync(join(f.cache, 'images'));

/** Has data that crosses a block boundary, and ends with zeros in the middle of a block. */
function rawDisk() {
  const disk = Buffer.alloc(8 * mebibyte + 512);
  disk.writeUInt16BE(0x55aa, 510);
  noise(200_000).copy(disk, 3 * mebibyte - 1001);
  return disk;
}

/** A raw disk followed by many copies of one compressed block. */
function repeated(format, block, count) {
  return Buffer.concat([pack(format, rawDisk()), ...Array(count).fill(pack(format, block))]);
}

/** The path says nothing about the format. */
function host(f, bytes) {
  const url = `${f.mirror.url}/golden`;
  f.mirror.files.set('/golden', bytes);
  return (more = {}) => f.pull(`sha256:${hex(bytes)}`, { url, ...more });
}

function importFile(f, bytes, more = {}) {
  const file = join(f.folder, 'golden');
  writeFileSync(file, bytes);
  return f.store.importFile({ ...f.request, file, name: 'golden', arch: 'amd64', ...more });
}

function contentsOf(f, image) {
  const file = join(f.folder, 'contents.raw');
  execFileSync('qemu-img', ['convert', '-f', 'qcow2', '-O', 'raw', image.file, file]);
  return hex(readFileSync(file));
}

function tarOf(f, names) {
  for (const name of names) writeFileSync(join(f.folder, name), name.endsWith('.img') ? rawDisk() : '{}');
  return execFileSync('tar', ['-cf', '-', ...names], { cwd: f.folder, maxBuffer: 2 ** 28 });
}

describe.each(formats)('%s', (format) => {
  it('downloads a qcow2 image once, under the checksum of the download', async () => {
    const f = await openFixture();
    const packed = pack(format, f.bytes);
    const pull = host(f, packed);
    const samples = [];
    const { value: image } = await pull({ onProgress: (sample) => samples.push(sample) });
    expect(image).toMatchObject({ alias: `sha256:${hex(packed)}`, digest: `sha256:${hex(f.bytes)}` });
    expect(hex(readFileSync(image.file))).toBe(hex(f.bytes));
    expect(samples.at(-1)).toMatchObject({
      verb: 'unpacked',
      receivedBytes: f.bytes.length,
      totalBytes: null,
      ended: true,
    });
    expect((await pull()).value).toEqual(image);
    expect([f.mirror.requests.length, f.partials()]).toEqual([1, []]);
  });

  it('imports a raw disk of several streams, and keeps its expansion sparse', async () => {
    const f = await openFixture();
    const disk = rawDisk();
    const packed = Buffer.concat([disk.subarray(0, 300), disk.subarray(300)].map((part) => pack(format, part)));
    let expanded;
    const onProgress = () => {
      expanded = statSync(join(f.partials()[0], 'expanded'));
    };
    const { value: image } = await importFile(f, packed, { onProgress });
    expect(contentsOf(f, image)).toBe(hex(disk));
    expect(expanded.size).toBe(disk.length);
    expect(expanded.blocks * 512).toBeLessThan(mebibyte);
    expect((await importFile(f, packed)).value).toEqual(image);
  });

  it('refuses a truncated or corrupt stream, and keeps nothing', async () => {
    const f = await openFixture();
    const packed = pack(format, rawDisk());
    const flipped = Buffer.from(packed);
    flipped[100_000] ^= 1;
    for (const bytes of [packed.subarray(0, 100_000), packed.subarray(0, -1), packed.subarray(0, 8), flipped]) {
      const problem = expect.stringContaining(`${format} data is truncated or corrupt`);
      const file = `${f.mirror.url}/golden`;
      expect((await host(f, bytes)()).failures).toMatchObject([{ reason: 'image_refused', file, problem }]);
      expect(cacheFiles(f)).toEqual([]);
    }
  });

  it('stops when interrupted, and keeps only the download', async () => {
    const f = await openFixture();
    const packed = repeated(format, Buffer.alloc(16 * mebibyte), 1000);
    const stop = new AbortController();
    const onProgress = ({ verb, ended }) => verb === 'unpacked' && !ended && stop.abort();
    const { failures } = await host(f, packed)({ signal: stop.signal, onProgress });
    expect(failures).toMatchObject([{ reason: 'interrupted' }]);
    expect(f.partials().map((file) => statSync(file).size)).toEqual([packed.length]);
  });
});

it.each([
  ['the output of pzstd', (disk) => pack('pzstd', disk)],
  ['a zstd window of 2 GiB', (disk) => pack('zstd', disk, '--long=31')],
  ['gzip with padding', (disk) => Buffer.concat([pack('gzip', disk), Buffer.alloc(mebibyte)])],
])('accepts %s', async (_, compress) => {
  const f = await openFixture();
  expect(contentsOf(f, (await importFile(f, compress(rawDisk()))).value)).toBe(hex(rawDisk()));
});

it.each([
  ['a tar archive', (f) => pack('xz', tarOf(f, ['disk.img'])), 'tar archive'],
  ['a box', (f) => pack('gzip', tarOf(f, ['metadata.json', 'box.img'])), 'Vagrant box'],
  ['a plain box', (f) => tarOf(f, ['metadata.json', 'box.img']), 'Vagrant box'],
  ['a second compression', (f) => pack('gzip', pack('zstd', f.bytes)), 'it is zstd'],
  [
    'a gzip member without its header',
    (f) => Buffer.concat([pack('gzip', rawDisk()), pack('gzip', f.bytes).fill(0, 0, 10)]),
    'corrupt',
  ],
  ['another disk format', () => pack('zstd', Buffer.alloc(mebibyte, 'KDMV')), 'VMDK'],
  ['bzip2', () => Buffer.from('BZh91AY&SY'), 'bzip2'],
  ['an empty stream', () => pack('xz', ''), 'at least 1 MiB'],
  [
    'a backing file',
    (f) => pack('zstd', f.qcow2('8M', '-u', '-F', 'raw', '-b', join(f.folder, 'base'))),
    'backing file',
  ],
])('refuses %s', async (_, make, problem) => {
  const f = await openFixture();
  const { failures } = await importFile(f, make(f));
  const file = join(f.folder, 'golden');
  expect(failures).toMatchObject([{ reason: 'image_refused', file, problem: expect.stringContaining(problem) }]);
  expect(cacheFiles(f)).toEqual([]);
});

it('refuses data that is no disk without expanding all of it', async () => {
  const f = await openFixture();
  const packed = Buffer.concat(Array(1000).fill(pack('zstd', Buffer.alloc(16 * mebibyte))));
  let expandedBytes;
  const { failures } = await importFile(f, packed, {
    onProgress: ({ receivedBytes }) => (expandedBytes = receivedBytes),
  });
  expect(failures).toMatchObject([{ reason: 'image_refused' }]);
  expect(expandedBytes).toBeLessThan(2 * mebibyte);
});

it('does not accept the checksum of the contents, or a compressed data disk', async () => {
  const f = await openFixture();
  const { failures } = await importFile(f, pack('zstd', f.bytes), { checksum: `sha256:${hex(f.bytes)}` });
  expect(failures).toMatchObject([{ reason: 'checksum_mismatch' }]);
  const inspected = await f.store.inspectFile(join(f.folder, 'golden'));
  expect(inspected.failures).toMatchObject([{ reason: 'image_refused', problem: expect.stringContaining('zstd') }]);
});

it.each(['xz', 'zstd'])('suggests setup if %s is missing, and then reuses the download', async (format) => {
  const real = createPrograms();
  let directory = '/nonexistent/';
  const relay = (request) => real.relay({ ...request, executable: directory + request.executable });
  const f = await openFixture({ programs: { ...real, relay } });
  const packed = pack(format, f.bytes);
  const pull = host(f, packed);
  const { failures } = await pull();
  expect(failures).toMatchObject([{ reason: 'tool_missing', tool: format }]);
  expect(describeFailure(failures[0]).next).toEqual([['setup']]);
  expect((await importFile(f, pack('gzip', f.bytes))).ok).toBe(true);
  directory = '';
  expect((await pull()).ok).toBe(true);
  expect(f.mirror.requests.map(({ range }) => range)).toEqual([undefined, `bytes=${packed.length}-`]);
});

it('imports from the mirror, names the image after its file, and reuses it for a manifest', async () => {
  const f = await openFixture();
  const packed = pack('gzip', rawDisk());
  const url = 'https://images.invalid/Golden.raw.gz';
  // Some servers declare a .gz file as an encoding. The checksum still covers the compressed bytes.
  f.mirror.script('/images.invalid/Golden.raw.gz', (_, response) =>
    response.writeHead(200, { 'content-encoding': 'gzip' }).end(packed),
  );
  const { stdout } = await f.run(['image', 'import', url, '--sha256', hex(packed), '--json']);
  const { image } = JSON.parse(stdout);
  expect([image.alias, contentsOf(f, image)]).toEqual(['local-golden', hex(rawDisk())]);
  expect((await f.pull(`sha256:${hex(packed)}`, { url })).value).toMatchObject({ file: image.file });
  expect(f.mirror.requests).toHaveLength(1);
});

it('prunes the output of a killed import', async () => {
  const f = await openFixture();
  writeFileSync(join(f.folder, 'large.zst'), repeated('zstd', Buffer.alloc(16 * mebibyte), 10_000));
  const child = f.run(['image', 'import', 'large.zst']);
  await until('the output', () => f.partials().some((directory) => existsSync(join(directory, 'expanded'))));
  expect((await f.store.prune({})).value.deleted).toEqual([]);
  child.kill('SIGKILL');
  await child;
  const [directory] = f.partials();
  expect((await f.store.prune({})).value.deleted).toMatchObject([{ file: directory }]);
  expect(cacheFiles(f)).toEqual([]);
});

describe('a cache of 100 MiB', { tags: ['optional'] }, () => {
  const hasNamespace = () => spawnSync('unshare', ['-rm', 'true']).status === 0;

  /** Returns the JSON result, and the files that remain in the cache. */
  async function importUrl(f, packed) {
    mkdirSync(f.cache);
    host(f, packed);
    const script = 'mount -t tmpfs -o size=100m none cache && "$@" >result.json; find cache -type f';
    const args = ['image', 'import', `${f.mirror.url}/golden`, '--sha256', hex(packed), '--json'];
    const { stdout } = await f.run(args, { under: ['unshare', '-rm', 'sh', '-c', script, 'sh'] });
    return { result: JSON.parse(readFileSync(join(f.folder, 'result.json'), 'utf8')), files: stdout };
  }

  it.for(sampleRows(3, formats))('stops %s before the disk is full, and keeps nothing', async (format, { skip }) => {
    skip(!hasNamespace(), 'needs a mount namespace');
    const imported = await importUrl(await openFixture(), repeated(format, Buffer.alloc(mebibyte, 1), 500));
    expect(imported).toMatchObject({ result: { reason: 'image_space_short' }, files: '' });
  });

  it('counts the conversion of a raw disk', async ({ skip }) => {
    skip(!hasNamespace(), 'needs a mount namespace');
    const { result } = await importUrl(await openFixture(), repeated('zstd', Buffer.alloc(mebibyte, 1), 25));
    expect(result).toMatchObject({ reason: 'image_space_short' });
  });

  it('holds a larger disk that is mostly zeros', async ({ skip }) => {
    skip(!hasNamespace(), 'needs a mount namespace');
    const { result } = await importUrl(await openFixture(), repeated('zstd', Buffer.alloc(16 * mebibyte), 16));
    expect(result.image).toMatchObject({ virtualSizeBytes: rawDisk().length + 256 * mebibyte });
  });
});
