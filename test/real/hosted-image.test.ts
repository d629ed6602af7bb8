import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { cachePaths } from '../../src/core/image/records.ts';
import { startMirror } from '../fakes/image-mirror.ts';
import { prepareMiniImage } from '../lab/images/mini-image.ts';
import { type Lab, openLab } from '../lab/open-lab.ts';
import { oneNode } from '../lab/two-nodes.ts';

// The tests follow one lab in order. A loopback server hosts the mini image.
const secret = 'hidden-4711';
const path = `/golden.qcow2?signature=${secret}`;
let lab: Lab;
let server;
let scratch: string;
let mini: Buffer;

const checksumOf = (bytes: Buffer) => `sha256:${createHash('sha256').update(bytes).digest('hex')}`;
const manifest = (urlPath: string, bytes: Buffer) =>
  oneNode.replace(
    'local-mini',
    `{ url: "${server.url.replace('//', `//team:${secret}@`)}${urlPath}", sha256: ${checksumOf(bytes)} }`,
  );

beforeAll(async () => {
  const shared = prepareMiniImage();
  const { digest } = JSON.parse(readFileSync(join(shared, cachePaths.record('local-mini', 'amd64')), 'utf8'));
  mini = readFileSync(join(shared, cachePaths.image(digest)));
  scratch = mkdtempSync('/tmp/paddock-cache-');
  server = await startMirror();
  server.files.set(path, mini);
  lab = openLab({ manifest: manifest(path, mini), cache: join(scratch, 'cache') }).with({ timeoutMs: 280_000 });
});

afterAll(async () => {
  await lab.close();
  await server.close();
  rmSync(scratch, { recursive: true });
});

test('up downloads and boots the image, and stores no credentials', async () => {
  const { stdout, stderr } = await lab.check('up --cache');
  await lab.guest('meta', 'echo kept > marker');
  expect(server.requests).toHaveLength(1);
  expect(lab.state().nodes['meta'].image).toMatchObject({ selector: checksumOf(mini), digest: checksumOf(mini) });
  expect(stdout + stderr).not.toContain(secret);
  expect(spawnSync('grep', ['-rlF', '-D', 'skip', secret, lab.home, lab.cache]).status).toBe(1);
});

test('another URL changes nothing', async () => {
  writeFileSync(lab.manifest, manifest('/moved.qcow2', mini));
  await lab.check('plan --exit-code');
  await lab.check('up');
  expect(server.requests).toHaveLength(1);
});

test('a clone and an archive carry the image, and a lab without a manifest can recreate from its copy', async () => {
  await lab.check('stop');
  await lab.check('clone copy');
  await lab.named('copy').check('up');
  expect(await lab.named('copy').guest('meta', 'cat marker')).toBe('kept\n');
  await lab.named('copy').check('purge --yes');
  await lab.check('export lab.tar.gz');
  const archive = join(lab.folder, 'lab.tar.gz');
  expect(gunzipSync(readFileSync(archive)).includes(secret)).toBe(false);

  const recipient = openLab({ manifest: '', cache: join(scratch, 'empty') }).with({ timeoutMs: 280_000 });
  try {
    rmSync(recipient.manifest);
    await recipient.check(['import', archive]);
    expect(await recipient.guest('meta', 'cat marker')).toBe('kept\n');
    await recipient.check('recreate --yes --no-wait');
  } finally {
    await recipient.close();
  }
  expect(server.requests).toHaveLength(1);
});

test('the template matches although the URL has changed', async () => {
  await lab.check('purge --yes');
  expect((await lab.json('up --cache')).cache).toMatchObject({ result: 'hit' });
  await lab.guest('meta', 'echo kept > marker');
});

test('another checksum needs a recreate, which erases nothing if the file does not match', async () => {
  const file = join(scratch, 'newer.qcow2');
  writeFileSync(file, mini);
  execFileSync('qemu-img', ['resize', '-q', file, '+1M']);
  const newer = readFileSync(file);
  writeFileSync(lab.manifest, manifest(path, newer));
  expect((await lab.runJson('plan')).json.missingImages).toMatchObject([{ status: 'download', nodes: ['meta'] }]);
  expect((await lab.runJson('recreate --yes')).json).toMatchObject({ reason: 'checksum_mismatch' });
  expect(await lab.guest('meta', 'cat marker')).toBe('kept\n');

  server.files.set(path, newer);
  await lab.check('recreate --yes --no-wait');
  expect(lab.state().nodes['meta'].image.digest).toBe(checksumOf(newer));
});

test('an imported lab is recreated from its converted copy of a raw image whose URL fails', async () => {
  const file = join(scratch, 'golden.raw');
  writeFileSync(join(scratch, 'mini.qcow2'), mini);
  execFileSync('qemu-img', ['convert', '-O', 'raw', join(scratch, 'mini.qcow2'), file]);
  const raw = readFileSync(file);
  server.files.set('/golden.raw', raw);
  writeFileSync(lab.manifest, manifest('/golden.raw', raw));
  await lab.check('recreate --yes');
  await lab.guest('meta', 'echo old > marker');
  await lab.check('export raw.tar.gz');
  server.files.delete('/golden.raw');

  const cache = join(scratch, 'offline');
  const recipient = openLab({ manifest: manifest('/golden.raw', raw), cache }).with({ timeoutMs: 280_000 });
  try {
    await recipient.check(['import', join(lab.folder, 'raw.tar.gz'), '--no-start']);
    expect((await recipient.check('recreate meta --yes')).stderr).toContain("the lab's own copy");
    expect(await recipient.guest('meta', 'hostname; ls')).toBe('meta\n');
    expect((await recipient.json('image list')).images).toEqual([]);
  } finally {
    await recipient.close();
  }
}, 900_000);
