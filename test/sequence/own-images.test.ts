// Labs whose image comes from a URL or from their own copy. A loopback server hosts the base image.
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { startMirror } from '../fakes/image-mirror.ts';
import { releaseTest } from '../setup/tiers.ts';
import { openRig } from './run-sequence.ts';
import { World } from './world.ts';

const rig = await openRig();
afterAll(rig.close);
let world;
let server;

const secret = 'hidden-4711';
const path = `/golden.qcow2?signature=${secret}`;
const base = readFileSync(rig.baseImage);
const checksumOf = (bytes: Buffer) => `sha256:${createHash('sha256').update(bytes).digest('hex')}`;
const run = (line: string) => world.paddock(null, line);
const node = async () => (await world.readState('project')).nodes.db;
const emptyCache = () => rmSync(join(world.paths.cache, 'images'), { recursive: true });

function writeManifest(vm_image, hosts = {}): void {
  const vars = { vm_image, vm_cpu: 1, vm_mem: '256MiB', vm_disk: '16MiB', vm_disks: [] };
  world.writeManifest({ vars, hosts: { '10.10.10.10': { nodename: 'db' }, ...hosts } });
}

function useUrl(urlPath: string, bytes: Buffer): void {
  writeManifest({ url: server.url.replace('//', `//team:${secret}@`) + urlPath, sha256: checksumOf(bytes) });
}

function rawImage(): Buffer {
  const file = join(world.paths.output, 'golden.raw');
  execFileSync('qemu-img', ['convert', '-O', 'raw', rig.baseImage, file]);
  return readFileSync(file);
}

beforeEach(async () => {
  world = new World(rig);
  server = await startMirror();
  server.files.set(path, base);
  useUrl(path, base);
});
afterEach(async () => {
  await server.close();
  world.remove();
});

test('the credentials of a URL are neither shown, stored nor exported', async () => {
  const { exit, stdout, stderr } = await world.run(['up', '--cache']);
  expect(exit, stderr).toBe(0);
  expect((await node()).image).toMatchObject({ selector: checksumOf(base), digest: checksumOf(base) });
  expect(stdout + stderr).not.toContain(secret);
  expect(spawnSync('grep', ['-rlF', '-D', 'skip', secret, world.paths.home, world.paths.cache]).status).toBe(1);
  await run('export lab.tar.gz');
  expect(gunzipSync(readFileSync(join(world.paths.project, 'lab.tar.gz'))).includes(secret)).toBe(false);
});

releaseTest('another URL changes neither the lab nor its template, and copies carry the image', async () => {
  await run('up --cache');
  useUrl('/moved.qcow2', base);
  for (const line of ['plan --exit-code', 'up', 'clone copy', 'export lab.tar.gz', 'purge --yes']) await run(line);
  expect((await run('up --cache')).cache.result).toBe('hit');
  emptyCache();
  rmSync(join(world.paths.project, 'paddock.yml'));
  for (const line of ['import lab.tar.gz', 'recreate --yes']) await world.paddock('other', line);
  expect(server.requests).toHaveLength(1);
});

releaseTest('another checksum needs a recreate, which erases nothing if the file does not match', async () => {
  await run('up');
  const before = await node();
  const newer = rawImage();
  useUrl(path, newer);
  const plan = JSON.parse((await world.run(['plan', '--json'])).stdout);
  expect(plan.missingImages).toMatchObject([{ status: 'download', nodes: ['db'] }]);
  await expect(run('recreate --yes')).rejects.toMatchObject({ reason: 'checksum_mismatch' });
  expect([await node(), world.vmsOf('project').length]).toEqual([before, 1]);
  server.files.set(path, newer);
  await run('recreate --yes');
  expect((await node()).image.selector).toBe(checksumOf(newer));
});

releaseTest('an imported lab is recreated from its converted copy of a raw image whose URL fails', async () => {
  const raw = rawImage();
  server.files.set('/golden.raw', raw);
  useUrl('/golden.raw', raw);
  for (const line of ['up', 'export lab.tar.gz', 'purge --yes']) await run(line);
  server.files.delete('/golden.raw');
  emptyCache();
  await run('import lab.tar.gz --no-start');
  const { exit, stderr } = await world.run(['recreate', 'db', '--yes']);
  expect([exit, stderr]).toEqual([0, expect.stringContaining("the lab's own copy")]);
  expect((await run('image list')).images).toEqual([]);
});

releaseTest('an imported lab whose committed image is not cached builds nodes from its own copy', async () => {
  const rootOf = (name: string) => ({ lab: 'project', node: name, disk: '/' });
  await run('up');
  await world.write(rootOf('db'), 2 ** 23, 7);
  await run('image commit db golden');
  writeManifest('local-golden');
  for (const line of ['recreate --yes', 'export lab.tar.gz', 'purge --yes']) await run(line);
  emptyCache();
  for (const line of ['import lab.tar.gz --no-start', 'recreate db --yes']) await run(line);
  writeManifest('local-golden', { '10.10.10.11': { nodename: 'added' } });
  expect((await run('plan')).blocked).toEqual([]);
  await run('up added');
  for (const name of ['db', 'added'])
    execFileSync('qemu-io', ['-r', '-U', '-c', `read -P 7 ${2 ** 23} 512`, world.diskFile(rootOf(name))]);
});
