import { existsSync, linkSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { hex, openFixture } from './fixture.ts';

async function json(f, ...args) {
  const { exitCode, stdout } = await f.run([...args, '--json']);
  expect(exitCode, stdout).toBe(0);
  return JSON.parse(stdout);
}

const amd64 = ['--arch', 'amd64'];

it('gives every test a loopback mirror', () => {
  expect(new URL(process.env['PADDOCK_MIRROR']).hostname).toBe('127.0.0.1');
});

it('lists, describes and prunes an empty cache without writing or downloading', async () => {
  const f = await openFixture();
  expect((await json(f, 'image', 'list')).catalog).toContainEqual(expect.objectContaining({ alias: 'd13' }));
  expect((await json(f, 'image', 'info', 'noble')).image).toMatchObject({ alias: 'u24', availability: 'download' });
  expect((await json(f, 'image', 'prune')).deleted).toEqual([]);
  expect([existsSync(f.cache), f.mirror.requests]).toEqual([false, []]);
});

it('keeps the pin offline until update moves it, and prunes the old build', async () => {
  const f = await openFixture();
  const old = await f.expectPulled();
  const newer = f.qcow2('9M');
  await f.mirror.publish('u24', newer);
  f.mirror.requests.length = 0;
  await f.expectPulled(f.bytes, 'ubuntu:24.04');
  expect((await json(f, 'image', 'info', 'u24', ...amd64)).image.digest).toBe(old.digest);
  expect(f.mirror.requests).toEqual([]);

  expect((await json(f, 'update')).images).toMatchObject([{ previousDigest: old.digest, updated: true }]);
  expect((await json(f, 'image', 'update')).images).toMatchObject([{ updated: false }]);
  expect((await json(f, 'image', 'prune', '--dry-run')).deleted).toMatchObject([{ file: old.file }]);
  expect(existsSync(old.file)).toBe(true);
  await json(f, 'image', 'prune');
  expect(existsSync(old.file)).toBe(false);
  await f.expectPulled(newer);
  expect(f.ranges()).toHaveLength(1);
});

it('keeps the pin when an update fails', async () => {
  const f = await openFixture();
  await f.expectPulled();
  f.mirror.files.delete(await f.mirror.publish('u24', f.qcow2('9M')));
  expect((await f.run(['update'])).exitCode).toBe(1);
  await f.expectPulled();
});

it('restores a damaged file only with the pinned build', async () => {
  const f = await openFixture();
  const { file } = await f.expectPulled();
  rmSync(file);
  writeFileSync(file, 'damaged');
  await f.expectPulled();
  rmSync(file);
  await f.mirror.publish('u24', f.qcow2('9M'));
  expect((await f.pull()).failures).toMatchObject([{ reason: 'image_pin_unavailable' }]);
});

it('keeps a file while a lab links to it, even with --force', async () => {
  const f = await openFixture();
  const { file } = await f.expectPulled();
  linkSync(file, join(f.folder, 'base'));
  const kept = { deleted: [], kept: [{ file, reason: 'in_use' }] };
  expect(await json(f, 'image', 'prune', '--all', '--force')).toMatchObject({ ...kept, removed: [] });
  expect(await json(f, 'image', 'rm', 'noble', '--force', ...amd64)).toMatchObject({
    ...kept,
    removed: [{ alias: 'u24' }],
  });
  rmSync(join(f.folder, 'base'));
  expect((await f.store.prune({})).value.deleted).toMatchObject([{ file }]);
});

it('keeps a file that has another name, and an untracked file unless forced', async () => {
  const f = await openFixture();
  const { file } = await f.expectPulled();
  rmSync(file.replace('.qcow2', '.managed'));
  await json(f, 'image', 'import', 'made.qcow2', ...amd64);
  const remove = (...selectors) => f.store.remove({ selectors, arch: 'amd64' });
  expect((await remove('u24', 'local-mdae')).failures).toMatchObject([{ nearest: 'local-made' }]);
  expect((await remove('u24')).value.kept).toMatchObject([{ reason: 'other_name' }]);
  expect((await remove('local-made')).value.kept).toMatchObject([{ reason: 'untracked' }]);
  await f.store.prune({ all: true });
  expect(existsSync(file)).toBe(true);
  await f.store.prune({ force: true });
  expect(existsSync(file)).toBe(false);
});

it('rm --dry-run lists what rm deletes, and deletes nothing', async () => {
  const f = await openFixture();
  const { file } = await f.expectPulled();
  const listed = await json(f, 'image', 'rm', 'u24', '--dry-run', '--yes', ...amd64);
  expect(listed).toMatchObject({ dryRun: true, removed: [{ alias: 'u24' }], deleted: [{ file }] });
  expect(existsSync(file)).toBe(true);
  expect(await json(f, 'image', 'delete', 'u24', ...amd64)).toEqual({ ...listed, dryRun: false });
  expect(existsSync(file)).toBe(false);
  expect((await f.run(['image', 'rm', 'u24', '--dry-run', ...amd64])).exitCode).toBe(2);
});

it('prunes nothing while a record is unreadable, and rm removes that record', async () => {
  const f = await openFixture();
  await f.expectPulled();
  writeFileSync(join(f.cache, 'images/u24.amd64.json'), '{');
  expect((await f.store.prune({})).failures).toMatchObject([{ reason: 'image_record_damaged' }]);
  await json(f, 'image', 'rm', 'u24', ...amd64);
  await f.expectPulled();
});

it('imports a URL only with the right digest', async () => {
  const f = await openFixture();
  f.mirror.files.set('/Golden.qcow2?token=secret', f.bytes);
  const args = ['image', 'import', `${f.mirror.url}/Golden.qcow2?token=secret`];
  expect((await f.run(args)).exitCode).toBe(2);
  expect((await f.run([...args, '--sha256', hex('other')])).exitCode).toBe(7);
  expect((await f.run(['image', 'import', 'made.qcow2', '--sha256', hex('other')])).exitCode).toBe(7);
  const imported = await json(f, ...args, '--sha256', hex(f.bytes).toUpperCase());
  expect(imported.image).toMatchObject({
    alias: 'local-golden',
    digest: `sha256:${hex(f.bytes)}`,
    origin: `imported from ${f.mirror.url}/Golden.qcow2`,
  });
  expect(await json(f, ...args, '--sha256', hex(f.bytes))).toEqual(imported);
  expect([f.mirror.requests.length, f.partials()]).toEqual([2, []]);
  expect((await f.store.prune({ all: true })).value.deleted).toEqual([]);
});
