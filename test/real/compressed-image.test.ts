import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cachePaths } from '../../src/core/image/records.ts';
import { startMirror } from '../fakes/image-mirror.ts';
import { prepareMiniImage } from '../lab/images/mini-image.ts';
import { openLab } from '../lab/open-lab.ts';
import { oneNode } from '../lab/two-nodes.ts';

test('a lab and its template run on a compressed raw image from a URL', { timeout: 900_000 }, async () => {
  const shared = prepareMiniImage();
  const { digest } = JSON.parse(readFileSync(join(shared, cachePaths.record('local-mini', 'amd64')), 'utf8'));
  const scratch = mkdtempSync('/tmp/paddock-cache-');
  const raw = join(scratch, 'golden.raw');
  execFileSync('qemu-img', ['convert', '-O', 'raw', join(shared, cachePaths.image(digest)), raw]);
  const packed = execFileSync('zstd', ['-1', '-c', raw], { maxBuffer: 2 ** 30 });
  const checksum = `sha256:${createHash('sha256').update(packed).digest('hex')}`;
  const server = await startMirror();
  server.files.set('/golden.raw.zst', packed);
  const manifest = oneNode.replace('local-mini', `{ url: "${server.url}/golden.raw.zst", sha256: ${checksum} }`);
  const lab = openLab({ manifest, cache: join(scratch, 'cache') }).with({ timeoutMs: 280_000 });
  onTestFinished(async () => {
    await lab.close();
    await server.close();
    rmSync(scratch, { recursive: true });
  });

  await lab.check('up --cache');
  await lab.guest('meta', 'echo kept > marker');
  expect(lab.state().nodes['meta'].image.selector).toBe(checksum);
  await lab.check('plan --exit-code');

  await lab.check('purge --yes');
  expect(server.requests).toHaveLength(1);

  // A second decompression gives the same image, so the template still matches.
  await lab.check(`image rm ${checksum}`);
  expect((await lab.json('up --cache')).cache).toMatchObject({ result: 'hit' });
  expect(await lab.guest('meta', 'hostname; ls')).toBe('meta\n');
  expect(server.requests).toHaveLength(2);
});
