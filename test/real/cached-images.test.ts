import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { cachePaths } from '../../src/core/image/records.ts';
import { startMirror } from '../fakes/image-mirror.ts';
import { prepareMiniImage } from '../lab/images/mini-image.ts';
import { type Lab, openLab } from '../lab/open-lab.ts';
import { oneNode } from '../lab/two-nodes.ts';

// The tests follow one lab in order. A loopback mirror serves the mini image as u24.
const manifest = oneNode.replace('local-mini', 'u24');
let lab: Lab;
let mirror;
let scratch: string;
let mini: string;

const node = () => lab.state().nodes['meta'];
const nodeFile = (name: string) => join(lab.home, node().folder, name);
const qemuImg = (...args: string[]) => execFileSync('qemu-img', args, { encoding: 'utf8' });
const formatOf = (name: string) => JSON.parse(qemuImg('info', '-U', '--output=json', nodeFile(name))).format;

beforeAll(async () => {
  const shared = prepareMiniImage();
  const { digest } = JSON.parse(readFileSync(join(shared, cachePaths.record('local-mini', 'amd64')), 'utf8'));
  mini = join(shared, cachePaths.image(digest));
  scratch = mkdtempSync('/tmp/paddock-cache-');
  mirror = await startMirror();
  lab = openLab({ manifest, cache: join(scratch, 'cache') }).with({
    env: { PADDOCK_MIRROR: mirror.url },
    timeoutMs: 280_000,
  });
  await mirror.publish('u24', { file: mini });
});

afterAll(async () => {
  await lab.close();
  await mirror.close();
  rmSync(scratch, { recursive: true });
});

test.each(['validate', 'plan'])('%s announces the download without a request or a write', async (command) => {
  expect((await lab.json(command)).missingImages).toMatchObject([{ status: 'download' }]);
  expect(mirror.requests).toEqual([]);
  expect(readdirSync(scratch)).toEqual([]);
});

test('up downloads the image and boots it with UEFI and a qcow2 variable store', async () => {
  await lab.check('up');
  await lab.check('exec meta -- test -d /sys/firmware/efi');
  expect(formatOf('firmware-vars')).toBe('qcow2');
});

test('no command uses the network once the image is cached', async () => {
  mirror.requests.length = 0;
  for (const command of [
    'validate',
    'plan',
    'up',
    'status',
    'image list',
    'image info u24',
    'image pull u24',
    'recreate --yes',
  ]) {
    await lab.check(command);
  }
  expect(mirror.requests).toEqual([]);
});

test('image update causes no drift', async () => {
  const before = lab.state();
  const newer = join(scratch, 'newer.qcow2');
  writeFileSync(newer, readFileSync(mini));
  qemuImg('resize', newer, '+1M');
  await mirror.publish('u24', { file: newer });
  await lab.check('image update');
  const pinned = (await lab.json('image list')).images.map(({ digest }) => digest);
  expect(pinned).toHaveLength(1);
  expect(pinned).not.toContain(node().image.digest);
  await lab.check('plan --exit-code');
  await lab.check('up');
  expect(lab.state()).toEqual(before);
});

test('a node backed by the cache, with a raw variable store, resizes and starts after the cache moved', async () => {
  await lab.check('exec meta -- touch kept');
  await lab.check('stop');
  qemuImg('rebase', '-u', '-F', 'qcow2', '-b', node().image.path, nodeFile('root.qcow2'));
  qemuImg('convert', '-O', 'raw', nodeFile('firmware-vars'), join(scratch, 'vars'));
  copyFileSync(join(scratch, 'vars'), nodeFile('firmware-vars'));
  rmSync(join(lab.home, 'bases'), { recursive: true });
  const moved = { PADDOCK_CACHE: join(scratch, 'moved') };
  renameSync(lab.cache, moved.PADDOCK_CACHE);
  writeFileSync(lab.manifest, manifest.replace('vm_disk: 1GiB', 'vm_disk: 2GiB'));
  await lab.check('resize meta', { env: moved });
  await lab.check('up', { env: moved });
  expect(formatOf('firmware-vars')).toBe('raw');
  renameSync(moved.PADDOCK_CACHE, lab.cache);
});

test('the lab starts offline after prune, rm and the deletion of the cache', async () => {
  mirror.requests.length = 0;
  await lab.check('stop');
  await lab.check('image prune');
  await lab.check('image rm u24');
  rmSync(lab.cache, { recursive: true });
  expect(await lab.json('plan')).not.toHaveProperty('missingImages');
  await lab.check('up');
  await lab.check('exec meta -- test -f kept');
  expect(mirror.requests).toEqual([]);
});
