import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { detectFormat } from '../../../../src/backends/qemu/storage/volumes.ts';

let folder = '';
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'paddock-odd-'));
});
afterAll(() => {
  rmSync(folder, { recursive: true });
});

test('rejects a FIFO at an image path without waiting for a writer', async () => {
  const file = join(folder, 'pipe');
  execFileSync('mkfifo', [file]);
  const problem = 'it is not a regular file';
  expect(await detectFormat(file)).toMatchObject({ failures: [{ reason: 'image_unreadable', file, problem }] });
});

test('rejects a directory at an image path', async () => {
  expect(await detectFormat(folder)).toMatchObject({ failures: [{ reason: 'image_unreadable', file: folder }] });
});
