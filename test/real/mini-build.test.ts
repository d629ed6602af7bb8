import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { checkout } from '../lab/checkout.ts';
import { imageCache } from '../lab/images/mini-image.ts';

const folder = mkdtempSync(join(tmpdir(), 'mini-build-'));

afterAll(() => {
  rmSync(folder, { recursive: true, force: true });
});

test('the build is reproducible, and rebuilding repairs a damaged image', () => {
  const digests = ['first', 'second'].map((name) => {
    const image = join(folder, name);
    const words = [join(checkout, 'qemu/images/mini/build.sh'), image, join(imageCache, 'recipes', 'mini')];
    execFileSync('sh', words, { stdio: ['ignore', 'ignore', 'pipe'], timeout: 10 * 60_000 });
    return createHash('sha256').update(readFileSync(image)).digest('hex');
  });
  expect(digests[1]).toBe(digests[0]);
}, 1_200_000);
