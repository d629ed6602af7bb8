import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { hex, openFixture } from './fixture.ts';

const path = '/golden.img?signature=hidden';

/** Serves the bytes at a URL with credentials, and names them in a manifest. */
function host(f, bytes, checksum = hex(bytes)) {
  const url = f.mirror.url.replace('//', '//team:hidden@') + path;
  const selector = `sha256:${checksum}`;
  f.mirror.files.set(path, bytes);
  const node = `{ nodename: a, vm_image: { url: "${url}", sha256: ${checksum} } }`;
  writeFileSync(join(f.folder, 'paddock.yml'), `all: { hosts: { 10.10.10.10: ${node} } }\n`);
  return { url, selector, pull: (more = {}) => f.pull(selector, { url, ...more }) };
}

async function json(f, ...args) {
  const { stdout, stderr } = await f.run([...args, '--json']);
  expect(stdout + stderr).not.toContain('hidden');
  return JSON.parse(stdout);
}

function rawDisk(partitionType) {
  const disk = Buffer.alloc(2 ** 21);
  disk.writeUInt16BE(0x55aa, 510);
  disk[450] = partitionType;
  return disk;
}

it('announces, pulls, lists and removes the image of a manifest', async () => {
  const f = await openFixture();
  const { selector } = host(f, f.bytes);
  const short = selector.slice(0, 19);
  for (const command of ['validate', 'plan'])
    expect((await json(f, command)).missingImages).toMatchObject([{ image: selector, status: 'download' }]);
  expect((await json(f, 'image', 'info', short)).image).toMatchObject({ alias: selector, availability: 'download' });
  expect(f.mirror.requests).toEqual([]);

  const [image] = (await json(f, 'image', 'pull', short)).images;
  expect(hex(readFileSync(image.file))).toBe(hex(f.bytes));
  expect(f.mirror.requests).toMatchObject([{ path, authorization: `Basic ${btoa('team:hidden')}` }]);
  expect((await json(f, 'image', 'list')).images).toMatchObject([{ alias: selector, problem: null }]);
  expect((await json(f, 'image', 'update')).images).toEqual([]);
  expect((await json(f, 'image', 'prune')).deleted).toEqual([]);
  expect((await json(f, 'image', 'prune', '--all', '--dry-run')).removed).toMatchObject([{ alias: selector }]);

  rmSync(join(f.folder, 'paddock.yml'));
  expect((await json(f, 'image', 'rm', short)).deleted).toMatchObject([{ file: image.file }]);
  expect(await json(f, 'image', 'pull', selector)).toMatchObject({ reason: 'image_unknown' });
});

it('resumes from another URL, and then downloads only to replace a damaged file', async () => {
  const f = await openFixture({ stallTimeoutMs: 2000 });
  const { pull } = host(f, f.bytes);
  const drop = (_, response) =>
    response
      .writeHead(200, { 'content-length': f.bytes.length })
      .write(f.bytes.subarray(0, 1000), () => response.destroy());
  f.mirror.script(path, drop, (_, response) => response.writeHead(403).end());
  const failed = await pull();
  expect(failed.failures).toMatchObject([{ reason: 'download_failed', url: `${f.mirror.url}/golden.img` }]);
  const { file } = (await pull({ url: f.mirror.url + f.path })).value;
  expect(f.ranges()).toEqual(['bytes=1000-']);

  f.mirror.requests.length = 0;
  expect((await pull()).ok).toBe(true);
  expect(f.mirror.requests).toEqual([]);
  rmSync(file);
  writeFileSync(file, 'damaged');
  expect((await pull()).ok).toBe(true);
  expect(hex(readFileSync(file))).toBe(hex(f.bytes));
});

it('reuses a file that the cache holds under another name', async () => {
  const f = await openFixture();
  const { file } = await f.expectPulled();
  f.mirror.requests.length = 0;
  expect((await host(f, f.bytes).pull()).value).toMatchObject({ file });
  expect(f.mirror.requests).toEqual([]);
});

it.each([
  [0xef, 'amd64', 'uefi'],
  [0x83, 'amd64', 'both'],
  [0x83, 'arm64', 'uefi'],
])('converts a raw disk once, and gives partition type %d on %s the firmware %s', async (type, arch, boot) => {
  const f = await openFixture();
  const { selector, pull } = host(f, rawDisk(type));
  for (let round = 0; round < 2; round += 1)
    expect((await pull({ arch })).value).toMatchObject({ alias: selector, boot, virtualSizeBytes: 2 ** 21 });
  expect(f.mirror.requests).toHaveLength(1);
});

it.each([
  ['a wrong checksum', (f) => host(f, f.bytes, 'a'.repeat(64)), 'checksum_mismatch'],
  ['a backing file', (f) => host(f, f.qcow2('8M', '-u', '-F', 'raw', '-b', join(f.folder, 'base'))), 'image_refused'],
  ['a file that is no disk', (f) => host(f, Buffer.alloc(2 ** 21, 'text')), 'image_refused'],
])('refuses %s and caches nothing', async (_, serve, reason) => {
  const f = await openFixture();
  const { failures } = await serve(f).pull();
  expect(failures).toMatchObject([{ reason }]);
  expect(JSON.stringify(failures)).not.toContain('hidden');
  expect(readdirSync(join(f.cache, 'images'))).toEqual([]);
});

it('imports a file under its checksum, with a chosen firmware', async () => {
  const f = await openFixture();
  const disk = rawDisk(0xef);
  const { selector, pull } = host(f, disk);
  writeFileSync(join(f.folder, 'disk.raw'), disk);
  const wrong = await json(f, 'image', 'import', 'disk.raw', '--name', `sha256:${'a'.repeat(64)}`);
  expect(wrong).toMatchObject({ reason: 'checksum_mismatch' });
  const options = ['--name', selector, '--arch', 'amd64', '--boot', 'bios'];
  const { image } = await json(f, 'image', 'import', 'disk.raw', ...options);
  expect((await pull()).value).toMatchObject({ file: image.file, boot: 'bios' });
  expect([existsSync(image.file), f.mirror.requests]).toEqual([true, []]);
});
